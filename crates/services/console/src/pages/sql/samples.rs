//! These pages with fixed data.

use super::editor::{self, EditorData};
use super::queries;
use super::results::OutputPart;
use crate::pages::gallery::Sample;
use ottla_sql::{QueryStatus, ResultColumn, SqlType};

#[rustfmt::skip]
pub(in crate::pages) const SAMPLES: &[Sample] = &[
    Sample { name: "sql", url: "/~sql/result", render: |place| editor::render(place, &result()) },
    Sample { name: "sql-queries", url: "/~sql/queries", render: |place| queries::render_all(place, &[sales()]) },
];

fn result() -> EditorData {
    let columns = [("country", SqlType::String), ("cents", SqlType::BigInt)];
    let row = |country: &str, cents: Option<&str>| (vec![Some(country.to_owned()), cents.map(str::to_owned)], false);
    let rows = vec![row("DE", Some("182450")), row("FR", Some("97310")), row("JP", None)];
    EditorData {
        text: "SELECT country, MAX(cents) AS cents FROM orders GROUP BY country".to_owned(),
        shown: vec![OutputPart::Rows(
            columns.map(|(name, of)| ResultColumn { name: name.to_owned(), of }).into(),
            rows,
        )],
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
    }
}
