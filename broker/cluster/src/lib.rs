//! Decisions, not effects: metadata, quorum, in-sync replicas, groups.

#![forbid(unsafe_code)]

pub mod byte_rate;
#[cfg(test)]
mod conversation;
pub mod group;
pub mod machine;
pub mod metadata;
pub mod partition;
pub mod quorum;
#[cfg(test)]
mod scenario;
