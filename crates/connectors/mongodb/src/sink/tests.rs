use super::chunk::{COMMANDS_MAX, Chunk, runs};
use super::*;
use crate::json::Style;
use ottla_connector::data::{Field, Type};
use ottla_connector::{Data, Fault, Record, Schema, Settings, Value};
use serde_json::json;

const BY_KEY: &str = "document.id.strategy=ProvidedInKeyStrategy\ndelete.on.null.values=true";
const BUSINESS: &str = "document.id.strategy=PartialValueStrategy\nvalue.projection.type=AllowList\n\
    writemodel.strategy=ReplaceOneBusinessKeyStrategy\nvalue.projection.list=";

fn options(settings: &str) -> Done<Options> {
    let given = ottla_host::properties::parse(&format!("database=d\n{settings}")).unwrap();
    Options::new(&SinkSettings::read(&given).map_err(Fault::stuck)?, &given)
}

/// An empty text stands for null.
fn record(key: &str, value: &str) -> Record {
    let data = |text: &str| if text.is_empty() { Data::default() } else { text.into() };
    Record::new("a.b", data(value)).with_key(data(key))
}

/// Returns the target and the statement with single quotes, or why there is none.
fn written(settings: &str, record: &Record) -> String {
    match options(settings).unwrap().of(&record.topic).shape.write(7, record) {
        Ok(Some((to, write))) => {
            format!("{to} {}", Style::Relaxed.document(&write.statement).unwrap().replace('"', "'"))
        }
        Ok(None) => "nothing".to_owned(),
        Err(why) => why.0,
    }
}

#[test]
fn value_replaces_the_document_of_its_id_and_its_key_need_not_be_json() {
    let expected = "d.a.b {'q': {'_id': 1}, 'u': {'n': 2, '_id': 1}, 'upsert': true}";
    assert_eq!(written("", &record("plain", "{n: 2, _id: 1}")), expected);
}

#[test]
fn null_that_the_converter_has_kept_stays() {
    let field = Field::new("n", Schema { default: Value::Int32(10), ..Schema::of(Type::Int32).optional() });
    let value = Data::new(Schema::of(Type::Struct([field].into())), Value::Struct(vec![Value::Null]));
    assert!(written("", &Record::new("t", value)).contains("'n': null"));
}

#[test]
fn fields_of_a_map_have_the_order_of_javas_map() {
    let record = record("", "{}").with_key(json!({"mango": 3, "apple": 2, "zebra": 1}));
    assert!(written("document.id.strategy=FullKeyStrategy", &record).contains("{'zebra': 1, 'apple': 2, 'mango': 3}"));
}

#[test]
fn no_part_of_a_record_becomes_an_operator() {
    assert_eq!(
        written(BY_KEY, &record("{_id: {$ne: 1}}", "")),
        "d.a.b {'q': {'_id': {'$eq': {'$ne': 1}}}, 'limit': 1}"
    );
    assert!(written(BY_KEY, &record("{_id: /a/}", "")).contains("'$eq'"));
    assert_eq!(written("", &record("", "{$set: {}, _id: 1}")), "the field $set of a replacement must not begin with $");
    assert!(written(&format!("{BUSINESS}$where"), &record("", "{$where: 'true'}")).contains("$where"));
    let debezium = "change.data.capture.handler=debezium.mongodb.MongoDbHandler";
    assert!(written(debezium, &record("{id: '{$gt: 0}'}", "{op: 'd'}")).contains("{'$eq': {'$gt': 0}}"));
}

#[test]
fn business_key_is_flat_and_never_empty() {
    let settings = format!("{BUSINESS}a.b");
    let expected = "d.a.b {'q': {'a.b': 1}, 'u': {'a': {'b': 1, 'c': 2}}, 'upsert': true}";
    assert_eq!(written(&settings, &record("", "{a: {b: 1, c: 2}}")), expected);
    assert_eq!(
        written(&settings, &record("", "{c: 2}")),
        "the record has none of the fields that identify its document"
    );
}

#[test]
fn processors_run_in_their_order() {
    let settings = "document.id.strategy=KafkaMetaDataStrategy\nwritemodel.strategy=InsertOneDefaultStrategy\n\
        post.processor.chain=BlockListValueProjector,NullFieldValueRemover,field.renaming.RenameByMapping\n\
        value.projection.list=x*,l.b\nfield.renamer.mapping=[{oldName: 'value.a', newName: 'z'}]";
    let found = written(settings, &record("plain", "{a: 1, x1: 1, n: null, l: [{b: 1, c: 2}]}"));
    assert_eq!(found, "d.a.b {'l': [{'c': 2}], '_id': 'a.b#0#7', 'z': 1}");
}

#[test]
fn truncated_array_is_shortened_unless_the_event_also_changes_it() {
    let event = |changed| {
        let description =
            format!("{{updatedFields: {changed}, removedFields: [], truncatedArrays: [{{field: 'l', newSize: 1}}]}}");
        let event = format!(
            "{{operationType: 'update', documentKey: {{_id: 1}}, fullDocument: null, updateDescription: {description}}}"
        );
        written("change.data.capture.handler=mongodb.ChangeStreamHandler", &record("", &event))
    };
    assert!(event("{l2: 1}").contains("{'$set': {'l2': 1}, '$push': {'l': {'$each': [], '$slice': 1}}}"));
    assert!(event("{'l.0': 1}").contains("updateLookup"));
}

#[test]
fn time_field_takes_the_formats_of_the_original() {
    let settings = "timeseries.timefield=t\ntimeseries.timefield.auto.convert=true";
    for text in ["2020-01-02T03:04:05.678Z", "2020-01-02 03:04:05.678", "2020-01-02T04:04:05.678901 +01:00"] {
        let found = written(settings, &record("", &format!("{{_id: 1, t: '{text}'}}")));
        assert_eq!(found, "d.a.b {'_id': 1, 't': {'$date': '2020-01-02T03:04:05.678Z'}}");
    }
    assert_eq!(written(settings, &record("", "{_id: 1, t: '2020-13-01'}")), "d.a.b {'_id': 1, 't': '2020-13-01'}");
}

#[test]
fn override_is_found_for_a_topic_with_dots() {
    let settings = "topic.override.a.collection=wrong\ntopic.override.a.b.collection=right";
    assert!(written(settings, &record("", "{}")).starts_with("d.right "));
}

#[test]
fn invalid_settings_are_refused_by_their_name() {
    for (settings, words) in [
        ("document.id.strategy=org.example.Mine", "document.id.strategy names the class org.example.Mine"),
        ("delete.on.null.values=true", "delete.on.null.values needs ids from the key"),
        ("topic.override.t.connection.uri=x", "cannot differ between topics"),
        ("topic.override.t.max.batch.size=-1", "for the topic t: Invalid value -1"),
        ("timeseries.metafield=m", "timeseries.timefield must be set"),
        ("csfle.enabled=true", "connector.runtime=java"),
    ] {
        let fault = options(settings).err().unwrap().to_string();
        assert!(fault.contains(words), "{fault}");
    }
}

#[test]
fn misspelt_setting_of_the_originals_sample_file_is_accepted_while_it_is_empty() {
    assert!(options("field.renamer.regex=[]").is_ok() && options("field.renamer.regex=[{}]").is_err());
}

#[test]
fn chunk_is_bounded_in_commands_and_bytes() {
    let options = options(BY_KEY).unwrap();
    let mixed: Vec<_> = (0..).zip((0..300).map(|at| record("{_id: 1}", ["{}", ""][at % 2]))).collect();
    assert_eq!(runs(&Chunk::of(&options, &mixed, 300, COMMANDS_MAX).steps).count(), 100);
    let large = record("{_id: 1}", &format!("{{a: '{}'}}", "x".repeat(5 << 20)));
    assert_eq!(Chunk::of(&options, &[(0, large.clone()), (1, large)], 2, COMMANDS_MAX).count, 1);
}
