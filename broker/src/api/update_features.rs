//! UpdateFeatures, v0 to v2: raises or lowers the levels that every broker of the cluster works at.
//!
//! All or nothing: one refused level refuses the request (KIP-1022). Until v1 the answer repeats that for each feature.

use logspine_cluster::metadata::{FeatureUpdate, Request, UpgradeType};
use logspine_protocol::error::ErrorCode;
use logspine_protocol::messages::update_features::{
    FeatureUpdateKey, UpdatableFeatureResult, UpdateFeaturesRequest, UpdateFeaturesResponse,
};

use super::{RequestContext, metadata_errors};

pub async fn handle(
    context: &RequestContext,
    request: UpdateFeaturesRequest<'_>,
) -> UpdateFeaturesResponse<'static> {
    let updates: Option<Vec<_>> =
        request.feature_updates.iter().map(|update| of_wire(context, update)).collect();
    let refusal = match updates {
        None => Some((ErrorCode::InvalidRequest, "there is no such kind of upgrade".to_owned())),
        Some(updates) => {
            let change = Request::UpdateFeatures { updates, validate_only: request.validate_only };
            let deadline = context.deadline(request.timeout_ms);
            let proposed = context.broker.metadata.propose_until(deadline, change).await;
            proposed.err().map(|error| metadata_errors::of_propose(&error))
        }
    };
    let (code, message) = match refusal {
        Some((code, message)) => (code.code(), Some(message)),
        None => (ErrorCode::None.code(), None),
    };
    let result = |update: &FeatureUpdateKey<'_>| UpdatableFeatureResult {
        feature: update.feature.to_string().into(),
        error_code: code,
        error_message: message.clone().map(Into::into),
    };
    let repeated = if context.api_version < 2 { request.feature_updates.as_slice() } else { &[] };
    UpdateFeaturesResponse {
        error_code: code,
        error_message: message.clone().map(Into::into),
        results: repeated.iter().map(result).collect(),
        ..UpdateFeaturesResponse::default()
    }
}

fn of_wire(context: &RequestContext, update: &FeatureUpdateKey<'_>) -> Option<FeatureUpdate> {
    let upgrade_type = match (context.api_version, update.upgrade_type) {
        (0, _) if update.allow_downgrade => UpgradeType::SafeDowngrade,
        (0, _) | (_, 1) => UpgradeType::Upgrade,
        (_, 2) => UpgradeType::SafeDowngrade,
        (_, 3) => UpgradeType::UnsafeDowngrade,
        _ => return None,
    };
    Some(FeatureUpdate { name: update.feature.to_string(), level: update.max_version_level, upgrade_type })
}
