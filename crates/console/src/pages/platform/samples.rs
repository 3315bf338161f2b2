//! These pages with fixed data.

use super::connectors::config::{self, Row, Stage, Value};
use super::schemas::list::Subject;
use super::streams::application;
use super::{connectors, dead_letters, schemas, streams};
use crate::cluster::facts::{GroupFacts, GroupKind};
use crate::pages::gallery::Sample;
use crate::pages::heads::GroupHead;
use crate::parts::{Place, table};
use crate::services::connect::{Checked, Connector, Job};
use crate::visit::{Page, Rights};
use ottla_client::TopicPartition;
use ottla_client::admin::{LeftOut, Obstacle, SentBack};
use ottla_schema::client::stored::{Schema, Version};

const TRACE: &str = "org.apache.kafka.connect.errors.ConnectException: Exiting WorkerSinkTask due to unrecoverable exception.\n\
    \tat org.apache.kafka.connect.runtime.WorkerSinkTask.deliverMessages(WorkerSinkTask.java:636)\n\
    Caused by: java.sql.SQLException: column \"discount\" of relation \"orders\" does not exist\n\t... 11 more\n";
const FIELDS: [&str; 3] = [
    r#"{"name":"id","type":"long"},{"name":"amount","type":"int"}"#,
    r#"{"name":"id","type":"long"},{"name":"amount","type":"long"},{"name":"note","type":"string","default":""}"#,
    r#"{"name":"id","type":"long"},{"name":"amount","type":"long"},{"name":"country","type":"string"}"#,
];

#[rustfmt::skip]
pub(in crate::pages) const SAMPLES: &[Sample] = &[
    Sample { name: "group-dead-letters", url: "/groups/workers/dead-letters", render: letters },
    Sample { name: "streams", url: "/streams", render: applications },
    Sample { name: "streams-application", url: "/streams/fraud", render: one_application },
    Sample { name: "streams-reset", url: "/streams/fraud/reset", render: reset },
    Sample { name: "connectors", url: "/connectors", render: all_connectors },
    Sample { name: "connector", url: "/connectors/warehouse", render: one_connector },
    Sample { name: "connector-config", url: "/connectors/warehouse/config", render: connector_form },
    Sample { name: "schemas", url: "/schemas", render: subjects },
    Sample { name: "schema", url: "/schemas/orders-value", render: subject },
    Sample { name: "schema-check", url: "/new-schema", render: check },
];

fn letters(place: &Place) -> Page {
    let group = GroupFacts {
        name: "workers".into(),
        kind: GroupKind::Share,
        state: "stable".into(),
        members: Some(4),
        ..GroupFacts::default()
    };
    let gone = LeftOut {
        letter: "dlq.jobs-0@3".into(),
        place: TopicPartition::new("jobs", 2),
        offset: 10_417,
        why: Obstacle::Gone,
    };
    let sent = vec![SentBack { topic: "jobs".into(), records: 212, other_readers: vec!["audit".into()] }];
    let data = dead_letters::Data {
        head: GroupHead::of(&group, Rights::ALL),
        topic: Some("dlq.jobs".into()),
        preview: Ok(dead_letters::Report { sent, not_sent: vec![gone], not_sent_count: 1 }),
        command: "ottla share-groups --bootstrap-server localhost:9092 --redrive --execute --group workers".into(),
    };
    dead_letters::render(place, &data)
}

fn applications(place: &Place) -> Page {
    let facts =
        "topic fraud-eu-totals-changelog\npartition bytes=7MB\ntopic fraud-totals-changelog\npartition bytes=412MB
        topic orders\npartition log=0..50000\ntopic ranking-top-changelog\npartition bytes=88MB
        group billing members=6\ngroup fraud kind=streams members=2\nat orders 0 next=1800
        group fraud-eu members=1\nat orders 0 next=50000";
    streams::list::render(place, &crate::cluster::sample::facts(facts))
}

fn one_application(place: &Place) -> Page {
    streams::page::render(place, &streams::page::Data { application: application::sample(), may_reset: true })
}

fn reset(place: &Place) -> Page {
    let command = "ottla streams-groups --bootstrap-server localhost:9092 --reset-offsets --all-input-topics --to-earliest \
                   --delete-all-internal-topics --execute --group fraud";
    streams::reset::render(
        place,
        &streams::reset::Data { application: application::sample(), may_reset: true, command: command.into() },
    )
}

fn connector(name: &str, kind: &str, states: &[&str]) -> Connector {
    let job = |(at, state): (i64, &&str)| Job {
        task: Some(at - 1).filter(|task| *task >= 0),
        state: (*state).to_owned(),
        worker: format!("connect-{}:8083", at % 2 + 1),
        trace: if *state == "FAILED" { TRACE.to_owned() } else { String::new() },
    };
    Connector { name: name.into(), kind: kind.into(), jobs: (0..).zip(states).map(job).collect() }
}

fn warehouse() -> Connector {
    connector("warehouse", "sink", &["RUNNING", "RUNNING", "FAILED"])
}

fn all_connectors(place: &Place) -> Page {
    let connectors = vec![
        connector("archive", "sink", &["PAUSED"; 2]),
        connector("shop-db", "source", &["RUNNING"; 2]),
        warehouse(),
    ];
    connectors::list::render(place, &connectors::list::Data { connectors, may_write: true })
}

fn one_connector(place: &Place) -> Page {
    let config = [
        ("connection.password", "[hidden]"),
        ("connection.url", "jdbc:postgresql://warehouse/shop"),
        ("topics", "orders"),
    ];
    let offset = |partition| (format!("orders-{partition}"), "8733486".to_owned());
    let data = connectors::page::Data {
        connector: warehouse(),
        config: config.map(|(name, value)| (name.to_owned(), value.to_owned())).into(),
        offsets: Ok(vec![offset(0), offset(1)]),
        topics: vec!["orders".into()],
        may_write: true,
    };
    connectors::page::render(place, &data)
}

fn connector_form(place: &Place) -> Page {
    let row = |name: &str, doc: &str, value| Row {
        setting: Checked { name: name.into(), doc: doc.into(), ..Checked::default() },
        value,
    };
    let mut rows = vec![
        row("tasks.max", "Most tasks that share the work.", Some(Value::Text("two".into()))),
        row("connection.url", "The database.", Some(Value::Text("jdbc:postgresql://warehouse/shop".into()))),
        row("connection.password", "The password of the user.", Some(Value::StoredSecret)),
        row("batch.size", "Most records in one statement.", None),
    ];
    rows[0].setting.errors.push("Invalid value two for configuration tasks.max: Not a number of type INT".into());
    let class = "io.confluent.connect.jdbc.JdbcSinkConnector".into();
    config::render(place, &config::Data { connector: Some("warehouse".into()), class, rows, stage: Stage::Checked })
}

fn version(number: usize) -> Version {
    let text = format!(r#"{{"type":"record","name":"Order","namespace":"shop","fields":[{}]}}"#, FIELDS[number - 1]);
    let schema = Schema { text, ..Schema::default() };
    Version {
        subject: "orders-value".into(),
        number: number as i32,
        id: 40 + number as i32,
        schema,
        ..Version::default()
    }
}

fn subjects(place: &Place) -> Page {
    let subject = |name: &str, number, topic: Option<&str>| Subject {
        name: name.into(),
        latest: Some(version(number)),
        topic: topic.map(str::to_owned),
    };
    let cut =
        table::cut(place, vec![subject("orders-value", 2, Some("orders")), subject("shop.Address", 1, None)], "name");
    schemas::list::render(place, &schemas::list::Data { count: 2, cut, may_write: true })
}

fn subject(place: &Place) -> Page {
    let data = schemas::subject::Data {
        numbers: vec![1, 2],
        version: version(2),
        earlier: Some(version(1)),
        compatibility: "BACKWARD".into(),
        topic: Some("orders".into()),
        may_write: true,
    };
    schemas::subject::render(place, &data)
}

fn check(place: &Place) -> Page {
    let conflicts = vec!["The field 'country' at path '/fields/2' in the new schema has no default value and is missing in the old schema".into()];
    let check = Some(schemas::register::Check { latest: Some(version(2)), conflicts, command: String::new() });
    schemas::register::render(
        place,
        &schemas::register::Data { subject: "orders-value".into(), schema: version(3).schema, check },
    )
}
