//! Compares `ottla-streams` with Kafka Streams: each scenario is built with the public API and run in the test driver, and every
//! line must be the one that Kafka Streams wrote.
//!
//! `OTTLA_SCENARIO=sessions cargo test -p ottla-streams --test streams judge::` shows the first difference of one scenario.

mod build;
mod cell;
mod formula;
mod rows;
mod run;
mod scenario;
mod settings;
mod text;

use ottla_streams::TestDriver;
use scenario::Scenario;
use std::collections::BTreeMap;
use std::fmt::Write;
use std::path::PathBuf;

const LINES_SHOWN: usize = 10;

/// Returns the scenarios of the tree, or those that `OTTLA_SCENARIOS` names.
fn folder() -> PathBuf {
    let tree = || PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/scenarios");
    std::env::var("OTTLA_SCENARIOS").map_or_else(|_| tree(), PathBuf::from)
}

/// Returns each scenario that cannot run yet, with the first thing that does not exist here.
fn missing() -> BTreeMap<String, String> {
    let text = std::fs::read_to_string(folder().join("missing")).unwrap_or_default();
    let lines = text.lines().filter(|line| !line.starts_with('#') && !line.is_empty());
    let parts = lines.map(|line| line.split_once(": ").expect("a line is NAME: WHAT"));
    parts.map(|(name, what)| (name.to_owned(), what.to_owned())).collect()
}

/// Why a scenario does not pass.
enum Fault {
    Missing(String),
    Differences(String),
}

fn judge(text: &str) -> Result<(), Fault> {
    compare(text, &run::transcript(&Scenario::parse(text), |_| ()).map_err(Fault::Missing)?)
}

fn compare(text: &str, written: &str) -> Result<(), Fault> {
    difference(&written.lines().collect::<Vec<_>>(), &text.lines().collect::<Vec<_>>()).map_or(Ok(()), Err)
}

/// Shows the first input after which something differs, and from there on the lines that do.
fn difference(ours: &[&str], kafkas: &[&str]) -> Option<Fault> {
    let same = ours.iter().zip(kafkas).take_while(|(our, kafka)| our == kafka).count();
    if same == ours.len() && same == kafkas.len() {
        return None;
    }
    let is_input = |line: &&str| line.starts_with('>');
    let input = kafkas[..same].iter().rfind(|line| is_input(line)).unwrap_or(&"the topology");
    let until_next = |lines: &[&str]| lines[same..].iter().position(is_input).map_or(lines.len(), |next| same + next);
    let (mut our, mut kafka) = (&ours[same..until_next(ours)], &kafkas[same..until_next(kafkas)]);
    while let ([fewer_ours @ .., one], [fewer_kafkas @ .., other]) = (our, kafka)
        && one == other
    {
        (our, kafka) = (fewer_ours, fewer_kafkas);
    }
    let mut shown = format!("\n  after {input}");
    for (side, lines) in [("kafka", kafka), ("ottla", our)] {
        lines.iter().take(LINES_SHOWN).for_each(|line| shown.extend(["\n    ", side, ": ", *line]));
    }
    Some(Fault::Differences(shown))
}

#[test]
fn scenarios_run_as_in_kafka_streams() {
    let (only, missing) = (std::env::var("OTTLA_SCENARIO").ok(), missing());
    let mut faults = String::new();
    for path in files() {
        let name = path.file_stem().expect("files have names").to_string_lossy().into_owned();
        if only.as_ref().is_some_and(|only| *only != name) {
            continue;
        }
        let text = std::fs::read_to_string(&path).expect("a scenario is text");
        let _ = match (judge(&text), missing.get(&name)) {
            (Ok(()), None) => Ok(()),
            (Ok(()), Some(_)) => writeln!(faults, "{name} passes: take it out of `missing`"),
            (Err(Fault::Missing(what)), Some(known)) if *known == what => Ok(()),
            (Err(Fault::Missing(what)), _) => writeln!(faults, "{name}: {what}"),
            (Err(Fault::Differences(lines)), _) => writeln!(faults, "{name} differs from Kafka Streams:{lines}"),
        };
    }
    assert!(faults.is_empty(), "\n{faults}");
}

#[test]
fn restarts_change_nothing_if_all_is_kept_in_stores() {
    let mut faults = String::new();
    for path in files() {
        let text = std::fs::read_to_string(&path).expect("a scenario is text");
        let scenario = Scenario::parse(&text);
        if !scenario.keeps_all_in_stores() {
            continue;
        }
        if let Ok(written) = run::transcript(&scenario, TestDriver::restart)
            && let Err(Fault::Differences(lines)) = compare(&text, &written)
        {
            let _ = writeln!(faults, "{} differs after a restart:{lines}", path.display());
        }
    }
    assert!(faults.is_empty(), "\n{faults}");
}

/// Kafka Streams keeps the row, because the deletion on each side finds no partner.
#[test]
fn join_of_cached_tables_deletes_a_row_whose_sides_are_deleted_at_once() {
    let text = "rows = table rows store=rows
pairs = rows .left_join rows $v+$o store=pairs
pairs .join rows $v+$o store=joined .to_stream .to out

> rows a x @1
> rows a - @2
";
    let written = run::transcript(&Scenario::parse(text), |_| ()).unwrap();
    let results = Vec::from_iter(written.lines().filter(|line| line.starts_with('<')));
    assert_eq!(results, ["< out a x+x+x @1", "< out a - @2"]);
}

fn files() -> Vec<PathBuf> {
    let entries = std::fs::read_dir(folder()).expect("the scenarios are in the tree");
    let paths = entries.map(|entry| entry.expect("the folder can be listed").path());
    let mut files: Vec<PathBuf> = paths.filter(|path| path.extension().is_some_and(|kind| kind == "txt")).collect();
    files.sort();
    files
}
