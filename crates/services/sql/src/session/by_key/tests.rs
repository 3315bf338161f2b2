use super::{Cursor, KeyLocation, KeyPlaces, SchemaHeaders, TableKeys, ranges};
use crate::budget::QueryBudget;
use crate::catalog::{Relation, declared};
use crate::finite::{Flow, ReadEvent, RecordBounds, SelectedKeys, TopicRecords};
use crate::formats::{MemorySchemas, SchemaStore};
use crate::settings::QuerySettings;
use crate::syntax::parse;
use crate::syntax::tree::StatementTree;
use crate::testing::TestBench;
use crate::types::NamedTypes;
use std::cell::Cell;
use std::ops::Range;
use std::sync::Arc;

fn table(keys: &str, format: &str) -> Relation {
    let text = format!(
        "CREATE TABLE t ({keys}, v INT) WITH (KAFKA_TOPIC='t', KEY_FORMAT='{format}', VALUE_FORMAT='JSON', PARTITIONS=2)"
    );
    let StatementTree::Create(create) = &parse(&text).unwrap()[0].tree else { panic!("{text}") };
    declared(create, &NamedTypes::new(), &QuerySettings::default(), None).unwrap()
}

/// A topic without records, which notes the key that a scan wants.
#[derive(Default)]
struct WantedKey(Cell<Option<SelectedKeys>>);

impl TopicRecords for WantedKey {
    fn read(
        &self,
        _: &[&str],
        bounds: &RecordBounds,
        _: Option<&crate::bare::ColumnTimes>,
        _: &mut dyn FnMut(ReadEvent) -> Flow,
    ) -> Flow {
        self.0.set(bounds.key.clone());
        Ok(())
    }

    fn read_view(&self, _: &str, _: &mut dyn FnMut(ReadEvent) -> Flow) -> Flow {
        Ok(())
    }
}

fn keys_of(table: &Relation) -> Option<TableKeys> {
    TableKeys::of(table, &(Arc::new(MemorySchemas::default()) as Arc<dyn SchemaStore>))
}

fn wanted(table: &Relation, condition: &str) -> Option<Vec<Vec<u8>>> {
    let (mut bench, records) = (TestBench::default(), WantedKey::default());
    bench.run_all(&table.definition());
    bench
        .select_from(&records, &format!("SELECT v FROM t WHERE {condition}"), QueryBudget::new(usize::MAX, None))
        .unwrap();
    let keys = keys_of(table)?;
    records.0.take()?.values.iter().map(|values| keys.of_values(values)).collect()
}

#[test]
fn only_a_condition_that_demands_one_key_selects_it() {
    let numbered = table("id BIGINT PRIMARY KEY", "KAFKA");
    for condition in ["id = -7", "-7 = id", "v > 1 AND (id = -7 AND v < 5)"] {
        assert_eq!(wanted(&numbered, condition), Some(vec![(-7i64).to_be_bytes().into()]), "{condition}");
    }
    for condition in ["id = 7 OR v = 1", "NOT id = 7", "id >= 7", "id = v", "v = 7", "id = 7.5", "id + 1 = 7"] {
        assert_eq!(wanted(&numbered, condition), None, "{condition}");
    }
    assert_eq!(wanted(&table("id DOUBLE PRIMARY KEY", "KAFKA"), "id = 0"), None);
}

#[test]
fn every_spelling_of_a_json_key_has_the_wanted_form() {
    let pairs = table("a STRING PRIMARY KEY, b INT PRIMARY KEY", "JSON");
    assert_eq!(wanted(&pairs, "a = 'x'"), None);
    let mut form = Vec::new();
    keys_of(&pairs).unwrap().append(br#"{ "b": 1, "a": "\u0078" }"#, SchemaHeaders::default(), &mut form).unwrap();
    assert_eq!(wanted(&pairs, "b = 1 AND a = 'x'"), Some(vec![form]));
}

#[test]
fn list_of_keys_selects_each_of_them() {
    let numbered = table("id INT PRIMARY KEY", "KAFKA");
    for condition in
        ["id IN (2, NULL, 1)", "id = 1 OR id = 2 AND v > 0", "id = ANY (ARRAY[1, 2])", "id IN (1, 2::bigint)"]
    {
        assert_eq!(wanted(&numbered, condition), Some(vec![vec![0, 0, 0, 1], vec![0, 0, 0, 2]]), "{condition}");
    }
    for condition in ["id IN (1, v)", "id NOT IN (1, 2)", "id <> ALL (ARRAY[1, 2])", "id IN (1, 4294967297)"] {
        assert_eq!(wanted(&numbered, condition), None, "{condition}");
    }
    let pairs = table("a STRING PRIMARY KEY, b INT PRIMARY KEY", "JSON");
    assert_eq!(wanted(&pairs, "(a, b) IN (('x', 1), ('y', 2))").unwrap().len(), 4);
}

/// Returns what is read of two partitions with the offsets 10 to 90,000, for a key that belongs to the second.
fn read(is_placed: bool, located: Option<[(i64, &[i64]); 2]>) -> Vec<(i32, Range<i64>)> {
    let location = |(partition, (end, offsets)): (i32, (i64, &[i64]))| KeyLocation {
        topic_id: String::new(),
        partition,
        end,
        offsets: offsets.to_vec(),
    };
    let locations = located.map(|located| (0..).zip(located).map(location).collect());
    let all = Cursor(vec![(0, 10..90_000), (1, 10..90_000)]);
    ranges(all, is_placed, &[KeyPlaces { home: Some(1), locations }])
        .cursors()
        .into_iter()
        .flat_map(|cursor| cursor.0)
        .collect()
}

#[test]
fn index_narrows_a_read_to_its_offsets_and_the_rest_of_the_partition() {
    let located = [(80_000, &[][..]), (80_000, &[5000, 3, 20, 30][..])];
    assert_eq!(read(true, Some(located)), [(1, 20..31), (1, 5000..5001), (1, 80_000..90_000)]);
}

#[test]
fn partition_is_scanned_if_the_index_is_missing_or_ahead_of_the_log() {
    assert_eq!(read(true, None), [(1, 10..90_000)]);
    assert_eq!(read(true, Some([(10, &[]), (90_001, &[20])])), [(1, 10..90_000)]);
}

#[test]
fn all_partitions_are_scanned_if_the_key_may_be_in_another_one() {
    assert_eq!(read(false, None).len(), 2);
    assert_eq!(read(true, Some([(100, &[50]), (100, &[20])])), [(0, 10..90_000), (1, 10..90_000)]);
}

#[test]
fn rest_of_a_partition_begins_where_the_first_key_was_located() {
    let key = |end, offset| KeyPlaces {
        home: Some(0),
        locations: Some(vec![KeyLocation { topic_id: String::new(), partition: 0, end, offsets: vec![offset] }]),
    };
    let cursors = ranges(Cursor(vec![(0, 0..90_000)]), true, &[key(80_000, 7), key(85_000, 82_000)]).cursors();
    assert_eq!(cursors, [Cursor(vec![(0, 7..8)]), Cursor(vec![(0, 80_000..90_000)])]);
}
