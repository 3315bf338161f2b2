//! What clients do with transactions: write, and copy from a topic with its offsets. They stall, die, and have doubles.

use super::checker::{Checker, Value};
use super::link::Link;
use super::producer::{GROUP, Producer, SOURCE, TIMEOUT_MS, Trouble};
use ottla_messages::api::ApiKey;
use ottla_messages::offset_fetch::{OffsetFetchRequest, OffsetFetchRequestTopic, OffsetFetchResponse};
use ottla_sim::Sim;
use ottla_wire::Cursor;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// The topic that writers write to; each has these partitions.
pub(super) const ORDERS: &str = "orders";
/// The topic that records are copied to.
pub(super) const COPIES: &str = "copies";
pub(super) const PARTITIONS: i32 = 2;
/// Records in each partition of the source. Their content is their offset, so that nobody has to write them.
pub(super) const SOURCE_RECORDS: i64 = 30;

/// What all clients share.
#[derive(Clone)]
pub(super) struct World {
    pub(super) sim: Sim,
    pub(super) checker: Arc<Mutex<Checker>>,
    /// Nothing goes wrong any more.
    pub(super) calm: Arc<AtomicBool>,
}

impl World {
    fn producer(&self, transactional_id: &str, process: u32) -> Producer {
        let link = Link::new(&self.sim, &format!("{transactional_id} {process}"), &self.calm);
        Producer::new(link, transactional_id.to_owned())
    }
}

/// Writes transactions, commits some of them and aborts others.
pub(super) async fn write(world: World, writer: u32, count: u32) {
    let name = format!("writer-{writer}");
    let mut process = 0;
    let mut producer = world.producer(&name, process);
    producer.init().await;
    for _ in 0..count {
        let number = world.checker.lock().begin(writer);
        let result = write_records(&world, &mut producer, number).await;
        if !world.calm.load(Ordering::Relaxed) && producer.link.random.chance(60_000) {
            world.sim.meet("client died");
            process += 1;
            producer = world.producer(&name, process);
            producer.init().await;
            continue;
        }
        let commit = producer.link.random.chance(700_000);
        finish(&world, &mut producer, number, result.map(|()| commit)).await;
    }
    // The last transaction is left open, and no process with its transactional id ever comes again.
    let number = world.checker.lock().begin(writer);
    let _ = write_records(&world, &mut producer, number).await;
}

async fn write_records(world: &World, producer: &mut Producer, transaction: u32) -> Result<(), Trouble> {
    let mut number = 0;
    for _ in 0..1 + producer.link.random.below(4) {
        let place = (ORDERS, producer.link.random.below(PARTITIONS as u64) as i32);
        let count = 1 + producer.link.random.below(3) as u32;
        let values: Vec<Value> = (number..number + count).map(|number| Value { transaction, number }).collect();
        number += count;
        producer.write(place, &values).await?;
        world.checker.lock().wrote(place, &values);
        stall(world, producer).await;
    }
    Ok(())
}

/// Now and then a client does nothing for longer than its transactions may take.
async fn stall(world: &World, producer: &mut Producer) {
    if !world.calm.load(Ordering::Relaxed) && producer.link.random.chance(30_000) {
        world.sim.meet("stalled client");
        world.sim.sleep(Duration::from_millis(TIMEOUT_MS as u64 + producer.link.random.below(4_000))).await;
    } else {
        producer.link.pause(20).await;
    }
}

/// Ends a transaction; `result` is whether it shall be committed, or why it cannot be.
async fn finish(world: &World, producer: &mut Producer, number: u32, result: Result<bool, Trouble>) {
    let ended = match result {
        Ok(true) => {
            world.checker.lock().commits(number);
            let ended = producer.end(true).await;
            if ended.is_ok() {
                world.checker.lock().is_committed(number);
            }
            ended
        }
        Ok(false) => producer.end(false).await,
        Err(Trouble::Abort) => {
            world.sim.meet("abort after an error");
            let ended = producer.end(false).await;
            if ended.is_ok() {
                producer.recover().await;
            }
            ended
        }
        Err(Trouble::Fenced) => Err(Trouble::Fenced),
    };
    if ended.is_err() {
        world.sim.meet("fenced client");
        producer.link.pause(2_000).await;
        producer.init().await;
    }
}

/// Copies a partition of the source: its records and the offset behind them belong to one transaction. A double has the
/// same transactional id, and one of the two is fenced.
pub(super) async fn copy(world: World, partition: i32, is_double: bool) {
    let (writer, name) = (100 + partition as u32, format!("copier-{partition}"));
    let mut producer = world.producer(&name, u32::from(is_double));
    producer.init().await;
    loop {
        if is_double {
            producer.link.pause(20_000).await;
            if world.calm.load(Ordering::Relaxed) {
                return;
            }
            producer.init().await;
        }
        let number = world.checker.lock().begin(writer);
        match copy_some(&world, &mut producer, partition, number).await {
            Ok(false) => return,
            result => finish(&world, &mut producer, number, result).await,
        }
    }
}

/// Copies the next records; false if there are none.
async fn copy_some(world: &World, producer: &mut Producer, partition: i32, transaction: u32) -> Result<bool, Trouble> {
    let from = committed_offset(&mut producer.link, partition).await;
    let upto = SOURCE_RECORDS.min(from + 1 + producer.link.random.below(4) as i64);
    if from == upto {
        return Ok(false);
    }
    let values: Vec<Value> = (from..upto).map(|offset| Value { transaction, number: offset as u32 }).collect();
    let place = (COPIES, partition);
    producer.write(place, &values).await?;
    world.checker.lock().wrote(place, &values);
    stall(world, producer).await;
    producer.commit_offset(partition, upto).await?;
    producer.link.pause(60).await;
    Ok(true)
}

/// The group's offset, once no transaction may change it any more.
pub(super) async fn committed_offset(link: &mut Link, partition: i32) -> i64 {
    let topic = OffsetFetchRequestTopic { name: SOURCE.into(), partition_indexes: vec![partition] };
    let request = OffsetFetchRequest {
        group_id: GROUP.into(),
        topics: Some(vec![topic]),
        require_stable: true,
        ..OffsetFetchRequest::default()
    };
    loop {
        let decode = |cursor: &mut Cursor<'_>, version| {
            let answer = OffsetFetchResponse::decode(cursor, version).unwrap();
            let offsets = answer.topics.first().map(|topic| &topic.partitions[0]);
            offsets.filter(|one| answer.error_code == 0 && one.error_code == 0).map(|one| one.committed_offset)
        };
        let answer = link.call((ApiKey::OffsetFetch, 7), |out, version| request.encode(out, version), decode).await;
        if let Some(Some(offset)) = answer {
            return offset.max(0);
        }
        link.pause(100).await;
    }
}
