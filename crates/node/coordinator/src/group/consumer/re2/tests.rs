//! Patterns beside Kafka's library (RE2/J 1.8): what it refuses, with its words, and which names it matches.

use crate::group::Fault;
use crate::group::consumer::patterns;
use std::sync::Arc;

/// `pattern<TAB>refused<TAB>text` or `pattern<TAB>matches<TAB>names`.
const KAFKA: &str = include_str!("kafka_patterns.txt");
const NAMES: [&str; 12] =
    ["a", "Orders", "orders", "orders-1", "orders_2", "ORDERS", "x.y", "a1", "9", "-", "topic-with-words", "__offsets"];

#[test]
fn patterns_match_and_fail_as_in_kafka() {
    let names = NAMES.map(Arc::from);
    let mut wrong = Vec::new();
    for line in KAFKA.lines() {
        let [pattern, outcome, rest] = line.split('\t').collect::<Vec<_>>()[..] else { panic!("no line: {line}") };
        let pattern: Arc<str> = Arc::from(pattern);
        let ours = match patterns::check(&pattern) {
            Err(Fault::InvalidRegex { reason, .. }) => format!("refused\t{reason}"),
            Err(fault) => format!("{fault:?}"),
            Ok(()) => {
                let found = patterns::resolve([Arc::clone(&pattern)], names.iter(), |_| true);
                let matched = names.iter().filter(|name| found[&pattern].contains(*name)).map(|name| &**name);
                format!("matches\t{}", matched.collect::<Vec<_>>().join(" "))
            }
        };
        if ours != format!("{outcome}\t{rest}") {
            wrong.push(format!("{pattern}: {ours}, in Kafka {outcome} {rest}"));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
    assert!(KAFKA.lines().count() > 100);
}
