//! The table of metrics, from their declarations in the sources.

use crate::page::{cell, keep_part, read, root};
use regex::Regex;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::Path;

struct Declared {
    kind: String,
    labels: String,
    doc: String,
}

fn sources(folder: &Path, found: &mut Vec<String>) {
    for entry in std::fs::read_dir(folder).expect("a folder of the source").flatten() {
        let path = entry.path();
        let name = entry.file_name().to_string_lossy().into_owned();
        if path.is_dir() && name != "tests" && name != "target" {
            sources(&path, found);
        } else if name.ends_with(".rs") && name != "tests.rs" {
            found.push(std::fs::read_to_string(&path).expect("source is text"));
        }
    }
}

/// Returns the metrics that the sources of a node declare, by name.
fn declared() -> BTreeMap<String, Declared> {
    let declaration = Regex::new(
        r#"(?x) (\w+) \( \s* "([a-z]+_[a-z0-9_]+)", \s* (?:Unit::(\w+), \s*)? "((?:[^"\\]|\\.)*)" ,? \s* \)
           (?: \s* \.with_labels\( &\[ ([^\]]*) \] )?"#,
    )
    .expect("a pattern");
    let helper =
        Regex::new(r"fn (\w+)\([^)]*\) -> Metric \{\s*Metric::(\w+)\([^)]*\)(?:\s*\.with_labels\(&\[([^\]]*)\])?")
            .expect("a pattern");
    let mut files = Vec::new();
    for name in [
        "base/host",
        "node/broker",
        "node/raft",
        "node/replica",
        "node/log",
        "node/coordinator",
        "base/objects",
        "node/tier",
        "services/lake",
        "services/backup",
        "program/cli",
    ] {
        sources(&root().join("crates").join(name).join("src"), &mut files);
    }
    let mut rows = BTreeMap::new();
    for file in files.iter().filter(|file| file.contains("Metric")) {
        let file = file.replace("\\\n", "");
        let helpers: BTreeMap<String, (String, String)> = helper
            .captures_iter(&file)
            .map(|found| {
                let labels = found.get(3).map_or("", |labels| labels.as_str());
                (found[1].to_owned(), (found[2].to_owned(), labels.to_owned()))
            })
            .collect();
        for found in declaration.captures_iter(&file) {
            let (kind, labels) = helpers.get(&found[1]).cloned().unwrap_or((found[1].to_owned(), String::new()));
            let labels = found.get(5).map_or(labels, |own| own.as_str().to_owned()).replace('"', "");
            let doc = found[4].split_whitespace().collect::<Vec<_>>().join(" ");
            if ["counter", "gauge", "summary"].contains(&kind.as_str()) {
                rows.insert(found[2].to_owned(), Declared { kind, labels, doc });
            }
        }
    }
    assert!(rows.len() > 40, "the declarations are found: {}", rows.len());
    rows
}

#[test]
fn metrics_are_those_that_the_crates_declare() {
    let mut text = "| metric | labels | value |\n|---|---|---|\n".to_owned();
    for (name, Declared { kind, labels, doc }) in declared() {
        let usual = if name.ends_with("_total") { "counter" } else { "gauge" };
        let kind = if kind == usual { String::new() } else { format!(" ({kind})") };
        let _ = writeln!(text, "| `{name}`{kind} | {labels} | {} |", cell(&doc));
    }
    keep_part("metrics.md", "metrics", &text);
}

#[test]
fn dashboard_and_alert_rules_name_only_metrics_that_exist() {
    let declared = declared();
    let files = read("packaging/monitoring/dashboard.json") + &read("packaging/monitoring/alerts.yml");
    let metric = Regex::new(r"\b(kafka|ottla|process)_\w+").expect("a pattern");
    assert!(metric.find_iter(&files).count() > 50, "the queries are found");
    for name in metric.find_iter(&files).map(|found| found.as_str()) {
        assert!(declared.contains_key(name), "a query names {name}, which is no metric");
    }
}

#[test]
fn each_alert_is_in_the_manual_and_has_a_remedy() {
    let page = read("docs/reference/monitoring.md");
    for rule in read("packaging/monitoring/alerts.yml").split("- alert: ").skip(1) {
        let name = rule.lines().next().unwrap_or_default();
        assert!(page.contains(&format!("| `{name}` |")), "docs/reference/monitoring.md does not list the alert {name}");
        assert!(rule.contains("description: "), "{name} does not say what to do");
    }
}
