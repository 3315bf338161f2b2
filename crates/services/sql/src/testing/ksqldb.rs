//! Runs ksqlDB's query validation tests, which are not in this repository because of their licence:
//!
//! ```text
//! KSQLDB_CASES=ksqldb-functional-tests/src/test/resources/query-validation-tests \
//!     cargo test -p ottla-sql --lib ksqldb -- --ignored --nocapture
//! ```
//! It prints one line for each case with outputs: `PASS`, `TOLERANT` if it needs ksqlDB's handling of errors, `REFUSED` with the
//! error of a statement, or `DIFFERS`. `KSQLDB_NULLS=standard` runs them without `null.semantics=ksqldb`.
//! A case with several formats passes only if all of them do.

use super::bench::TestBench;
use crate::catalog::{KeyWindow, Relation};
use crate::formats::{NameCase, PartLayout, PartWriter, RecordFormat, SchemaStore, read_json, subject};
use crate::syntax::parse;
use crate::types::{SqlType, as_double, is_same};
use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use ottla_client::data::Part;
use ottla_connector::Value;
use ottla_connector::data::json::split::{items, members};
use ottla_schema::client::{Definition, Dependency};
use ottla_schema::{Format, Import};
use ottla_streams::{Header, RawRecord};
use std::collections::BTreeMap;

/// The text of a JSON value, in which numbers keep their digits.
#[derive(Clone, Copy)]
struct RawJson<'a>(&'a str);

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum CaseOutcome {
    Pass,
    Tolerant,
    Refused(String),
    Differs(String),
}

impl<'a> RawJson<'a> {
    fn members(self) -> Vec<(String, RawJson<'a>)> {
        members(self.0).unwrap_or_default().into_iter().map(|(name, value)| (name.into(), RawJson(value))).collect()
    }

    fn get(self, name: &str) -> RawJson<'a> {
        self.members().into_iter().rfind(|(own, _)| own == name).map_or(RawJson("null"), |(_, value)| value)
    }

    fn items(self) -> Vec<RawJson<'a>> {
        items(self.0).unwrap_or_default().into_iter().map(RawJson).collect()
    }

    fn text(self) -> String {
        serde_json::from_str(self.0).unwrap_or_else(|_| self.0.to_owned())
    }

    fn is_null(self) -> bool {
        self.0 == "null"
    }

    fn number(self) -> Option<i64> {
        self.0.parse().ok()
    }
}

/// Removes comments, and escapes the line breaks in strings.
fn strict_json(text: &str) -> String {
    let mut out = String::new();
    let mut is_in_string = false;
    let mut letters = text.chars().peekable();
    while let Some(letter) = letters.next() {
        match letter {
            '\\' if is_in_string => out.extend([letter].into_iter().chain(letters.next())),
            '\n' | '\t' if is_in_string => out.push(' '),
            '/' if !is_in_string => while letters.next_if(|next| *next != '\n').is_some() {},
            _ => {
                is_in_string ^= letter == '"';
                out.push(letter);
            }
        }
    }
    out
}

#[test]
#[ignore = "it needs a copy of ksqlDB's cases"]
fn cases_of_ksqldb_give_its_rows() {
    let directory = std::env::var("KSQLDB_CASES").expect("KSQLDB_CASES names the directory of the cases");
    let mut files: Vec<_> = std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()).collect();
    files.sort();
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for file in files.iter().filter(|file| file.extension().is_some_and(|end| end == "json")) {
        let text = strict_json(&std::fs::read_to_string(file).unwrap());
        let cases = RawJson(text.trim()).get("tests").items();
        assert!(!cases.is_empty(), "{file:?} has no cases");
        for case in
            cases.into_iter().filter(|case| case.get("expectedException").is_null() && case.get("enabled").0 != "false")
        {
            let (word, detail) = match outcome_of_all_formats(case) {
                CaseOutcome::Pass => ("PASS", String::new()),
                CaseOutcome::Tolerant => ("TOLERANT", String::new()),
                CaseOutcome::Refused(why) => ("REFUSED", why),
                CaseOutcome::Differs(why) => ("DIFFERS", why),
            };
            println!("{word} {} | {} | {detail}", file.file_stem().unwrap().display(), case.get("name").text());
            *counts.entry(word).or_default() += 1;
        }
    }
    println!("{counts:?}");
    // These are the counts of the commit that the workflow `soak` fetches.
    assert!(counts["PASS"] >= 1462 && counts["DIFFERS"] <= 44);
}

fn outcome_of_all_formats(case: RawJson<'_>) -> CaseOutcome {
    let mut formats: Vec<String> = case.get("format").items().into_iter().map(RawJson::text).collect();
    formats.extend(formats.is_empty().then(String::new));
    let outcome = |format: &String| {
        let text = case.0.replace("{FORMAT}", format);
        match run(RawJson(&text), false) {
            Ok(()) => CaseOutcome::Pass,
            Err(_) => run(RawJson(&text), true).map_or_else(|failure| failure, |()| CaseOutcome::Tolerant),
        }
    };
    formats.iter().map(outcome).max().unwrap()
}

fn run(case: RawJson<'_>, is_tolerant: bool) -> Result<(), CaseOutcome> {
    let mut bench = TestBench::as_cluster();
    let refused = |why: crate::SqlError| CaseOutcome::Refused(why.to_string());
    bench
        .settings
        .set("null.semantics", Some(&std::env::var("KSQLDB_NULLS").unwrap_or("ksqldb".into())))
        .map_err(refused)?;
    bench.settings.set("sum.type", Some("argument")).map_err(refused)?;
    case.get("topics").items().into_iter().for_each(|topic| add_topic(&mut bench, topic));
    if case.get("statements").0.to_lowercase().contains("partitions=") {
        bench.topics.partitions.retain(|name, _| {
            case.get("topics")
                .items()
                .iter()
                .any(|it| it.get("name").text() == *name && !it.get("partitions").is_null())
        });
    }
    for (name, value) in case.get("properties").members() {
        let is_of_harness = ["emit.interval", "planner", "numeric.comparison", "legacy", "optimization", "ksql.sink."];
        if !is_of_harness.iter().any(|part| name.contains(part)) {
            bench.settings.set(&name, Some(&value.text())).map_err(refused)?;
        }
    }
    if is_tolerant {
        bench
            .settings
            .set("errors.tolerance", Some("all"))
            .and(bench.settings.set("errors.as.null", Some("true")))
            .unwrap();
    }
    let script: Vec<String> = case.get("statements").items().into_iter().map(RawJson::text).collect();
    parse(&script.join(";\n")).and_then(|all| all.iter().try_for_each(|it| bench.execute(it))).map_err(refused)?;
    compare_schemas(&bench, case.get("post").get("sources")).map_err(CaseOutcome::Differs)?;
    compare_records(&mut bench, case).map_err(CaseOutcome::Differs)
}

fn add_topic(bench: &mut TestBench, topic: RawJson<'_>) {
    let name = topic.get("name").text();
    bench.topics.partitions.insert(name.clone(), topic.get("partitions").number().unwrap_or(4) as i32);
    for part in [Part::Key, Part::Value] {
        let member = |end: &str| topic.get(&format!("{part}{end}"));
        let format = match member("Format").text().as_str() {
            _ if member("Schema").is_null() => continue,
            "AVRO" => Format::Avro,
            "null" if member("Schema").0.starts_with('{') => Format::Avro,
            "PROTOBUF" => Format::Protobuf,
            "JSON_SR" | "JSON" => Format::Json,
            _ => continue,
        };
        let import = |it: RawJson<'_>| Import { name: it.get("name").text(), text: it.get("schema").text() };
        let dependencies = member("SchemaReferences")
            .items()
            .into_iter()
            .map(|it| Dependency { schema: import(it), imports: Vec::new() });
        let definition = Definition {
            format,
            text: member("Schema").text(),
            dependencies: dependencies.collect(),
            ..Definition::default()
        };
        bench.schemas.insert(subject(&name, part), member("SchemaId").number().map(|id| id as i32), definition);
    }
}

/// Compares the names and the types of the columns, in which the case of a name and the digits of a decimal do not count.
fn compare_schemas(bench: &TestBench, sources: RawJson<'_>) -> Result<(), String> {
    for source in sources.items().into_iter().filter(|source| !source.get("schema").is_null()) {
        let name = source.get("name").text();
        let script = format!("CREATE STREAM s ({}) WITH (FORMAT='JSON')", source.get("schema").text());
        let own =
            bench.catalog.relations().find(|relation| relation.name == name).ok_or(format!("there is no {name}"))?;
        let Ok(parsed) = parse(&script) else { continue };
        let crate::syntax::tree::StatementTree::Create(create) = &parsed[0].tree else { continue };
        let column = |it: &crate::syntax::tree::ColumnSyntax| {
            let of = SqlType::resolve(&it.of, &BTreeMap::new()).map_or(String::new(), |of| of.to_string());
            format!("{} {of} {}", it.name, it.role == crate::syntax::tree::ColumnRole::Key).to_uppercase()
        };
        let mut expected: Vec<String> = create.columns.iter().map(column).collect();
        let column = |(name, of, place): (&str, SqlType, String)| {
            format!("{name} {of} {}", place.ends_with("KEY")).to_uppercase()
        };
        let mut actual: Vec<String> = own.described_columns().into_iter().map(column).collect();
        [&mut expected, &mut actual].into_iter().for_each(|all| all.sort_by_key(|column| column.ends_with("FALSE")));
        if expected != actual {
            return Err(format!("{name} has the columns {actual:?} instead of {expected:?}"));
        }
    }
    Ok(())
}

fn relation_of(bench: &TestBench, record: RawJson<'_>) -> Option<Relation> {
    let topic = record.get("topic").text();
    bench.catalog.relations().find(|relation| relation.topic == topic).cloned()
}

fn compare_records(bench: &mut TestBench, case: RawJson<'_>) -> Result<(), String> {
    for input in case.get("inputs").items() {
        let Some(relation) = relation_of(bench, input) else { continue };
        let record = encoded(bench, &relation, input).map_err(|why| format!("an input cannot be written: {why}"))?;
        bench.produce(record).and_then(|()| bench.settle()).map_err(|why| why.to_string())?;
    }
    let mut topics = Vec::new();
    // Records of ksqlDB's internal topics have its own layout.
    for output in case.get("outputs").items() {
        let Some(relation) = relation_of(bench, output) else { continue };
        let record = bench.next_record(&relation.topic).ok_or_else(|| format!("a record is missing: {}", output.0))?;
        compare_record(bench, &relation, &record, output).map_err(|why| format!("{why}; expected {}", output.0))?;
        topics.push(relation.topic);
    }
    topics.extend(
        bench.catalog.queries().map(|(_, query)| query.target.topic.clone()).filter(|_| case.get("outputs").0 == "[]"),
    );
    topics
        .iter()
        .find_map(|topic| bench.next_record(topic))
        .map_or(Ok(()), |extra| Err(format!("one more record: {extra:?}")))
}

/// Returns the values of the columns of a part, or None for null.
fn columns_of(layout: &PartLayout, json: RawJson<'_>) -> Result<Option<Vec<Value>>, String> {
    let is_plain = matches!(layout.encoding.format, RecordFormat::Kafka) || !layout.encoding.is_wrapped;
    let of = if is_plain { layout.columns[0].1.clone() } else { SqlType::Struct(layout.columns.clone()) };
    Ok(match read_json(&with_names_of(json, &of), &of, NameCase::Capitals).map_err(|why| why.to_string())? {
        Value::Null => None,
        Value::Struct(values) if !is_plain => Some(values),
        only => Some(vec![only]),
    })
}

/// Columns from a schema keep their spelling here, while the cases have them in capitals.
fn with_names_of(json: RawJson<'_>, of: &SqlType) -> String {
    let joined = |parts: Vec<String>| parts.join(",");
    let member = |name: &str, value, of| format!("{}:{}", serde_json::Value::from(name), with_names_of(value, of));
    match (of, json.0.chars().next()) {
        (SqlType::Struct(fields), Some('{')) => {
            let renamed = |(name, value): (String, _)| {
                let field = fields
                    .iter()
                    .find(|(own, _)| *own == name)
                    .or(fields.iter().find(|(own, _)| own.eq_ignore_ascii_case(&name)));
                field.map(|(own, of)| member(own, value, of))
            };
            format!("{{{}}}", joined(json.members().into_iter().filter_map(renamed).collect()))
        }
        (SqlType::Map(_, of), Some('{')) => {
            format!("{{{}}}", joined(json.members().iter().map(|(name, it)| member(name, *it, of)).collect()))
        }
        (SqlType::Array(of), Some('[')) => {
            format!("[{}]", joined(json.items().into_iter().map(|it| with_names_of(it, of)).collect()))
        }
        _ => json.0.to_owned(),
    }
}

fn encoded_part(
    bench: &TestBench,
    relation: &Relation,
    part: Part,
    json: RawJson<'_>,
) -> Result<Option<Vec<u8>>, String> {
    let mut layout = relation.part(part).clone();
    match layout.encoding.format {
        _ if json.is_null() => return Ok(None),
        RecordFormat::Json => return Ok(Some(json.0.into())),
        RecordFormat::Delimited => return Ok(Some(json.text().into())),
        _ if layout.columns.is_empty() => return Ok(Some(json.text().into())),
        _ => {}
    }
    let schemas = &*bench.schemas;
    if layout.encoding.format.has_registry() && layout.encoding.schema_id.is_none() {
        let registered = || schemas.register(&relation.topic, part, layout.definition()?);
        let latest = schemas.latest(&relation.topic, part).unwrap();
        layout.encoding.schema_id = Some(latest.map_or_else(registered, Ok).map_err(|why| why.to_string())?);
        // The record has the fields of its schema, which may be other ones than the declared columns.
        layout.infer(&relation.topic, part, schemas).map_err(|why| why.to_string())?;
        layout.make_declarable();
    }
    let writer = PartWriter::new((&relation.topic, part), &layout, schemas).map_err(|why| why.to_string())?;
    columns_of(&layout, json)?.map_or(Ok(None), |values| writer.write(&values).map_err(|why| why.to_string()))
}

fn encoded(bench: &TestBench, relation: &Relation, input: RawJson<'_>) -> Result<RawRecord, String> {
    let mut key = encoded_part(bench, relation, Part::Key, input.get("key"))?;
    let bounds = if relation.window == Some(KeyWindow::Session) { &["end", "start"][..] } else { &["start"] };
    for time in bounds.iter().filter_map(|bound| input.get("window").get(bound).number()) {
        key.get_or_insert_default().extend(time.to_be_bytes());
    }
    let header = |it: RawJson<'_>| {
        let value = Some(it.get("VALUE")).filter(|value| !value.is_null());
        Header {
            name: it.get("KEY").text(),
            value: value.and_then(|it| BASE64_STANDARD.decode(it.text()).ok()).map(Bytes::from),
        }
    };
    Ok(RawRecord {
        topic: relation.topic.as_str().into(),
        partition: 0,
        offset: 0,
        timestamp: input.get("timestamp").number().unwrap_or(0),
        key: key.map(Bytes::from),
        value: encoded_part(bench, relation, Part::Value, input.get("value"))?.map(Bytes::from),
        headers: input.get("headers").items().into_iter().map(header).collect(),
    })
}

fn compare_record(
    bench: &TestBench,
    relation: &Relation,
    record: &RawRecord,
    expected: RawJson<'_>,
) -> Result<(), String> {
    let found = bench.decoded(relation, record).map_err(|why| why.to_string())?;
    let key_columns = relation.key.columns.len();
    let (key, bounds) = found.key.values().split_at(key_columns.min(found.key.values().len()));
    let value = found.row.values().get(key_columns..).unwrap_or_default();
    for (part, values, bytes) in [(Part::Key, key, &record.key), (Part::Value, value, &record.value)] {
        let (layout, json) = (relation.part(part), expected.get(&part.to_string()));
        let is_equal = match (layout.encoding.format, bytes) {
            _ if json.is_null() || values.is_empty() => json.is_null() == values.is_empty(),
            (RecordFormat::Delimited, Some(bytes)) if part == Part::Value => **bytes == *json.text().as_bytes(),
            (RecordFormat::Delimited, Some(bytes)) => bytes.starts_with(json.text().as_bytes()),
            _ => has_known_names(layout, json) && columns_of(layout, json)?.is_some_and(|own| are_close(&own, values)),
        };
        if !is_equal {
            return Err(format!("the {part} is {values:?}"));
        }
    }
    let times = [expected.get("timestamp"), expected.get("window").get("start"), expected.get("window").get("end")];
    let actual = [Some(record.timestamp)].into_iter().chain([0, 1].map(|at| bounds.get(at).and_then(Value::as_i64)));
    match times.iter().zip(actual).find(|(expected, actual)| !expected.is_null() && expected.number() != *actual) {
        Some((expected, actual)) => Err(format!("the time is {actual:?} instead of {}", expected.0)),
        None => Ok(()),
    }
}

fn has_known_names(layout: &PartLayout, json: RawJson<'_>) -> bool {
    let is_known = |name: &str| layout.columns.iter().any(|(own, _)| own.eq_ignore_ascii_case(name));
    !layout.encoding.is_wrapped || json.members().iter().all(|(name, value)| value.is_null() || is_known(name))
}

/// The last digits of a double depend on the order of its operations.
fn are_close(left: &[Value], right: &[Value]) -> bool {
    let is_close = |(left, right): (&Value, &Value)| match (left, right, as_double(right)) {
        (Value::Float64(own), _, Some(other)) => {
            is_same(left, right) || (own - other).abs() <= 1e-7 * own.abs().max(1e-7)
        }
        (Value::Array(left), Value::Array(right), _) | (Value::Struct(left), Value::Struct(right), _) => {
            are_close(left, right)
        }
        _ => is_same(left, right),
    };
    left.len() == right.len() && left.iter().zip(right).all(is_close)
}
