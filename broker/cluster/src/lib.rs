//! Decisions, not effects: metadata, quorum, in-sync replicas, groups.

#![forbid(unsafe_code)]

#[cfg(test)]
mod conversation;
pub mod group;
pub mod machine;
pub mod metadata;
pub mod partition;
pub mod quorum;
pub mod replication_quota;
#[cfg(test)]
mod scenario;
