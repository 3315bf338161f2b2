//! One rule of backups in each scene, with the topic `t` and the default settings.

use super::vault::Vault;
use crate::mirrors::batches;
use crate::mirrors::site::{SECOND, Site};
use ottla_backup::BackupError;
use ottla_backup::restore::Wish;
use ottla_backup::status::time_text;
use ottla_backup::writer::Coverage;
use ottla_client::admin::{At, Configs, Records};
use ottla_client::{NewRecord, Offsets, Topic, TopicPartition};
use ottla_objects::Store;
use ottla_objects::testing::Rates;
use ottla_sim::{Crash, Sim};
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;

const COMPACTED: &str = "cleanup.policy=compact segment.ms=1000 min.cleanable.dirty.ratio=0 delete.retention.ms=3000";

pub(super) fn play(settings: &str, scene: impl AsyncFnOnce(&Site, &mut Vault)) {
    Sim::run(1, async |sim| {
        let site = Site::start(&sim, "east", 1, "").await;
        site.create("t", settings).await;
        Box::pin(scene(&site, &mut Vault::new(&sim))).await;
    });
}

pub(super) fn named(name: &str) -> Wish {
    Wish { topic: Some("t".into()), new_name: Some(name.into()), ..Wish::default() }
}

/// Restores `t` under another name, and returns its committed records as `offset:value`.
pub(super) async fn restored(site: &Site, vault: &Vault, wish: Wish) -> String {
    let name = wish.new_name.clone().unwrap();
    vault.restore(site, wish).await.unwrap();
    site.read(&name).await.iter().map(|(offset, value)| format!("{offset}:{value}")).collect::<Vec<_>>().join(" ")
}

pub(super) async fn delete_records(site: &Site, below: i64) -> Option<ErrorCode> {
    let results = site.admin.admin().delete(Records::before(TopicPartition::new("t", 0), below)).await.unwrap();
    results.into_values().next()?.err()?.code()
}

#[test]
fn deleted_topic_returns_with_its_start_its_settings_and_its_group() {
    play("max.message.bytes=5000", async |site, vault| {
        site.write("t", "a b, c").await;
        delete_records(site, 1).await;
        site.admin.admin().alter(Offsets::of("g").topic("t", At::Offset(2))).await.unwrap();
        vault.point(site).await;
        site.admin.admin().delete(Topic::named("t")).await.unwrap();
        assert_eq!(vault.point(site).await.deleted[0].name, "t");
        assert_eq!(restored(site, vault, named("t")).await, "1:b 2:c");
        assert_eq!(
            site.admin.admin().describe(Offsets::of("g")).await.unwrap()[&TopicPartition::new("t", 0)].offset,
            2
        );
        assert_eq!(site.setting(Configs::topic("t"), "max.message.bytes").await.unwrap(), "5000");
        assert_eq!(site.send("t", "d", None).await, Ok(3));
    });
}

#[test]
fn topic_that_was_made_anew_is_neither_changed_nor_mixed_with_the_former_one() {
    play("", async |site, vault| {
        site.write("t", "a").await;
        let until_ms = Some(vault.point(site).await.newest_ms);
        site.admin.admin().delete(Topic::named("t")).await.unwrap();
        site.create("t", "").await;
        site.write("t", "x, y").await;
        vault.point(site).await;
        assert!(vault.restore(site, named("t")).await.unwrap_err().to_string().contains("An earlier topic t"));
        assert!(
            vault
                .restore(site, Wish { until_ms, ..Wish::default() })
                .await
                .unwrap_err()
                .to_string()
                .contains("--skip-existing")
        );
        assert_eq!(restored(site, vault, Wish { until_ms, ..named("old") }).await, "0:a");
        assert_eq!(restored(site, vault, named("new")).await, "0:x 1:y");
    });
}

#[test]
fn truncated_source_begins_another_history_and_earlier_points_keep_the_lost_records() {
    play("", async |site, vault| {
        site.write("t", "a, b").await;
        let until_ms = Some(vault.point(site).await.newest_ms);
        site.restart_with("t", |bytes| bytes.truncate(bytes.len() / 2));
        site.write("t", "x, y").await;
        assert!(vault.point(site).await.incidents[0].sentence.contains("has lost records of t-0"));
        assert_eq!(restored(site, vault, Wish { until_ms, ..named("old") }).await, "0:a 1:b");
        assert_eq!(restored(site, vault, named("new")).await, "0:a 1:x 2:y");
    });
}

#[test]
fn records_that_were_deleted_before_their_copy_are_named_and_their_offsets_stay_used() {
    play("", async |site, vault| {
        vault.point(site).await;
        site.write("t", "a, b").await;
        delete_records(site, 2).await;
        assert!(vault.point(site).await.incidents[0].sentence.contains("the offsets 0 to 1 of t-0"));
        assert_eq!(restored(site, vault, named("u")).await, "");
        assert_eq!(site.send("u", "c", None).await, Ok(2));
    });
}

#[test]
fn key_whose_tombstone_was_missed_does_not_return() {
    play(COMPACTED, async |site, vault| {
        site.write("t", "a, b").await;
        vault.point(site).await;
        site.write("t", "-a").await;
        while batches::records(&site.batches("t").await).iter().any(|record| record.key == "a") {
            site.sim.sleep(2 * SECOND).await;
            site.write("t", "c").await;
        }
        vault.point(site).await;
        vault.restore(site, named("u")).await.unwrap();
        assert_eq!(batches::table(&site.batches("u").await).into_keys().collect::<Vec<_>>(), ["b", "c"]);
    });
}

#[test]
fn open_transaction_is_named_and_aborted_and_a_lost_abort_marker_shows_no_record() {
    play("", async |site, vault| {
        let mut producer = site.admin.transactional("p").start().await.unwrap();
        let transaction = producer.begin().await.unwrap();
        transaction.send(NewRecord::to("t").value("aborted")).await.unwrap();
        let until_ms = Some(vault.point(site).await.newest_ms);
        transaction.abort().await.unwrap();
        vault.point(site).await;
        let transaction = producer.begin().await.unwrap();
        transaction.send(NewRecord::to("t").value("committed")).await.unwrap();
        assert!(transaction.commit().await.unwrap().is_committed());
        vault.point(site).await;
        assert!(vault.restore(site, Wish { until_ms, ..named("u") }).await.unwrap().contains("t-0 from offset 0"));
        assert!(site.read("u").await.is_empty());
        vault.store.delete(&vault.keys("packs")[1]).await.unwrap();
        assert_eq!(restored(site, vault, Wish { skips_damage: true, ..named("v") }).await, "2:committed");
    });
}

#[test]
fn damaged_pack_changes_nothing_unasked_and_costs_only_its_own_records() {
    play("", async |site, vault| {
        for word in ["a", "b", "c", "d"] {
            site.write("t", word).await;
            vault.point(site).await;
        }
        vault.damage(&vault.keys("packs")[1]).await;
        vault.damage(&vault.keys("packs")[3]).await;
        assert!(vault.verify().await.concat().contains("lacks the offsets 1 to 1 of t-0"));
        assert!(matches!(vault.restore(site, named("u")).await, Err(BackupError::Damaged { .. })));
        assert!(site.describe("u").await.is_none());
        assert_eq!(restored(site, vault, Wish { skips_damage: true, ..named("u") }).await, "0:a 2:c");
        assert_eq!(site.send("u", "e", None).await, Ok(4));
        vault.writer(site, "operator").once(Coverage::Everything).await.unwrap();
        assert_eq!(restored(site, vault, named("v")).await, "0:a 1:b 2:c 3:d");
    });
}

#[test]
fn no_single_state_or_base_costs_a_record() {
    play("", async |site, vault| {
        site.write("t", "a").await;
        vault.point(site).await;
        for (number, key) in [vault.keys("states"), vault.keys("bases")].concat().iter().enumerate() {
            vault.damage(key).await;
            assert_eq!(vault.verify().await.len(), 1, "{key}");
            assert_eq!(restored(site, vault, Wish { skips_damage: true, ..named(&format!("u{number}")) }).await, "0:a");
            vault.damage(key).await;
        }
    });
}

#[test]
fn point_takes_fewer_than_ten_requests_and_an_idle_cluster_writes_none() {
    play("", async |site, vault| {
        const POINTS: u64 = 34;
        vault.start(site, "backup");
        site.sim.sleep(15 * SECOND).await;
        let before = vault.faults.requests();
        for _ in 0..POINTS {
            site.write("t", "a").await;
            site.sim.sleep(10 * SECOND).await;
        }
        assert!(vault.faults.requests() - before < 10 * POINTS, "{}", vault.faults.requests() - before);
        let keys = vault.store.keys();
        site.sim.sleep(40 * SECOND).await;
        assert_eq!(vault.store.keys(), keys);
        vault.restore(site, named("u")).await.unwrap();
        assert_eq!(site.batches("u").await, site.batches("t").await);
    });
}

#[test]
fn retention_frees_what_no_kept_point_needs_and_touches_no_foreign_object() {
    play("", async |site, vault| {
        vault.schedule.retention_ms = Some(20_000);
        site.create("large", "").await;
        site.write("large", &"x".repeat(50_000)).await;
        site.write("t", "a").await;
        let first = vault.point(site).await;
        let foreign = ottla_objects::Key::new(format!("{}.copy", vault.keys("packs")[0])).unwrap();
        vault.store.copy(&vault.keys("packs")[0], &foreign).await.unwrap();
        site.admin.admin().delete(Topic::named("large")).await.unwrap();
        assert_eq!(vault.point(site).await.bytes, first.bytes);
        site.sim.sleep(30 * SECOND).await;
        assert!(vault.point(site).await.bytes < 1000);
        assert_eq!(vault.keys("packs").split_last().unwrap().1, [foreign]);
        assert!(vault.restore(site, Wish { until_ms: Some(first.newest_ms), ..named("u") }).await.is_err());
        assert_eq!(restored(site, vault, named("u")).await, "0:a");
    });
}

#[test]
fn cluster_with_the_same_id_and_other_disks_only_reads_the_backup() {
    play("", async |site, vault| {
        site.write("t", "a").await;
        vault.point(site).await;
        let keys = vault.store.keys();
        // A site's id is its name, filled up with the letter A.
        let copy = Site::start(&site.sim, "eastA", 1, "").await;
        let error = vault.writer(&copy, "operator").once(Coverage::NewRecords).await.unwrap_err();
        assert!(error.to_string().contains("ottla take-over"), "{error}");
        assert_eq!(restored(&copy, vault, named("t")).await, "0:a");
        assert_eq!(vault.store.keys(), keys);
    });
}

#[test]
fn protected_topic_keeps_itself_and_its_records() {
    play("ottla.delete.protection=true", async |site, _| {
        site.write("t", "a").await;
        assert_eq!(delete_records(site, 1).await, Some(ErrorCode::POLICY_VIOLATION));
        assert!(
            site.admin
                .admin()
                .delete(Topic::named("t"))
                .await
                .unwrap_err()
                .to_string()
                .contains("ottla.delete.protection")
        );
        for (change, is_allowed) in
            [("retention.ms=1", false), ("cleanup.policy=compact", false), ("retention.ms=-1", true)]
        {
            assert_eq!(site.try_set(Configs::topic("t"), change).await.is_ok(), is_allowed, "{change}");
        }
        site.set(Configs::topic("t"), "ottla.delete.protection=false").await;
        site.admin.admin().delete(Topic::named("t")).await.unwrap();
    });
}

#[test]
fn objects_that_are_gone_are_named_and_copied_anew() {
    play("", async |site, vault| {
        site.write("t", "a").await;
        vault.start(site, "backup");
        site.sim.sleep(12 * SECOND).await;
        for (folder, words, name) in [("packs", "is missing", "u"), ("/", "has lost points", "v")] {
            for key in vault.keys(folder) {
                vault.store.delete(&key).await.unwrap();
            }
            vault.start(site, "backup");
            site.sim.sleep(12 * SECOND).await;
            assert!(vault.summary().await.incidents[0].sentence.contains(words));
            assert_eq!(restored(site, vault, named(name)).await, "0:a");
        }
    });
}

#[test]
fn pattern_without_a_topic_is_named() {
    play("", async |site, vault| {
        vault.schedule.selection = Some("t,ordrs".into());
        assert_eq!(vault.point(site).await.lacks, ["No topic matches ordrs."]);
    });
}

#[test]
fn point_of_an_unfinished_restore_outlasts_the_retention() {
    play("", async |site, vault| {
        vault.schedule.retention_ms = Some(20_000);
        site.write("t", "a").await;
        vault.point(site).await;
        site.admin.admin().delete(Topic::named("t")).await.unwrap();
        vault.point(site).await;
        vault.faults.set_rates(Rates { delay: SECOND, ..Rates::default() });
        let mut restore = Box::pin(vault.restore(site, named("t")));
        while site.describe("t").await.is_none() {
            assert!(site.sim.node("operator").host().within(SECOND / 4, &mut restore).await.is_none());
        }
        drop(restore);
        vault.faults.set_rates(Rates::default());
        site.sim.sleep(30 * SECOND).await;
        vault.point(site).await;
        assert_eq!(restored(site, vault, named("t")).await, "0:a");
    });
}

#[test]
fn group_with_members_stays_as_it_is_and_the_restore_says_so() {
    play("", async |site, vault| {
        site.create("other", "").await;
        site.write("t", "a").await;
        site.admin.admin().alter(Offsets::of("g").topic("t", At::Latest)).await.unwrap();
        vault.point(site).await;
        site.admin.admin().delete(Topic::named("t")).await.unwrap();
        let mut member = site.admin.consumer("g").topics(["other"]).start().await.unwrap();
        drop(member.next_event_within(5 * SECOND).await);
        assert!(vault.restore(site, named("t")).await.unwrap_err().to_string().contains("groups lack their offsets"));
        assert_eq!(site.read("t").await.len(), 1);
    });
}

#[test]
fn restore_names_the_beginning_of_a_slow_point() {
    play("", async |site, vault| {
        site.write("t", "a").await;
        vault.faults.set_rates(Rates { delay: SECOND, ..Rates::default() });
        let point = vault.point(site).await;
        assert!(point.current_ms < point.newest_ms);
        let notes = vault.restore(site, named("u")).await.unwrap();
        assert!(notes.contains(&format!("committed after {} may be missing", time_text(point.current_ms))), "{notes}");
    });
}

#[test]
fn restore_names_the_time_of_offsets_that_an_unreadable_partition_has_held_back() {
    Sim::run(1, async |sim| {
        let site = Site::start(&sim, "east", 3, "").await;
        let vault = Vault::new(&sim);
        site.create("t", "").await;
        site.admin.admin().create(Topic::named("lone").placed([BrokerId(3)])).await.unwrap();
        let whole_ms = vault.point(&site).await.current_ms;
        site.nodes[2].crash(Crash::Process);
        for value in ["a", "b"] {
            sim.sleep(20 * SECOND).await;
            site.write("t", value).await;
            assert!(vault.point(&site).await.current_ms > whole_ms);
        }
        site.restart(2);
        sim.sleep(20 * SECOND).await;
        let notes = vault.restore(&site, named("u")).await.unwrap();
        assert!(notes.contains(&format!("committed after {} may be missing", time_text(whole_ms))), "{notes}");
    });
}
