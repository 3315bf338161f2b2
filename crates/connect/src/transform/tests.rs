use super::{Chain, Fate};
use crate::convert::{CONVERTERS, Encoded, Origin};
use crate::data::literal;
use crate::{Data, Properties, Record};
use ottla_connector::class::is_named;
use serde_json::Value as Json;

/// Runs a case of `cases.txt`. None stands for an error.
fn result(case: &str, key: Option<&str>, value: &str) -> Option<String> {
    let case = format!("type={case}");
    let settings = case.split(" | ").map(|pair| pair.split_once('=').unwrap());
    let mut config: Properties = settings.map(|(name, text)| (format!("transforms.t.{name}"), text.into())).collect();
    config.insert("transforms".into(), "t".into());
    let class = CONVERTERS.iter().find(|class| is_named(class.name, "Json")).unwrap();
    let settings = ottla_host::properties::parse("converter.type=value\nreplace.null.with.default=false").unwrap();
    let json = || class.configure("", &settings).unwrap();
    let decode = |text: &str| json().decode(&Origin::default(), Some(text.as_bytes()));
    let mut record = Record::new("db.shop.orders", decode(value).ok()?);
    record.key = key.map(|key| decode(key).unwrap()).unwrap_or_default();
    (record.partition, record.offset, record.timestamp) = (Some(3), Some(17), Some(1_735_563_849_007));
    record.headers.push(("h".into(), literal::read(r#"["id","note"]"#)));
    if Chain::new(&config).ok()?.apply(&mut record).ok()? == Fate::Drop {
        return Some("dropped".into());
    }
    let text = |data| {
        let mut out = Vec::new();
        let is_null = json().encode("", data, &mut out).ok()? != Encoded::Bytes;
        if is_null { Some("null".into()) } else { String::from_utf8(out).ok() }
    };
    let headers: Vec<_> =
        record.headers.iter().map(|(name, data)| format!(" {name}={}", literal::write(data))).collect();
    let place = format!("{} {} {}", record.topic, Json::from(record.partition), Json::from(record.timestamp));
    Some(format!("{place}{} | {} | {}", headers.concat(), text(&record.key)?, text(&record.value)?))
}

/// Sorts the members of a schemaless value, which Java has in the order of their hashes.
fn comparable(result: &str) -> String {
    let schemaless = result.rsplit_once(" | ").filter(|(_, value)| value.starts_with(r#"{"schema":null,"payload":{"#));
    let Some((before, value)) = schemaless else { return result.to_owned() };
    let mut value: Json = value.parse().unwrap();
    value.sort_all_objects();
    format!("{before} | {value}")
}

#[test]
fn transforms_and_json_give_the_bytes_that_java_gives() {
    assert!(compare(include_str!("cases.txt")) > 100);
}

#[test]
fn logical_router_and_timezone_converter_give_the_bytes_that_debezium_gives() {
    assert!(compare(include_str!("debezium.txt")) > 25);
}

/// Checks all cases of a file, and returns their number.
fn compare(cases: &str) -> usize {
    let (mut value, mut case, mut differences, mut count) = ("", "", Vec::new(), 0);
    let mut key = None;
    for (number, line) in (1..).zip(cases.lines()) {
        match line.split_once(' ') {
            Some(("=", rest)) => {
                value = rest;
                key = None;
            }
            Some(("k", rest)) => key = Some(rest),
            Some((">", rest)) => case = rest,
            Some(("<", java)) => {
                let ours = result(case, key, value).unwrap_or_else(|| "error".into());
                if comparable(&ours) != comparable(java) {
                    differences.push(format!("line {number}: {case}\n  Java  {java}\n  Ottla {ours}"));
                }
                count += 1;
            }
            _ => {}
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
    count
}

#[test]
fn old_names_of_settings_mean_the_same_as_the_new_ones() {
    let event = include_str!("debezium.txt").lines().find_map(|line| line.strip_prefix("= ")).unwrap();
    for (old, new) in [
        ("ReplaceField$Value | blacklist=source", "ReplaceField$Value | exclude=source"),
        ("ReplaceField$Value | whitelist=op | include=op", "ReplaceField$Value | include=op"),
        (
            "UnwrapFromEnvelope | add.source.fields=table,ts_ms | operation.header=true",
            "ExtractNewRecordState | add.fields=table,source.ts_ms:ts_ms | add.headers=op:debezium-operation",
        ),
    ] {
        assert_eq!(result(old, None, event).unwrap(), result(new, None, event).unwrap());
    }
    assert_eq!(result("EventRouter | debezium.op.invalid.behavior=fatal", None, event), None);
    assert_eq!(result("ReplaceField$Value | blacklist=source | exclude=op", None, event), None);
}

#[test]
fn pattern_of_a_transform_means_what_it_means_in_java() {
    for case in include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/../base/java/src/pattern/java.txt"))
        .lines()
        .filter(|case| !case.starts_with('#') && !case.ends_with("error"))
    {
        let [pattern, topic, _, java] = case.split('\t').collect::<Vec<_>>()[..] else { panic!("{case}") };
        let mut config = ottla_host::properties::parse("transforms=t\ntransforms.t.type=RegexRouter").unwrap();
        config.insert("transforms.t.regex".into(), pattern.into());
        config.insert("transforms.t.replacement".into(), "!".into());
        let mut record = Record::new(topic, "x");
        Chain::new(&config).unwrap().apply(&mut record).unwrap();
        assert_eq!(record.topic.starts_with('!') && *record.topic != *topic, java.starts_with("true"), "{case}");
    }
}

#[test]
fn pattern_that_needs_too_many_steps_makes_a_bad_record() {
    let config = r"transforms=t
        transforms.t.type=RegexRouter
        transforms.t.regex=(a*)*\\1(?!a)b
        transforms.t.replacement=x";
    let mut chain = Chain::new(&ottla_host::properties::parse(config).unwrap()).unwrap();
    assert!(chain.apply(&mut Record::new("a".repeat(60), "x")).is_err());
}

#[test]
fn predicate_selects_records_and_negate_selects_the_others() {
    let marked = Record { headers: vec![("mark".into(), Data::default())], ..Record::new("other", "x") };
    let records = [Record::new("orders", "x"), Record::new("orders-old", Data::default()), marked];
    for (selected, class) in ["TopicNameMatches", "RecordIsTombstone", "HasHeaderKey"].into_iter().enumerate() {
        for negate in [false, true] {
            let config = format!(
                "transforms=t\ntransforms.t.type=Filter\ntransforms.t.predicate=p\ntransforms.t.negate={negate}\n\
                 predicates=p\npredicates.p.type={class}\npredicates.p.name=mark\npredicates.p.pattern=(?!ot)[a-z]+"
            );
            let mut chain = Chain::new(&ottla_host::properties::parse(&config).unwrap()).unwrap();
            let dropped = records.clone().map(|mut record| chain.apply(&mut record) == Ok(Fate::Drop));
            assert_eq!(dropped, [0, 1, 2].map(|at| (at == selected) != negate), "{class}");
        }
    }
}

#[test]
fn flattened_names_are_distinct_and_bounded() {
    let flatten = |payload: &str| result("Flatten$Value", None, &format!(r#"{{"schema":null,"payload":{payload}}}"#));
    assert!(flatten(r#"{"a.b":1,"c":2,"a":{"b":3}}"#).unwrap().ends_with(r#":{"a.b":3,"c":2}}"#));
    assert_eq!(flatten(&format!(r#"{{"{}":{{"b":1}}}}"#, "a".repeat(2000))), None);
}
