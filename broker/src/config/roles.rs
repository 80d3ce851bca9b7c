//! `process.roles` and `node.id`: who this process is.
//!
//! Every broker carries the controller role itself, so Kafka's combined mode is the only one; a file for a pure
//! broker or a pure controller stops the start. Pure.

use super::ConfigError;
use super::properties::Properties;
use super::values::{list, number, text};

/// `node.id`, or its old name `broker.id`; 0 where neither is set.
pub fn node_id(properties: &Properties) -> Result<i32, ConfigError> {
    let old = number(properties, "broker.id", 0, 0..=i32::MAX)?;
    let new = number(properties, "node.id", old, 0..=i32::MAX)?;
    if text(properties, "node.id").is_some() && text(properties, "broker.id").is_some() && old != new {
        return Err(ConfigError::invalid(
            "broker.id",
            &old.to_string(),
            format!("the same as node.id={new}"),
        ));
    }
    Ok(new)
}

/// Combined mode is the only one: every broker also takes part in the metadata quorum.
pub fn require_combined(properties: &Properties) -> Result<(), ConfigError> {
    let roles = list(properties, "process.roles");
    if let Some(other) = roles.iter().find(|role| !matches!(role.as_str(), "broker" | "controller")) {
        return Err(ConfigError::invalid("process.roles", other, "broker,controller"));
    }
    if roles.len() == 1 {
        let why = format!(
            "it asks for the role {} alone; every broker here also takes part in the metadata quorum, so write \
             broker,controller",
            roles[0]
        );
        return Err(ConfigError::not_supported("process.roles", why));
    }
    Ok(())
}
