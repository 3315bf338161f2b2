//! Producers that write the numbers of their keys.

use super::checker::Value;
use super::story::World;
use ottla_client::{Delivery, NewRecord, SendError};
use std::sync::atomic::Ordering;
use std::time::Duration;

const KEYS: u64 = 3;

/// Writes records to a topic, the numbers of each key in their order: so many, and then as long as things go wrong.
pub(super) async fn write(world: World, topic: &'static str, writer: u32, count: u32) {
    let mut random = world.sim.random(&format!("writer {writer} of {topic}"));
    let client = world.client("writers").await;
    let linger = ["0", "20"][random.index(2)];
    let producer = client.producer().set("linger.ms", linger).set("batch.size", 200);
    let producer = producer.set("request.timeout.ms", 2_000).set("delivery.timeout.ms", 30_000).start().await;
    let producer = producer.expect("the cluster gives producer ids");
    let mut waiting: Vec<(Value, Delivery)> = Vec::new();
    for number in 0.. {
        if number >= count && world.calm.load(Ordering::Relaxed) {
            break;
        }
        let value = Value { key: format!("{writer}-{}", random.below(KEYS)), number };
        let record = NewRecord::to(topic).key(&value.key).value(number.to_string());
        match producer.enqueue(record).await {
            Ok(delivery) => waiting.push((value, delivery)),
            Err(error) => failed(&world, &error),
        }
        if random.chance(200_000) {
            settle(&world, &mut waiting).await;
            world.sim.sleep(Duration::from_millis(random.below(500))).await;
        }
    }
    settle(&world, &mut waiting).await;
}

async fn settle(world: &World, waiting: &mut Vec<(Value, Delivery)>) {
    for (value, delivery) in waiting.drain(..) {
        match delivery.await {
            Ok(_) => world.checker.lock().acknowledged(value),
            Err(error) => failed(world, &error),
        }
    }
}

fn failed(world: &World, error: &SendError) {
    world.sim.tell(|| format!("a record was not written: {error}"));
    world.checker.lock().failures += 1;
}
