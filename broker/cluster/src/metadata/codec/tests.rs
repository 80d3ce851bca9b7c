//! What is written is what is read, and in Kafka's bytes.

use super::*;

/// One of each, with every field away from its default.
fn samples() -> Vec<MetadataRecord> {
    let topic_id = TopicId([7; 16]);
    let config = |value: Option<&str>| MetadataRecord::Config {
        resource: ConfigResource::topic("orders"),
        name: "retention.ms".into(),
        value: value.map(str::to_owned),
    };
    let quota = |value| {
        let entity = QuotaEntity::of([("user", None), ("client-id", Some("app"))]).unwrap();
        MetadataRecord::ClientQuota(QuotaChange::of(entity, "consumer_byte_rate", value).unwrap())
    };
    let mut samples = vec![
        quota(Some(1024.0)),
        quota(None),
        MetadataRecord::NoOp,
        MetadataRecord::FeatureLevel { name: "metadata.version".into(), level: 30 },
        MetadataRecord::Topic { name: "orders".into(), topic_id },
        MetadataRecord::RemoveTopic { topic_id },
        config(Some("5")),
        config(None),
        MetadataRecord::ProducerIds { broker_id: BrokerId(1), broker_epoch: 2, next_producer_id: 3000 },
    ];
    samples.extend(of_brokers());
    samples.extend(of_partitions(topic_id));
    samples
}

fn of_brokers() -> [MetadataRecord; 5] {
    let endpoint =
        Endpoint { listener: "INTERNAL".into(), host: "b0".into(), port: 65_535, security_protocol: 0 };
    let broker = Broker {
        id: BrokerId(4),
        epoch: 9,
        incarnation_id: TopicId([3; 16]),
        endpoints: vec![endpoint],
        rack: Some("a".into()),
        fenced: true,
        in_controlled_shutdown: true,
        log_dirs: vec![TopicId([5; 16])],
        features: [("metadata.version".to_owned(), Levels { min: 7, max: 30 })].into(),
    };
    let broker_change = BrokerRegistrationChange {
        broker_id: BrokerId(4),
        broker_epoch: 9,
        fenced: Some(false),
        in_controlled_shutdown: true,
        log_dirs: vec![TopicId([6; 16])],
    };
    [
        MetadataRecord::RegisterBroker(broker),
        MetadataRecord::BrokerRegistrationChange(broker_change),
        MetadataRecord::BrokerRegistrationChange(fencing(4, 9, true)),
        MetadataRecord::BrokerRegistrationChange(BrokerRegistrationChange::default()),
        MetadataRecord::UnregisterBroker { broker_id: BrokerId(4), broker_epoch: 9 },
    ]
}

fn of_partitions(topic_id: TopicId) -> [MetadataRecord; 3] {
    let ids = |ids: &[i32]| ids.iter().copied().map(BrokerId).collect::<Vec<_>>();
    let partition = Partition {
        replicas: ids(&[1, 2]),
        isr: ids(&[2]),
        leader: BrokerId(2),
        leader_epoch: LeaderEpoch(6),
        partition_epoch: 8,
        removing_replicas: ids(&[1]),
        adding_replicas: ids(&[3]),
        leader_recovery_state: 1,
        directories: vec![TopicId([1; 16]), TopicId::ZERO],
        eligible_leader_replicas: ids(&[1]),
        last_known_elr: ids(&[4]),
    };
    let change = PartitionChange {
        topic_id,
        index: PartitionIndex(3),
        leader: LeaderChange::To(BrokerId(-1)),
        isr: Some(ids(&[])),
        replicas: Some(ids(&[1])),
        removing_replicas: Some(ids(&[2])),
        adding_replicas: Some(ids(&[3])),
        leader_recovery_state: Some(0),
        directories: Some(vec![TopicId::ZERO]),
        eligible_leader_replicas: Some(ids(&[4])),
        last_known_elr: Some(ids(&[5])),
    };
    [
        MetadataRecord::Partition { topic_id, index: PartitionIndex(3), partition },
        MetadataRecord::PartitionChange(change),
        MetadataRecord::PartitionChange(PartitionChange { topic_id, ..PartitionChange::default() }),
    ]
}

#[test]
fn every_record_comes_back_as_it_was_written() {
    for record in samples() {
        assert_eq!(MetadataRecord::decode(&record.encode()), Ok(record));
    }
}

#[test]
fn the_frame_is_kafkas() {
    // Frame version 1, record type 2 (TopicRecord), version 0, then the body.
    let bytes = MetadataRecord::Topic { name: "x".into(), topic_id: TopicId([9; 16]) }.encode();
    assert_eq!(bytes[..3], [1, 2, 0]);
    assert_eq!(bytes[3..5], [2, b'x']);
}

#[test]
fn bytes_that_mean_nothing_here_are_refused_with_words() {
    let acl = schema::RemoveAccessControlEntryRecord { id: TopicId([1; 16]) };
    let bytes = schema::MetadataRecord::from(acl).encode(0).unwrap();
    assert_eq!(
        MetadataRecord::decode(&bytes).unwrap_err().to_string(),
        "RemoveAccessControlEntryRecord has no meaning in this version"
    );
    assert!(MetadataRecord::decode(&[]).is_err());
    assert!(MetadataRecord::decode(&[1, 2, 0, 9]).is_err());
}
