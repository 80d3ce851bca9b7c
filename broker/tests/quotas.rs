//! Promise: a quota that Apache's kafka-configs sets is kept over a crash, and holds a client to its rate even if that pays
//! no heed to the throttle time.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on must fail")]

mod foreign;
mod support;

use std::time::{Duration, Instant};

use foreign::toolbox::Toolbox;
use logspine_protocol::api_key::ApiKey;
use logspine_protocol::messages::produce::ProduceResponse;
use support::Broker;
use support::calls::{batch, create_topic, fetch, fetch_request, produce_request};
use support::raw::RawClient;

const CLIENTS: &str = "kafka.admin.ConfigCommand --bootstrap-server BROKER --entity-type clients";
const RATES: &str = "consumer_byte_rate=100000,producer_byte_rate=100000";

/// A second and a half of the rate; the throttle time of its answer.
fn write(client: &mut RawClient) -> i32 {
    let batch = batch(0, &[&"v".repeat(150_000)]);
    let response: ProduceResponse<'_> =
        client.call(&produce_request("orders", 0, -1, &batch), ApiKey::Produce, 9);
    assert_eq!(response.responses[0].partition_responses[0].error_code, 0);
    response.throttle_time_ms
}

fn read(client: &mut RawClient) -> i32 {
    fetch(client, &fetch_request("orders", 0, 0, 1)).throttle_time_ms
}

#[test]
fn a_client_beyond_its_quota_is_told_so_and_not_heard_meanwhile() {
    let mut broker = Broker::start(&[]);
    let test = "a_client_beyond_its_quota_is_told_so_and_not_heard_meanwhile";
    let Some(mut tools) = Toolbox::open(test, &broker) else { return };
    let address = broker.address();
    let connect = || RawClient::connect(&address);
    create_topic(&mut connect(), "orders", 1, &[]);
    tools.ok(&format!("{CLIENTS} --entity-name another --alter --add-config producer_byte_rate=1"));
    assert_eq!((write(&mut connect()), read(&mut connect())), (0, 0));

    tools.ok(&format!("{CLIENTS} --entity-default --alter --add-config {RATES}"));
    broker.kill();
    broker.start_again();
    let described = tools.ok(&format!("{CLIENTS} --entity-default --describe"));
    assert!(
        RATES.split(',').all(|rate| described.contains(rate)) && !described.contains("another"),
        "{described}"
    );
    for request in [write, read] {
        let (client, began) = (&mut connect(), Instant::now());
        let throttle_ms = request(client);
        assert!((500..510).contains(&throttle_ms), "a second's worth is free: {throttle_ms}");
        request(client);
        assert!(began.elapsed() >= Duration::from_millis(500));
    }

    tools.ok(&format!(
        "{CLIENTS} --entity-default --alter --delete-config consumer_byte_rate,producer_byte_rate"
    ));
    assert_eq!((write(&mut connect()), read(&mut connect())), (0, 0));
}
