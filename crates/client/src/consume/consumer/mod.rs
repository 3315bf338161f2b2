//! The consumer as its application has it.
//!
//! Asking for the next record says that the previous one is finished, and only finished records are committed. A crash, a panic
//! or a `?` in the middle of a record therefore never skips it.

pub(super) mod event;
mod leave;
pub(super) mod run;
pub(super) mod standing;
pub(super) mod stream;

use crate::client::Client;
use crate::cluster::{Watch, within};
use crate::consume::consumer::event::{Event, Held};
use crate::consume::error::{CommitError, ConsumeError};
use crate::consume::fetch::batch::{Batch, Cursor, Record};
use crate::consume::keep::subscribe::Subscription;
use crate::consume::shared::{Handed, Shared};
use crate::consume::{Position, Start};
use crate::group::{self, Closing, Committed, Desk, GroupMember, Partitions, Reading};
use crate::partition::TopicPartition;
use ottla_host::tasks::TaskHandle;
use ottla_host::{BoxFuture, CollectTree};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

/// Reads topics. Dropping it leaves the group in the background.
pub struct Consumer {
    shared: Arc<Shared>,
    current: Option<Current>,
    /// Whether records in hand may not be wanted any more, because the application has paused or moved a partition.
    is_changed: bool,
    /// In a mutex only so that a consumer can be shared.
    until: Mutex<Option<BoxFuture<'static, ()>>>,
    is_over: bool,
    closing: Closing,
    /// Keep the topics of assigned partitions known.
    watches: Vec<Watch>,
    background: Vec<Arc<dyn TaskHandle>>,
    pub(crate) client: Client,
}

/// Records in hand.
struct Current {
    handed: Handed,
    cursor: Cursor,
    /// Where the record that was lent last begins; None before the first, and if the whole batch was lent.
    lent: Option<Cursor>,
    /// Position behind the record that was lent last; None if the whole batch was lent.
    reached: Option<Position>,
    /// Records of the batch that were not lent yet.
    left: usize,
    /// Whether the record that was lent last is finished, because the application has committed it.
    is_committed: bool,
}

/// Says which member a consumer is, from any thread.
#[derive(Clone)]
pub struct MemberHandle(Arc<Desk>);

impl MemberHandle {
    /// The member as it is now.
    #[must_use]
    pub fn get(&self) -> GroupMember {
        self.0.identity()
    }
}

impl Consumer {
    pub(in crate::consume) fn new(
        client: Client,
        shared: Arc<Shared>,
        background: Vec<Arc<dyn TaskHandle>>,
        until: Option<BoxFuture<'static, ()>>,
    ) -> Consumer {
        Consumer {
            shared,
            current: None,
            is_changed: false,
            until: Mutex::new(until),
            is_over: false,
            closing: Closing::Usual,
            watches: Vec::new(),
            background,
            client,
        }
    }

    /// Returns the next record, for which it waits. The record before it is finished then. None comes when the future given to
    /// `until` has ended. Dropping the returned future loses nothing.
    ///
    /// # Errors
    /// A partition cannot be read, or the group refuses this consumer. The next call goes on where that is possible.
    pub async fn next(&mut self) -> Result<Option<Record<'_>>, ConsumeError> {
        let is_asked = self.is_changed || self.shared.wants_progress();
        if is_asked {
            self.report();
        }
        if self.current.as_ref().is_none_or(|current| current.left == 0 || current.reached.is_none()) {
            self.finish();
            let Some(handed) = self.wait(Shared::take).await? else { return Ok(None) };
            let left = handed.batch.len();
            let reached = Some(Position::at(0));
            let cursor = Cursor::default();
            self.current = Some(Current { handed, cursor, lent: None, reached, left, is_committed: false });
        }
        let Some(current) = &mut self.current else { return Ok(None) };
        (current.left, current.is_committed) = (current.left - 1, false);
        current.lent = Some(current.cursor);
        let record = current.handed.batch.next(&mut current.cursor);
        current.reached = record.as_ref().map(Record::behind);
        Ok(record)
    }

    /// Returns the record that [`Consumer::next`] has returned last once more, as long as it is in hand.
    #[must_use]
    pub fn again(&self) -> Option<Record<'_>> {
        let current = self.current.as_ref()?;
        current.handed.batch.next(&mut current.lent?)
    }

    /// Returns the next records of one partition, up to `max.poll.records`. Those of the call before are finished then.
    ///
    /// # Errors
    /// As [`Consumer::next`].
    pub async fn next_batch(&mut self) -> Result<Option<&Batch>, ConsumeError> {
        self.finish();
        let Some(handed) = self.wait(Shared::take).await? else { return Ok(None) };
        let cursor = Cursor::default();
        let current = Current { handed, cursor, lent: None, reached: None, left: 0, is_committed: false };
        Ok(Some(&self.current.insert(current).handed.batch))
    }

    /// Like [`Consumer::next_batch`], but also returns, without records, when a position has moved without any. `passes` is where
    /// the caller keeps what it knows of that.
    pub(crate) async fn next_move(&mut self, passes: &mut u64) -> Result<Option<&Batch>, ConsumeError> {
        self.finish();
        let next = |shared: &Shared| {
            let records = shared.take()?;
            let known = std::mem::replace(passes, shared.state.lock().passes);
            let has_moved = records.is_some() || known != *passes;
            Ok(has_moved.then_some(records))
        };
        let Some(Some(handed)) = self.wait(next).await? else { return Ok(None) };
        let cursor = Cursor::default();
        let current = Current { handed, cursor, lent: None, reached: None, left: 0, is_committed: false };
        Ok(Some(&self.current.insert(current).handed.batch))
    }

    /// What the consumer shares with its tasks.
    pub(in crate::consume) fn shared(&self) -> &Arc<Shared> {
        &self.shared
    }

    /// Returns the next event: records that the application finishes when it likes, or a change of the assignment. From the
    /// first call on, revoked partitions wait until the application lets go of them.
    ///
    /// # Errors
    /// As [`Consumer::next`].
    pub async fn next_event(&mut self) -> Result<Option<Event>, ConsumeError> {
        self.finish();
        self.shared.listen();
        let next = |shared: &Shared| match shared.take_change() {
            Some(event) => Ok(Some(Next::Change(event))),
            None => Ok(shared.take()?.map(Next::Records)),
        };
        let next = self.wait(next).await?;
        Ok(next.map(|next| match next {
            Next::Change(event) => event,
            Next::Records(Handed { batch, ticket }) => Event::Records(Held::new(batch, ticket, self.shared.clone())),
        }))
    }

    /// Like [`Consumer::next_event`], but returns only a change of the assignment that waits already, and never records.
    pub fn next_change(&mut self) -> Option<Event> {
        self.shared.listen();
        self.shared.take_change()
    }

    /// Like [`Consumer::next_event`], but waits no longer than `time`. None comes then too.
    ///
    /// # Errors
    /// As [`Consumer::next`].
    pub async fn next_event_within(&mut self, time: Duration) -> Result<Option<Event>, ConsumeError> {
        let cluster = self.shared.cluster.clone();
        within(cluster.host(), cluster.now() + time, self.next_event()).await.unwrap_or(Ok(None))
    }

    /// Waits until `ready` returns something. While the application waits, it counts as alive.
    async fn wait<T>(
        &mut self,
        mut ready: impl FnMut(&Shared) -> Result<Option<T>, ConsumeError>,
    ) -> Result<Option<T>, ConsumeError> {
        let shared = self.shared.clone();
        let _alive = Alive::begin(&shared);
        loop {
            if self.is_over() {
                return Ok(None);
            }
            if let Some(error) = shared.failure() {
                return Err(error);
            }
            if shared.is_closed() {
                return Err(ConsumeError::Closed);
            }
            if let Some(ready) = ready(&shared)? {
                return Ok(Some(ready));
            }
            let until = self.until.get_mut();
            let over = poll_fn(|cx| match until {
                Some(until) => until.as_mut().poll(cx),
                None => Poll::Pending,
            });
            tokio::select! {
                biased;
                () = shared.news.notified() => {}
                () = over => self.end(),
            }
        }
    }

    /// Whether the future given to `until` has ended.
    pub(crate) fn is_over(&mut self) -> bool {
        let mut cx = std::task::Context::from_waker(std::task::Waker::noop());
        if let Some(until) = self.until.get_mut()
            && until.as_mut().poll(&mut cx).is_ready()
        {
            self.end();
        }
        self.is_over
    }

    fn end(&mut self) {
        (*self.until.get_mut(), self.is_over) = (None, true);
    }

    /// The records in hand are finished. Those that were not lent are given back, and come again.
    fn finish(&mut self) {
        let Some(Current { handed: Handed { batch, ticket }, reached, left, .. }) = self.current.take() else { return };
        if left == 0 {
            return self.shared.finished(batch.place(), ticket, None);
        }
        self.shared.finished(batch.place(), ticket, reached);
        self.shared.state.lock().positions.give_back(batch.place(), ticket);
        self.shared.work.notify_one();
    }

    /// Says how far the application is, and drops records in hand that it is not to read any more.
    fn report(&mut self) {
        self.is_changed = false;
        let Some(current) = &self.current else { return };
        let Handed { batch, ticket } = &current.handed;
        if current.left == 0 || current.reached.is_none() {
            return self.finish();
        }
        self.shared.finished(batch.place(), *ticket, current.reached);
        let mut state = self.shared.state.lock();
        if !state.positions.may_go_on(batch.place(), *ticket) {
            state.positions.give_back(batch.place(), *ticket);
            drop(state);
            self.current = None;
            self.shared.work.notify_one();
            self.shared.wake_group();
        }
    }

    /// Commits all finished records and those in hand, and waits for the answer.
    ///
    /// # Errors
    /// [`CommitError::Moved`] if another member reads the records again.
    pub async fn commit(&mut self) -> Result<(), CommitError> {
        if let Some(current) = &mut self.current {
            current.is_committed = true;
            let Handed { batch, ticket } = &current.handed;
            let reached = current.reached.filter(|_| current.left > 0);
            self.shared.finished(batch.place(), *ticket, reached);
        }
        self.shared.commit_finished(None, self.shared.cluster.deadline()).await
    }

    /// Commits offsets of the application's choice, with a leader epoch and a text for each.
    ///
    /// # Errors
    /// As [`Consumer::commit`]. After one of the partitions was lost, it is [`CommitError::Moved`] until the application
    /// has taken the [`Event::Lost`]. An application without events has to ask for records again.
    pub async fn commit_offsets(&self, offsets: &BTreeMap<TopicPartition, Committed>) -> Result<(), CommitError> {
        self.shared.commit(offsets.clone(), self.shared.cluster.deadline()).await
    }

    /// Returns the offsets that the group has committed.
    ///
    /// # Errors
    /// There is no group, or the coordinator cannot be asked.
    pub async fn committed(&self, partitions: &Partitions) -> Result<BTreeMap<TopicPartition, Committed>, CommitError> {
        let Some(desk) = &self.shared.desk else { return Err(CommitError::NoGroup) };
        // An outsider may ask too, so that the answer does not depend on a rebalance.
        let outsider = GroupMember { group: desk.identity().group, generation: -1, ..GroupMember::default() };
        let reading = Reading { is_stable: self.shared.options.is_committed, has_epoch: false };
        let deadline = self.shared.cluster.deadline();
        Ok(group::committed(&self.shared.cluster, &outsider, partitions, reading, deadline).await?)
    }

    /// Reads other topics from now on.
    pub fn subscribe<T: Into<String>>(&self, topics: impl IntoIterator<Item = T>) {
        self.shared.subscribe(Subscription::Topics(topics.into_iter().map(Into::into).collect_tree()));
    }

    /// Reads these partitions too, without the group's help.
    pub fn assign(&mut self, partitions: &Partitions, start: Start) {
        let names = partitions.iter().map(|place| place.topic.as_str());
        self.watches.push(self.shared.cluster.watch_topics(names, false));
        self.shared.assign(partitions, start);
    }

    /// Reads these partitions no more.
    pub fn unassign(&mut self, partitions: &Partitions) {
        self.is_changed = true;
        self.shared.remove(partitions);
    }

    /// The partitions that are read.
    #[must_use]
    pub fn assignment(&self) -> Partitions {
        self.shared.state.lock().positions.assigned()
    }

    /// Goes on elsewhere in a partition. Returns whether the partition is read at all.
    pub fn seek(&mut self, place: &TopicPartition, start: Start) -> bool {
        self.is_changed = true;
        let is_read = self.shared.state.lock().positions.seek(place, start);
        self.shared.work.notify_one();
        is_read
    }

    /// Brings no records of these partitions until they are resumed.
    pub fn pause(&mut self, partitions: &Partitions) {
        self.is_changed = true;
        self.shared.state.lock().positions.pause(partitions);
    }

    /// Brings records of paused partitions again.
    pub fn resume(&self, partitions: &Partitions) {
        self.shared.resume(partitions);
    }

    /// Chooses whether the member leaves its group when it closes.
    pub fn at_close(&mut self, closing: Closing) {
        self.closing = closing;
    }

    /// Commits what is finished, unless commits are manual, and leaves the group.
    ///
    /// # Errors
    /// The last commit has failed.
    pub async fn close(mut self) -> Result<(), CommitError> {
        self.stop();
        self.shared.leave(self.closing).await
    }

    /// Ends the tasks in the background. What the application has read of its records stays known.
    fn stop(&mut self) {
        if let Some(Current { handed: Handed { batch, ticket }, reached, is_committed, .. }) = self.current.take()
            && let Some(reached) = reached
            && !is_committed
        {
            // The application may have stopped in the middle of the record that was lent last.
            let before = Position { offset: reached.offset - 1, ..reached };
            self.shared.finished(batch.place(), ticket, Some(before));
        }
        self.shared.close();
        self.background.drain(..).for_each(|task| task.abort());
    }
}

impl Drop for Consumer {
    fn drop(&mut self) {
        if !self.background.is_empty() {
            self.stop();
            let (shared, closing) = (self.shared.clone(), self.closing);
            let leave = async move { drop(shared.leave(closing).await) };
            self.shared.spawn("consumer leaves", Box::pin(leave));
        }
    }
}

enum Next {
    Change(Event),
    Records(Handed),
}

/// Lives while the application waits for records.
struct Alive<'s>(&'s Shared);

impl Alive<'_> {
    fn begin(shared: &Shared) -> Alive<'_> {
        if let Some(desk) = &shared.desk {
            desk.progress(None);
        }
        Alive(shared)
    }
}

impl Drop for Alive<'_> {
    fn drop(&mut self) {
        if let Some(desk) = &self.0.desk {
            desk.progress(Some(self.0.cluster.now()));
        }
    }
}
