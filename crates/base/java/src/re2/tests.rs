//! Patterns beside Kafka's library (RE2/J 1.8): what it refuses, with its words, and which names it matches.

/// `pattern<TAB>refused<TAB>text` or `pattern<TAB>matches<TAB>names`.
const KAFKA: &str = include_str!("kafka_patterns.txt");
const NAMES: [&str; 12] =
    ["a", "Orders", "orders", "orders-1", "orders_2", "ORDERS", "x.y", "a1", "9", "-", "topic-with-words", "__offsets"];

#[test]
fn patterns_match_and_fail_as_in_kafka() {
    let mut wrong = Vec::new();
    for line in KAFKA.lines() {
        let [pattern, outcome, rest] = line.split('\t').collect::<Vec<_>>()[..] else { panic!("no line: {line}") };
        let ours = match super::compile(pattern) {
            Err(reason) => format!("refused\t{reason}"),
            Ok(regex) => {
                let matched = NAMES.into_iter().filter(|name| regex.is_match(name.as_bytes()));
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
