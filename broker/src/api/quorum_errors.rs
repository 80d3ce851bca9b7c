//! From what the metadata quorum answers to Kafka's codes, for the APIs that change its members.

use logspine_protocol::error::ErrorCode;

use super::RequestContext;
use crate::controller::{NoLeader, QuorumAnswer};

/// A code and a sentence; none where all went well.
pub type Said = (ErrorCode, Option<String>);

pub fn of_change(answer: Result<QuorumAnswer, NoLeader>) -> Said {
    match answer {
        Ok(QuorumAnswer::Done) => (ErrorCode::None, None),
        Ok(QuorumAnswer::Refused(sentence)) => (ErrorCode::InvalidRequest, Some(sentence)),
        Ok(_) => (ErrorCode::UnknownServerError, Some("the leader answered something else".to_owned())),
        Err(error) => (ErrorCode::RequestTimedOut, Some(error.to_string())),
    }
}

/// A request that names another cluster is not for this one.
pub fn of_cluster_id(context: &RequestContext, wanted: Option<&str>) -> Option<Said> {
    let own = &context.broker.identity.cluster_id;
    wanted.filter(|wanted| wanted != own).map(|wanted| {
        let message = format!("this is cluster {own}, not {wanted}");
        (ErrorCode::InconsistentClusterId, Some(message))
    })
}
