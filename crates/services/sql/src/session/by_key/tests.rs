use super::{Cursor, KeyLocation, TableKeys, ranges};
use crate::budget::QueryBudget;
use crate::catalog::{Relation, declared};
use crate::finite::{Flow, ReadEvent, RecordBounds, SelectedKey, TopicRecords};
use crate::settings::QuerySettings;
use crate::syntax::parse;
use crate::syntax::tree::StatementTree;
use crate::testing::TestBench;
use crate::types::NamedTypes;
use std::cell::Cell;
use std::ops::Range;

fn table(keys: &str, format: &str) -> Relation {
    let text = format!(
        "CREATE TABLE t ({keys}, v INT) WITH (KAFKA_TOPIC='t', KEY_FORMAT='{format}', VALUE_FORMAT='JSON', PARTITIONS=2)"
    );
    let StatementTree::Create(create) = &parse(&text).unwrap()[0].tree else { panic!("{text}") };
    declared(create, &NamedTypes::new(), &QuerySettings::default(), None).unwrap()
}

/// A topic without records, which notes the key that a scan wants.
#[derive(Default)]
struct WantedKey(Cell<Option<SelectedKey>>);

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
}

fn wanted(table: &Relation, condition: &str) -> Option<Vec<u8>> {
    let (mut bench, records) = (TestBench::default(), WantedKey::default());
    bench.run_all(&table.definition());
    bench
        .select_from(&records, &format!("SELECT v FROM t WHERE {condition}"), QueryBudget::new(usize::MAX, None))
        .unwrap();
    TableKeys::of(table)?.of_values(&records.0.take()?.values)
}

#[test]
fn only_a_condition_that_demands_one_key_selects_it() {
    let numbered = table("id BIGINT PRIMARY KEY", "KAFKA");
    for condition in ["id = -7", "-7 = id", "v > 1 AND (id = -7 AND v < 5)"] {
        assert_eq!(wanted(&numbered, condition), Some((-7i64).to_be_bytes().into()), "{condition}");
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
    TableKeys::of(&pairs).unwrap().append(br#"{ "b": 1, "a": "\u0078" }"#, &mut form).unwrap();
    assert_eq!(wanted(&pairs, "b = 1 AND a = 'x'"), Some(form));
}

/// Returns what is read of two partitions with the offsets 10 to 90,000, for a key that belongs to the second.
fn read(is_placed: bool, located: Option<[(i64, &[i64]); 2]>) -> Vec<(i32, Range<i64>)> {
    let location = |(partition, (end, offsets)): (i32, (i64, &[i64]))| KeyLocation {
        topic_id: String::new(),
        partition,
        end,
        offsets: offsets.to_vec(),
    };
    let locations: Option<Vec<_>> = located.map(|located| (0..).zip(located).map(location).collect());
    let all = Cursor(vec![(0, 10..90_000), (1, 10..90_000)]);
    ranges(all, Some(1), is_placed, locations.as_deref()).cursors().into_iter().flat_map(|cursor| cursor.0).collect()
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
