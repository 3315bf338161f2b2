//! Rules of single tables, without faults.

use super::check::{Checker, load, scan};
use super::world::World;
use crate::columns::{FieldType, KEY, Values};
use crate::error::TableError;
use crate::format::manifest::Content;
use crate::table::{Caches, Writer};
use ottla_objects::Store;
use ottla_sim::Sim;
use std::time::Duration;

const LARGE: &str = "__debezium_unavailable_value";

/// Returns `key=text` of each row.
pub(super) async fn texts(world: &World) -> Vec<String> {
    let table = load(world, &world.job.settings.name).await.unwrap();
    let batch = scan(&table, table.metadata.current().unwrap(), &[b"text", KEY]).await.unwrap();
    let cell = |leaf, row| String::from_utf8_lossy(batch.rows_of(leaf).bytes(row).unwrap_or_default()).into_owned();
    let mut rows: Vec<String> = (0..batch.rows).map(|row| format!("{}={}", cell(1, row), cell(0, row))).collect();
    rows.sort();
    rows
}

fn change(world: &World, partition: usize, key: &str, op: &str, text: &str) {
    world.send(
        partition,
        Some(key),
        Some(&format!(r#"{{"before":null,"after":{{"text":"{text}"}},"source":{{}},"op":"{op}"}}"#)),
    );
}

#[test]
fn placeholder_takes_the_value_of_a_committed_a_staged_or_a_buffered_row() {
    Sim::run(0, async |sim| {
        let world = World::new(&sim, "");
        let mut caches = Caches::default();
        change(&world, 0, "a", "r", "committed");
        world.catch_up(&mut caches).await;
        let mut writer = Writer::open(&world.plain_context(), &world.job, &mut caches).await.unwrap();
        change(&world, 0, "b", "c", "staged");
        world.feed(&world.job, &mut writer).await.unwrap();
        writer.flush().await.unwrap();
        change(&world, 0, "c", "c", "buffered");
        ["a", "b", "c", "a", "b", "c", "d"].iter().for_each(|key| change(&world, 0, key, "u", LARGE));
        world.feed(&world.job, &mut writer).await.unwrap();
        writer.commit().await.unwrap();
        assert_eq!(texts(&world).await, ["a=committed", "b=staged", "c=buffered", &format!("d={LARGE}")]);
    });
}

#[test]
fn later_timestamp_wins_between_partitions() {
    Sim::run(0, async |sim| {
        let world = World::new(&sim, "");
        let mut caches = Caches::default();
        change(&world, 1, "a", "c", "old");
        let old = world.topic.lock()[1].pop().unwrap();
        sim.sleep(Duration::from_secs(1)).await;
        change(&world, 0, "a", "u", "new");
        for _ in 0..3 {
            world.topic.lock()[1].push(old.clone());
            world.catch_up(&mut caches).await;
            assert_eq!(texts(&world).await, ["a=new"]);
        }
    });
}

#[test]
fn truncate_empties_only_the_table_of_one_partition() {
    for (partitions, rows) in [(1, &["c=3"][..]), (2, &["a=1", "b=2", "c=3"])] {
        Sim::run(0, async |sim| {
            let mut world = World::new(&sim, "");
            world.job.partitions = partitions;
            change(&world, 0, "a", "c", "1");
            world.catch_up(&mut Caches::default()).await;
            [["b", "c", "2"], ["", "t", ""], ["c", "c", "3"]]
                .iter()
                .for_each(|[key, op, text]| change(&world, 0, key, op, text));
            world.catch_up(&mut Caches::default()).await;
            assert_eq!(texts(&world).await, rows);
        });
    }
}

#[test]
fn index_on_disk_finds_the_same_rows() {
    Sim::run(0, async |sim| {
        let mut world = World::new(&sim, "mode=upsert");
        world.keys_max = 7;
        let mut caches = Caches::default();
        let mut writer = Writer::open(&world.plain_context(), &world.job, &mut caches).await.unwrap();
        for _ in 0..10 {
            world.produce(10);
            world.feed(&world.job, &mut writer).await.unwrap();
            writer.commit().await.unwrap();
            writer.tidy().await.unwrap();
        }
        assert_eq!(Checker::default().check(&world).await, Ok(()));
    });
}

#[test]
fn retention_removes_the_files_whose_newest_record_is_too_old() {
    Sim::run(0, async |sim| {
        let world = World::new(&sim, "retention.ms=1000000");
        for key in ["a", "b", "c"] {
            world.send(0, Some(key), Some(r#"{"text":"x"}"#));
            world.catch_up(&mut Caches::default()).await;
            sim.sleep(Duration::from_secs(600)).await;
        }
        assert_eq!(texts(&world).await, ["b=x", "c=x"]);
    });
}

#[test]
fn table_stops_before_a_bad_record_if_it_is_told_to() {
    Sim::run(0, async |sim| {
        let world = World::new(&sim, "errors=stop");
        [r#"{"text":"x"}"#, "{bad", "{}"].iter().for_each(|value| world.send(0, Some("a"), Some(value)));
        let mut caches = Caches::default();
        let mut writer = Writer::open(&world.plain_context(), &world.job, &mut caches).await.unwrap();
        assert!(
            world
                .feed(&world.job, &mut writer)
                .await
                .unwrap_err()
                .to_string()
                .starts_with("the record at offset 1 of t-0 is bad")
        );
        assert_eq!(texts(&world).await, ["a=x"]);
    });
}

#[test]
fn table_of_another_topic_and_a_dropped_table_are_not_written() {
    Sim::run(0, async |sim| {
        let mut world = World::new(&sim, "");
        let mut caches = Caches::default();
        world.catch_up(&mut caches).await;
        let refusal = async |world: &World, caches: &mut Caches| {
            Writer::open(&world.plain_context(), &world.job, caches).await.err().unwrap().to_string()
        };
        world.job.topic = "T".into();
        assert!(refusal(&world, &mut Caches::default()).await.contains("its property ottla.topic is not T"));
        for key in world.store.keys() {
            world.store.delete(&key).await.unwrap();
        }
        assert!(refusal(&world, &mut caches).await.contains("was dropped or replaced"));
    });
}

#[test]
fn table_of_another_cluster_is_written_only_after_a_takeover_and_then_at_its_offsets() {
    Sim::run(0, async |sim| {
        let east = World::new(&sim, "");
        east.send(0, Some("a"), Some(r#"{"text":"x"}"#));
        east.catch_up(&mut Caches::default()).await;
        let refusal = async |world: &World| {
            Writer::open(&world.plain_context(), &world.job, &mut Caches::default()).await.err().unwrap().to_string()
        };
        let mut west = east.clone();
        west.cluster.id = "west".into();
        west.job.topic_id = "mirrored".into();
        assert!(refusal(&west).await.contains("belongs to the cluster east"));
        west.cluster.former_id = Some("east".into());
        west.send(0, Some("b"), Some(r#"{"text":"y"}"#));
        west.catch_up(&mut Caches::default()).await;
        assert_eq!(texts(&west).await, ["a=x", "b=y"]);
        assert!(refusal(&east).await.contains("belongs to the cluster west"));
    });
}

/// Returns the values of the columns of the field `p`, as a program reads them that knows no replaced columns.
async fn prices(world: &World) -> Vec<Values> {
    let table = load(world, &world.job.settings.name).await.unwrap();
    let batch = scan(&table, table.metadata.current().unwrap(), &[b"p"]).await.unwrap();
    batch.leaves.into_iter().map(|leaf| leaf.values).collect()
}

#[test]
fn fraction_turns_committed_staged_and_buffered_integers_into_doubles() {
    Sim::run(0, async |sim| {
        let world = World::new(&sim, "mode=upsert maintenance=false");
        let send = |key, price| world.send(0, Some(key), Some(&format!(r#"{{"p":{price}}}"#)));
        let mut caches = Caches::default();
        for key in ["a", "b"] {
            send(key, "1");
            send("c", "9");
            world.catch_up(&mut caches).await;
        }
        let mut writer = Writer::open(&world.plain_context(), &world.job, &mut caches).await.unwrap();
        for records in [[["d", "9"], ["e", "2"]], [["c", "3"], ["d", "4.5"]]] {
            records.iter().for_each(|[key, price]| send(key, price));
            world.feed(&world.job, &mut writer).await.unwrap();
            writer.flush().await.unwrap();
        }
        writer.commit().await.unwrap();
        assert_eq!(prices(&world).await, [Values::Real(vec![1.0, 1.0, 2.0, 3.0, 4.5])]);
    });
}

#[test]
fn column_that_cannot_become_a_double_gets_a_sibling_and_refuses_that_type() {
    for (settings, first) in [("", (1 << 53) + 1), ("partition.by=p", 4)] {
        Sim::run(0, async |sim| {
            let mut world = World::new(&sim, settings);
            let mut caches = Caches::default();
            world.send(0, None, Some(&format!(r#"{{"p":{first}}}"#)));
            world.catch_up(&mut caches).await;
            world.send(0, None, Some(r#"{"p":0.5}"#));
            for is_second in [false, true] {
                let mut writer = Writer::open(&world.plain_context(), &world.job, &mut caches).await.unwrap();
                world.feed(&world.job, &mut writer).await.unwrap();
                assert_eq!([writer.commit().await.is_ok(), !writer.contents().differences.is_empty()], [is_second; 2]);
            }
            world.job.settings.shaping.types.extend(FieldType::parse("p:double"));
            let refusal = Writer::open(&world.plain_context(), &world.job, &mut caches).await.err();
            assert!(matches!(refusal, Some(TableError::Unconvertible { .. })));
            assert_eq!(prices(&world).await, [Values::Whole(vec![first]), Values::Real(vec![0.5])]);
        });
    }
}

#[test]
fn key_with_a_new_field_is_the_same_only_at_the_default_of_that_field() {
    Sim::run(0, async |sim| {
        let world = World::new(&sim, "mode=upsert");
        let key = |more: &str, payload: &str| {
            format!(
                r#"{{"schema":{{"type":"struct","fields":[{more}{{"field":"id","type":"int32"}}]}},"payload":{{{payload}"id":1}}}}"#
            )
        };
        let tenant = r#"{"field":"t","type":"string","optional":true,"default":"x"},"#;
        for key in [key("", ""), key(tenant, r#""t":"x","#), key(tenant, r#""t":null,"#)] {
            world.send(0, Some(&key), Some(r#"{"text":"v"}"#));
        }
        world.catch_up(&mut Caches::default()).await;
        assert_eq!(texts(&world).await, [r#"{"t":"x","id":1}=v"#, r#"{"t":null,"id":1}=v"#]);
        world.send(0, Some(&key("", "")), None);
        world.catch_up(&mut Caches::default()).await;
        assert_eq!(texts(&world).await, [r#"{"t":null,"id":1}=v"#]);
    });
}

#[test]
fn topic_that_begins_with_a_truncate_has_a_row_for_each_key() {
    Sim::run(0, async |sim| {
        let mut world = World::new(&sim, "");
        world.job.partitions = 1;
        world.send(0, None, Some(r#"{"source":{},"op":"t"}"#));
        world.catch_up(&mut Caches::default()).await;
        ["1", "2"].iter().for_each(|text| change(&world, 0, "a", "u", text));
        world.catch_up(&mut Caches::default()).await;
        assert_eq!(texts(&world).await, ["a=2"]);
    });
}

#[test]
fn values_of_placeholders_are_written_within_the_budget() {
    Sim::run(0, async |sim| {
        let mut world = World::new(&sim, "maintenance=false");
        let keys = ["a", "b", "c", "d", "e", "f", "g"];
        keys.iter().for_each(|key| change(&world, 0, key, "c", &key.repeat(50_000)));
        world.catch_up(&mut Caches::default()).await;
        world.memory_bytes = 1 << 20;
        keys.iter().rev().for_each(|key| change(&world, 0, key, "u", LARGE));
        world.catch_up(&mut Caches::default()).await;
        assert!(texts(&world).await == keys.map(|key| format!("{key}={}", key.repeat(50_000))));
        let mut caches = Caches::default();
        let writer = Writer::open(&world.plain_context(), &world.job, &mut caches).await.unwrap();
        assert!(writer.rows.table.files(Content::Rows).skip(1).all(|entry| entry.file.rows <= 2));
    });
}

#[test]
fn settings_of_a_worker_become_rows_only_if_the_topic_itself_asks() {
    for is_named in [false, true] {
        Sim::run(0, async |sim| {
            let mut world = World::new(&sim, "");
            world.job.tombstone_ms = Some(1);
            world.job.is_named = is_named;
            world.send(0, Some("connector-a"), Some(r#"{"properties":{"connector.class":"A","password":"p"}}"#));
            let mut caches = Caches::default();
            let mut writer = Writer::open(&world.plain_context(), &world.job, &mut caches).await.unwrap();
            assert_eq!(world.feed(&world.job, &mut writer).await.is_ok(), is_named);
        });
    }
}

#[test]
fn restored_topic_appends_no_row_twice_and_still_fills_an_upsert_table() {
    for (mode, is_refused) in [("mode=append", true), ("mode=upsert", false)] {
        Sim::run(0, async |sim| {
            let mut world = World::new(&sim, mode);
            world.send(0, Some("a"), Some(r#"{"text":"1"}"#));
            world.catch_up(&mut Caches::default()).await;
            world.job.topic_id = "other".into();
            world.job.is_restored = true;
            let error = Writer::open(&world.plain_context(), &world.job, &mut Caches::default()).await.err();
            assert_eq!(matches!(error, Some(TableError::Refused(why)) if why.contains("a second time")), is_refused);
        });
    }
}
