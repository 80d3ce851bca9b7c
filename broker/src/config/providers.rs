//! `config.providers`: values that come from elsewhere, written as `${provider:key}` in the file.
//!
//! Only the provider of environment variables is here: it is how a broker in a pod learns what only its node knows. One that is
//! asked for and not known stops the start, because its values are often secrets. As in Kafka, a variable of a provider that
//! is not configured, and one that has no value, stay as they are written. Pure. Kafka: ConfigTransformer,
//! EnvVarConfigProvider (KIP-421, KIP-887).

use super::ConfigError;
use super::properties::Properties;
use super::values::{list, text};

/// Kafka's name of the provider of environment variables.
const ENVIRONMENT: &str = "org.apache.kafka.common.config.provider.EnvVarConfigProvider";

/// Replaces every variable whose provider is configured. `environment` is the process's own.
pub fn resolve(
    properties: &mut Properties,
    environment: &dyn Fn(&str) -> Option<String>,
) -> Result<(), ConfigError> {
    let providers = list(properties, "config.providers");
    for provider in &providers {
        let key = format!("config.providers.{provider}.class");
        match text(properties, &key) {
            Some(ENVIRONMENT) => {}
            Some(class) => return Err(ConfigError::invalid(&key, class, ENVIRONMENT)),
            None => {
                return Err(ConfigError::invalid("config.providers", provider, format!("{key} beside it")));
            }
        }
    }
    if providers.is_empty() {
        return Ok(());
    }
    let lookup = |provider: &str, key: &str| {
        providers.iter().any(|known| known == provider).then(|| environment(key)).flatten()
    };
    for (key, value) in properties.iter_mut() {
        if !key.starts_with("config.providers") {
            *value = replace(value, &lookup);
        }
    }
    Ok(())
}

/// Replaces `${provider:key}` wherever `lookup` knows a value.
fn replace(value: &str, lookup: &dyn Fn(&str, &str) -> Option<String>) -> String {
    let mut replaced = String::with_capacity(value.len());
    let mut rest = value;
    while let Some((before, after)) = rest.split_once("${") {
        replaced.push_str(before);
        let found = after.split_once('}').and_then(|(variable, behind)| {
            let (provider, key) = variable.split_once(':')?;
            Some((lookup(provider, key)?, behind))
        });
        match found {
            Some((text, behind)) => {
                replaced.push_str(&text);
                rest = behind;
            }
            None => {
                replaced.push_str("${");
                rest = after;
            }
        }
    }
    replaced.push_str(rest);
    replaced
}

#[cfg(test)]
mod tests {
    use super::super::properties::parse;
    use super::*;

    const PROVIDER: &str = "config.providers=env\nconfig.providers.env.class=org.apache.kafka.common.config.provider.\
                            EnvVarConfigProvider\n";

    fn resolved(text: &str) -> Result<Properties, ConfigError> {
        let mut properties = parse(text);
        let environment = |name: &str| match name {
            "HOST_IP" => Some("10.0.0.1".to_owned()),
            "ZONE" => Some(String::new()),
            _ => None,
        };
        resolve(&mut properties, &environment).map(|()| properties)
    }

    #[test]
    fn variables_of_a_configured_provider_are_replaced() {
        let text = format!("{PROVIDER}a=X://${{env:HOST_IP}}:1,Y://${{env:HOST_IP}}:2\nb=${{env:ZONE}}\n");
        let properties = resolved(&text).unwrap();
        assert_eq!(
            (properties["a"].as_str(), properties["b"].as_str()),
            ("X://10.0.0.1:1,Y://10.0.0.1:2", "")
        );
    }

    #[test]
    fn what_nobody_knows_stays_as_it_is_written() {
        let text = format!("{PROVIDER}a=${{env:NONE}} ${{file:HOST_IP}} ${{open\n");
        assert_eq!(resolved(&text).unwrap()["a"], "${env:NONE} ${file:HOST_IP} ${open");
        assert_eq!(resolved("a=${env:HOST_IP}").unwrap()["a"], "${env:HOST_IP}");
    }

    #[test]
    fn a_provider_that_is_not_here_stops_the_start() {
        let error =
            resolved("config.providers=vault\nconfig.providers.vault.class=com.example.Vault").unwrap_err();
        assert!(error.to_string().contains("config.providers.vault.class=com.example.Vault"), "{error}");
        let error = resolved("config.providers=vault").unwrap_err();
        assert!(error.to_string().contains("config.providers.vault.class beside it"), "{error}");
    }
}
