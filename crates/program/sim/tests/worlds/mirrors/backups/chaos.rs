//! An operator makes random mistakes, and the store loses random objects. Whenever health is green, a restore equals the
//! cluster. Health is asked once the writer has had the time to rehearse.

use super::scenes::{named, restored};
use super::vault::Vault;
use crate::mirrors::batches::Batches;
use crate::mirrors::scene::catches;
use crate::mirrors::site::{SECOND, Site};
use ottla_backup::restore::Wish;
use ottla_backup::status::Report;
use ottla_backup::writer::{Board, Coverage};
use ottla_client::Topic;
use ottla_health::jobs::backup_job;
use ottla_host::planted::Bug;
use ottla_objects::Store;
use ottla_sim::{Random, Sim, seeds};
use std::time::Duration;

const TOPICS: [&str; 2] = ["t", "u"];
/// A rehearsal, and the point after it.
const SETTLING: Duration = Duration::from_secs(85);
const HOUR_MS: i64 = 3_600_000;

#[derive(Clone, Copy, Debug)]
enum Mishap {
    /// A single run names one topic, and next to no retention.
    NarrowRun,
    /// A single run has a clock that is two hours ahead.
    WrongClock,
    /// A topic is deleted, and created again.
    NewTopic,
    /// The writer is killed, and started again.
    Restart,
    /// The store loses one object of a folder.
    LostObject(&'static str),
    /// The store loses all objects of a folder.
    LostFolder(&'static str),
}

const MISHAPS: [Mishap; 12] = [
    Mishap::NarrowRun,
    Mishap::WrongClock,
    Mishap::NewTopic,
    Mishap::Restart,
    Mishap::LostObject("packs/"),
    Mishap::LostObject("states/"),
    Mishap::LostObject("bases/"),
    Mishap::LostObject("owner"),
    Mishap::LostFolder("packs/"),
    Mishap::LostFolder("states/"),
    Mishap::LostFolder("bases/"),
    Mishap::LostFolder("clusters/"),
];

struct ChaosWorld {
    site: Site,
    vault: Vault,
    board: Board,
    random: Random,
    restores: u32,
}

impl ChaosWorld {
    async fn suffer(&mut self, mishap: Mishap) {
        match mishap {
            Mishap::NarrowRun => {
                let mut writer = self.vault.writer(&self.site, "cron");
                writer.schedule.selection = Some("u".into());
                writer.schedule.retention_ms = Some(1);
                drop(writer.once(Coverage::NewRecords).await);
            }
            Mishap::WrongClock => {
                self.site.sim.node("cron").clock().jump_wall(2 * HOUR_MS);
                drop(self.vault.writer(&self.site, "cron").once(Coverage::NewRecords).await);
                self.site.sim.node("cron").clock().jump_wall(-2 * HOUR_MS);
            }
            Mishap::NewTopic => {
                self.site.admin.admin().delete(Topic::named("t")).await.unwrap();
                self.site.create("t", "").await;
            }
            Mishap::Restart => self.board = self.vault.start(&self.site, "backup"),
            Mishap::LostObject(folder) => {
                let keys = self.vault.keys(folder);
                if let Some(key) = keys.get(self.random.below(keys.len().max(1) as u64) as usize) {
                    self.vault.store.delete(key).await.unwrap();
                }
            }
            Mishap::LostFolder(folder) => {
                for key in self.vault.keys(folder) {
                    self.vault.store.delete(&key).await.unwrap();
                }
            }
        }
    }

    /// An incident is a finding for a day. It tells of earlier points, so the newest point has to be whole in spite of it.
    fn is_green(&self) -> bool {
        let mut report = Report { time_ms: self.site.sim.wall().0, ..self.board.report() };
        report.summary.iter_mut().for_each(|summary| summary.incidents.clear());
        backup_job(&[report], self.site.sim.wall()).troubles.is_empty()
    }

    async fn restored(&mut self, topic: &str, until_ms: Option<i64>) -> Batches {
        self.restores += 1;
        let name = format!("restored{}", self.restores);
        let wish = Wish { topic: Some(topic.into()), new_name: Some(name.clone()), until_ms, ..Wish::default() };
        self.vault.restore(&self.site, wish).await.unwrap();
        self.site.batches(&name).await
    }
}

/// Returns after how many rounds health was green. `mishaps` has those of each round.
fn story(seed: u64, mishaps: impl FnOnce(&mut Random) -> Vec<Vec<Mishap>>) -> usize {
    let play = async |sim: Sim| {
        let site = Site::start(&sim, "east", 1, "").await;
        let mut vault = Vault::new(&sim);
        vault.schedule.retention_ms = Some(400_000);
        for topic in TOPICS {
            site.create(topic, "").await;
        }
        let board = vault.start(&site, "backup");
        let mut world = ChaosWorld { site, vault, board, random: sim.random("mishaps"), restores: 0 };
        let mut last_green: Option<(i64, Batches)> = None;
        let mut greens = 0;
        for round in mishaps(&mut world.random) {
            println!("seed {seed}: {round:?}");
            for mishap in round {
                world.site.write("u", "before").await;
                sim.sleep(12 * SECOND).await;
                world.suffer(mishap).await;
                world.site.write("t", &format!("after{}", sim.wall().0)).await;
                // An earlier point needs its objects, and a right clock to be found.
                last_green.take_if(|_| !matches!(mishap, Mishap::NarrowRun | Mishap::NewTopic | Mishap::Restart));
            }
            sim.sleep(SETTLING).await;
            if !world.is_green() {
                last_green = None;
                continue;
            }
            greens += 1;
            for topic in TOPICS {
                assert_eq!(world.restored(topic, None).await, world.site.batches(topic).await);
            }
            let now = (sim.wall().0, world.site.batches("t").await);
            if let Some((time_ms, batches)) = last_green.replace(now) {
                assert_eq!(world.restored("t", Some(time_ms)).await, batches);
            }
        }
        greens
    };
    Sim::run(seed, async |sim| Box::pin(play(sim)).await).answer
}

#[test]
fn green_backup_restores_the_cluster_after_random_mistakes_and_losses() {
    let pick = |random: &mut Random| MISHAPS[random.below(MISHAPS.len() as u64) as usize];
    let rounds = |random: &mut Random| (0..4).map(|round| (0..=round % 2).map(|_| pick(random)).collect()).collect();
    assert!(seeds(1).map(|seed| story(seed, rounds)).sum::<usize>() > 0, "health was never green");
}

#[test]
fn lost_pack_is_replaced_within_a_rehearsal() {
    let rounds = |_: &mut Random| vec![vec![Mishap::LostFolder("packs/")]];
    catches(&[Bug::UncheckedPacks], move || assert_eq!(story(1, rounds), 1));
}

#[test]
fn retention_keeps_the_records_of_a_replaced_topic_for_its_points() {
    catches(&[Bug::ForgottenHistory], || {
        Sim::run(1, async |sim| {
            let site = Site::start(&sim, "east", 1, "").await;
            let mut vault = Vault::new(&sim);
            vault.schedule.retention_ms = Some(20_000);
            site.create("u", "").await;
            vault.point(&site).await;
            sim.sleep(30 * SECOND).await;
            site.create("t", "").await;
            site.write("t", "a").await;
            vault.point(&site).await;
            site.admin.admin().delete(Topic::named("t")).await.unwrap();
            sim.sleep(2 * SECOND).await;
            vault.point(&site).await;
            assert_eq!(restored(&site, &vault, named("t")).await, "0:a");
        });
    });
}
