//! A view and a `SELECT` over the change events of a table have the rows of that table, or say why they cannot.

use super::bench::{TestBench, TestTopics};
use super::queries::lines;
use crate::bare::{FetchedRecord, TopicSurvey};
use crate::budget::QueryBudget;
use crate::captured::{captured_table, shows_columns};
use crate::catalog::Relation;
use crate::define::{Definer, TopicCatalog, TopicShape};
use crate::error::Checked;
use crate::formats::{SchemaHeaders, Widening};
use crate::plan::Purpose;
use crate::stored::{QueryChains, SourceOrigin, StoredQuery, TableHistories};
use crate::syntax::parse;
use crate::syntax::tree::{Identifier, StatementTree};
use crate::topology::{RecordReader, Surroundings};
use crate::view::{MemoryStore, MemoryView};
use bytes::Bytes;
use ottla_streams::{Header, RawRecord};
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;

const LARGE: &str = "a value that is stored apart";
const UNCHANGED: &str = "__debezium_unavailable_value";

/// The topic `t`, with the events of Connect's JSON converter.
struct CapturedTopic {
    bench: TestBench,
    /// The names and types of the table's columns, and the number of the first ones that are its key.
    columns: Vec<(&'static str, &'static str)>,
    key_columns: usize,
    partition: i32,
    now_ms: i64,
    /// By default, it is the time.
    lsn: Option<i64>,
}

struct SurveyedTopic(Relation);

/// A view that is restored from its last commit for each record.
struct CapturedView {
    query: StoredQuery,
    view: MemoryView,
    read: usize,
    result: BTreeMap<Vec<u8>, Vec<u8>>,
}

impl TopicCatalog for SurveyedTopic {
    fn shape(&self, topic: &str) -> Checked<Option<TopicShape>> {
        Ok((topic == "t").then_some(TopicShape { partitions: 1, replicas: None }))
    }

    fn has_records(&self, _: &str) -> Checked<bool> {
        Ok(false)
    }

    fn origin(&self, _: &str) -> Checked<SourceOrigin> {
        Ok(SourceOrigin::default())
    }

    fn now_ms(&self) -> i64 {
        0
    }

    fn gapped_histories(&self, topic: &str, chains: &QueryChains<'_>) -> TableHistories {
        TestTopics::default().gapped_histories(topic, chains)
    }

    fn undeclared(&self, _: &Identifier, _: Purpose) -> Checked<Option<Relation>> {
        Ok(Some(self.0.clone()))
    }
}

fn with_fetched<T>(record: &RawRecord, take: impl FnOnce(FetchedRecord<'_>) -> T) -> T {
    let RawRecord { topic, partition, offset, timestamp, key, value, headers } = record;
    let (key, value) = (&key.as_deref(), &value.as_deref());
    take(FetchedRecord { topic, partition: *partition, offset: *offset, timestamp: *timestamp, key, value, headers })
}

impl CapturedTopic {
    fn new() -> CapturedTopic {
        let columns = vec![("id", "int32"), ("n", "int32"), ("body", "string")];
        CapturedTopic { bench: TestBench::default(), columns, key_columns: 1, partition: 0, now_ms: 0, lsn: None }
    }

    fn send(&mut self, op: &str, row: &Json, header: Option<&str>) {
        let fields =
            Vec::from_iter(self.columns.iter().map(|(name, of)| json!({"field": name, "type": of, "optional": true})));
        let object = |count: usize| {
            Json::from_iter(self.columns.iter().take(count).zip(0..).map(|((name, _), at)| (*name, row[at].clone())))
        };
        let envelope = |fields: Json, payload: Json| {
            Bytes::from(format!(r#"{{"schema":{},"payload":{payload}}}"#, json!({"type": "struct", "fields": fields})))
        };
        let of_row = |name| json!({"field": name, "type": "struct", "optional": true, "fields": fields});
        let source = json!({"field": "source", "type": "struct", "fields": [{"field": "lsn", "type": "int64"}]});
        let schema = json!([of_row("before"), of_row("after"), source, {"field": "op", "type": "string"}]);
        let mut payload =
            json!({"before": null, "after": null, "source": {"lsn": self.lsn.unwrap_or(self.now_ms)}, "op": op});
        if op != "t" {
            payload[if op == "d" { "before" } else { "after" }] = object(self.columns.len());
        }
        self.bench.topics.log.push(RawRecord {
            topic: "t".into(),
            partition: self.partition,
            offset: self.bench.topics.log.len() as i64,
            timestamp: self.now_ms,
            key: (op != "t").then(|| envelope(json!(fields[..self.key_columns]), object(self.key_columns))),
            value: Some(envelope(schema, payload)),
            headers: header.map(|name| Header { name: name.to_owned(), value: None }).into_iter().collect(),
        });
    }

    fn change(&mut self, op: &str, row: &Json) {
        self.now_ms += 1;
        self.send(op, row, None);
    }

    fn survey(&self) -> SurveyedTopic {
        let mut survey = TopicSurvey::default();
        let log = &self.bench.topics.log;
        for record in log {
            let [key, value] =
                [&record.key, &record.value].map(|it| it.as_deref().map(|it| (it, SchemaHeaders::default())));
            survey.add(key, value, Widening::Any);
        }
        let schemas = self.bench.schemas.clone();
        let values = survey.described_values("t", &*schemas).unwrap().unwrap();
        let mut relation = survey.relation("t", values, Purpose::Bare, &*schemas).unwrap();
        relation.partitions = log.iter().map(|record| record.partition + 1).max().unwrap();
        let newest = log.iter().rfind(|record| with_fetched(record, |it| shows_columns(&relation, it))).unwrap();
        let surroundings = Surroundings { schemas, masks: None, is_lenient: false };
        relation.captured =
            with_fetched(newest, |it| captured_table(&relation, it, &surroundings)).unwrap().map(Box::new);
        SurveyedTopic(relation)
    }

    /// Returns the rows and then the warnings, or the error.
    fn select(&self, text: &str) -> String {
        let definer = Definer { topics: &self.survey(), ..self.bench.definer() };
        match self.bench.select_by(definer, &self.bench.topics, text, QueryBudget::new(usize::MAX, None)) {
            Ok(result) => [lines(&result), result.warnings].concat().join(", "),
            Err(error) => error.to_string(),
        }
    }

    fn view(&self, select: &str) -> CapturedView {
        self.view_over(&self.survey(), select)
    }

    /// Returns a view of a release that knew nothing of the table's key.
    fn earlier_view(&self, select: &str) -> CapturedView {
        self.view_over(&SurveyedTopic(Relation { captured: None, ..self.survey().0 }), select)
    }

    fn view_over(&self, topics: &SurveyedTopic, select: &str) -> CapturedView {
        let text = format!("CREATE MATERIALIZED VIEW v AS {select}");
        let statement = &parse(&text).unwrap()[0];
        let StatementTree::Create(create) = &statement.tree else { panic!("{text} is no CREATE") };
        let definition = Definer { topics, ..self.bench.definer() }.create(statement, create).unwrap();
        let query = StoredQuery::of_config(&definition.entry.query.unwrap().config()).unwrap();
        let engine = |clock, rows| query.view_engine(clock, self.bench.schemas.clone(), rows);
        let view = MemoryView::begin(MemoryStore::default(), 0, &engine).unwrap();
        CapturedView { query, view, read: 0, result: BTreeMap::new() }
    }

    /// Returns the rows of a view and then why one has failed, or the reason for which it stops.
    fn rows(&self, CapturedView { query, view, read, result }: &mut CapturedView) -> String {
        let engine = |clock, rows| query.view_engine(clock, self.bench.schemas.clone(), rows);
        while let Some(record) = self.bench.topics.log.get(*read) {
            match view.read(record) {
                Ok(Ok(())) => {}
                Ok(Err(why)) => return format!("stops: {why}"),
                Err(fault) => return format!("stops in any case: {fault}"),
            }
            for (key, value) in view.commit(false, true).unwrap() {
                result.remove(&key);
                result.extend(value.map(|value| (key, value)));
            }
            *view = MemoryView::restore(view.last_commit(), &engine).unwrap();
            *read += 1;
        }
        let target = &query.target;
        let mut reader = RecordReader::of_all(target, &(self.bench.schemas.clone() as _));
        let mut rows = Vec::from_iter(result.values().map(|value| {
            let record = RawRecord { key: None, value: Some(value.clone().into()), ..self.bench.topics.log[0].clone() };
            let row = with_fetched(&record, |it| reader.read(it)).unwrap().row;
            let cells = row.values()[target.key.columns.len()..].iter().zip(&target.value.columns);
            Vec::from_iter(cells.map(|(value, (_, of))| of.cell(value).unwrap_or("NULL".to_owned()))).join("|")
        }));
        rows.sort();
        rows.extend(Some(view.failed().unwrap().reason).filter(|reason| !reason.is_empty()));
        rows.join(", ")
    }

    /// Returns the rows of a query, which a new view must have too.
    fn both(&self, select: &str) -> String {
        let rows = self.select(select);
        assert_eq!(self.rows(&mut self.view(select)), rows);
        rows
    }
}

#[test]
fn unchanged_large_value_stays_also_in_a_row_that_the_condition_had_ruled_out() {
    let mut topic = CapturedTopic::new();
    topic.change("c", &json!([1, 0, LARGE]));
    topic.change("u", &json!([1, 1, UNCHANGED]));
    topic.now_ms += 1;
    topic.send("u", &json!([1, 2, null]), Some("__ottla.unavailable.body"));

    assert_eq!(topic.both("SELECT * FROM t AS OF NOW"), format!("1|2|{LARGE}"));
    assert_eq!(topic.both("SELECT body FROM t AS OF NOW WHERE n = 2 AND body LIKE 'a %'"), LARGE);
}

#[test]
fn value_that_no_event_has_fails_only_the_rows_that_need_it_until_a_snapshot_brings_it() {
    let mut topic = CapturedTopic::new();
    topic.change("u", &json!([1, 1, UNCHANGED]));
    topic.change("c", &json!([2, 2, "b"]));
    let select = "SELECT id, body FROM t AS OF NOW";
    let mut view = topic.view(select);

    assert_eq!(topic.both("SELECT id, n FROM t AS OF NOW"), "1|1, 2|2");
    assert_eq!(topic.both("SELECT body FROM t AS OF NOW WHERE n = 2"), "b");
    assert!(topic.select(select).starts_with("a row fails: an update has left the large value in body unchanged"));
    assert!(topic.rows(&mut view).starts_with("2|b, an update has left"));
    topic.change("r", &json!([1, 1, "a"]));
    assert_eq!(topic.rows(&mut view), "1|a, 2|b");
}

#[test]
fn large_value_follows_a_changed_key_whichever_partition_is_read_first() {
    for halves in [[0, 1], [1, 0]] {
        let mut topic = CapturedTopic::new();
        topic.change("c", &json!([1, 0, LARGE]));
        topic.now_ms += 1;
        for half in halves {
            topic.partition = half;
            let (op, header) = if half == 0 { ("d", "__debezium.newkey") } else { ("c", "__debezium.oldkey") };
            topic.send(op, &json!([1 + half, 0, UNCHANGED]), Some(header));
        }

        assert_eq!(topic.both("SELECT id, body FROM t AS OF NOW WHERE id > 1"), format!("2|{LARGE}"));
    }
}

#[test]
fn large_values_follow_a_chain_of_keys_in_each_order_of_the_partitions() {
    const OTHER: &str = "a large value of another row";
    // The keys change from 1 to 2, from 2 to 3, and from 4 to 2. Each key has its own partition.
    let events = |id| match id {
        1 => vec![("c", 1, LARGE), ("d", 7, UNCHANGED)],
        2 => vec![("c", 7, UNCHANGED), ("d", 8, UNCHANGED), ("c", 9, UNCHANGED)],
        3 => vec![("c", 8, UNCHANGED)],
        _ => vec![("c", 2, OTHER), ("d", 9, UNCHANGED)],
    };
    let orders = (0..256).map(|it| [0, 2, 4, 6].map(|shift| 1 + (it >> shift) % 4));
    for order in orders.filter(|order| (1..=4).all(|id| order.contains(&id))) {
        let mut topic = CapturedTopic::new();
        for (id, (op, lsn, body)) in order.into_iter().flat_map(|id| events(id).into_iter().map(move |it| (id, it))) {
            (topic.partition, topic.lsn) = (id, Some(lsn));
            let header = if op == "d" { "__debezium.newkey" } else { "__debezium.oldkey" };
            topic.send(op, &json!([id, 0, body]), (body == UNCHANGED).then_some(header));
        }

        assert_eq!(topic.both("SELECT id, body FROM t AS OF NOW"), format!("2|{OTHER}, 3|{LARGE}"), "{order:?}");
    }
}

#[test]
fn tombstone_needs_no_order_against_a_truncate() {
    let mut topic = CapturedTopic::new();
    for (partition, lsn, op, id) in [(1, 1, "c", 1), (0, 3, "t", 0), (1, 2, "d", 1), (1, 2, "d", 1), (1, 4, "c", 2)] {
        (topic.partition, topic.lsn) = (partition, Some(lsn));
        topic.send(op, &json!([id, 0, "a"]), None);
    }
    topic.bench.topics.log[3].value = None;

    assert_eq!(topic.both("SELECT id FROM t AS OF NOW"), "2");
}

#[test]
fn row_stays_one_row_when_its_key_gets_a_wider_type() {
    let mut topic = CapturedTopic::new();
    topic.change("c", &json!([1, 100, "a"]));
    topic.change("c", &json!([2, 200, "b"]));
    let select = "SELECT COUNT(*), SUM(n) FROM t AS OF NOW";
    let [mut view, mut earlier] = [topic.view(select), topic.earlier_view(select)];
    topic.columns[0].1 = "int64";
    topic.change("d", &json!([1]));
    topic.change("u", &json!([2, 250, "b"]));
    topic.change("c", &json!([5_000_000_000_i64, 1, "c"]));

    assert_eq!([topic.rows(&mut view), topic.both(select)], ["2|251"; 2]);
    assert!(topic.rows(&mut earlier).ends_with("its row could count twice; REFRESH the view"));
}

#[test]
fn another_primary_key_is_refused() {
    let mut topic = CapturedTopic::new();
    topic.change("c", &json!([1, 1, "a"]));
    let mut view = topic.view("SELECT n FROM t AS OF NOW");
    topic.key_columns = 2;
    topic.change("u", &json!([1, 1, "b"]));

    assert!(topic.rows(&mut view).starts_with("stops: its key has (id, n) instead of (id)"));
    assert!(topic.select("SELECT n FROM t AS OF NOW").contains("another primary key"));
}

#[test]
fn result_has_the_primary_key_unless_an_earlier_release_has_planned_it() {
    let mut topic = CapturedTopic::new();
    topic.change("c", &json!([1, 1, "a"]));
    let key = |view: CapturedView| view.query.target.key.columns[0].0.clone();

    assert_eq!(key(topic.view("SELECT n, id FROM t AS OF NOW WHERE n > 0")), "id");
    assert_eq!(
        key(topic.view("SELECT a.id AS id, b.body AS body FROM t a AS OF NOW JOIN t b AS OF NOW ON a.n = b.id")),
        "id"
    );
    assert_eq!(key(topic.view("SELECT n FROM t AS OF NOW")), "ROWKEY");
    assert_eq!(key(topic.earlier_view("SELECT n, id FROM t AS OF NOW")), "ROWKEY");
}

#[test]
fn truncate_deletes_the_earlier_rows_of_all_partitions() {
    let mut topic = CapturedTopic::new();
    for (partition, now_ms, op, id) in
        [(1, 1, "c", 1), (2, 9, "c", 2), (0, 5, "c", 3), (0, 5, "t", 0), (0, 5, "c", 4), (1, 2, "c", 5)]
    {
        (topic.partition, topic.now_ms) = (partition, now_ms);
        topic.send(op, &json!([id, 0, "a"]), None);
    }
    let select = "SELECT id FROM t AS OF NOW";

    assert_eq!([topic.both(select), topic.rows(&mut topic.earlier_view(select))], ["2, 4"; 2]);
    topic.now_ms = 5;
    topic.send("c", &json!([6, 0, "a"]), None);
    assert!(topic.select(select).contains("their order is unknown"));
    assert!(topic.rows(&mut topic.view(select)).contains("their order is unknown"));
}

#[test]
fn position_in_the_log_orders_a_truncate_among_the_changes_of_its_millisecond() {
    let mut topic = CapturedTopic::new();
    for (partition, lsn, op) in [(1, 1, "c"), (1, 7, "c"), (1, 6, "c"), (0, 5, "t"), (2, 2, "c"), (2, 8, "c")] {
        (topic.partition, topic.lsn) = (partition, Some(lsn));
        topic.send(op, &json!([lsn, 0, "a"]), None);
    }

    assert_eq!(topic.both("SELECT id FROM t AS OF NOW ORDER BY id"), "6, 7, 8");
}

#[test]
fn unused_column_may_change_in_any_way() {
    let mut topic = CapturedTopic::new();
    topic.change("c", &json!([1, 1, UNCHANGED]));
    let queries = [
        "SELECT COUNT(*) FROM t AS OF NOW",
        "SELECT MAX(id) FROM t AS OF NOW WHERE FROM_UNIXTIME(id) < NOW() + INTERVAL '1 day'",
        "SELECT DISTINCT id FROM t AS OF NOW WHERE id = (SELECT MAX(id) FROM t AS OF NOW)",
        "SELECT id FROM t a AS OF NOW WHERE NOT EXISTS (SELECT 1 FROM t b AS OF NOW WHERE b.id > a.id)",
        "SELECT COUNT(*) FROM t a AS OF NOW LEFT JOIN t b AS OF NOW ON a.id = b.id",
        "SELECT id FROM (SELECT * FROM t AS OF NOW) s ORDER BY id DESC LIMIT 1",
    ];
    let mut views = queries.map(|select| topic.view(select));
    topic.columns = vec![("id", "int32"), ("n", "string")];
    topic.change("c", &json!([2, "two"]));

    assert_eq!(views.each_mut().map(|view| topic.rows(view)), ["2"; 6]);
    assert_eq!(queries.map(|select| topic.select(select)), ["2"; 6]);
}

#[test]
fn dropped_column_stops_only_a_view_that_uses_it() {
    let mut topic = CapturedTopic::new();
    topic.change("c", &json!([1, 1, "a"]));
    let [mut all, mut other] = ["*", "n"].map(|items| topic.view(&format!("SELECT {items} FROM t AS OF NOW")));
    let mut earlier = topic.earlier_view("SELECT * FROM t AS OF NOW");
    topic.columns.pop();
    topic.change("c", &json!([2, 2]));

    for view in [&mut all, &mut earlier] {
        assert!(topic.rows(view).starts_with("stops in any case: the table of t no longer has the column body"));
    }
    assert_eq!(topic.rows(&mut other), "1, 2");
    assert_eq!(topic.both("SELECT * FROM t AS OF NOW"), "1|1, 2|2");
}

#[test]
fn older_row_has_null_in_an_added_column_and_an_unknown_value_in_a_renamed_one() {
    let mut topic = CapturedTopic::new();
    topic.change("c", &json!([1, 1, "a"]));
    topic.columns[1].0 = "count";
    topic.columns.push(("note", "string"));
    topic.change("c", &json!([2, 2, "b", "new"]));
    let renamed = "SELECT id, count FROM t AS OF NOW";

    assert_eq!(topic.both("SELECT id, note FROM t AS OF NOW"), "1|NULL, 2|new");
    assert!(topic.select(renamed).starts_with("1|NULL, 2|2, A row of t has a NULL that may be wrong"));
    assert!(topic.rows(&mut topic.view(renamed)).starts_with("2|2, its last change is older than the column count"));
}

#[test]
fn column_that_is_added_behind_a_renamed_one_is_null_in_older_rows() {
    let mut topic = CapturedTopic::new();
    topic.change("c", &json!([1, 1, "a"]));
    topic.columns[2].0 = "text";
    topic.columns.push(("note", "string"));
    topic.change("c", &json!([2, 2, "b", "new"]));

    assert_eq!(topic.both("SELECT id, note FROM t AS OF NOW"), "1|NULL, 2|new");
}

#[test]
fn column_that_takes_the_name_of_another_stops_a_view_and_is_unknown_in_older_rows() {
    let mut topic = CapturedTopic::new();
    topic.change("c", &json!([1, 1, "a"]));
    let select = "SELECT id, n FROM t AS OF NOW";
    let [mut running, mut other] = [select, "SELECT id, id + 1 AS n FROM t AS OF NOW"].map(|it| topic.view(it));
    topic.columns.swap(1, 2);
    topic.change("c", &json!([2, "b", 2]));

    assert!(topic.rows(&mut running).contains("another column of the table of t may have got the name n"));
    assert_eq!(topic.rows(&mut other), "1|2, 2|3");
    assert!(topic.select(select).starts_with("1|NULL, 2|2, A row of t has a NULL that may be wrong"));
    topic.change("r", &json!([1, "a", null]));
    assert_eq!(topic.both(select), "1|NULL, 2|2");
}
