//! Leaders that somebody asks for (ElectLeaders): the preferred ones, or any at the price of records. Kafka:
//! `ReplicationControlManager.electLeaders`, KIP-460.

use std::collections::BTreeSet;

use super::image::{MetadataImage, Partition};
use super::leadership::{Election, Electorate};
use super::machine::Decision;
use super::outcome::{Outcome, RequestError, RequestErrorCode};
use super::record::{MetadataRecord, PartitionChange};
use super::request::{ElectionType, PartitionName, Settings};
use super::topic_rules::Rulebook;

pub(super) fn elect(
    image: &MetadataImage,
    settings: &Settings,
    election: ElectionType,
    partitions: Option<Vec<PartitionName>>,
) -> Decision {
    let partitions = partitions.unwrap_or_else(|| all_that_need_it(image, election));
    let rulebook = Rulebook::new(image, settings);
    let mut asked = BTreeSet::new();
    let mut records = Vec::new();
    let mut results = Vec::new();
    for name in partitions {
        let elected = if asked.insert(name.clone()) {
            elect_one(image, &rulebook, election, &name)
        } else {
            refuse(RequestErrorCode::ElectionNotNeeded, "The partition appears more than once.")
        };
        results.push((name, elected.map(|record| records.push(record))));
    }
    Decision { records, outcome: Outcome::LeadersElected(results) }
}

fn is_needed(election: ElectionType, partition: &Partition) -> bool {
    match election {
        ElectionType::Preferred => partition.leader != partition.preferred_leader(),
        ElectionType::Unclean => !partition.has_leader(),
    }
}

fn all_that_need_it(image: &MetadataImage, election: ElectionType) -> Vec<PartitionName> {
    let needy = image.topics().flat_map(|topic| {
        let partitions = topic.partitions.iter().filter(|(_, partition)| is_needed(election, partition));
        partitions.map(|(index, _)| PartitionName { topic: topic.name.to_string(), index: *index })
    });
    needy.collect()
}

fn refuse<T>(code: RequestErrorCode, message: impl Into<String>) -> Result<T, RequestError> {
    Err(RequestError::new(code, message))
}

fn elect_one(
    image: &MetadataImage,
    rulebook: &Rulebook<'_>,
    election: ElectionType,
    name: &PartitionName,
) -> Result<MetadataRecord, RequestError> {
    let PartitionName { topic, index } = name;
    let Some(found) = image.topic_by_name(topic) else {
        return refuse(RequestErrorCode::UnknownTopicOrPartition, format!("No such topic as {topic}"));
    };
    let Some(before) = found.partitions.get(index) else {
        let message = format!("No such partition as {topic}-{index}");
        return refuse(RequestErrorCode::UnknownTopicOrPartition, message);
    };
    if !is_needed(election, before) {
        let message = "Leader election not needed for topic partition.";
        return refuse(RequestErrorCode::ElectionNotNeeded, message);
    }
    let (wanted, unavailable, why) = match election {
        ElectionType::Preferred => (
            Election::Preferred,
            RequestErrorCode::PreferredLeaderNotAvailable,
            "The preferred leader was not available.",
        ),
        ElectionType::Unclean => (
            Election::Unclean,
            RequestErrorCode::EligibleLeadersNotAvailable,
            "Eligible topic partition leaders are not available.",
        ),
    };
    let electorate = Electorate { image, rules: rulebook.of(found) };
    let after = electorate.settle(wanted, before, before.clone());
    if after.leader == before.leader {
        return refuse(unavailable, why);
    }
    PartitionChange::between((found.topic_id, *index), before, &after)
        .map(MetadataRecord::PartitionChange)
        .ok_or_else(|| RequestError::new(unavailable, why))
}
