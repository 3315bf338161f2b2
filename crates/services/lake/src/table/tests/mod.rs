//! Owners with crashes, faults and rivals, and the bugs that those stories must catch.

mod check;
mod others;
mod rules;
mod world;

use super::{Caches, Writer};
use crate::format::manifest::Content;
use crate::plan::planted::{Bug, PLANTED};
use check::{Checker, Verdict, orphans};
use ottla_objects::testing::Rates;
use ottla_objects::{Key, Put, Store, whole};
use ottla_sim::{Crash, Sim, seeds};
use std::time::Duration;
use world::World;

const DAY: Duration = Duration::from_secs(24 * 3600);
const KINDS: [&str; 4] =
    ["mode=append", "mode=upsert", "mode=append writers=2", "mode=upsert partition.by=bucket(2,n)"];

fn run(seed: u64, story: impl AsyncFnOnce(Sim) -> Verdict) -> Verdict {
    Sim::run(seed, story).answer
}

/// After the faults, the table gets the whole topic, and no orphan outlives four days.
async fn settle(sim: &Sim, world: &World, checker: &mut Checker) -> Verdict {
    let mut caches = Caches::default();
    sim.sleep(Duration::from_secs(60)).await;
    for _ in 0..5 {
        world.catch_up(&mut caches).await;
        checker.check(world).await?;
        sim.sleep(DAY).await;
    }
    let orphans = orphans(world).await;
    if orphans.is_empty() { Ok(()) } else { Err(format!("orphans: {orphans:?}")) }
}

/// Two owners run at once. They crash, and the store refuses, loses, delays and repeats their requests.
async fn rivals(sim: Sim) -> Verdict {
    let world = World::new(&sim, KINDS[sim.seed() as usize % KINDS.len()]);
    let late_max = Duration::from_secs(20);
    world.faults.set_rates(Rates {
        busy: 5,
        lost_response: 15,
        late: 15,
        repeated: 10,
        late_max,
        delay: Duration::from_millis(40),
        damaged: 0,
    });
    let nodes = [sim.node("a"), sim.node("b")];
    (0..).zip(&nodes).for_each(|(number, node)| world.start_owner(node, number));
    let mut checker = Checker::default();
    for round in 0..120 {
        world.produce(2);
        sim.sleep(Duration::from_millis(world.host.chance.below("story", 3000))).await;
        if let Some((number, node)) = (0..).zip(&nodes).nth(world.host.chance.below("story", 30) as usize) {
            node.crash(Crash::Power);
            node.restart();
            world.start_owner(node, number);
        }
        if round % 20 == 19 {
            checker.check(&world).await?;
        }
    }
    nodes.iter().for_each(|node| node.crash(Crash::Power));
    settle(&sim, &world, &mut checker).await
}

/// An owner sleeps with rows in hand until the version after its own has been deleted.
async fn former_owner(sim: Sim) -> Verdict {
    let world = World::new(&sim, "mode=append maintenance=false");
    let [mut own, mut others] = [Caches::default(), Caches::default()];
    world.send(0, None, Some(r#"{"n":0}"#));
    world.catch_up(&mut own).await;
    let mut former = Writer::open(&world.plain_context(), &world.job, &mut own).await.unwrap();
    let mut successor = Writer::open(&world.plain_context(), &world.job, &mut others).await.unwrap();
    for _ in 0..102 {
        world.send(0, None, None);
        world.feed(&world.job, &mut successor).await.unwrap();
        world.commit(&mut successor).await.unwrap();
    }
    world.feed(&world.job, &mut former).await.unwrap();
    let outcome = world.commit(&mut former).await;
    if outcome.is_err() { Ok(()) } else { Checker::default().check(&world).await }
}

/// An owner merges files while its successor deletes one of their rows.
async fn merge_beside_delete(sim: Sim) -> Verdict {
    let world = World::new(&sim, "mode=upsert");
    let [mut own, mut others] = [Caches::default(), Caches::default()];
    let mut merger = Writer::open(&world.plain_context(), &world.job, &mut own).await.unwrap();
    for offset in 0..8 {
        world.send(0, Some(&offset.to_string()), Some(&format!(r#"{{"n":{offset}}}"#)));
        world.feed(&world.job, &mut merger).await.unwrap();
        world.commit(&mut merger).await.unwrap();
    }
    world.send(0, Some("3"), None);
    let mut successor = Writer::open(&world.plain_context(), &world.job, &mut others).await.unwrap();
    world.feed(&world.job, &mut successor).await.unwrap();
    world.commit(&mut successor).await.unwrap();
    drop(merger.tidy().await);
    Checker::default().check(&world).await
}

#[test]
fn every_snapshot_equals_the_topic_with_two_owners_crashes_and_a_faulty_store() {
    seeds(4).for_each(|seed| assert_eq!(run(seed, rivals), Ok(()), "seed {seed}"));
}

#[test]
fn former_owner_cannot_commit_and_a_merge_loses_no_delete() {
    assert_eq!([run(0, former_owner), run(0, merge_beside_delete)], [Ok(()), Ok(())]);
}

#[test]
fn planted_bugs_are_caught() {
    for bug in
        [Bug::UncheckedOffsets, Bug::DeletedAfterTimeout, Bug::EarlyIndex, Bug::UncheckedVersion, Bug::LostDelete]
    {
        PLANTED.set(Some(bug));
        let is_caught = match bug {
            Bug::UncheckedOffsets | Bug::DeletedAfterTimeout => (0..20).any(|seed| run(seed * 4, rivals).is_err()),
            Bug::EarlyIndex => (0..20).any(|seed| run(seed * 4 + 1, rivals).is_err()),
            Bug::UncheckedVersion => run(0, former_owner).is_err(),
            Bug::LostDelete => run(0, merge_beside_delete).is_err(),
        };
        assert!(is_caught, "{bug:?}");
    }
}

/// Each request takes a millisecond, so a crash after each millisecond meets each step: creating both tables, new columns,
/// an append or an upsert, and a merge.
#[test]
fn crash_at_each_step_leaves_each_record_once() {
    let story = async |sim: Sim, kind: &str, step: u64| {
        let world = World::new(&sim, kind);
        let context = world.context(&world.host);
        world.faults.set_rates(Rates { delay: Duration::from_millis(1), ..Rates::default() });
        let work = async {
            let mut caches = Caches::default();
            let mut writer = Writer::open(&context, &world.job, &mut caches).await.unwrap();
            for value in [r#"{"n":0}"#, "{bad", r#"{"n":2,"new":1}"#] {
                world.send(0, Some("k"), Some(value));
                world.feed(&world.job, &mut writer).await.unwrap();
                world.commit(&mut writer).await.unwrap();
            }
            writer.tidy().await.unwrap();
        };
        let is_done = world.host.within(Duration::from_micros(step * 1000 + 500), Box::pin(work)).await.is_some();
        world.send(0, Some("k"), None);
        world.catch_up(&mut Caches::default()).await;
        assert_eq!(Checker::default().check(&world).await, Ok(()), "{kind}, step {step}");
        is_done
    };
    for kind in &KINDS[..2] {
        let steps = (0..).take_while(|step| !Sim::run(0, async |sim| story(sim, kind, *step).await).answer).count();
        assert!(steps > 40, "{steps}");
    }
}

fn many_commits(count: usize) -> Verdict {
    run(1, async |sim| {
        let world = World::new(&sim, "mode=append errors=skip");
        let foreign = ["kafka/t/data/00000-0-spark.parquet", "kafka/t/metadata/snap-1-ottla.avro"];
        for name in foreign {
            world.store.put(&Key::new(name).unwrap(), whole("x".into()), Put::Create).await.unwrap();
        }
        let mut caches = Caches::default();
        let mut writer = Writer::open(&world.plain_context(), &world.job, &mut caches).await.unwrap();
        for commit in 0..count {
            (0..[1, 12, 2][commit % 3]).for_each(|_| world.send(commit % 2, None, Some("{\"a\":1}")));
            world.feed(&world.job, &mut writer).await.unwrap();
            world.commit(&mut writer).await.unwrap();
            writer.tidy().await.unwrap();
            assert!(writer.rows.table.files(Content::Rows).count() <= 40, "after {commit} commits");
            sim.sleep(world.job.settings.interval).await;
        }
        sim.sleep(Duration::from_secs(100)).await;
        writer.tidy().await.unwrap();
        assert_eq!(orphans(&world).await, foreign.map(|name| format!("/lake/{name}")));
        sim.sleep(4 * DAY).await;
        writer.tidy().await.unwrap();
        assert_eq!(orphans(&world).await.len(), foreign.len(), "the sweep has deleted the file of another program");
        assert!(world.store.keys().len() < 160, "{} objects", world.store.keys().len());
        Checker::default().check(&world).await
    })
}

#[test]
fn commits_leave_few_files_and_no_orphan() {
    assert_eq!(many_commits(150), Ok(()));
}

#[test]
#[ignore = "it takes minutes without optimization; the soak runs it"]
fn ten_thousand_commits_leave_few_files_and_no_orphan() {
    assert_eq!(many_commits(10_000), Ok(()));
}
