//! DescribeClientQuotas, v0 to v1 (KIP-546): the quotas whose entities pass a filter. Kafka: `ClientQuotasImage.describe`.

use std::collections::BTreeMap;

use logspine_cluster::metadata::quotas::{CLIENT_ID, QuotaEntity, QuotaKey, USER};
use logspine_protocol::error::ErrorCode;
use logspine_protocol::messages::describe_client_quotas::{
    ComponentData, DescribeClientQuotasRequest, DescribeClientQuotasResponse, EntityData, EntryData,
    ValueData,
};

use super::RequestContext;

/// `match_type`: this name, the default, or either.
const EXACT: i8 = 0;
const DEFAULT: i8 = 1;
const ANY: i8 = 2;

pub async fn handle(
    context: &RequestContext,
    request: DescribeClientQuotasRequest<'_>,
) -> DescribeClientQuotasResponse<'static> {
    let empty = DescribeClientQuotasResponse { error_message: None, entries: None, ..Default::default() };
    if let Err((code, message)) = check(&request.components) {
        return DescribeClientQuotasResponse {
            error_code: code.code(),
            error_message: Some(message.into()),
            ..empty
        };
    }
    let image = context.broker.metadata.image();
    let entries = image.quotas().iter().filter(|(entity, _)| passes(entity, &request)).map(entry);
    DescribeClientQuotasResponse { entries: Some(entries.collect()), ..empty }
}

fn check(components: &[ComponentData<'_>]) -> Result<(), (ErrorCode, String)> {
    for (at, component) in components.iter().enumerate() {
        let kind = &*component.entity_type;
        if ![USER, CLIENT_ID, "ip"].contains(&kind) {
            return Err((ErrorCode::UnsupportedVersion, format!("Unsupported entity type {kind}")));
        }
        let is_sound =
            matches!((component.match_type, &component.r#match), (EXACT, Some(_)) | (DEFAULT | ANY, None));
        if !is_sound || components[..at].iter().any(|before| before.entity_type == kind) {
            return Err((
                ErrorCode::InvalidRequest,
                format!("Filter by {kind} once: for a name, the default, or any"),
            ));
        }
    }
    Ok(())
}

fn passes(entity: &QuotaEntity, filter: &DescribeClientQuotasRequest<'_>) -> bool {
    let has = |wanted: &ComponentData<'_>| {
        let part = entity.parts().find(|(kind, _)| *kind == wanted.entity_type);
        part.is_some_and(|(_, name)| wanted.match_type == ANY || name == wanted.r#match.as_deref())
    };
    filter.components.iter().all(has) && (!filter.strict || entity.parts().count() == filter.components.len())
}

fn entry((entity, rates): (&QuotaEntity, &BTreeMap<QuotaKey, u64>)) -> EntryData<'static> {
    let parts = entity.parts().map(|(kind, name)| EntityData {
        entity_type: kind.into(),
        entity_name: name.map(|name| name.to_owned().into()),
    });
    let values = rates.iter().map(|(key, rate)| ValueData { key: key.name().into(), value: *rate as f64 });
    EntryData { entity: parts.collect(), values: values.collect() }
}
