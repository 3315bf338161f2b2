//! A sink task: one consumer, and a writer for each of its partitions. The writers work side by side.
//!
//! Why no record is lost or reordered:
//! - Only an offset that `put` has returned is committed, and only after the dead letters before it are acknowledged.
//! - A target that stores offsets gives a batch with bad records back, so its offsets also move after the dead letters.
//! - A writer has one batch at a time. A second one waits, and its partition is paused meanwhile.
//! - Records that a writer puts off return to it before the waiting batch, or go with its lane.
//! - A writer that has announced a text gets no call until the group has that text.
//! - After a fault no writer gets another batch. New writers start at the target's offsets, or else at the group's.
//! - If the target refuses too many records in a row, the offset returns to the first, and new writers try again there.
//! - A topic that is created again gets new writers, and no offset of the old topic is committed for it.

mod dead_letters;
mod guard;
mod holding;
mod inbox;
mod lane;
mod subscription;

use super::attempt::Attempt;
use super::job::Job;
use crate::config::clients::Role;
use crate::config::rows::SinkSettings;
use crate::{Batch, Done, Fault, TopicPartition, begin_wait};
use futures_util::stream::{FuturesUnordered, StreamExt};
use guard::Guard;
use inbox::Inbox;
use lane::Lane;
use ottla_client::admin::{Group, Members, Topic};
use ottla_client::{
    Admin, Batch as Consumed, Client, Committed, Consumer, Event, Partitions, RequestError, Start, pipelined,
};
use ottla_connector::plugin::{AnySink, AnyWriter};
use ottla_connector::waits;
use ottla_host::{BoxFuture, CollectTree, Host, Monotonic};
use ottla_wire::{ErrorCode, Uuid};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use subscription::Subscription;

/// Two empty fetches each second would be most of the CPU time of an idle sink.
const IDLE_FETCH_WAIT: Duration = Duration::from_secs(10);
/// The responses into which a limit on fetched bytes is divided. The records of one paused partition keep their whole response.
const FETCHES_AHEAD: usize = 16;
/// A writer that takes longer for one batch counts as held up, even if it names no reason itself.
const PUT_SILENT_MAX: Duration = Duration::from_secs(120);

struct SinkTask<'a> {
    attempt: &'a Attempt<'a>,
    sink: &'a dyn AnySink,
    admin: Admin,
    consumer: Consumer,
    subscription: Subscription,
    inbox: Inbox<'a>,
    lanes: BTreeMap<TopicPartition, Lane>,
    puts: FuturesUnordered<BoxFuture<'a, (Put, Done<i64>)>>,
    /// Writers with records that they have put off. Each has a lane.
    unfinished: Vec<Put>,
    /// Whether a writer has announced a text since the last attempt to commit.
    has_news: bool,
    refusals_max: Option<usize>,
    /// For each topic, the refusals in all of its lanes since the target last accepted one of its records.
    refused: BTreeMap<String, usize>,
}

/// A writer at work.
struct Put {
    place: TopicPartition,
    writer: Box<dyn AnyWriter>,
    batch: Batch,
    /// The records as they were consumed, for dead letters. None if the batch is empty for lack of records.
    consumed: Option<Consumed>,
    /// The offset from which the target refuses every record. The writer ends with this batch.
    barrier: Option<i64>,
}

/// The ids of a topic. They differ until the consumer learns that the topic was created again.
#[derive(Clone, Copy)]
struct TopicIds {
    consumed: Uuid,
    current: Uuid,
}

pub(super) async fn run(attempt: &Attempt<'_>, sink: &dyn AnySink, id: u32) -> Done {
    let job = attempt.job;
    let settings: SinkSettings = job.settings()?;
    settings.violations().first().map_or(Ok(()), |violation| Err(Fault::stuck(violation)))?;
    let inbox = Box::pin(Inbox::new(attempt, id, &settings)).await?;
    let defaults = [
        ("client.id", client_id(job, id)),
        ("auto.offset.reset", "earliest".to_owned()),
        // Sources write in transactions by default, and their aborted records must not reach a target.
        ("isolation.level", "read_committed".to_owned()),
        (
            "fetch.max.bytes",
            sink.fetch_ahead_bytes().map_or(job.limits.buffer_bytes, |bytes| bytes / FETCHES_AHEAD).to_string(),
        ),
    ];
    let client = job.client(Role::Consumer, &defaults).await?;
    let group = job.shared.sink_group(job.config());
    Box::pin(remove_predecessor(job, &client, id)).await;
    let subscription = Subscription::new(attempt.now());
    let builder = subscription.choose_topics(client.consumer(&group).manual_commit(), &settings)?;
    let builder = builder.fetch_ahead(sink.fetch_ahead_bytes());
    let consumer = builder.idle_fetch_wait(IDLE_FETCH_WAIT).start().await.map_err(Fault::stuck)?;
    let mut task = SinkTask {
        attempt,
        sink,
        admin: client.admin(),
        consumer,
        subscription,
        inbox,
        lanes: BTreeMap::new(),
        puts: FuturesUnordered::new(),
        unfinished: Vec::new(),
        has_news: false,
        refusals_max: settings.refusals_max.try_into().ok(),
        refused: BTreeMap::new(),
    };
    attempt.become_running();
    let result = task.work().await;
    job.host().within(job.shared.defaults.grace, Box::pin(task.close())).await;
    result
}

/// Removes the member that this task had on a killed worker. Its partitions would else wait for the end of its session.
pub(super) async fn remove_predecessor(job: &Job, client: &Client, id: u32) {
    if let Err(error) = remove_member(&client.admin(), &job.shared.sink_group(job.config()), &client_id(job, id)).await
    {
        tracing::debug!(code = ?error.code(), "no earlier run of the task was removed from its consumer group");
    }
}

/// Awaits a writer, and shows a wait while it takes long. The health check judges a sink by its task, not by its commits.
async fn watched(host: &Host, place: &TopicPartition, mut put: BoxFuture<'_, Done<i64>>) -> Done<i64> {
    if let Some(result) = host.within(PUT_SILENT_MAX, &mut put).await {
        return result;
    }
    let _shown = begin_wait(&format!(
        "The target has not taken a batch of {place} for minutes. Check it, and the worker's log."
    ));
    put.await
}

fn client_id(job: &Job, id: u32) -> String {
    format!("connector-consumer-{}-{id}", job.common.name)
}

async fn remove_member(admin: &Admin, group: &str, client_id: &str) -> Result<(), RequestError> {
    for member in admin.describe(Group::named(group)).await?.members {
        if member.client == client_id && member.instance.is_none() {
            admin.delete(Members::of(group).with_id(member.id)).await?;
        }
    }
    Ok(())
}

impl SinkTask<'_> {
    async fn work(&mut self) -> Done {
        let attempt = self.attempt;
        let interval_ns = attempt.job.shared.commit_interval().as_nanos() as u64;
        // All sinks of a worker tick at the same instants, which saves most wake-ups of its threads.
        let next_tick =
            || attempt.job.host().tasks.sleep_until(Monotonic((attempt.now().0 + 1).next_multiple_of(interval_ns)));
        let mut tick = next_tick();
        loop {
            let is_free = |put: &mut Put| self.lanes.get(&put.place).is_none_or(|lane| !lane.is_announcing);
            let free: Vec<Put> = self.unfinished.extract_if(.., is_free).collect();
            free.into_iter().for_each(|put| self.put(put));
            tokio::select! {
                biased;
                () = attempt.stopping() => return Ok(()),
                Some((put, result)) = self.puts.next() => self.finish(put, result).await?,
                () = &mut tick => {
                    let replaced = self.lanes.keys().filter(|place| self.is_replaced(place)).cloned().collect_tree();
                    self.renew(replaced).await?;
                    self.retry_held().await?;
                    self.subscription.check(attempt.now(), self.lanes.len())?;
                    self.commit().await;
                    self.tick();
                    tick = next_tick();
                }
                () = std::future::ready(()), if self.has_news => self.commit().await,
                event = self.consumer.next_event() => {
                    self.handle(event?.expect("a consumer without `until` has no end")).await?;
                }
            }
        }
    }

    async fn handle(&mut self, event: Event) -> Done {
        match event {
            Event::Records(held) => {
                let consumed = Consumed::clone(&held);
                // Commits are manual, so this commits nothing.
                held.done();
                if self.is_replaced(consumed.place()) {
                    // The new writer's position decides whether these records come again.
                    self.renew([consumed.place().clone()].into()).await?;
                } else {
                    self.accept(consumed).await?;
                }
                tokio::task::yield_now().await;
            }
            Event::Assigned(places) => self.open(places, None).await?,
            Event::Revoked(revocation) => {
                self.drain().await?;
                self.commit().await;
                self.lanes.retain(|place, _| !revocation.partitions().contains(place));
            }
            Event::Lost(places) => {
                self.lanes.retain(|place, _| !places.contains(place));
                self.drain().await?;
            }
        }
        self.unfinished.retain(|put| self.lanes.contains_key(&put.place));
        self.attempt.counts().partitions.store(self.lanes.len() as u64, Relaxed);
        Ok(())
    }

    /// Opens writers. A partition whose target stores no offset begins at `otherwise`, or stays where it is.
    async fn open(&mut self, places: Partitions, otherwise: Option<Start>) -> Done {
        // Puts are not polled meanwhile, and one of them may hold a connection that `write` needs.
        self.drain().await?;
        let mut committed = Box::pin(self.consumer.committed(&places)).await?;
        let topics = Box::pin(self.prepare(&places)).await?;
        for place in places {
            let TopicIds { consumed, current } = topics[&place.topic];
            if self.lanes.remove(&place).is_some_and(|old| old.is_paused || old.waiting.is_some()) {
                self.consumer.resume(&[place.clone()].into());
            }
            self.unfinished.retain(|put| put.place != place);
            let writing = self.sink.write(&place, Some(current).filter(|id| *id != Uuid::ZERO));
            let (writer, next) = self.attempt.job.call("write", writing).await?;
            if let Some(next @ ..0) = next {
                return Err(Fault::Stuck(format!("the target has the negative offset {next} for {place}")));
            }
            let group = committed.remove(&place).filter(|_| otherwise != Some(Start::Earliest));
            let (offset, mut text) = group.map(|group| (group.offset, group.metadata)).unwrap_or_default();
            let guard = Guard::new(self.refusals_max, offset, &mut text);
            // A target keeps its offset before a run of refused records, which come again only in a retry.
            let is_before_run = otherwise.is_none() && guard.run.is_some_and(|run| Some(run.first) == next);
            let next = if is_before_run { next.max(Some(offset)) } else { next };
            if let Some(start) = next.map(Start::Offset).or(otherwise) {
                self.consumer.seek(&place, start);
            }
            self.consumer.progress();
            let mut lane = Lane::new(writer, consumed, next, guard, self.attempt.now());
            lane.announcement = Some(text).filter(|text| !text.is_empty()).map(Into::into);
            self.lanes.insert(place, lane);
        }
        Ok(())
    }

    /// Returns the ids of the topics, and tells the sink which writers follow.
    async fn prepare(&mut self, places: &Partitions) -> Done<BTreeMap<String, TopicIds>> {
        let names: BTreeSet<&String> = places.iter().map(|place| &place.topic).collect_tree();
        let mut topics = BTreeMap::new();
        let ids = pipelined(names.iter().map(|name| self.identify(name))).await;
        for (name, ids) in names.into_iter().zip(ids) {
            topics.insert(name.clone(), ids?);
        }
        let id = |place: &TopicPartition| Some(topics[&place.topic].current).filter(|id| *id != Uuid::ZERO);
        let identified = Vec::from_iter(places.iter().map(|place| (place.clone(), id(place).map(|id| id.0))));
        if !identified.is_empty() {
            self.attempt.job.call("write", self.sink.prepare_writers(&identified)).await?;
        }
        Ok(topics)
    }

    /// Asks a broker, because with an outdated id a target would discard the offset that another task has stored.
    fn identify(&self, topic: &str) -> impl Future<Output = Done<TopicIds>> + Send + use<> {
        let consumed = self.consumer.topic_id(topic);
        let admin = self.admin.clone();
        let topic = topic.to_owned();
        async move {
            match (admin.describe(Topic::named(&topic)).await, consumed) {
                (Ok(described), _) => {
                    Ok(TopicIds { consumed: consumed.unwrap_or(described.id), current: described.id })
                }
                (Err(error), Some(id)) if error.code() == Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) => {
                    Ok(TopicIds { consumed: id, current: id })
                }
                (Err(error), _) => Err(Fault::Retry(format!("cannot read the id of the topic {topic}: {error}"))),
            }
        }
    }

    /// Returns whether the consumer has gone on to a new topic of the same name since the writer was opened.
    fn is_replaced(&self, place: &TopicPartition) -> bool {
        let ids = self.lanes.get(place).zip(self.consumer.topic_id(&place.topic));
        ids.is_some_and(|(lane, id)| id != lane.topic_id && id != Uuid::ZERO && lane.topic_id != Uuid::ZERO)
    }

    /// Replaces the writers of partitions whose topic was created again.
    async fn renew(&mut self, places: Partitions) -> Done {
        if places.is_empty() { Ok(()) } else { Box::pin(self.open(places, Some(Start::Earliest))).await }
    }

    /// Gives records to their writer, or lets them wait for it.
    async fn accept(&mut self, consumed: Consumed) -> Done {
        let place = consumed.place().clone();
        let lane = self.lanes.get_mut(&place).expect("a partition is assigned before its records come");
        let Some(writer) = lane.writer.take() else {
            assert!(lane.waiting.replace(consumed).is_none(), "a paused partition brings no records");
            self.consumer.pause(&[place].into());
            return Ok(());
        };
        lane.begin(&consumed, self.attempt.now());
        let batch = self.inbox.convert(&consumed).await?;
        self.put(Put { place, writer, batch, consumed: Some(consumed), barrier: None });
        Ok(())
    }

    fn put(&mut self, mut put: Put) {
        let job = self.attempt.job;
        put.batch.announcement = self.lanes.get(&put.place).and_then(|lane| lane.announcement.clone());
        if let Some(lane) = self.lanes.get_mut(&put.place) {
            put.batch.refusals = std::mem::take(&mut lane.guard.refusals);
        }
        self.puts.push(Box::pin(async move {
            let end = put.batch.end;
            let safe = job.call("put", watched(job.host(), &put.place, put.writer.put(&mut put.batch))).await;
            (put, safe.map(|safe| safe.min(end)))
        }));
    }

    async fn finish(&mut self, mut put: Put, result: Done<i64>) -> Done {
        let safe = result.map_err(|fault| fault.map(|text| format!("{}: {text}", put.place)))?;
        self.attempt.counts().add_own(put.batch.counts.drain(..));
        self.note_refusals(&mut put);
        if put.batch.is_given_back {
            return self.repeat(put).await;
        }
        if let Some(barrier) = put.barrier {
            return self.hold(put, safe, barrier).await;
        }
        if std::mem::take(&mut put.batch.is_put_off) {
            return self.postpone(put, safe).await;
        }
        self.reject(&mut put).await?;
        let Put { place, writer, batch, consumed, .. } = put;
        drop(batch.records);
        let Some(lane) = self.lanes.get_mut(&place) else { return Ok(()) };
        let has_records = consumed.is_some();
        lane.keep_held(consumed.filter(|_| batch.may_reject), &batch.held);
        let waiting = lane.finish(writer, safe);
        if std::mem::take(&mut lane.is_paused) || waiting.is_some() {
            self.consumer.resume(&[place.clone()].into());
        }
        let is_held = waiting.is_none() && self.hold_refused_topic(&place);
        if let Some(lane) = self.lanes.get_mut(&place).filter(|_| has_records && !is_held) {
            lane.guard.pass(safe);
        }
        let Some(waiting) = waiting else { return Ok(()) };
        self.accept(waiting).await
    }

    /// Writes the dead letters of a batch that was given back, and puts its other records again.
    async fn repeat(&mut self, mut put: Put) -> Done {
        let rejected = put.batch.rejected.get_mut();
        let before = put.batch.records.len();
        put.batch.end = put.barrier.unwrap_or(put.batch.end);
        put.batch.records.retain(|(offset, _)| *offset < put.batch.end && !rejected.contains_key(offset));
        let rejects_held = put.batch.held.iter().any(|offset| rejected.contains_key(offset));
        if put.batch.records.len() == before && !rejects_held {
            return Err(Fault::Stuck(format!("{}: the connector gives a batch back but rejects no record", put.place)));
        }
        self.reject(&mut put).await?;
        put.batch.is_given_back = false;
        if self.lanes.contains_key(&put.place) {
            self.put(put);
        }
        Ok(())
    }

    /// Keeps the rest of a batch for the next turn of the task's loop, so that a drain does not wait for it.
    async fn postpone(&mut self, mut put: Put, safe: i64) -> Done {
        self.reject(&mut put).await?;
        if let Some(lane) = self.lanes.get_mut(&put.place) {
            // The rest of the batch may show that the target is at fault.
            lane.advance(lane.guard.refusals.cap(safe));
            self.has_news |= lane.announce(put.batch.announcement.take(), safe);
            // A writer that announces is busy for long. Its next records stay with the consumer, which bounds them.
            if lane.announcement.is_some()
                && put.batch.records.is_empty()
                && !std::mem::replace(&mut lane.is_paused, true)
            {
                self.consumer.pause(&[put.place.clone()].into());
            }
            put.consumed.take_if(|_| put.batch.records.is_empty());
            self.unfinished.push(put);
        }
        // A writer that returns without a wait must not keep the other tasks from their thread.
        tokio::task::yield_now().await;
        Ok(())
    }

    async fn drain(&mut self) -> Done {
        while let Some((put, result)) = self.puts.next().await {
            self.finish(put, result).await?;
        }
        Ok(())
    }

    /// Gives an empty batch to each quiet writer. Its end lies behind the markers that the consumer has passed.
    fn tick(&mut self) {
        let (now, wall) = (self.attempt.now(), self.attempt.job.host().clock.wall());
        let (mut quiet, mut behind_ms) = (Vec::new(), 0);
        for (place, lane) in &mut self.lanes {
            if lane.writer.is_none() || self.consumer.lag(place).is_some_and(|lag| lag > 0) {
                behind_ms = behind_ms.max(lane.age_ms(wall));
            }
            // While a loss waits to be handled, the position may be that of a new assignment, below what the target has.
            // The check follows the position, so that it sees each loss before it.
            if let Some(position) = self.consumer.position(place)
                && self.consumer.committer().is_some()
                && let Some(writer) = lane.take_if_quiet(now, position.offset)
            {
                quiet.push(Put {
                    place: place.clone(),
                    writer,
                    batch: Batch { may_reject: self.inbox.is_tolerant(), ..Batch::new(Vec::new(), position.offset) },
                    consumed: None,
                    barrier: None,
                });
            }
        }
        self.attempt.counts().behind_ms.store(behind_ms, Relaxed);
        quiet.into_iter().for_each(|put| self.put(put));
    }

    /// A commit names its topic, so the offset of a deleted topic would count for the next one of that name.
    fn uncommitted(&self) -> BTreeMap<TopicPartition, Committed> {
        let committed = |place: &TopicPartition, lane: &Lane| {
            let offset = lane.uncommitted()?;
            let metadata = lane.announcement.as_deref().unwrap_or_default().to_owned() + &lane.guard.metadata();
            Some(Committed { offset, leader_epoch: self.consumer.position_at(place, offset).leader_epoch, metadata })
        };
        let exists =
            |place: &TopicPartition| self.consumer.topic_id(&place.topic).is_some() && !self.is_replaced(place);
        let offsets = self.lanes.iter().filter_map(|(place, lane)| Some((place.clone(), committed(place, lane)?)));
        offsets.filter(|(place, _)| exists(place)).collect_tree()
    }

    async fn commit(&mut self) {
        self.has_news = false;
        let offsets = self.uncommitted();
        if offsets.is_empty() {
            return;
        }
        let commit = Box::pin(self.consumer.commit_offsets(&offsets));
        if let Err(error) = waits::logged(self.attempt.job.host(), "the group to commit offsets", commit).await {
            let error = self.attempt.job.context.hide(&error.to_string());
            return tracing::warn!(error, "offsets were not committed; without a later commit, records come again");
        }
        self.lanes
            .iter_mut()
            .filter(|(place, _)| offsets.contains_key(place))
            .for_each(|(_, lane)| lane.become_committed());
        self.attempt.counts().commits.add(1);
    }

    /// Commits what is stored, and again when the running puts have ended, which they may not do in time.
    async fn close(mut self) {
        self.attempt.counts().partitions.store(0, Relaxed);
        self.lanes.values_mut().for_each(|lane| lane.waiting = None);
        self.commit().await;
        if let Err(fault) = self.drain().await {
            tracing::warn!(fault = %self.attempt.job.context.conceal(fault), "a last batch has failed, and comes again");
        }
        self.commit().await;
        // The writers go before another member gets their partitions.
        drop((self.lanes, self.puts, self.unfinished));
        drop(self.consumer.close().await);
    }
}
