//! The queries in `tests/queries` have the results or the errors that stand beside them, in the format of sqllogictest.
//!
//! Each file runs behind `data.slt`. A row is a line, with `|` between its cells. The label `stored` behind a query says that a stored
//! query has the same rows; it must stand wherever one can be stored. With `SQL_RENEW=1`, the test writes the results into the files.

use super::bench::TestBench;
use super::selects::CollectedRows;
use crate::error::Checked;
use crate::syntax::parse;
use std::path::Path;

const RESULTS: &str = "\n----";

pub(super) fn lines(result: &CollectedRows) -> Vec<String> {
    let cell = |(column, value): (&crate::ResultColumn, _)| match column.of.cell(value) {
        None => "NULL".to_owned(),
        Some(text) if text.is_empty() => "(empty)".to_owned(),
        Some(text) => text,
    };
    result.rows.iter().map(|row| Vec::from_iter(result.columns.iter().zip(row).map(cell)).join("|")).collect()
}

fn sorted(mut lines: Vec<String>) -> Vec<String> {
    lines.sort();
    lines
}

fn execute(bench: &mut TestBench, script: &str) -> Checked<()> {
    parse(script)?.iter().try_for_each(|statement| bench.execute(statement))
}

/// Returns the rows of a query that is stored behind the statements so far, or None if it cannot be stored.
fn stored_rows(setup: &str, select: &str, bare: &CollectedRows) -> Option<Vec<String>> {
    let mut bench = TestBench::as_cluster();
    bench.run_all(setup);
    let mut store = |kind| execute(&mut bench, &format!("CREATE {kind} stored WITH (FORMAT='JSON') AS {select}")).ok();
    store("STREAM").or_else(|| store("TABLE"))?;
    let relation = bench.catalog.relations().find(|relation| relation.name == "STORED")?;
    let name = |wanted: &crate::ResultColumn| {
        relation
            .columns()
            .map(|(name, _)| name.as_str())
            .chain(["WINDOWSTART", "WINDOWEND"])
            .find(|it| it.eq_ignore_ascii_case(&wanted.name))
    };
    let names: Vec<String> = bare
        .columns
        .iter()
        .map(|column| format!("`{}`", name(column).expect("a stored result has the same columns")))
        .collect();
    Some(sorted(lines(&bench.select(&format!("SELECT {} FROM stored", names.join(", "))).unwrap())))
}

/// Runs a record of a file, and returns it with its real outcome.
fn outcome(bench: &mut TestBench, setup: &mut String, record: &str) -> String {
    let comments = record
        .lines()
        .take_while(|line| line.starts_with('#') || line.starts_with("skipif"))
        .map(|line| line.len() + 1)
        .sum();
    let Some((comments, (head, rest))) =
        record.split_at_checked(comments).and_then(|(comments, rest)| Some((comments, rest.split_once('\n')?)))
    else {
        return record.to_owned();
    };
    let sql = rest.split(RESULTS).next().unwrap_or_default();
    if head.starts_with("statement") {
        return match execute(bench, sql) {
            Ok(()) => {
                *setup += &format!("{sql};");
                format!("{comments}statement ok\n{sql}")
            }
            Err(error) => format!("{comments}statement error\n{sql}{RESULTS}\n{error}"),
        };
    }
    let result = match bench.select(sql) {
        Ok(result) => result,
        Err(error) => return format!("{comments}query error\n{sql}{RESULTS}\n{error}"),
    };
    let is_ordered = head.contains("nosort");
    let rows = if is_ordered { lines(&result) } else { sorted(lines(&result)) };
    let reads_clock = sql.contains("NOW()") || sql.contains("CURRENT_");
    let label = match stored_rows(setup, sql, &result).filter(|_| !reads_clock) {
        Some(stored) if stored == sorted(rows.clone()) => " stored",
        Some(stored) => {
            let present = rows.iter().filter(|row| !row.contains("NULL")).cloned().collect();
            assert!(sql.contains("GROUP BY") && stored == sorted(present), "stored, {sql} has the rows {stored:?}");
            " stored-without-null-groups"
        }
        None => "",
    };
    let warnings = result.warnings.iter().map(|warning| format!("warning: {warning}"));
    let rows: String = rows.into_iter().chain(warnings).map(|row| format!("\n{row}")).collect();
    format!(
        "{comments}query {} {}{label}\n{sql}{RESULTS}{rows}",
        "T".repeat(result.columns.len()),
        if is_ordered { "nosort" } else { "rowsort" }
    )
}

#[test]
fn each_query_has_the_outcome_in_its_file() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/queries");
    let data = std::fs::read_to_string(folder.join("data.slt")).unwrap();
    let mut wrong = Vec::new();
    for file in std::fs::read_dir(&folder)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .filter(|file| !file.ends_with("data.slt"))
    {
        let (mut bench, mut setup) = (TestBench::default(), String::new());
        data.trim_end().split("\n\n").for_each(|record| assert_eq!(outcome(&mut bench, &mut setup, record), record));
        let text = std::fs::read_to_string(&file).unwrap();
        let records: Vec<&str> = text.trim_end().split("\n\n").collect();
        let real: Vec<String> = records.iter().map(|record| outcome(&mut bench, &mut setup, record)).collect();
        if std::env::var_os("SQL_RENEW").is_some() {
            std::fs::write(&file, real.join("\n\n") + "\n").unwrap();
        }
        wrong.extend(
            real.into_iter()
                .zip(records)
                .filter(|(real, record)| real != record)
                .map(|(real, _)| format!("{}:\n{real}", file.display())),
        );
    }

    assert!(wrong.is_empty(), "these outcomes are not those in the files:\n{}", wrong.join("\n\n"));
}
