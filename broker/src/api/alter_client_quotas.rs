//! AlterClientQuotas, v0 to v1 (KIP-546): sets and removes quotas; all of one entity, or none of it.

use std::collections::BTreeSet;

use logspine_cluster::metadata::quotas::{QuotaChange, QuotaEntity};
use logspine_cluster::metadata::{Request, RequestError, RequestErrorCode};
use logspine_protocol::messages::alter_client_quotas::{
    AlterClientQuotasRequest, AlterClientQuotasResponse, EntryData, EntryDataResponse, OpData,
};

use super::{RequestContext, metadata_errors};

pub async fn handle<'a>(
    context: &RequestContext,
    request: AlterClientQuotasRequest<'a>,
) -> AlterClientQuotasResponse<'a> {
    let wanted: Vec<_> = request.entries.iter().map(changes).collect();
    let changes = wanted.iter().flatten().flatten().cloned().collect();
    let failure = match request.validate_only {
        true => None,
        false => context.broker.metadata.propose(Request::AlterClientQuotas { changes }).await.err(),
    };
    let entries = request.entries.into_iter().zip(wanted).map(|(entry, wanted)| {
        let refusal = wanted.as_ref().err().map(metadata_errors::of_request);
        let refusal = refusal.or_else(|| failure.as_ref().map(metadata_errors::of_propose));
        EntryDataResponse {
            error_code: refusal.as_ref().map_or(0, |(code, _)| code.code()),
            error_message: refusal.map(|(_, message)| message.into()),
            entity: entry.entity,
        }
    });
    AlterClientQuotasResponse { entries: entries.collect(), ..AlterClientQuotasResponse::default() }
}

fn changes(entry: &EntryData<'_>) -> Result<Vec<QuotaChange>, RequestError> {
    let entity =
        QuotaEntity::of(entry.entity.iter().map(|part| (&*part.entity_type, part.entity_name.as_deref())))?;
    let mut keys = BTreeSet::new();
    let change = |op: &OpData<'_>| {
        let change = QuotaChange::of(entity.clone(), &op.key, (!op.remove).then_some(op.value))?;
        match keys.insert(change.key) {
            true => Ok(change),
            false => Err(RequestError::new(
                RequestErrorCode::InvalidRequest,
                format!("Duplicate quota key {}", op.key),
            )),
        }
    };
    entry.ops.iter().map(change).collect()
}
