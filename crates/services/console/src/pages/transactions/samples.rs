//! These pages with fixed data.

use super::page;
use crate::pages::gallery::Sample;
use crate::parts::PageAddress;
use crate::visit::Page;
use ottla_client::TopicPartition;
use ottla_client::admin::{ProducerState, TransactionDescription};
use ottla_wire::ids::ProducerId;
use std::time::Duration;

#[rustfmt::skip]
pub(in crate::pages) const SAMPLES: &[Sample] = &[
    Sample { name: "transactions", url: "/transactions", render: all_transactions },
    Sample { name: "transaction", url: "/transactions/payments-1", render: one_transaction },
];

fn open(place: &PageAddress, number: i32, age_ms: i64) -> page::Open {
    let found = TransactionDescription {
        producer: ProducerId(4000 + i64::from(number)),
        producer_epoch: 12,
        state: "Ongoing".to_owned(),
        timeout: Duration::from_secs(60),
        started_ms: Some(place.now.0 - age_ms),
        partitions: (0..number * 3).map(|partition| TopicPartition::new("payments", partition)).collect(),
    };
    page::Open { id: format!("payments-{number}"), found }
}

fn all_transactions(place: &PageAddress) -> Page {
    let producer = ProducerState {
        producer: ProducerId(3017),
        producer_epoch: 5,
        last_sequence: 40,
        last_timestamp_ms: place.now.0 - 7_800_000,
        coordinator_epoch: None,
        transaction_start: Some(8_112_040),
    };
    let (open, hanging) =
        (vec![open(place, 1, 48_000), open(place, 2, 300)], vec![(TopicPartition::new("orders", 7), producer)]);
    let timeout_max = Duration::from_secs(900);
    page::render(place, &page::Data { open, listed: 2, hanging, may_abort_hanging: true, timeout_max, offline: 0 })
}

fn one_transaction(place: &PageAddress) -> Page {
    let command =
        "ottla transactions --bootstrap-server localhost:9092 forceTerminateTransaction --transactionalId payments-1";
    page::render_terminate(place, &open(place, 1, 48_000), command)
}
