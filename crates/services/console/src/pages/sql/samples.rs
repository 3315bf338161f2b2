//! These pages with fixed data.

use super::editor::{self, EditorData};
use super::queries;
use super::results::{OutputPart, ResultRows};
use super::sources::TopicList;
use crate::pages::gallery::Sample;
use ottla_sql::{QueryStatus, ResultColumn, SqlType};

#[rustfmt::skip]
pub(in crate::pages) const SAMPLES: &[Sample] = &[
    Sample { name: "sql", url: "/~sql/result", render: |place| editor::render(place, &result()) },
    Sample { name: "sql-queries", url: "/~sql/queries", render: |place| queries::render_all(place, &[sales()]) },
];

fn result() -> EditorData {
    let columns = [("hour", SqlType::Timestamp), ("country", SqlType::String), ("cents", SqlType::BigInt)];
    let row = |at: usize| {
        let cents = (at != 7).then(|| (40_000 + at * at * 7919 % 50_000).to_string());
        let hour = format!("2026-12-22T{:02}:00:00.000", 12 + at / 2);
        (vec![Some(hour), Some(["DE", "FR"][at % 2].to_owned()), cents], false)
    };
    let columns = columns.map(|(name, of)| ResultColumn { name: name.to_owned(), of }).into();
    EditorData {
        text: "SELECT date_trunc('hour', placed) AS hour, country, MAX(cents) AS cents\nFROM orders GROUP BY 1, 2 ORDER BY 1, 2".to_owned(),
        shown: vec![OutputPart::Rows(ResultRows { columns, rows: (0..16).map(row).collect(), ..ResultRows::default() })],
        topics: TopicList::of(&crate::cluster::sample::view()),
        ..EditorData::default()
    }
}

fn sales() -> QueryStatus {
    QueryStatus {
        name: "sql-sales-3f9a01c2".to_owned(),
        target: "SALES".to_owned(),
        topic: "SALES".to_owned(),
        statement: "CREATE TABLE sales AS SELECT country, SUM(cents) AS cents FROM orders GROUP BY country".to_owned(),
        state: "RUNNING".to_owned(),
        note: String::new(),
        lag: Some(12),
        view_plan: None,
        view_order: String::new(),
    }
}
