use super::*;
use crate::changes::database::Flavor;
use crate::changes::{Column, Row};
use ottla_connector::Schema;
use ottla_connector::data::Type;

fn common(settings: &str) -> Result<Common, String> {
    let given = settings.split_whitespace().chain(["topic.prefix=shop"]).filter_map(|pair| pair.split_once('='));
    let flavor = Flavor { connector: "test", version: "1", has_schemas: true, source_fields: Vec::new };
    let given = given.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
    Common::new(flavor, given, [0; 16]).map_err(|fault| fault.to_string())
}

fn emitter(settings: &str) -> Emitter {
    Emitter::new(common(settings).unwrap().into(), &Offset::new())
}

fn table() -> Arc<Table> {
    let column = |(name, kind): (&str, Type)| {
        let (schema, type_name) = (Some(Schema::of(kind)), "varchar".to_owned());
        Column { name: name.to_owned(), schema, type_name, length: Some(20), scale: None, comment: None }
    };
    let columns = [("id", Type::Int32), ("name", Type::String), ("city", Type::String)].map(column).into();
    Arc::new(Table { id: TableId::new("public", "users"), columns, key: vec![0], message_key: Vec::new() })
}

fn row(id: i32, name: &str) -> Row {
    vec![Value::Int32(id), Value::String(name.to_owned()), Value::String("Oslo".to_owned())]
}

fn change(before: Option<Row>, after: Option<Row>) -> Change {
    let operation = match (&before, &after) {
        (None, _) => Operation::Create,
        (_, None) => Operation::Delete,
        _ => Operation::Update,
    };
    Change { table: table(), operation, before, after, unavailable: Vec::new() }
}

fn records(emitter: &mut Emitter, change: Change) -> Vec<Record> {
    let (label, mut records) = (emitter.transaction().map(str::to_owned), Vec::new());
    emitter.change(change, Occasion { origin: Origin::default(), label, millis: 0 }, &mut records);
    records
}

/// Returns the key of a record and some fields of its value.
fn show(record: &Record, fields: &[&str]) -> String {
    let fields = fields.iter().filter_map(|name| record.value.field(name));
    [record.key.clone()].into_iter().chain(fields).map(|data| data.json().unwrap()).collect::<Vec<_>>().join(" ")
}

fn created(settings: &str, name: &str) -> String {
    show(&records(&mut emitter(settings), change(None, Some(row(1, name))))[0], &["after"])
}

#[test]
fn update_of_the_key_is_a_delete_a_tombstone_and_a_create() {
    let old = vec![Value::Int32(1), Value::Null, Value::Null];
    let records = records(&mut emitter("extended.headers.enabled=false"), change(Some(old), Some(row(2, "Ann"))));
    let shown = |record: &Record| {
        format!("{} {} {}", show(record, &["op", "before"]), record.headers[0].0, record.headers[0].1)
    };
    let expected = [
        r#"{"id":1} "d" {"id":1,"name":"","city":""} __debezium.newkey Struct{id=2}"#,
        r#"{"id":1} __debezium.newkey Struct{id=2}"#,
        r#"{"id":2} "c" null __debezium.oldkey Struct{id=1}"#,
    ];
    assert_eq!(records.iter().map(shown).collect::<Vec<_>>(), expected);
}

#[test]
fn unavailable_value_without_a_visible_placeholder_has_a_header() {
    let headers = |settings: &str, name: Value| {
        let after = vec![Value::Int32(1), name, Value::Null];
        let update = Change { unavailable: vec![1], ..change(Some(row(1, "Ann")), Some(after)) };
        let record = records(&mut emitter(&format!("extended.headers.enabled=false {settings}")), update).remove(0);
        record.headers.into_iter().map(|(name, _)| name).collect::<Vec<_>>().join(" ")
    };
    let placeholder = || Value::String("placeholder".into());
    assert_eq!(headers("", placeholder()), "");
    assert_eq!(headers("", Value::Null), "__ottla.unavailable.name");
    assert_eq!(headers("column.truncate.to.2.chars=.*.name", placeholder()), "__ottla.unavailable.name");
}

#[test]
fn excluded_column_may_be_the_key() {
    let settings = "column.exclude.list=public.USERS.n.* message.key.columns=(.*).users:name,id";
    assert_eq!(created(settings, "Ann"), r#"{"name":"Ann","id":1} {"id":1,"city":"Oslo"}"#);
}

#[test]
fn strings_are_truncated_masked_and_hashed() {
    let settings = "column.truncate.to.2.chars=.*.name column.mask.with.3.chars=.*.city,.*.id";
    assert_eq!(created(settings, "Ä😀"), r#"{"id":1} {"id":1,"name":"Ä","city":"***"}"#);
    assert!(created("column.mask.hash.v2.SHA-256.with.salt.a=.*.name", "bc").contains(r#""ba7816bf8f01cfea4141""#));
    assert!(
        created("column.mask.hash.SHA-256.with.salt.CzQMA0cB5K=.*.name", "test").contains(r#""8e68c68edbbac316dfe2""#)
    );
}

#[test]
fn propagated_type_does_not_switch_a_hash_off() {
    assert!(
        !created("column.propagate.source.type=.* column.mask.hash.v2.MD5.with.salt.a=.*.name", "Ann").contains("Ann")
    );
}

#[test]
fn truncation_does_not_switch_a_mask_off() {
    let settings = "column.truncate.to.10.chars=.* column.truncate.to.2.chars=.*.city column.mask.with.3.chars=.*.name";
    assert_eq!(created(settings, "Ann"), r#"{"id":1} {"id":1,"name":"***","city":"Os"}"#);
}

#[test]
fn skipped_and_unchanged_rows_have_no_records() {
    let mut emitter = emitter("skipped.operations=d skip.messages.without.change=true column.exclude.list=.*.name");
    assert!(!emitter.wants(&change(Some(row(1, "Ann")), None)));
    assert!(!emitter.wants(&change(Some(row(1, "Ann")), Some(row(1, "Bo")))));
    assert!(emitter.wants(&change(Some(row(1, "Ann")), Some(row(2, "Ann")))));
}

#[test]
fn counts_of_a_transaction_go_on_in_the_next_reader() {
    let (mut first, mut offset, mut out) = (emitter("provide.transaction.metadata=true"), Offset::new(), Vec::new());
    first.begin("7".into(), "7".into(), 0, &mut out);
    records(&mut first, change(None, Some(row(1, "Ann"))));
    first.save(&mut offset);
    let mut second = Emitter::new(first.common, &offset);
    second.begin("7".into(), "7".into(), 0, &mut out);
    out.extend(records(&mut second, change(None, Some(row(2, "Bo")))));
    second.commit("7".into(), 0, &mut out);
    let expected = [
        r#"{"id":"7"} "BEGIN" null"#,
        r#"{"id":2} {"id":"7","total_order":2,"data_collection_order":2}"#,
        r#"{"id":"7"} "END" [{"data_collection":"public.users","event_count":2}]"#,
    ];
    assert_eq!(
        out.iter().map(|it| show(it, &["status", "data_collections", "transaction"])).collect::<Vec<_>>(),
        expected
    );
    second.save(&mut offset);
    assert!(offset.is_empty());
}

#[test]
fn first_and_last_rows_of_a_snapshot_are_marked() {
    let (rows, origin, mut out) = (vec![row(1, "a"), row(2, "b"), row(3, "c")], Origin::default(), Vec::new());
    let reads = Reads { table: table(), rows, origin, kind: Kind::First, begins: Edge::Table, ends: Edge::Snapshot };
    emitter("").reads(reads, 0, &mut out);
    let marks = out.iter().map(|record| record.value.field("source").unwrap().field("snapshot").unwrap().to_string());
    assert_eq!(marks.collect::<Vec<_>>(), ["first_in_data_collection", "true", "last"]);
}

#[test]
fn wrong_settings_are_named() {
    let cases = [
        ("table.include.list=a table.exclude.list=b", "table.exclude.list cannot be used together"),
        ("column.include.list=(", "column.include.list: ( is no regular expression"),
        ("column.mask.with.3.char=a", "must end with a length and .chars"),
        ("column.mask.hash.MD2.with.salt.a=a", "the algorithm must be"),
        ("message.key.columns=users", "expects table:column"),
        ("snapshot.select.statement.overrides=a.b", "snapshot.select.statement.overrides.a.b is not set"),
        ("snapshot.mode=custom", "snapshot.mode: String must be one of"),
        ("post.processors=reselect", "REPLICA IDENTITY FULL"),
    ];
    for (settings, expected) in cases {
        let error = common(settings).err().unwrap_or_default();
        assert!(error.contains(expected), "{settings}: {error}");
    }
}
