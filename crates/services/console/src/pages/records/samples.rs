//! These pages with fixed data, for the gallery.

use super::again::{self, Chosen};
use super::code::Connection;
use super::list::{self, Progress};
use super::one;
use super::write::form::{self, Data, Schema};
use crate::pages::gallery::Sample;
use crate::pages::heads::TopicHead;
use crate::parts::PageAddress;
use crate::visit::Page;
use ottla_search::display::{Body, Hit, Shown};
use ottla_search::{Cursor, Found, Query};

pub(crate) const SAMPLES: &[Sample] = &[
    Sample {
        name: "records",
        url: "/topics/orders/records?key=customer-4711&filter=value.amount+>+900+%26%26+value.status+==+'paid'",
        render: |place| records(place, hits(), 3_300_000),
    },
    Sample {
        name: "records-written",
        url: "/topics/orders/records?written=7-8734112",
        render: |place| records(place, vec![order(0)], 0),
    },
    Sample {
        name: "record",
        url: "/topics/orders/records/7/8734112",
        render: |place| one::render(place, &TopicHead::sample(), &letter(0), true),
    },
    Sample { name: "record-write", url: "/topics/orders/write", render: written },
    Sample { name: "record-again", url: "/topics/orders/send-again", render: |place| chosen(place, 1) },
    Sample { name: "records-again", url: "/topics/orders/send-again", render: |place| chosen(place, 214) },
];

fn shown(body: Body, format: &str) -> Shown {
    let size = if let Body::Json(text) | Body::Text(text) = &body { text.len() } else { 6 };
    Shown {
        body,
        format: format.to_owned(),
        has_schema: format.contains("schema"),
        size,
        remark: None,
        record_type: None,
    }
}

fn order(number: i64) -> Hit {
    let (id, amount) = (number * 7817, 901 + number);
    let value =
        format!(r#"{{"id":"order-{id}","amount":{amount},"status":"paid","items":[{{"sku":"SKU-17","quantity":2}}]}}"#);
    Hit {
        partition: 7,
        offset: 8_734_112 - number * 313,
        timestamp: 1_797_994_757_204 - number * 60_000,
        key: shown(Body::Text("customer-4711".to_owned()), "text"),
        value: shown(Body::Json(value), "JSON"),
        headers: Vec::new(),
    }
}

fn letter(number: i64) -> Hit {
    let headers =
        [("trace", "4bf92f35"), ("__connect.errors.topic", "payments"), ("__connect.errors.stage", "TASK_PUT")];
    Hit {
        headers: headers.map(|(name, value)| (name.to_owned(), Body::Text(value.to_owned()))).into(),
        ..order(number)
    }
}

fn hits() -> Vec<Hit> {
    let mut hits: Vec<Hit> = (0..9).map(order).collect();
    hits[3].value = shown(Body::Text("<script>alert(1)</script> \u{202e}txt.exe".to_owned()), "text");
    hits[4].value = shown(Body::Bytes(b"\xca\xfe\xba\xbe\0A".to_vec()), "bytes");
    hits[5].value = shown(Body::Null, "null");
    hits
}

fn records(place: &PageAddress, hits: Vec<Hit>, left: i64) -> Page {
    let query =
        Query::parse("orders", &|name| Some(place.parameter(name).to_owned())).expect("the samples have right URLs");
    let searched = if left > 0 { 8_700_000 - left } else { 1 };
    let count = hits.len();
    let likely_partition = query.key.as_ref().map(|_| 7);
    let found = Found { hits, rest: Cursor(vec![(7, 0..left)]), likely_partition, ..Found::default() };
    let producer = "ottla console-producer --bootstrap-server localhost:9092".to_owned();
    let progress = Ok(Progress { query, found, searched, hits: count, ..Progress::default() });
    list::render(
        place,
        &TopicHead::sample(),
        &Connection { bootstrap: "localhost:9092".to_owned(), producer },
        &progress,
    )
}

fn chosen(place: &PageAddress, count: i64) -> Page {
    let hits = (0..count).rev().map(letter).collect();
    again::render(place, &TopicHead::sample(), &Chosen { hits, rest: Cursor::default(), remarks: Vec::new() })
}

fn written(place: &PageAddress) -> Page {
    let sample = serde_json::json!({"id": "", "amount": 0.0, "placed": "2026-12-23T03:00:00Z", "items": [{"sku": ""}]});
    let label = "Avro shop.Order, version 2".to_owned();
    let value =
        Schema::Found { subject: "orders-value".to_owned(), label, sample: format!("{sample:#}"), has_rules: false };
    form::render(place, &TopicHead::sample(), &Data { value, has_registry: true, ..Data::default() })
}
