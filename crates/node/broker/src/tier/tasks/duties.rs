//! Runs the duties of leaders: each at most once at a time for a partition, and for a limited number of partitions.

use super::restore::{aborts, review};
use super::work::{Key, Next, Work, key};
use super::{copier, expirer, resume};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use ottla_host::{BoxFuture, Monotonic};
use ottla_metadata::settings::config::tiering::TieringConfig;
use ottla_replica::Partition;
use ottla_wire::ids::LeaderEpoch;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

/// Time between two looks at all partitions. A look reads no file and sends no request.
const LOOK_INTERVAL: Duration = Duration::from_secs(1);
/// Time from a closed segment or a new leader to the next look. It gathers such events, and lets the watermark follow.
const LOOK_DELAY: Duration = Duration::from_millis(20);
/// Leaders with an empty log that are looked up at a time.
const RESUMES_MAX: usize = 64;

/// A row of the table.
struct Duty {
    is_due: fn(&Work, &Partition) -> bool,
    /// For how many partitions it runs at a time.
    width: fn(&TieringConfig) -> usize,
    run: fn(Arc<Work>, Arc<Partition>) -> BoxFuture<'static, Next>,
}

static TABLE: [Duty; 5] = [
    Duty {
        is_due: |_, partition| partition.awaits_tier().is_some(),
        width: |_| RESUMES_MAX,
        run: |work, partition| Box::pin(async move { resume::resume(&work, &partition).await }),
    },
    Duty {
        is_due: review::is_due,
        width: |_| RESUMES_MAX,
        run: |work, partition| Box::pin(async move { review::review(&work, &partition).await }),
    },
    Duty {
        is_due: aborts::is_due,
        width: |_| RESUMES_MAX,
        run: |work, partition| Box::pin(async move { aborts::abort_orphans(&work, &partition).await }),
    },
    Duty {
        is_due: copier::is_due,
        width: |config| config.copies_max,
        run: |work, partition| Box::pin(async move { copier::copy_next(&work, &partition).await }),
    },
    Duty {
        is_due: expirer::is_due,
        width: |config| config.deletions_max,
        run: |work, partition| Box::pin(async move { expirer::expire(&work, &partition).await }),
    },
];

/// Why a duty is not started for a partition.
enum Hold {
    /// It waits for its turn, or runs.
    Busy,
    /// It is due again at a time, or in another leader epoch.
    Resting { epoch: LeaderEpoch, until: Option<Monotonic> },
}

/// The partitions of one duty. Each is at most once in `waiting`.
#[derive(Default)]
struct Line {
    holds: BTreeMap<Key, Hold>,
    waiting: VecDeque<Arc<Partition>>,
    running: usize,
}

/// A duty that has run.
struct Done {
    row: usize,
    partition: Arc<Partition>,
    epoch: LeaderEpoch,
    next: Next,
}

pub(super) async fn see_to(work: Arc<Work>) {
    let host = &work.host;
    let mut lines: [Line; TABLE.len()] = Default::default();
    let mut jobs = FuturesUnordered::<BoxFuture<'static, Done>>::new();
    let mut look_at = host.clock.monotonic();
    loop {
        tokio::select! {
            biased;
            () = host.tasks.sleep_until(look_at) => {
                TABLE.iter().zip(&mut lines).for_each(|(duty, line)| line.look(&work, duty));
                look_at = host.clock.monotonic() + work.setting(|config| config.task_interval).min(LOOK_INTERVAL);
            }
            Some(done) = jobs.next() => look_at = look_at.min(lines[done.row].end(&work, done).unwrap_or(look_at)),
            () = work.storage.until_tier_due() => look_at = look_at.min(host.clock.monotonic() + LOOK_DELAY),
        }
        for (row, line) in lines.iter_mut().enumerate() {
            while let Some(partition) = line.begin(work.setting(TABLE[row].width)) {
                let epoch = partition.leader_epoch();
                let job = (TABLE[row].run)(work.clone(), partition.clone());
                jobs.push(Box::pin(async move { Done { row, partition, epoch, next: job.await } }));
            }
        }
    }
}

impl Line {
    /// Queues the partitions for which the duty is due.
    fn look(&mut self, work: &Work, duty: &Duty) {
        let now = work.host.clock.monotonic();
        let registry = work.storage.registry();
        self.holds.retain(|(topic, index), hold| match hold {
            Hold::Busy => true,
            Hold::Resting { epoch, until } => {
                let present = registry.by_id(*topic).and_then(|topic| Some(topic.partition(index.0)?.leader_epoch()));
                until.is_none_or(|until| now < until) && present == Some(*epoch)
            }
        });
        registry.each(|_, partition| {
            if !self.holds.contains_key(&key(partition)) && (duty.is_due)(work, partition) {
                self.holds.insert(key(partition), Hold::Busy);
                self.waiting.push_back(partition.clone());
            }
        });
    }

    fn begin(&mut self, width: usize) -> Option<Arc<Partition>> {
        let partition = (self.running < width).then(|| self.waiting.pop_front())??;
        self.running += 1;
        Some(partition)
    }

    /// Notes the end of a run. Returns when the partition needs another look, if that is known.
    fn end(&mut self, work: &Work, done: Done) -> Option<Monotonic> {
        self.running -= 1;
        let until = match done.next {
            // A partition with a backlog takes its turn behind the others.
            Next::Now if (TABLE[done.row].is_due)(work, &done.partition) => {
                self.waiting.push_back(done.partition);
                return None;
            }
            Next::Now => {
                self.holds.remove(&key(&done.partition));
                return None;
            }
            Next::After(wait) => Some(work.host.clock.monotonic() + wait.max(LOOK_DELAY)),
            Next::NewEpoch => None,
        };
        self.holds.insert(key(&done.partition), Hold::Resting { epoch: done.epoch, until });
        // Long rests end with a regular look, so that many partitions do not cause a look each.
        until.filter(|_| matches!(done.next, Next::After(wait) if wait < LOOK_INTERVAL / 4))
    }
}
