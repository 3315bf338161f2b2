//! The budgets of a process for disk space, file descriptors and memory, derived from its real limits.
//!
//! Clients cannot take what a node needs to stay in its cluster, to serve reads, and to be repaired.

mod producers;

pub use producers::{PRODUCER_STATE_BYTES, ProducerCount, ProducerStates};

use crate::Monotonic;
use crate::planted::{self, Bug};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

/// The reserve and the ballast of a log directory each take at most this part of its file system.
const DISK_PART: u64 = 50;
const DISK_RESERVE_MAX: u64 = 64 << 20;
/// Each connection needs a few kilobytes outside of all budgets. A process admits one for this much of its memory.
const MEMORY_PER_CONNECTION: usize = 32 << 10;
/// The stacks and heaps of a process without state, as `ulimit -d` counts them.
const FIXED_MEMORY: usize = 80 << 20;
/// What a process that runs a query needs beside the query's budget, above all for fetched records.
const QUERY_FIXED_MEMORY: usize = 48 << 20;
/// The memory of two statements in a server. A server that is too small for that gives them half of its free memory.
const SERVED_QUERIES_BYTES: usize = 128 << 20;
/// A kind of background work gets one worker for so many processors.
const PROCESSORS_PER_WORKER: usize = 4;
const BACKGROUND_WORKERS_MAX: usize = 8;
/// Time between two warnings about refused connections.
const WARNING_INTERVAL: Duration = Duration::from_secs(10);

/// The limits that the operating system sets for a process.
pub trait ProcessLimits: Send + Sync {
    /// Returns the number of files and sockets that may be open.
    fn descriptors(&self) -> usize;

    /// Returns the bytes of memory that the process may use.
    fn memory_bytes(&self) -> usize;

    /// Returns the number of processors that the process may use.
    fn processors(&self) -> usize {
        1
    }

    /// Returns the size of a ballast file on a large disk.
    fn ballast_bytes_max(&self) -> u64 {
        32 << 20
    }
}

/// The three budgets. All hosts of a process share one value.
pub struct Reserves {
    /// The producer states in all logs.
    pub producers: Arc<ProducerStates>,
    limits: Arc<dyn ProcessLimits>,
    /// Open connections of all listeners.
    connections: AtomicUsize,
    excess: AtomicU64,
    /// Monotonic time from which the next refusal is logged, in nanoseconds.
    next_warning: AtomicU64,
}

/// The parts of a file system that records cannot take, in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct DiskBudget {
    /// Space that stays free.
    pub reserve: u64,
    /// Space that a file holds, so that other programs cannot take it either.
    pub ballast: u64,
}

/// The division of the file descriptors.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct DescriptorBudget {
    /// Files of logs that stay open between their uses.
    pub log_files: usize,
    /// Outgoing connections, and files that are open for a moment.
    pub work: usize,
    /// Connections of [`Rank::Client`].
    pub clients: usize,
    /// Further connections of [`Rank::Guest`], and as many again of [`Rank::Node`].
    pub links: usize,
}

/// How far into the descriptors an accepted connection may reach.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Rank {
    /// The connection fits into the clients' part.
    Client,
    /// The connection may be that of a node, a probe or an operator. Its listener closes it soon unless it is a node's.
    Guest,
    /// The connection has come to a listener for nodes.
    Node,
}

/// A consumer of memory with a share of its own.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MemoryUse {
    /// Requests of clients and their responses.
    Requests,
    /// Fetches, heartbeats and the requests between nodes.
    ClusterRequests,
    /// The state of one kind of ids: producers, transactional ids or groups.
    Ids,
    /// The metadata of the cluster, and idle replicas.
    Metadata,
    /// The fetch sessions of consumers.
    FetchSessions,
    /// The keys of a compaction.
    Compaction,
    /// Remote records on their way to consumers.
    Tier,
    /// The rows of all tables.
    Lake,
    /// The searches of the console.
    Search,
    /// The records of one task of a Connect worker.
    ConnectTask,
    /// One `SELECT`, or one group of a view.
    Query,
    /// All `SELECT` statements that the servers of a process run.
    ServedQueries,
    /// The state of all stored queries of a Connect worker, whose process a broker may share.
    StoredQueries,
    /// The state of the applications of Streams.
    StreamsState,
}

/// An accepted connection in the count of its process.
pub struct Seat {
    reserves: Arc<Reserves>,
    rank: Rank,
}

impl Reserves {
    /// Returns the budgets of a process without connections.
    pub fn new(limits: Arc<dyn ProcessLimits>) -> Arc<Reserves> {
        Arc::new(Reserves {
            producers: Arc::default(),
            limits,
            connections: 0.into(),
            excess: 0.into(),
            next_warning: 0.into(),
        })
    }

    /// Returns the budget of a log directory on a file system of `total` bytes.
    #[must_use]
    pub fn disk(&self, total: u64) -> DiskBudget {
        let part = if planted::active(Bug::UnreservedDisk) { 0 } else { total / DISK_PART };
        DiskBudget { reserve: part.min(DISK_RESERVE_MAX), ballast: part.min(self.limits.ballast_bytes_max()) }
    }

    /// Returns the division of the current limit of open files.
    #[must_use]
    pub fn descriptors(&self) -> DescriptorBudget {
        let limit = self.limits.descriptors();
        let log_files = (limit / 8).min(4096);
        let work = (limit / 8).clamp(64, 2048).min(limit / 2);
        let links = (limit / 16).min(512);
        let clients = (limit - log_files - work - 2 * links).min(self.memory_bytes() / MEMORY_PER_CONNECTION);
        DescriptorBudget { log_files, work, clients, links }
    }

    /// Returns the bytes of memory that the process may use.
    #[must_use]
    pub fn memory_bytes(&self) -> usize {
        self.limits.memory_bytes()
    }

    /// Returns the share of a consumer in bytes. It bounds the default of the consumer's setting, and never a given value.
    #[must_use]
    pub fn memory_for(&self, consumer: MemoryUse) -> usize {
        let part = match consumer {
            MemoryUse::Requests if planted::active(Bug::FixedRequestMemory) => return 512 << 20,
            MemoryUse::Metadata => {
                return (self.memory_bytes().saturating_sub(FIXED_MEMORY) / 2).max(self.memory_bytes() / 8);
            }
            MemoryUse::Query => {
                return (self.memory_bytes().saturating_sub(QUERY_FIXED_MEMORY) / 4 * 3).max(self.memory_bytes() / 8);
            }
            MemoryUse::ServedQueries => {
                return (self.memory_bytes() / 4).max(self.memory_for(MemoryUse::Metadata).min(SERVED_QUERIES_BYTES));
            }
            MemoryUse::Requests | MemoryUse::StreamsState => 4,
            MemoryUse::Ids
            | MemoryUse::Compaction
            | MemoryUse::Tier
            | MemoryUse::Lake
            | MemoryUse::Search
            | MemoryUse::StoredQueries => 8,
            MemoryUse::FetchSessions | MemoryUse::ClusterRequests | MemoryUse::ConnectTask => 16,
        };
        self.memory_bytes() / part
    }

    /// Returns the default number of workers for a kind of background work, of which each needs `bytes_each` of its share.
    #[must_use]
    pub fn workers_for(&self, consumer: MemoryUse, bytes_each: usize) -> usize {
        let affordable = self.memory_for(consumer) / bytes_each.max(1);
        (self.limits.processors() / PROCESSORS_PER_WORKER).min(affordable).clamp(1, BACKGROUND_WORKERS_MAX)
    }

    /// Counts an accepted connection whose listener may reach up to `highest`. Returns None if it must be closed.
    pub fn seat(self: &Arc<Self>, highest: Rank, now: Monotonic) -> Option<Seat> {
        let budget = self.descriptors();
        let open = self.connections.fetch_add(1, Ordering::Relaxed);
        let mut seat = Seat { reserves: self.clone(), rank: Rank::Client };
        if open < budget.clients || planted::active(Bug::UncountedConnections) {
            return Some(seat);
        }
        seat.rank = highest;
        let further = match highest {
            Rank::Client => 0,
            Rank::Guest => budget.links,
            Rank::Node => 2 * budget.links,
        };
        self.note_excess(budget.clients, now);
        (open < budget.clients + further).then_some(seat)
    }

    fn note_excess(&self, limit: usize, now: Monotonic) {
        self.excess.fetch_add(1, Ordering::Relaxed);
        let postpone = |due| (now.0 >= due).then_some((now + WARNING_INTERVAL).0);
        if self.next_warning.try_update(Ordering::Relaxed, Ordering::Relaxed, postpone).is_ok() {
            tracing::warn!(
                limit,
                open_files_max = self.limits.descriptors(),
                memory_bytes = self.memory_bytes(),
                "too many connections: new ones of clients are closed; find the client that leaks them, or raise the \
                 limits of open files and memory"
            );
        }
    }

    /// Returns the number of open connections of all listeners.
    #[must_use]
    pub fn connections(&self) -> usize {
        self.connections.load(Ordering::Relaxed)
    }

    /// Returns the number of connections that have arrived while the clients' part was used up.
    #[must_use]
    pub fn excess_connections(&self) -> u64 {
        self.excess.load(Ordering::Relaxed)
    }
}

impl Seat {
    /// Returns whether the listener must close the connection soon, unless it is that of a node.
    #[must_use]
    pub fn is_guest(&self) -> bool {
        self.rank == Rank::Guest
    }
}

impl Drop for Seat {
    fn drop(&mut self) {
        self.reserves.connections.fetch_sub(1, Ordering::Relaxed);
    }
}

/// A resource that has run out. The disk is intact, and the operation can succeed later.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Shortage {
    /// The file system or the quota is full.
    Space,
    /// The process or the machine has too many open files.
    Descriptors,
}

impl Shortage {
    /// Returns the shortage that has caused `error`, if one has.
    #[must_use]
    pub fn of(error: &io::Error) -> Option<Shortage> {
        use io::ErrorKind::{QuotaExceeded, StorageFull, WriteZero};
        if matches!(error.kind(), StorageFull | QuotaExceeded | WriteZero) {
            return Some(Shortage::Space);
        }
        let lacks_descriptors = matches!(error.raw_os_error(), Some(libc::EMFILE | libc::ENFILE));
        (lacks_descriptors && !planted::active(Bug::UncountedConnections)).then_some(Shortage::Descriptors)
    }
}

impl From<Shortage> for io::Error {
    fn from(shortage: Shortage) -> io::Error {
        io::Error::from_raw_os_error(match shortage {
            Shortage::Space => libc::ENOSPC,
            Shortage::Descriptors => libc::EMFILE,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::{Arc, MemoryUse, Monotonic, ProcessLimits, Rank, Reserves};

    struct OpenFiles(usize);

    impl ProcessLimits for OpenFiles {
        fn descriptors(&self) -> usize {
            self.0
        }

        fn memory_bytes(&self) -> usize {
            256 << 20
        }

        fn processors(&self) -> usize {
            16
        }
    }

    #[test]
    fn background_workers_follow_the_processors_as_far_as_their_memory_reaches() {
        let reserves = Reserves::new(Arc::new(OpenFiles(1024)));
        assert_eq!([1, 16, 128].map(|mib| reserves.workers_for(MemoryUse::Compaction, mib << 20)), [4, 2, 1]);
    }

    #[test]
    fn queries_of_a_small_process_leave_room_for_the_process_itself() {
        let reserves = Reserves::new(Arc::new(OpenFiles(1024)));
        assert_eq!([MemoryUse::Query, MemoryUse::ServedQueries].map(|it| reserves.memory_for(it) >> 20), [156, 88]);
    }

    #[test]
    fn parts_fit_into_any_limit_of_open_files() {
        for limit in (1..2_000).chain([100_000, usize::MAX]) {
            let budget = Reserves::new(Arc::new(OpenFiles(limit))).descriptors();
            assert!(budget.log_files + budget.work + budget.clients + 2 * budget.links <= limit);
            assert!((1..=8_192).contains(&budget.clients), "{limit}: {budget:?}");
        }
    }

    #[test]
    fn each_rank_has_seats_that_lower_ranks_cannot_take() {
        let reserves = Reserves::new(Arc::new(OpenFiles(1024)));
        let all_of = |rank| std::iter::from_fn(|| reserves.seat(rank, Monotonic(0))).collect::<Vec<_>>();
        let seats = [Rank::Client, Rank::Guest, Rank::Node].map(all_of);
        assert_eq!(seats.each_ref().map(Vec::len), [640, 64, 64]);
        assert_eq!(seats.each_ref().map(|seats| seats[0].is_guest()), [false, true, false]);
        drop(seats);
        assert_eq!(reserves.connections(), 0);
    }
}
