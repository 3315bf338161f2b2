//! The log of the last leader comes back shorter, while the other replicas are intact.

use super::elected::{RECORDS, assert_nothing_is_lost, kill, leader, set_elr_level, start, written};
use super::replicated::log_of;
use super::separate::Cluster;
use super::{DIR, SECOND, format_disk};
use crate::cluster::Previous;
use ottla_host::disk::Open;
use ottla_host::planted::{self, Bug};
use ottla_log::LogDir;
use ottla_sim::{Sim, seeds};

#[derive(Clone, Copy, Debug)]
enum Loss {
    /// This percentage of the segment's bytes is left. A batch has a tenth.
    Tail(usize),
    Segment,
    Directory,
    /// A backup with four batches and its own checkpoints is copied over the files.
    Backup,
}

fn lose(cluster: &Cluster, loss: Loss) {
    let disk = cluster.broker(1).host().disk;
    let segment = format!("{DIR}/t-0/00000000000000000000.log");
    match loss {
        Loss::Tail(percent) => {
            let length = log_of(cluster.broker(1), 0).len() * percent / 100;
            disk.open(segment.as_ref(), Open::Write).unwrap().set_len(length as u64).unwrap();
        }
        Loss::Backup => {
            lose(cluster, Loss::Tail(40));
            for name in ["replication-offset-checkpoint", "recovery-point-offset-checkpoint"] {
                disk.replace(format!("{DIR}/{name}").as_ref(), b"0\n1\nt 0 4\n", false).unwrap();
            }
        }
        Loss::Segment => disk.remove_file(segment.as_ref()).unwrap(),
        Loss::Directory => disk.remove_dir_all(format!("{DIR}/t-0").as_ref()).unwrap(),
    }
}

async fn stop_and_lose(cluster: &Cluster, loss: Loss) {
    for id in [3, 2, 1] {
        cluster.stop_broker(id).await;
    }
    lose(cluster, loss);
}

/// Returns the number of records in each replica, after the shortened one has started first.
fn records_after(seed: u64, min_insync: &'static str, loss: Loss) -> [usize; 3] {
    let outcome = Sim::run(seed, async move |sim: Sim| {
        let cluster = written(sim, min_insync).await;
        stop_and_lose(&cluster, loss).await;
        start(&cluster, &[1, 3, 2]).await;
        assert_ne!(leader(&cluster, 1).await, 0);
        [1, 2, 3].map(|id| cluster.batches(id, 0))
    });
    outcome.answer
}

#[test]
fn shortened_log_does_not_lead_over_intact_ones() {
    for seed in seeds(1) {
        for loss in [Loss::Tail(40), Loss::Tail(45), Loss::Tail(0), Loss::Segment, Loss::Directory, Loss::Backup] {
            for min_insync in ["1", "2"] {
                assert_eq!(records_after(seed, min_insync, loss), [RECORDS; 3], "seed {seed}: {loss:?}, {min_insync}");
            }
        }
    }
}

#[test]
fn shortened_leader_is_caught() {
    let _planted = planted::plant(Bug::ShortenedLeader);
    assert_eq!(records_after(1, "2", Loss::Tail(40)), [4; 3]);
}

#[test]
fn killed_and_emptied_leader_waits_for_an_intact_replica_across_a_restart() {
    Sim::run(1, async |sim: Sim| {
        let cluster = written(sim, "1").await;
        for id in [3, 2, 1] {
            kill(&cluster, id).await;
        }
        lose(&cluster, Loss::Tail(0));
        start(&cluster, &[1]).await;
        cluster.stop_broker(1).await;
        start(&cluster, &[1]).await;
        cluster.sim.sleep(40 * SECOND).await;
        assert_eq!(leader(&cluster, 1).await, 0);
        start(&cluster, &[3]).await;
        assert_eq!(leader(&cluster, 1).await, 3);
        assert_eq!(cluster.batches(1, 0), RECORDS);
    });
}

#[test]
fn without_eligible_replicas_a_shortened_log_waits_for_all_replicas() {
    Sim::run(1, async |sim: Sim| {
        let cluster = written(sim, "2").await;
        set_elr_level(&cluster, 0).await;
        stop_and_lose(&cluster, Loss::Tail(45)).await;
        start(&cluster, &[1, 3]).await;
        assert_eq!(leader(&cluster, 1).await, 0);
        start(&cluster, &[2]).await;
        assert_nothing_is_lost(&cluster).await;
    });
}

#[test]
fn backup_over_a_killed_leader_does_not_lead_over_intact_logs() {
    for min_insync in ["1", "2"] {
        Sim::run(1, async move |sim: Sim| {
            let cluster = written(sim, min_insync).await;
            for id in [3, 2, 1] {
                kill(&cluster, id).await;
            }
            lose(&cluster, Loss::Backup);
            start(&cluster, &[1, 3, 2]).await;
            assert_nothing_is_lost(&cluster).await;
        });
    }
}

#[test]
fn backup_is_still_noticed_after_a_start_that_did_not_register() {
    Sim::run(1, async |sim: Sim| {
        let cluster = written(sim, "2").await;
        stop_and_lose(&cluster, Loss::Backup).await;
        let dir = LogDir::open(&cluster.broker(1).host(), DIR.as_ref(), 8).unwrap();
        let ids = [dir.meta().unwrap().directory_id.unwrap()];
        assert!(matches!(Previous::examine(&[dir], &ids, 1), Previous::Stopped(_)));
        kill(&cluster, 1).await;
        start(&cluster, &[1, 3, 2]).await;
        assert_nothing_is_lost(&cluster).await;
    });
}

#[test]
fn last_leader_with_a_new_disk_gets_the_longest_log_once_all_replicas_are_back() {
    Sim::run(1, async |sim: Sim| {
        let cluster = written(sim, "1").await;
        stop_and_lose(&cluster, Loss::Directory).await;
        cluster.broker(1).host().disk.remove_dir_all(DIR.as_ref()).unwrap();
        format_disk(cluster.broker(1), 1);
        start(&cluster, &[1, 3]).await;
        cluster.sim.sleep(40 * SECOND).await;
        assert_eq!(leader(&cluster, 1).await, 0);
        start(&cluster, &[2]).await;
        assert_nothing_is_lost(&cluster).await;
    });
}
