//! Members of a group that work on records, and may die in the middle of one.

use super::checker::Value;
use super::story::World;
use ottla_client::{ConsumeError, Consumer, Record, Start};
use ottla_sim::Random;
use std::time::Duration;

/// Streamed records that are worked on at a time.
const WINDOW: usize = 4;

pub(super) fn value_of(record: &Record<'_>) -> Value {
    let number = record.value::<&str>().unwrap().parse().unwrap();
    Value { key: record.key::<String>().unwrap(), number }
}

/// Works on the records of a topic as a member of the group that is called like it, for ever.
pub(super) async fn work(world: World, topic: &'static str, member: u32, life: u32) {
    let mut random = world.sim.random(&format!("member {member} of {topic}, life {life}"));
    loop {
        let client = world.client(&format!("member-{member}")).await;
        let protocol = if world.is_classic { "classic" } else { "consumer" };
        let builder = client.consumer(topic).topics([topic]).start_at(Start::Earliest).set("group.protocol", protocol);
        let builder = builder.set("auto.commit.interval.ms", 100 + random.below(2_000)).set("max.poll.records", 5);
        let mut consumer = builder.start().await.unwrap();
        let ended = if random.coin() {
            one_by_one(&world, &mut consumer, &mut random).await
        } else {
            streamed(&world, &mut consumer, &mut random).await
        };
        if let Err(error) = ended {
            world.sim.tell(|| format!("member {member} begins anew: {error}"));
        }
        drop(consumer);
        world.sim.sleep(Duration::from_millis(500)).await;
    }
}

async fn one_by_one(world: &World, consumer: &mut Consumer, random: &mut Random) -> Result<(), ConsumeError> {
    while let Some(record) = consumer.next().await? {
        world.sim.sleep(Duration::from_millis(random.below(30))).await;
        world.checker.lock().done(value_of(&record));
    }
    Ok(())
}

/// Finishes records in another order than they come.
async fn streamed(world: &World, consumer: &mut Consumer, random: &mut Random) -> Result<(), ConsumeError> {
    let mut records = consumer.stream();
    let mut window = Vec::new();
    loop {
        let next = tokio::select! {
            biased;
            next = records.next() => Some(next),
            () = world.sim.sleep(Duration::from_millis(200)) => None,
        };
        let is_quiet = next.is_none();
        match next {
            Some(Some(record)) => window.push(record?),
            Some(None) => return Ok(()),
            None => {}
        }
        // Without news, the work on what there is ends.
        if !window.is_empty() && (is_quiet || window.len() > WINDOW) {
            let record = window.swap_remove(random.index(window.len()));
            world.sim.sleep(Duration::from_millis(random.below(30))).await;
            world.checker.lock().done(value_of(&record.get()));
            record.done();
        }
    }
}
