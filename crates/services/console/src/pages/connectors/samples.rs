//! These pages with fixed data.

use super::config::{self, Row, Stage, Value};
use super::{list, page};
use crate::pages::gallery::Sample;
use crate::parts::PageAddress;
use crate::services::connect::{Checked, Connector, Job};
use crate::visit::Page;
use ottla_health::facts::{FlowFacts, GroupFacts, Position};
use ottla_health::jobs::ConnectorFigures;

const TRACE: &str = "org.apache.kafka.connect.errors.ConnectException: Exiting WorkerSinkTask due to unrecoverable exception.\n\
    \tat org.apache.kafka.connect.runtime.WorkerSinkTask.deliverMessages(WorkerSinkTask.java:636)\n\
    Caused by: java.sql.SQLException: column \"discount\" of relation \"orders\" does not exist\n\t... 11 more\n";

#[rustfmt::skip]
pub(in crate::pages) const SAMPLES: &[Sample] = &[
    Sample { name: "connectors", url: "/connectors", render: all_connectors },
    Sample { name: "connector", url: "/connectors/warehouse", render: one_connector },
    Sample { name: "connector-config", url: "/connectors/warehouse/config", render: connector_form },
];

fn connector(name: &str, kind: &str, states: &[&str]) -> Connector {
    let job = |(at, state): (i64, &&str)| Job {
        task: Some(at - 1).filter(|task| *task >= 0),
        state: (*state).to_owned(),
        worker: format!("connect-{}:8083", at % 2 + 1),
        trace: if *state == "FAILED" { TRACE.to_owned() } else { String::new() },
    };
    Connector {
        group: None,
        name: name.into(),
        kind: kind.into(),
        jobs: (0..).zip(states).map(job).collect(),
        flow: FlowFacts::default(),
    }
}

fn warehouse() -> Connector {
    connector("warehouse", "sink", &["RUNNING", "RUNNING", "FAILED"])
}

fn all_connectors(place: &PageAddress) -> Page {
    let connectors = vec![
        connector("archive", "sink", &["PAUSED"; 2]),
        connector("shop-db", "source", &["RUNNING"; 2]),
        warehouse(),
    ];
    list::render(place, &list::Data { connectors, may_write: true, queries: Vec::new() })
}

fn one_connector(place: &PageAddress) -> Page {
    let config = [
        ("connection.password", "[hidden]"),
        ("connection.url", "jdbc:postgresql://warehouse/shop"),
        ("topics", "orders"),
    ];
    let offset = |partition| (format!("orders-{partition}"), "8733486".to_owned());
    let positions = vec![Position { lag: Some(5210), behind_ms: Some(42_000), ..Position::default() }];
    let data = page::Data {
        query_title: None,
        connector: warehouse(),
        config: config.map(|(name, value)| (name.to_owned(), value.to_owned())).into(),
        offsets: Ok(vec![offset(0), offset(1)]),
        topics: vec!["orders".into()],
        figures: Some(ConnectorFigures {
            records_per_second: Some(124.0),
            read: 803_112,
            skipped: 3,
            last_error: Some("Unknown magic byte!".into()),
        }),
        group: Some(GroupFacts { name: "connect-warehouse".into(), positions, ..GroupFacts::default() }.into()),
        dead_letters: Some("warehouse-rejects".into()),
        may_write: true,
    };
    page::render(place, &data)
}

fn connector_form(place: &PageAddress) -> Page {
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
