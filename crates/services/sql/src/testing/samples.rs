//! The columns of undeclared topics. No result depends on which records were sampled, unless a warning or an error says so.

use super::bench::TestBench;
use super::queries::lines;
use super::selects::CollectedRows;
use crate::bare::{ResultSink, ResumedResult, TopicSurvey};
use crate::budget::QueryBudget;
use crate::catalog::Relation;
use crate::define::{Definer, SqlCatalog, TopicCatalog, TopicShape};
use crate::error::Checked;
use crate::formats::{SchemaHeaders, Widening};
use crate::plan::Purpose;
use crate::stored::{QueryChains, TableHistories};
use crate::syntax::parse;
use crate::syntax::tree::{Identifier, StatementTree};
use crate::view::ViewClock;
use ottla_connector::Value;
use ottla_schema::Format;
use ottla_schema::client::Definition;
use ottla_search::display::Mask;

/// The topic `t` of a test, of which only the first records are samples.
struct SampledTopic<'a>(&'a TestBench, usize);

impl SampledTopic<'_> {
    fn survey(&self) -> TopicSurvey {
        let mut survey = TopicSurvey::default();
        for record in self.0.topics.log.iter().filter(|record| &*record.topic == "t").take(self.1) {
            survey.add(None, record.value.as_deref().map(|value| (value, SchemaHeaders::default())), Widening::Any);
        }
        survey
    }
}

impl TopicCatalog for SampledTopic<'_> {
    fn shape(&self, topic: &str) -> Checked<Option<TopicShape>> {
        self.0.topics.shape(topic)
    }

    fn has_records(&self, topic: &str) -> Checked<bool> {
        self.0.topics.has_records(topic)
    }

    fn origin(&self, _: &str) -> Checked<crate::stored::SourceOrigin> {
        Ok(Default::default())
    }

    fn now_ms(&self) -> i64 {
        0
    }

    fn gapped_histories(&self, topic: &str, chains: &QueryChains<'_>) -> TableHistories {
        self.0.topics.gapped_histories(topic, chains)
    }

    fn null_fields(&self, _: &str) -> Vec<Vec<String>> {
        self.survey().null_fields()
    }

    fn undeclared(&self, _: &Identifier, purpose: Purpose) -> Checked<Option<Relation>> {
        let survey = self.survey();
        let value = survey.described_values("t", &*self.0.schemas)?;
        let value = value.unwrap_or_else(|| survey.inferred_values(&Mask::default()));
        survey.relation("t", value, purpose, &*self.0.schemas).map(Some)
    }
}

impl TestBench {
    fn with_samples(&self, samples: usize, select: &str) -> Checked<CollectedRows> {
        let definer =
            Definer { topics: &SampledTopic(self, samples), catalog: &SqlCatalog::default(), ..self.definer() };
        self.select_by(definer, &self.topics, select, QueryBudget::new(usize::MAX, None))
    }

    /// Returns the rows of a query for which all records are samples.
    pub(super) fn surveyed(&self, select: &str) -> String {
        self.with_samples(usize::MAX, select).map_or_else(|error| error.to_string(), |result| lines(&result).join(", "))
    }

    /// Creates the view `v` over the records so far, and returns its warnings.
    pub(super) fn create_surveyed(&mut self, options: &str, select: &str) -> Vec<String> {
        let text = format!("CREATE MATERIALIZED VIEW v {options} AS {select}");
        let statement = &parse(&text).unwrap()[0];
        let StatementTree::Create(create) = &statement.tree else { unreachable!("the text begins with CREATE") };
        let definer = Definer { topics: &SampledTopic(self, usize::MAX), ..self.definer() };
        let definition = definer.create(statement, create).unwrap_or_else(|error| panic!("{select}: {error}"));
        let plan = definition.entry.query.as_ref().unwrap().view_plan(ViewClock::default()).unwrap();
        self.define(definition).unwrap();
        plan.warnings
    }

    /// Registers a schema under another subject than that of the topic.
    fn register_apart(&self, id: i32, format: Format, text: &str) {
        let definition = Definition { format, text: text.to_owned(), ..Definition::default() };
        self.schemas.insert(format!("type-{id}"), Some(id), definition);
    }
}

fn with_values<'a>(values: impl IntoIterator<Item = &'a [u8]>) -> TestBench {
    let mut bench = TestBench::default();
    values.into_iter().for_each(|value| bench.write(b"k", Some(value)));
    bench
}

/// Moves an unusual value to each position among usual ones, of which the first two records are samples.
fn assert_independent(usual: &[u8], unusual: &[u8], register: &dyn Fn(&TestBench), selects: &[&str]) {
    for position in 0..5 {
        let bench = with_values((0..5).map(|at| if at == position { unusual } else { usual }));
        register(&bench);
        for select in selects {
            let Some(sampled) = bench.with_samples(2, select).ok().filter(|result| result.warnings.is_empty()) else {
                continue;
            };
            let value = String::from_utf8_lossy(unusual);
            assert_eq!(lines(&sampled).join(", "), bench.surveyed(select), "{select} with {value} at {position}");
        }
    }
}

#[test]
fn unusual_json_changes_no_result_in_silence_wherever_it_stands() {
    let usual = r#"{"n":11,"s":"a","b":true,"o":{"n":1,"list":[{"n":1}]}}"#;
    let changes = [
        (r#""n":11"#, &[r#""n":10.5"#, r#""n":11.0"#, r#""n":"12""#, r#""n":"x""#, r#""n":null"#, r#""N":3"#][..]),
        (r#""n":11"#, &[r#""n":18446744073709551615"#, r#""n":[1]"#, r#""n":11,"rare":1"#, r#""n":11,"rare":null"#]),
        (r#""s":"a""#, &[r#""s":5"#, r#""s":{"a":1}"#, r#""s":"2026-03-01T10:00:00Z""#, r#""S":"b""#]),
        ("true", &[r#""true""#, "1"]),
        (r#"{"n":1,"#, &[r#"{"n":1.5,"#, r#"{"n":"1","#, r#"{"n":1,"rare":2,"#]),
        (r#"[{"n":1}]"#, &[r#"[{"n":1},{"n":0.5}]"#, r#"[{"n":1,"rare":{"a":2}}]"#, "[]", "{}", "7"]),
        (usual, &["[1]", "no JSON", "{}"]),
    ];
    let selects = [
        "SELECT * FROM t",
        "SELECT n FROM t",
        "SELECT SUM(n / 2), MAX(n) FROM t",
        "SELECT n / 2 FROM t",
        "SELECT COUNT(*) FROM t WHERE n::text = '11'",
        "SELECT COUNT(*) FROM t WHERE b",
        "SELECT s, COUNT(*) FROM t WHERE s <> '2026-03-01 10:00' GROUP BY s",
        "SELECT JSON_BUILD_OBJECT('s', s, 'o', o) FROM t",
        "SELECT SUM(o->n), SUM(item.n / 2) FROM t, UNNEST(o->list) item",
        "SELECT SUM(n / 2) FROM t WINDOW TUMBLING (SIZE 1 DAY)",
        "SELECT (SELECT COUNT(*) FROM t WHERE rare = 1) FROM (SELECT 1 AS rare)",
    ];
    for (old, new) in changes.iter().flat_map(|(old, all)| all.iter().map(move |new| (old, new))) {
        assert_independent(usual.as_bytes(), usual.replacen(old, new, 1).as_bytes(), &|_| {}, &selects);
    }
}

fn register_event_types(bench: &TestBench) {
    for (id, name, field) in [(1, "Placed", "total"), (2, "Refunded", "refund")] {
        let fields = format!(r#"{{"name": "id", "type": "long"}}, {{"name": "{field}", "type": "long"}}"#);
        bench.register_apart(
            id,
            Format::Avro,
            &format!(r#"{{"type": "record", "name": "{name}", "fields": [{fields}]}}"#),
        );
        bench.register_apart(
            id + 2,
            Format::Protobuf,
            &format!("message {name} {{ optional int64 id = 1; optional int64 {field} = 2; }}"),
        );
        let properties = format!(r#"{{"id": {{"type": "integer"}}, "{field}": {{"type": "integer"}}}}"#);
        bench.register_apart(id + 4, Format::Json, &format!(r#"{{"type": "object", "properties": {properties}}}"#));
    }
}

/// A record with the total 5 and one with the refund 3, in each format.
const EVENTS: [[&[u8]; 2]; 4] = [
    [b"\0\0\0\0\x01\x02\x0a", b"\0\0\0\0\x02\x02\x06"],
    [b"\0\0\0\0\x03\0\x08\x01\x10\x05", b"\0\0\0\0\x04\0\x08\x01\x10\x03"],
    [b"\0\0\0\0\x05{\"id\":1,\"total\":5}", b"\0\0\0\0\x06{\"id\":1,\"refund\":3}"],
    [
        br#"{"schema":{"type":"struct","fields":[{"field":"total","type":"int64"}]},"payload":{"total":5}}"#,
        br#"{"schema":{"type":"struct","fields":[{"field":"refund","type":"int64"}]},"payload":{"refund":3}}"#,
    ],
];

#[test]
fn topic_has_the_columns_of_all_its_record_types() {
    for events in EVENTS {
        let bench = with_values(events);
        register_event_types(&bench);

        assert_eq!(bench.surveyed("SELECT SUM(total) - SUM(refund) FROM t"), "2");
    }
}

#[test]
fn second_record_type_changes_no_result_in_silence_wherever_it_stands() {
    for [usual, unusual] in EVENTS {
        assert_independent(usual, unusual, &register_event_types, &["SELECT * FROM t", "SELECT SUM(total) FROM t"]);
    }
}

#[test]
fn only_the_subject_of_a_topic_with_one_record_type_declares_its_types() {
    let [placed, refunded] = EVENTS[0];
    let text = r#"{"type": "record", "name": "Placed", "fields": [{"name": "total", "type": "long"}]}"#.to_owned();
    let own = Definition { format: Format::Avro, text, ..Definition::default() };
    for (has_subject, values, expected) in
        [(true, &[placed][..], true), (true, &[placed, refunded], false), (false, &[placed], false)]
    {
        let bench = with_values(values.iter().copied());
        register_event_types(&bench);
        if has_subject {
            bench.schemas.insert("t-value".to_owned(), None, own.clone());
        }
        let survey = SampledTopic(&bench, usize::MAX).survey();
        let layout = survey.described_values("t", &*bench.schemas).unwrap().unwrap();

        assert_eq!(survey.is_typed_by_subject("t", &layout.encoding, &*bench.schemas).unwrap(), expected);
    }
}

#[test]
fn subquery_does_not_take_an_unsampled_field_from_the_query_around_it() {
    let bench = with_values([&br#"{"n":1}"#[..], br#"{"n":2,"rare":1}"#]);

    for test in ["rare = 1", "ROWVAL->>'n' = rare::text"] {
        let select = format!("SELECT (SELECT COUNT(*) FROM t WHERE {test}) FROM (SELECT 1 AS rare)");
        let error = bench.with_samples(1, &select).err().unwrap();
        assert!(error.is_unknown_name() && error.to_string().starts_with("a subquery takes rare"), "{error}");
    }
}

#[test]
fn number_that_samples_make_a_text_is_warned_of_unless_it_is_cast() {
    let envelope = |of: &str, n: &str| {
        format!(r#"{{"schema":{{"type":"struct","fields":[{{"field":"n","type":"{of}"}}]}},"payload":{{"n":{n}}}}}"#)
    };
    let plain = with_values([&br#"{"n":11,"id":1}"#[..], br#"{"n":"n/a","id":2}"#]);
    let nested = with_values([&br#"{"o":{"n":11,"id":1},"a":[9]}"#[..], br#"{"o":{"n":"n/a"},"a":["n/a"]}"#]);
    let enveloped = with_values([envelope("int64", "11").as_bytes(), envelope("string", r#""n/a""#).as_bytes()]);

    for (bench, select, warnings) in [
        (&plain, "SELECT MAX(n) FROM t", 1),
        (&plain, "SELECT id FROM t ORDER BY t.n", 1),
        (&plain, "SELECT MAX(NULLIF(n::text, 'n/a')::double) FROM t", 0),
        (&plain, "SELECT * FROM t", 0),
        (&plain, "SELECT * FROM t ORDER BY n", 1),
        (&plain, "SELECT * FROM t ORDER BY 1", 1),
        (&plain, "SELECT * FROM t ORDER BY id", 0),
        (&nested, "SELECT MAX(o->n) FROM t", 1),
        (&nested, "SELECT MAX(o->'n') FROM t", 1),
        (&nested, "SELECT MAX(a[1]) FROM t", 1),
        (&nested, "SELECT MAX(o->id) FROM t", 0),
        (&enveloped, "SELECT MAX(n) FROM t", 1),
        (&enveloped, "SELECT * FROM t ORDER BY n", 1),
        (&enveloped, "SELECT MAX(NULLIF(n::text, 'n/a')::double) FROM t", 0),
        (&enveloped, "SELECT * FROM t", 0),
    ] {
        assert_eq!(bench.with_samples(2, select).unwrap().warnings.len(), warnings, "{select}");
    }
}

#[test]
fn only_a_star_lacks_an_unsampled_field() {
    let bench = with_values([&br#"{"n":1}"#[..], br#"{"n":2,"rare":1}"#]);

    assert_eq!(bench.with_samples(1, "SELECT SUM(n) FROM t").unwrap().warnings.len(), 0);
    assert_eq!(bench.with_samples(1, "SELECT * FROM t").unwrap().warnings.len(), 1);
}

#[test]
fn unsampled_record_type_widens_the_numbers_of_a_column() {
    let bench = with_values([&b"\0\0\0\0\x01\x0a"[..], b"\0\0\0\0\x02\x80\x80\x80\x80\x20"]);
    for (id, of) in [(1, "int"), (2, "long")] {
        let text = format!(r#"{{"type": "record", "name": "R{id}", "fields": [{{"name": "n", "type": "{of}"}}]}}"#);
        bench.register_apart(id, Format::Avro, &text);
    }

    let rows = |select| lines(&bench.with_samples(1, select).unwrap()).join(", ");
    assert_eq!(rows("SELECT * FROM t"), "5, 4294967296");
    assert_eq!(rows("SELECT SUM(n) FROM t WINDOW TUMBLING (SIZE 1 DAY)"), "4294967301");
}

#[test]
fn renamed_field_of_protobuf_keeps_its_old_values_at_any_depth() {
    let bench =
        with_values([&b"\0\0\0\0\x01\0\x08\x05\x12\x02\x08\x01"[..], b"\0\0\0\0\x02\0\x08\x07\x12\x02\x08\x02"]);
    for (id, name) in [(1, "amt"), (2, "amount")] {
        let text = format!(
            r#"syntax = "proto3"; message O {{ int32 {name} = 1; P part = 2; }} message P {{ int32 {name} = 1; }}"#
        );
        bench.register(id, Format::Protobuf, &text);
    }

    assert_eq!(bench.surveyed("SELECT SUM(amount), SUM(part->amount) FROM t"), "12|3");
}

#[test]
fn type_within_itself_is_json() {
    let avro = with_values([&b"\0\0\0\0\x01\x02\x02\x04\x02\x06\0"[..]]);
    let fields = r#"{"name": "n", "type": "int"}, {"name": "next", "type": ["null", "R"]}"#;
    avro.register(1, Format::Avro, &format!(r#"{{"type": "record", "name": "R", "fields": [{fields}]}}"#));
    let json = with_values([&b"\0\0\0\0\x01{\"n\":1,\"next\":{\"n\":2,\"next\":{\"n\":3}}}"[..]]);
    json.register(1, Format::Json, r##"{"properties": {"n": {"type": "integer"}, "next": {"$ref": "#"}}}"##);

    let protobuf = with_values([&b"\0\0\0\0\x01\0\x08\x01\x12\x06\x08\x02\x12\x02\x08\x03"[..]]);
    protobuf.register(1, Format::Protobuf, r#"syntax = "proto3"; message R { int32 n = 1; R next = 2; }"#);

    for bench in [avro, json, protobuf] {
        assert_eq!(bench.surveyed("SELECT n, next->'next'->>'n' FROM t"), "1|3");
        assert_eq!(bench.surveyed("SELECT n FROM t"), "1");
    }
}

#[test]
fn date_time_of_a_json_schema_is_compared_as_a_time() {
    let bench = with_values([&b"\0\0\0\0\x01{\"at\":\"2026-03-01T10:30:00Z\"}"[..]]);
    bench.register(1, Format::Json, r#"{"properties": {"at": {"type": "string", "format": "date-time"}}}"#);

    let select = "SELECT at FROM t WHERE at BETWEEN '2026-03-01 10:00:00' AND '2026-03-01 11:00:00'";
    assert_eq!(bench.surveyed(select), "2026-03-01T10:30:00Z");
}

#[test]
fn time_of_day_in_avro_keeps_its_microseconds() {
    let bench = with_values([&b"\0\0\0\0\x01\xa4\x13"[..]]);
    let field = r#"{"name": "at", "type": {"type": "long", "logicalType": "time-micros"}}"#;
    bench.register(1, Format::Avro, &format!(r#"{{"type": "record", "name": "R", "fields": [{field}]}}"#));

    assert_eq!(bench.surveyed("SELECT at FROM t WHERE at = '00:00:00.001234'"), "00:00:00.001234");
}

#[test]
fn name_means_the_field_with_its_spelling() {
    let bench = with_values([&br#"{"e":"kline","E":1,"k":{"v":"10","V":"4"}}"#[..], br#"{"e":"ping","k":{"v":"7"}}"#]);

    assert_eq!(bench.surveyed("SELECT e, E, k->>'v', k.v, k->V FROM t"), "kline|1|10|10|4, ping|NULL|7|7|NULL");
    assert_eq!(bench.surveyed("SELECT e, E FROM t ORDER BY e DESC LIMIT 1"), "ping|NULL");
}

#[test]
fn integer_that_a_double_rounds_is_reported() {
    let bench = with_values([&br#"{"n":9007199254740993}"#[..], br#"{"n":1.5}"#]);

    let warnings = bench.with_samples(1, "SELECT MAX(n) FROM t").unwrap().warnings;
    assert!(warnings[0].starts_with("The column n is a DOUBLE, which rounds"), "{warnings:?}");
}

#[test]
fn second_run_that_changes_the_rows_ends_with_its_error_and_no_warning() {
    for (repeated, warnings) in [("11", &["about the whole result"][..]), ("11.0", &[])] {
        let mut out = CollectedRows::default();
        let mut result = ResumedResult::new(&mut out);
        _ = result.row(&[Value::String("11".into())]);
        result.begin_anew();
        _ = result.row(&[Value::String(repeated.into())]);
        result.warn("about the whole result");

        assert_eq!(result.check().is_ok(), repeated == "11");
        assert_eq!(out.warnings, warnings);
    }
}
