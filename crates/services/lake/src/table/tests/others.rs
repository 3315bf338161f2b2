//! A table beside other tables and other programs.

use super::DAY;
use super::check::{load, orphans};
use super::rules::texts;
use super::world::World;
use crate::catalog::TableName;
use crate::format::fields::{parse_fields, schema_json};
use crate::format::metadata::{Metadata, Update};
use crate::format::partition::Spec;
use crate::plan::names::{Kind, name};
use crate::table::Caches;
use ottla_objects::Put;
use ottla_sim::Sim;

/// Commits an update as another program.
async fn alter(world: &World, update: impl FnOnce(&Metadata) -> Update) {
    let name = &world.job.settings.name;
    let table = load(world, name).await.unwrap();
    world.plain_context().catalog.commit(name, &table, &update(&table.metadata)).await.unwrap();
}

#[test]
fn sweep_deletes_only_the_orphans_that_name_its_table_and_none_without_gc() {
    for (is_enabled, left) in [("true", 2), ("false", 3)] {
        Sim::run(0, async |sim| {
            let world = World::new(&sim, "");
            let mut caches = Caches::default();
            world.catch_up(&mut caches).await;
            alter(&world, |_| Update {
                properties: [("gc.enabled".into(), is_enabled.into())].into(),
                ..Update::default()
            })
            .await;
            let table = load(&world, &world.job.settings.name).await.unwrap();
            let unmarked = format!("data/ottla-{:013}-{:032}.parquet", 1, 0);
            let names =
                [unmarked, name(Kind::Rows, "renamed", 2, 0), name(Kind::Rows, &table.metadata.table_uuid, 3, 0)];
            let paths = names.map(|name| table.folder.path(&name));
            for path in &paths {
                table.folder.write(path, "x", Put::Create).await.unwrap();
            }
            sim.sleep(4 * DAY).await;
            world.catch_up(&mut caches).await;
            assert_eq!(orphans(&world).await, paths[..left]);
        });
    }
}

#[test]
fn rows_are_replaced_after_their_partition_column_was_dropped() {
    Sim::run(0, async |sim| {
        let world = World::new(&sim, "mode=upsert partition.by=region");
        let keys = ["a", "b", "c", "d", "e", "f", "g", "h"];
        keys.iter().for_each(|key| world.send(0, Some(key), Some(r#"{"region":"eu","text":"old"}"#)));
        world.catch_up(&mut Caches::default()).await;
        let dropped =
            |table: &Metadata| schema_json(table.next_schema_id(), &parse_fields(table.schema()).unwrap()[1..]);
        alter(&world, |table| Update {
            schema: Some(dropped(table)),
            spec: Some(Spec::default()),
            ..Update::default()
        })
        .await;
        for key in keys {
            sim.sleep(DAY).await;
            world.send(0, Some(key), Some(r#"{"text":"new"}"#));
            world.catch_up(&mut Caches::default()).await;
        }
        assert_eq!(texts(&world).await, keys.map(|key| format!("{key}=new")));
    });
}

#[test]
fn bad_records_go_to_a_numbered_table_if_another_topic_has_the_usual_one() {
    Sim::run(0, async |sim| {
        let world = World::new(&sim, "");
        let mut other = world.clone();
        other.job.topic = "t.errors".into();
        other.job.settings.name = world.job.settings.name.of_errors();
        other.catch_up(&mut Caches::default()).await;
        for _ in 0..2 {
            world.send(0, None, Some("{bad"));
            world.catch_up(&mut Caches::default()).await;
        }
        let errors = load(&world, &TableName::parse("kafka.t_errors_2").unwrap()).await.unwrap();
        assert_eq!(errors.metadata.current().unwrap().summary["total-records"], "2");
    });
}
