//! Follows the changelogs of tasks that no worker of this process runs yet: those of other instances, so that one of them is at home
//! here at once if its instance is gone, and those that have just come and are far behind.

use super::moves::Progress;
use super::restore::{Open, Restorer, changelog_reader};
use crate::runtime::StreamsError;
use crate::runtime::engine::Restoring;
use crate::runtime::outage::Outage;
use crate::runtime::query::Published;
use crate::runtime::topics::TaskId;
use crate::runtime::worker::Shared;
use crate::stores::{Lease, MemoryPool, MemoryShare, Place, Store};
use ottla_client::admin::Offsets;
use ottla_client::{Committed, ConsumeError, Consumer, Event, Partitions, Start, TopicPartition};
use ottla_host::{CollectTree, Monotonic};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Longest time until a task is given up that a worker of this process wants.
const TICK: Duration = Duration::from_millis(50);
/// Time between two log messages on how much is missing.
const REPORT_EVERY: Duration = Duration::from_secs(10);
/// Time between two looks at how far the group has processed inputs that are also changelogs.
const COMMITTED_EVERY: Duration = Duration::from_secs(1);

/// The tasks that are followed.
struct Follower {
    shared: Arc<Shared>,
    /// Which of the followers of this process it is. Each has some of the tasks.
    number: i64,
    reader: Consumer,
    /// Stores by their changelogs.
    open: BTreeMap<TopicPartition, (TaskId, Open)>,
    /// The tasks, with the right to write their rows. It is given back behind the last use of the stores.
    tasks: BTreeMap<TaskId, Lease>,
    /// The memory of its fetches, while it has tasks.
    fetched: Option<MemoryShare>,
    extend_at: Monotonic,
    report_at: Monotonic,
}

/// Returns the standbys that the group assigns, and the tasks that workers wait for. Workers restore rows in memory themselves.
pub(in crate::runtime) fn followed_tasks(Shared { hosts, moves, process, state, .. }: &Shared) -> BTreeSet<TaskId> {
    let all = state.iter().flat_map(|_| hosts.standbys(process).into_iter().chain(moves.restoring().into_keys()));
    all.collect_tree()
}

/// Follows the changelogs of its share of those tasks, until none is left or the application stops.
pub(in crate::runtime) async fn follow(shared: Arc<Shared>, number: i64) -> Result<(), StreamsError> {
    let reader = changelog_reader(&shared).await?;
    let (open, tasks) = (BTreeMap::new(), BTreeMap::new());
    let (fetched, extend_at, report_at) = Default::default();
    let mut follower = Follower { shared, number, reader, open, tasks, fetched, extend_at, report_at };
    // Only workers decide that an outage has lasted too long.
    let mut outage = Outage::new(&follower.shared.host, Duration::MAX);
    while !follower.shared.stop.load(Ordering::Acquire) && follower.has_work() {
        if let Err(error) = follower.step().await {
            // A task may be open without its stores.
            while let Some(task) = follower.tasks.keys().next().copied() {
                follower.close(task);
            }
            outage.endure(error).await?;
        }
    }
    Ok(follower.reader.close().await?)
}

impl Follower {
    async fn step(&mut self) -> Result<(), StreamsError> {
        self.change().await?;
        self.extend().await?;
        self.read().await?;
        self.note_progress();
        self.finish()
    }

    fn has_work(&self) -> bool {
        !self.tasks.is_empty() || !self.wanted().is_empty()
    }

    fn restorer(&self) -> Restorer<'_> {
        Restorer::new(&self.shared)
    }

    /// Returns the tasks to follow. Each follower has the same ones at any time.
    fn wanted(&self) -> BTreeSet<TaskId> {
        let mut wanted = followed_tasks(&self.shared);
        wanted.retain(|task| self.shared.options.follower_of(*task) == self.number);
        wanted
    }

    /// Gives up tasks that this process runs now, or has to follow no longer, and begins with new ones.
    async fn change(&mut self) -> Result<(), StreamsError> {
        let wanted = self.wanted();
        for task in self.tasks.keys().filter(|task| !wanted.contains(task)).copied().collect::<Vec<_>>() {
            self.close(task);
        }
        for task in wanted.into_iter().filter(|task| !self.tasks.contains_key(task)).collect::<Vec<_>>() {
            // A worker may not have given the task up yet.
            let Some((lease, stores)) = self.stores(task) else { continue };
            self.tasks.insert(task, lease);
            let committed = self.committed(&stores).await?;
            let listener =
                self.shared.control.restores.as_ref().filter(|_| self.shared.moves.restoring().contains_key(&task));
            for (place, mut open) in self.restorer().find(stores, &committed).await? {
                open.report_to(listener, &place);
                self.reader.assign(&[place.clone()].into(), Start::Offset(open.next));
                self.open.insert(place, (task, open));
            }
        }
        Ok(())
    }

    /// Takes the rows of a task, without its operators: nothing is processed here. Others may read the rows meanwhile. Returns None as
    /// long as another thread has them.
    fn stores(&self, task: TaskId) -> Option<(Lease, Vec<Restoring>)> {
        let Shared { common, state, queries, .. } = &*self.shared;
        let state = state.as_ref()?;
        let on_disk = || common.specs(task).filter(|spec| !spec.in_memory);
        let places = on_disk().map(|spec| Place { store: &spec.name, partition: task.partition });
        let lease = state.lease(places)?;
        let mut stores = Vec::new();
        for spec in on_disk().filter(|spec| spec.has_changelog()) {
            let topic = spec.changelog(&common.application);
            let changelog = TopicPartition::new(topic.clone(), task.partition);
            let bases = state.bases(Place { store: &spec.name, partition: task.partition });
            let copy = Published { spec: spec.clone(), topic: topic.clone(), bases: bases.clone() };
            queries.copies.put(task, copy);
            let store = Rc::new(Store::new(spec.clone(), topic, None, bases));
            if common.time.is_some() {
                store.follow_watermark();
            }
            stores.push(Restoring { store, changelog });
        }
        Some((lease, stores))
    }

    /// Returns the offsets of the group, if a store needs them: an input that is also the changelog may be read no further than its
    /// task is.
    async fn committed(&self, stores: &[Restoring]) -> Result<BTreeMap<TopicPartition, Committed>, StreamsError> {
        if stores.iter().all(|restoring| restoring.store.spec.source.is_none()) {
            return Ok(BTreeMap::new());
        }
        let Shared { common, state, .. } = &*self.shared;
        let mut committed = self.shared.admin().describe(Offsets::of(&common.application)).await?;
        for Restoring { store, changelog } in stores.iter().filter(|restoring| restoring.store.spec.source.is_some()) {
            let place = Place { store: &store.spec.name, partition: changelog.partition };
            let known = state.as_ref().and_then(|state| state.checkpoint(place));
            // The rows are written behind a commit that the coordinator may still be finishing, and must not look wrong then.
            let known = known.map_or(0, |known| known.offset);
            let none = Committed { offset: known, leader_epoch: None, metadata: String::new() };
            let found = committed.entry(changelog.clone()).or_insert(none);
            found.offset = found.offset.max(known);
        }
        Ok(committed)
    }

    /// Follows the group in such inputs.
    async fn extend(&mut self) -> Result<(), StreamsError> {
        let now = self.shared.host.clock.monotonic();
        let mut inputs = self.open.values().filter(|(_, open)| open.store.spec.source.is_some());
        if now < self.extend_at || inputs.next().is_none() {
            return Ok(());
        }
        self.extend_at = now + COMMITTED_EVERY;
        let committed = self.shared.admin().describe(Offsets::of(&self.shared.common.application)).await?;
        for (place, (_, open)) in self.open.iter_mut().filter(|(_, (_, open))| open.store.spec.source.is_some()) {
            if committed.get(place).is_some_and(|committed| open.extend(committed.offset)) {
                // What was read behind the last goal was not taken in.
                self.reader.seek(place, Start::Offset(open.next));
                self.reader.resume(&[place.clone()].into());
            }
        }
        Ok(())
    }

    /// Lets go of the rows of a task.
    fn close(&mut self, task: TaskId) {
        let closed = self.open.extract_if(.., |_, (known, _)| *known == task);
        let closed: Partitions = closed.map(|(place, _)| place).collect_tree();
        self.reader.unassign(&closed);
        self.shared.queries.copies.remove(task);
        self.shared.moves.note_followed(task, None);
        self.tasks.remove(&task);
    }

    /// Takes in what the next fetch has brought, and makes it committed rows.
    async fn read(&mut self) -> Result<(), StreamsError> {
        if self.open.is_empty() {
            self.fetched = None;
            let host = &self.shared.host;
            host.tasks.sleep_until(host.clock.monotonic() + TICK).await;
            return Ok(());
        }
        let fetched = self.fetched.get_or_insert_with(|| self.shared.budget.share(MemoryPool::Fetched));
        self.reader.limit_memory(fetched.equal_part());
        let held = match self.reader.next_event_within(TICK).await {
            Ok(Some(Event::Records(held))) => held,
            Ok(_) => return Ok(()),
            Err(ConsumeError::OutOfRange { place, .. }) => {
                if let Some((task, open)) = self.open.get(&place) {
                    self.shared.queries.copies.remove(*task);
                    self.restorer().discard(&place, &open.store)?;
                    self.close(*task);
                }
                return Ok(());
            }
            Err(error) => return Err(error.into()),
        };
        if let Some((_, open)) = self.open.get_mut(held.place()) {
            let is_input = open.store.spec.source.is_some();
            open.take(&held, if is_input { open.goal() } else { i64::MAX });
            Restorer::new(&self.shared).settle(held.place(), &open.store, open.next)?;
            if is_input && open.is_complete(&self.reader, held.place()) {
                self.reader.pause(&[held.place().clone()].into());
            }
        }
        held.done();
        Ok(())
    }

    /// Publishes how far each task is, for the coordinator of a streams group.
    fn note_progress(&self) {
        let mut sums: BTreeMap<TaskId, Progress> = BTreeMap::new();
        for (place, (task, open)) in &self.open {
            // The position is also behind the markers of transactions.
            let position = self.reader.position(place).map_or(open.next, |position| position.offset.max(open.next));
            let (reached, end) = if open.store.spec.source.is_some() {
                (position.min(open.goal()), open.goal())
            } else {
                (position, open.goal().max(position.saturating_add(self.reader.lag(place).unwrap_or(0))))
            };
            let sum = sums.entry(*task).or_default();
            *sum = Progress { reached: sum.reached.saturating_add(reached), end: sum.end.saturating_add(end) };
        }
        sums.into_iter().for_each(|(task, sum)| self.shared.moves.note_followed(task, Some(sum)));
    }

    /// Hands tasks over to their workers that have the changelog up to where it ended when they were begun.
    fn finish(&mut self) -> Result<(), StreamsError> {
        let now = self.shared.host.clock.monotonic();
        let is_due = now >= self.report_at;
        if is_due {
            self.report_at = now + REPORT_EVERY;
        }
        for task in
            self.shared.moves.restoring().into_keys().filter(|task| self.tasks.contains_key(task)).collect::<Vec<_>>()
        {
            let of_task = || self.open.iter().filter(|(_, (known, _))| *known == task);
            let lag = of_task().map(|(_, (_, open))| open.lag()).sum();
            self.shared.moves.note_lag(task, lag);
            if !of_task().all(|(place, (_, open))| open.is_complete(&self.reader, place)) {
                if is_due {
                    tracing::info!(%task, lag, "state is being restored");
                }
                continue;
            }
            for (place, (_, open)) in of_task() {
                self.shared.restored.fetch_add(open.records, Ordering::Relaxed);
                self.restorer().settle(place, &open.store, open.next.max(open.goal()))?;
            }
            self.open.values_mut().filter(|(known, _)| *known == task).for_each(|(_, open)| open.report_end());
            self.close(task);
            self.shared.moves.restored(task);
        }
        Ok(())
    }
}
