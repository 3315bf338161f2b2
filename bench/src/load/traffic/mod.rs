//! An idempotent producer and a consumer for a cluster, each with one connection and one thread for each leader.
//!
//! Both send the requests that Kafka's clients send. They need little CPU, because records are encoded once and never decoded.

mod batches;
pub(crate) mod consumer;
pub(crate) mod producer;
mod schedule;

use std::net::SocketAddr;
use std::time::Duration;

use ottla_wire::batch::Producer;

use super::Histogram;
use crate::failure::{Result, said};
use crate::protocol::link::tls::Tls;
pub(crate) use batches::Batches;
pub(crate) use schedule::{Packing, Schedule};

/// A topic, and how to reach its partitions.
#[derive(Clone, Debug)]
pub(crate) struct Target {
    pub(crate) topic: String,
    pub(crate) tls: Option<Tls>,
    pub(crate) producer: Producer,
    /// By number.
    pub(crate) partitions: Vec<Partition>,
}

/// A partition of a [`Target`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct Partition {
    pub(crate) leader: SocketAddr,
    /// The offset of the first record that the producer writes.
    pub(crate) start: i64,
    /// Records that earlier runs of the producer have written.
    pub(crate) written: u64,
}

/// What a producer or a consumer has done.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tally {
    pub(crate) records: u64,
    /// Time from the start until the last record.
    pub(crate) elapsed: Duration,
    /// Time from the moment at which a record was due until it was acknowledged or read.
    pub(crate) latency: Histogram,
}

impl Tally {
    /// Adds a run that has followed this one.
    pub(crate) fn append(&mut self, later: &Tally) {
        self.records += later.records;
        self.elapsed += later.elapsed;
        self.latency.merge(&later.latency);
    }
}

impl Target {
    /// Runs `work` on a thread for each leader, with the numbers of its partitions, and adds up the results.
    fn at_each_leader(&self, work: impl Fn(SocketAddr, Vec<usize>) -> Result<Tally> + Sync) -> Result<Tally> {
        let mut leaders = std::collections::BTreeMap::<SocketAddr, Vec<usize>>::new();
        for (number, partition) in self.partitions.iter().enumerate() {
            leaders.entry(partition.leader).or_default().push(number);
        }
        let work = &work;
        std::thread::scope(|scope| {
            let spawn = |(address, partitions)| scope.spawn(move || work(address, partitions));
            let threads: Vec<_> = leaders.into_iter().map(spawn).collect();
            let mut sum = Tally::default();
            for thread in threads {
                let tally = thread.join().map_err(|_| said("a thread of the load panicked"))??;
                sum.records += tally.records;
                sum.elapsed = sum.elapsed.max(tally.elapsed);
                sum.latency.merge(&tally.latency);
            }
            Ok(sum)
        })
    }
}
