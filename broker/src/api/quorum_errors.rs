//! From what the metadata quorum answers to Kafka's codes, for the APIs that change its members.

use logspine_protocol::error::ErrorCode;
use logspine_protocol::wire::Str;

use super::RequestContext;
use crate::controller::{NoLeader, QuorumAnswer};

/// Why the voters are not as asked.
pub struct Refused(pub ErrorCode, pub String);

impl From<NoLeader> for Refused {
    fn from(error: NoLeader) -> Refused {
        Refused(ErrorCode::RequestTimedOut, error.to_string())
    }
}

pub fn of_change(answer: QuorumAnswer) -> Result<(), Refused> {
    match answer {
        QuorumAnswer::Done => Ok(()),
        QuorumAnswer::Refused(sentence) => Err(Refused(ErrorCode::InvalidRequest, sentence)),
        _ => {
            let sentence =
                "the change is begun, and waits until enough voters are running and have caught up";
            Err(Refused(ErrorCode::RequestTimedOut, sentence.to_owned()))
        }
    }
}

/// A request that names another cluster is not for this one.
pub fn check_cluster_id(context: &RequestContext, wanted: Option<&str>) -> Result<(), Refused> {
    let own = &context.broker.identity.cluster_id;
    match wanted.filter(|wanted| wanted != own) {
        Some(wanted) => {
            Err(Refused(ErrorCode::InconsistentClusterId, format!("this is cluster {own}, not {wanted}")))
        }
        None => Ok(()),
    }
}

/// Code and message of an answer.
pub fn said(changed: Result<(), Refused>) -> (i16, Option<Str<'static>>) {
    changed.map_or_else(|Refused(code, sentence)| (code.code(), Some(sentence.into())), |()| (0, None))
}
