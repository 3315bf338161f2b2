use super::plan::Original;
use super::*;
use crate::json::{self, Style};
use ottla_connector::{Properties, Record, Settings};
use serde_json::json;

const EVENT: &str = "{_id: {_data: '82'}, ns: {db: 'd', coll: 'c'}, documentKey: {_id: 1}, fullDocument: {_id: 1, b: [{y: 1}, {x: null, y: 'a'}], a: 3000000000}}";
const TYPED: &str = "publish.full.document.only=true\noutput.format.value=schema\n";

fn settings(text: &str) -> (SourceSettings, Properties) {
    let given = ottla_host::properties::parse(text).unwrap();
    (SourceSettings::read(&given).unwrap(), given)
}

fn record(text: &str, event: &str) -> Done<Option<Record>> {
    let (rows, given) = settings(text);
    Records::new(&rows, &given)?.of(&json::document(event).unwrap())
}

fn cursor_after(stored: &Json, copies: bool) -> Json {
    let position = Position::read(&Cursor::deserialize(stored).unwrap(), copies).unwrap();
    serde_json::to_value(position.cursor().unwrap()).unwrap()
}

#[test]
fn topic_is_mapped_by_collection_then_database_then_pattern_then_wildcard() {
    let maps =
        ["'d.c': 'one', d: 'two'", "'/.*': 'x', d: 'two'", "'*': 'x', '/d.*': '{coll_sep}{db}'", "'*': 'all'", ""];
    let topic = |map| record(&format!("topic.prefix=p\ntopic.namespace.map={{{map}}}"), EVENT).unwrap().unwrap().topic;
    assert_eq!(maps.map(topic).join(" "), "p.one p.two.c p.c.d p.all p.d.c");
}

#[test]
fn delete_is_left_out_or_a_tombstone_if_only_documents_are_published() {
    let delete = "{ns: {db: 'd', coll: 'c'}, documentKey: {_id: 1}}";
    assert_eq!(record("publish.full.document.only=true", delete), Ok(None));
    let tombstone =
        record("publish.full.document.only=true\npublish.full.document.only.tombstone.on.delete=true", delete);
    assert_eq!(tombstone, Ok(Some(Record::new("d.c", ottla_connector::Data::default()).with_key(r#"{"_id": 1}"#))));
}

#[test]
fn offsets_of_sinks_are_left_out() {
    assert_eq!(record("", "{ns: {db: 'd', coll: 'ottla_connect_offsets'}}"), Ok(None));
}

#[test]
fn inferred_schema_sorts_its_fields_and_merges_those_of_items() {
    let value = record(&format!("{TYPED}output.schema.infer.value=true"), EVENT).unwrap().unwrap().value;
    assert_eq!(value.json().unwrap(), r#"{"_id":1,"a":3000000000,"b":[{"x":null,"y":"1"},{"x":null,"y":"a"}]}"#);
}

#[test]
fn event_that_does_not_fit_its_schema_stops_the_task_or_is_a_dead_letter() {
    let schema =
        format!(r#"{TYPED}output.schema.value={{"type":"record","name":"r","fields":[{{"name":"a","type":"int"}}]}}"#);
    assert!(record(&schema, EVENT).unwrap_err().to_string().contains("field a: the schema's type int32 cannot hold"));
    let letter =
        record(&format!("{schema}\nmongo.errors.tolerance=all\nerrors.deadletterqueue.topic.name=dead"), EVENT);
    assert_eq!(&*letter.unwrap().unwrap().topic, "dead");
}

#[test]
fn offsets_of_the_original_are_understood() {
    let token = r#"{"_data": "82"}"#;
    assert_eq!(cursor_after(&json!({"_id": token, "HEARTBEAT": "true"}), true), json!({"_id": token}));
    let copying = json!({"_id": r#"{"_id": 1, "copyingData": true}"#, "copy": "true"});
    assert_eq!(cursor_after(&copying, true), json!({"copy": "true", "copy_namespace": ""}));
    assert_eq!(cursor_after(&copying, false), json!({}));
    let (rows, _) = settings("database=d\ncollection=c");
    assert_eq!(partition_name(&rows, &Uri::parse("mongodb://u:p@b:2,a:1/x?w=1").unwrap()), "mongodb://a:1,b:2/d.c");
}

#[test]
fn copy_goes_on_behind_its_id_and_reads_no_later_than_the_servers_time() {
    let original = Original { name: "d.c".to_owned(), is_sorted: true, renamed_to: None };
    let token = json::document("{_data: '820000000500000002'}").unwrap();
    let request = Plan::new(&settings("").0).unwrap().copy(&original, Some(&"$a".into()), &token);
    let command = Style::Strict.document(&request.command).unwrap();
    assert!(
        command.contains(r#"{"$gt": ["$_id", {"$literal": "$a"}]}"#) && command.contains(r#"{"t": 5, "i": 1}"#),
        "{command}"
    );
}

#[test]
fn description_of_an_update_is_not_fetched_if_no_record_uses_it() {
    let is_trimmed = |text| {
        let request = Plan::new(&settings(text).0).unwrap().watch(None);
        Style::Strict.document(&request.command).unwrap().contains("updateDescription")
    };
    assert_eq!(["", TYPED, &format!("{TYPED}output.format.key=schema")].map(is_trimmed), [false, true, false]);
}

#[test]
fn copy_is_resumed_only_if_its_pipelines_keep_the_ids() {
    let keeps =
        |stage| Plan::new(&settings(&format!("startup.mode.copy.existing.pipeline=[{stage}]")).0).unwrap().keeps_ids();
    assert_eq!(["{$match: {}}", "{$project: {_id: 1, a: 1}}", "{$set: {a: 1}}"].map(keeps), [true; 3]);
    assert_eq!(
        ["{$unwind: '$a'}", "{$project: {_id: 0}}", "{$set: {'_id.a': 1}}", "{$limit: 1}"].map(keeps),
        [false; 4]
    );
}

#[test]
fn own_tolerance_decides_about_a_collection_whose_name_is_no_topic() {
    let topic = |text| record(text, &EVENT.replace("'c'", "'my c'")).map(|it| it.map(|it| it.topic.to_string()));
    assert!(
        topic("errors.tolerance=all\nmongo.errors.tolerance=none").unwrap_err().to_string().contains("namespace.map")
    );
    assert_eq!(topic("mongo.errors.tolerance=all"), Ok(None));
    assert_eq!(topic("errors.tolerance=all\nerrors.deadletterqueue.topic.name=dead"), Ok(Some("dead".to_owned())));
    assert!(topic("transforms=mark\ntransforms.mark.type=org.apache.kafka.connect.transforms.InsertHeader").is_err());
    assert_eq!(topic("transforms=route"), Ok(Some("d.my c".to_owned())));
}
