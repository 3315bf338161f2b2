//! An operator's mistake neither narrows a backup nor lets a restore guess.

use super::scenes::{delete_records, named, play, restored};
use super::vault::Vault;
use crate::mirrors::site::{SECOND, Site};
use ottla_backup::restore::Wish;
use ottla_backup::status::Summary;
use ottla_backup::writer::Coverage;
use ottla_backup::{BackupError, KeyNeed};
use ottla_client::admin::{Acl, AclFilter, At, Group, Operation, ResourceKind};
use ottla_client::{Offsets, Topic};
use ottla_sim::Sim;

const DAY_MS: i64 = 86_400_000;
const AUTHORIZER: &str = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer \
    super.users=User:ANONYMOUS";

async fn offsets(site: &Site) -> Vec<i64> {
    let committed = site.admin.admin().describe(Offsets::of("g")).await.unwrap();
    committed.values().map(|committed| committed.offset).collect()
}

/// Lets a continuous writer take points, and kills it.
async fn continuous_point(site: &Site, vault: &Vault) -> Summary {
    vault.start(site, "writer");
    site.sim.sleep(15 * SECOND).await;
    site.sim.node("writer").restart();
    vault.summary().await
}

#[test]
fn single_runs_set_the_rules_of_a_backup_without_a_continuous_writer() {
    play("", async |site, vault| {
        site.create("other", "").await;
        for (selection, topics) in [("t", 1), ("t,other", 2), ("other", 1)] {
            vault.schedule.selection = Some(selection.into());
            vault.point(site).await;
            vault.schedule.selection = None;
            let point = vault.point(site).await;
            assert_eq!((point.selection.as_deref(), point.topics), (Some(selection), topics));
        }
    });
}

#[test]
fn single_run_changes_no_rule_of_a_continuous_writer() {
    play("", async |site, vault| {
        site.create("other", "").await;
        let first = continuous_point(site, vault).await;
        vault.schedule.selection = Some("other".into());
        vault.schedule.retention_ms = Some(1);
        site.write("t", "a").await;
        let second = vault.point(site).await;
        assert_eq!(
            (second.selection, second.retention_ms, second.oldest_ms),
            (None, first.retention_ms, first.oldest_ms)
        );
        assert_eq!(restored(site, vault, named("u")).await, "0:a");
    });
}

#[test]
fn single_run_adds_its_own_topics_and_keeps_its_longer_retention() {
    play("", async |site, vault| {
        site.create("other", "").await;
        vault.schedule.selection = Some("other".into());
        vault.schedule.retention_ms = Some(1000);
        continuous_point(site, vault).await;
        let first = vault.point(site).await;
        vault.schedule.selection = Some("t".into());
        vault.schedule.retention_ms = Some(-1);
        for value in ["a", "b", "c"] {
            site.write("t", value).await;
            let point = vault.point(site).await;
            assert_eq!((point.topics, point.oldest_ms), (2, first.oldest_ms));
        }
    });
}

#[test]
fn wrong_clock_expires_nothing_and_does_not_outlive_its_correction() {
    play("", async |site, vault| {
        site.write("t", "a").await;
        let first_ms = vault.point(site).await.newest_ms;
        for (value, jump_ms) in [("b", 0), ("c", 30 * DAY_MS), ("d", -30 * DAY_MS)] {
            site.write("t", value).await;
            site.sim.node("operator").clock().jump_wall(jump_ms);
            vault.point(site).await;
        }
        assert!(vault.summary().await.incidents[0].sentence.contains("clock"));
        assert_eq!(restored(site, vault, Wish { until_ms: Some(first_ms), ..named("old") }).await, "0:a");
        let now = Wish { until_ms: Some(site.sim.wall().0), ..named("new") };
        assert_eq!(restored(site, vault, now).await, "0:a 1:b 2:c 3:d");
    });
}

#[test]
fn empty_cluster_in_the_same_place_and_with_the_same_id_only_reads_the_backup() {
    play("", async |site, vault| {
        site.write("t", "a").await;
        vault.point(site).await;
        let keys = vault.store.keys();
        site.replace(&format!("{:A<21}Q", site.name));
        let board = vault.start(site, "operator2");
        site.sim.sleep(200 * SECOND).await;
        assert!(board.report().problem.unwrap().text.contains("ottla take-over"));
        assert_eq!(vault.store.keys(), keys);
        vault.restore(site, Wish::default()).await.unwrap();
        assert_eq!(site.read("t").await.len(), 1);
    });
}

#[test]
fn restore_that_could_take_two_clusters_takes_neither() {
    play("", async |lost, vault| {
        vault.point(lost).await;
        let site = Site::start(&lost.sim, "west", 1, "").await;
        let point = async || vault.writer(&site, "operator").once(Coverage::NewRecords).await.unwrap();
        point().await;
        vault.restore(&site, Wish::default()).await.unwrap();
        point().await;
        vault.restore(&site, Wish::default()).await.expect("a finished restore can be repeated");
        site.admin.admin().delete(Topic::named("t")).await.unwrap();
        for wish in [Wish::default(), named("t")] {
            assert!(vault.restore(&site, wish).await.unwrap_err().to_string().contains("--cluster"));
        }
    });
}

#[test]
fn point_without_a_topic_is_no_successful_restore() {
    play("", async |site, vault| {
        vault.point(site).await;
        site.admin.admin().delete(Topic::named("t")).await.unwrap();
        vault.point(site).await;
        assert!(vault.restore(site, Wish::default()).await.unwrap_err().to_string().contains("no topic to restore"));
    });
}

#[test]
fn revoked_acl_returns_only_in_a_new_cluster() {
    Sim::run(1, async |sim| {
        let site = Site::start(&sim, "east", 1, AUTHORIZER).await;
        let vault = Vault::new(&sim);
        let right = Acl::allow("User:leaver").to(Operation::All).on(ResourceKind::Topic, "*");
        let acls =
            async || site.until("it lists", async || site.admin.admin().list(AclFilter::all()).await.ok()).await.len();
        site.create("t", "").await;
        site.create("other", "").await;
        site.admin.admin().create(right).await.unwrap();
        vault.point(&site).await;
        site.admin.admin().delete(AclFilter::all()).await.unwrap();
        for topic in ["t", "other"] {
            site.admin.admin().delete(Topic::named(topic)).await.unwrap();
        }
        assert!(vault.restore(&site, Wish::default()).await.unwrap().contains("stay removed"));
        assert_eq!(acls().await, 0);
        site.replace(&format!("{:A<21}Q", site.name));
        assert_eq!(acls().await, 0);
        vault.restore(&site, Wish::default()).await.unwrap();
        assert_eq!(acls().await, 1);
        site.admin.admin().delete(AclFilter::all()).await.unwrap();
        site.admin.admin().delete(Topic::named("t")).await.unwrap();
        vault.restore(&site, Wish::default()).await.unwrap();
        assert_eq!(acls().await, 0);
    });
}

#[test]
fn repeated_restore_gives_a_stopped_group_the_offsets_that_it_has_missed() {
    play("", async |site, vault| {
        site.create("other", "").await;
        site.write("t", "a").await;
        site.admin.admin().alter(Offsets::of("g").topic("t", At::Latest)).await.unwrap();
        vault.point(site).await;
        site.admin.admin().delete(Topic::named("t")).await.unwrap();
        let mut member = site.admin.consumer("g").topics(["other"]).start().await.unwrap();
        drop(member.next_event_within(5 * SECOND).await);
        for _ in ["first run", "repetition"] {
            assert!(vault.restore(site, named("t")).await.is_err());
            vault.point(site).await;
        }
        member.close().await.unwrap();
        vault.restore(site, named("t")).await.unwrap();
        assert_eq!(offsets(site).await.last(), Some(&1));
    });
}

#[test]
fn restore_names_a_group_that_has_read_on_with_its_former_offset() {
    play("", async |site, vault| {
        site.create("output", "").await;
        site.write("t", "a, b").await;
        site.admin.admin().alter(Offsets::of("g").topic("t", At::Offset(1))).await.unwrap();
        vault.point(site).await;
        site.admin.admin().alter(Offsets::of("g").topic("t", At::Latest)).await.unwrap();
        site.admin.admin().delete(Topic::named("output")).await.unwrap();
        let notes = vault.restore(site, Wish::default()).await.unwrap();
        assert!(notes.contains("The group g has read on") && notes.contains("\nt,0,1"), "{notes}");
        assert_eq!(offsets(site).await, [2]);
    });
}

#[test]
fn kill_after_a_restore_brings_no_deleted_record_back() {
    play("", async |site, vault| {
        site.write("t", "a b c").await;
        delete_records(site, 2).await;
        vault.point(site).await;
        vault.restore(site, named("u")).await.unwrap();
        site.restart(0);
        assert_eq!(site.until("it serves", async || site.offset("u", At::Earliest).await).await, 2);
    });
}

#[test]
fn retired_key_pair_costs_only_the_points_that_need_it() {
    play("", async |site, vault| {
        vault.pairs = &["old"];
        site.write("t", "a").await;
        let until_ms = Some(vault.point(site).await.newest_ms);
        vault.pairs = &["new", "old"];
        site.write("t", "b").await;
        assert_eq!(vault.point(site).await.key_pairs["old"], KeyNeed::NewestPoint);
        vault.writer(site, "operator").once(Coverage::Everything).await.unwrap();
        assert_eq!(vault.summary().await.key_pairs["old"], KeyNeed::EarlierPoints);
        vault.pairs = &["new"];
        assert_eq!(restored(site, vault, named("u")).await, "0:a 1:b");
        assert!(
            vault.restore(site, Wish { until_ms, ..named("v") }).await.unwrap_err().to_string().contains("pair old")
        );
        vault.schedule.retention_ms = Some(30_000);
        let board = vault.start(site, "backup");
        site.sim.sleep(8 * SECOND).await;
        assert_eq!(board.report().summary.unwrap().missing_key_pairs, ["old"]);
        site.sim.sleep(60 * SECOND).await;
        assert_eq!(board.report().summary.unwrap().key_pairs["old"], KeyNeed::Free);
    });
}

#[test]
fn repeated_restore_names_a_damaged_point_a_deleted_group_and_later_commits() {
    play("", async |site, vault| {
        site.write("t", "a, b").await;
        let commit =
            async |offset| site.admin.admin().alter(Offsets::of("g").topic("t", At::Offset(offset))).await.unwrap();
        commit(1).await;
        vault.point(site).await;
        site.admin.admin().delete(Topic::named("t")).await.unwrap();
        let states = vault.keys("states");
        vault.restore(site, named("t")).await.unwrap();
        commit(2).await;
        vault.point(site).await;
        let notes = vault.restore(site, named("t")).await.unwrap();
        assert!(notes.contains("keeps the offsets") && notes.contains("\nt,0,1"), "{notes}");
        site.admin.admin().delete(Group::named("g")).await.unwrap();
        assert!(vault.restore(site, named("t")).await.unwrap().contains("delete it again"));
        vault.damage(states.last().unwrap()).await;
        assert!(matches!(vault.restore(site, named("t")).await, Err(BackupError::Damaged { .. })));
    });
}

#[test]
fn name_of_a_topic_neither_hides_its_cluster_nor_empties_its_point() {
    play("", async |other, vault| {
        vault.point(other).await;
        let site = Site::start(&other.sim, "west", 1, "").await;
        site.create("__ledger", "").await;
        site.write("__ledger", "a").await;
        vault.writer(&site, "operator").once(Coverage::NewRecords).await.unwrap();
        assert!(vault.restore(&site, Wish::default()).await.unwrap_err().to_string().contains("--cluster"));
        vault
            .restore(&site, Wish { cluster_id: Some(format!("{:A<21}Q", site.name)), ..Wish::default() })
            .await
            .unwrap();
    });
}

#[test]
fn revoked_acl_stays_away_for_a_point_of_an_earlier_release() {
    Sim::run(1, async |sim| {
        let site = Site::start(&sim, "east", 1, AUTHORIZER).await;
        let vault = Vault::new(&sim);
        site.create("t", "").await;
        site.admin
            .admin()
            .create(Acl::allow("User:leaver").to(Operation::All).on(ResourceKind::Topic, "*"))
            .await
            .unwrap();
        vault.point(&site).await;
        vault.hide_field("offsets_topic_id").await;
        let until_ms = Some(sim.wall().0);
        site.admin.admin().delete(AclFilter::all()).await.unwrap();
        site.admin.admin().delete(Topic::named("t")).await.unwrap();
        vault.point(&site).await;
        assert!(vault.restore(&site, Wish { until_ms, ..Wish::default() }).await.unwrap().contains("stay removed"));
        assert_eq!(site.admin.admin().list(AclFilter::all()).await.unwrap(), []);
    });
}
