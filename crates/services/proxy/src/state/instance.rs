//! A consumer instance of v2.
//!
//! It never commits a record that it has not returned. The client's own commits are off. The offset to commit is the
//! consumer's position, which lies behind each batch that was taken, unless `unreturned` has an earlier one. A batch
//! enters `unreturned` when it is taken, with no wait in between, and leaves it only with a complete response.

use super::Service;
use super::collected::Collected;
use crate::error::{BAD_CONSUMER, ILLEGAL_STATE, RestError};
use crate::format::Format;
use bytes::Bytes;
use ottla_client::{Client, Committed, Consumer, Event, Held, Partitions, Revocation, Start, TopicPartition};
use ottla_host::{CollectTree, Host, Monotonic};
use ottla_web::login::User;
use ottla_wire::Uuid;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

const COMMIT_INTERVAL_MS: u64 = 5000;

/// Where an instance gets its partitions from.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Source {
    Nothing,
    Topics(Vec<String>),
    Pattern(String),
    Assigned(Partitions),
}

/// How long a read waits, and how much it returns.
#[derive(Clone, Copy)]
pub(crate) struct Reading {
    pub(crate) format: Format,
    /// Time for collecting records.
    pub(crate) wait: Duration,
    /// Time to wait for the first record, if it is longer.
    pub(crate) first_wait: Duration,
    /// Bytes of keys and values from which on the read waits no more.
    pub(crate) bytes_min: usize,
    pub(crate) bytes_max: usize,
}

/// A consumer, and what it has taken but not returned.
pub(crate) struct Instance {
    host: Host,
    /// The login that has created the instance. Its delegation token would end with the last handle.
    user: Arc<User>,
    group: String,
    settings: BTreeMap<String, String>,
    pub(crate) reading: Reading,
    pub(crate) source: Source,
    pub(crate) consumer: Consumer,
    pub(super) used: Monotonic,
    /// The time of the next automatic commit and the interval, or None if commits are manual.
    automatic: Option<(Monotonic, Duration)>,
    /// The first offset of each partition that was taken from the consumer and not returned.
    unreturned: BTreeMap<TopicPartition, i64>,
    /// The ids that the topics of `unreturned` had then.
    topic_ids: BTreeMap<String, Uuid>,
    /// A batch that the last read has not used up, with the offset to go on at.
    rest: Option<(Held, i64)>,
    /// Partitions that leave at the next read, so that the caller can commit their records before.
    revoked: Option<Revocation>,
    /// The error that has ended the last read, which returned its records first.
    failure: Option<RestError>,
    alive: watch::Sender<()>,
}

impl Instance {
    /// Starts a consumer that reads nothing yet.
    pub(crate) async fn start(
        host: &Host,
        user: &Arc<User>,
        group: &str,
        settings: BTreeMap<String, String>,
        reading: Reading,
    ) -> Result<Instance, RestError> {
        let now = host.clock.monotonic();
        let interval = settings.get("auto.commit.interval.ms").and_then(|text| text.trim().parse().ok());
        let interval = Duration::from_millis(interval.unwrap_or(COMMIT_INTERVAL_MS));
        let is_automatic =
            settings.get("enable.auto.commit").is_none_or(|text| text.trim().eq_ignore_ascii_case("true"));
        Ok(Instance {
            consumer: start(&user.client, group, &settings, None).await?,
            host: host.clone(),
            user: user.clone(),
            group: group.to_owned(),
            settings,
            reading,
            source: Source::Nothing,
            used: now,
            automatic: is_automatic.then_some((now + interval, interval)),
            unreturned: BTreeMap::new(),
            topic_ids: BTreeMap::new(),
            rest: None,
            revoked: None,
            failure: None,
            alive: watch::Sender::new(()),
        })
    }

    /// Returns a future that ends when the instance is dropped.
    pub(super) fn ended(&self) -> impl Future<Output = ()> + use<> {
        let mut alive = self.alive.subscribe();
        async move { drop(alive.changed().await) }
    }

    /// Reads from another source. As in Java's consumer, one kind of source must be given up before another is used.
    pub(crate) async fn switch(&mut self, source: Source) -> Result<(), RestError> {
        match (&self.source, &source) {
            (old, new) if old == new => {}
            (Source::Nothing | Source::Topics(_), Source::Topics(topics)) => self.consumer.subscribe(topics),
            (Source::Nothing | Source::Assigned(_), Source::Assigned(new)) => {
                self.commit_if_automatic().await;
                let old = self.consumer.assignment();
                let gone: Partitions = old.difference(new).cloned().collect_tree();
                self.consumer.unassign(&gone);
                gone.iter().for_each(|place| self.forget(place));
                if !new.is_subset(&old) {
                    self.consumer.assign(&new.difference(&old).cloned().collect_tree(), Start::Committed);
                }
            }
            (Source::Nothing | Source::Pattern(_), Source::Pattern(pattern)) => self.restart(Some(pattern)).await?,
            (_, Source::Nothing) => self.restart(None).await?,
            (_, Source::Topics(_) | Source::Pattern(_) | Source::Assigned(_)) => {
                let text = "Illegal state: Subscription to topics, partitions and pattern are mutually exclusive";
                return Err(RestError::new(ILLEGAL_STATE, text));
            }
        }
        self.source = source;
        Ok(())
    }

    /// Returns the error for a seek in a partition of another member, or of none.
    pub(crate) fn not_assigned(place: &TopicPartition) -> RestError {
        RestError::new(ILLEGAL_STATE, format_args!("Illegal state: No current assignment for partition {place}"))
    }

    /// Goes on at `offset`.
    pub(crate) fn seek(&mut self, place: TopicPartition, offset: i64) {
        self.follow_changes();
        self.move_to(place, offset);
    }

    fn move_to(&mut self, place: TopicPartition, offset: i64) {
        self.notice_new_topic(&place.topic);
        self.consumer.seek(&place, Start::Offset(offset));
        self.forget(&place);
        // A commit may come before the consumer has taken up the new position.
        self.unreturned.insert(place, offset);
        self.failure = None;
    }

    /// Commits the offsets behind all records that were returned.
    pub(crate) async fn commit(&mut self) -> Result<(), RestError> {
        let mut offsets = BTreeMap::new();
        for place in self.consumer.assignment() {
            // A topic that was deleted would hold up the others.
            if !self.notice_new_topic(&place.topic) {
                continue;
            }
            let committed = match (self.unreturned.get(&place), self.consumer.position(&place)) {
                (Some(offset), _) => Committed { offset: *offset, ..Committed::default() },
                (None, Some(position)) => {
                    Committed { offset: position.offset, leader_epoch: position.leader_epoch, ..Committed::default() }
                }
                (None, None) => continue,
            };
            offsets.insert(place, committed);
        }
        Ok(Box::pin(self.consumer.commit_offsets(&offsets)).await?)
    }

    /// Returns the next records as a JSON array.
    pub(crate) async fn read(&mut self, service: &Service, reading: Reading) -> Result<Bytes, RestError> {
        if self.source == Source::Nothing {
            return Err(RestError::new(
                ILLEGAL_STATE,
                "Illegal state: Consumer is not subscribed to any topics or assigned any partitions",
            ));
        }
        self.prepare().await?;
        let mut collected = Collected::default();
        let ended = Box::pin(self.collect(service, reading, &mut collected)).await;
        // No wait follows, so the records leave `unreturned` only if the response is complete.
        self.unreturned = self.rest.iter().map(|(held, next)| (held.place().clone(), *next)).collect_tree();
        self.used = self.host.clock.monotonic();
        match ended {
            Err(error) if collected.is_empty() => return Err(error),
            // A record that cannot be decoded stays in `rest`, and the next read meets it again.
            Err(error) if self.rest.is_none() => self.failure = Some(error),
            Err(_) | Ok(()) => {}
        }
        Ok(collected.finish())
    }

    /// Commits if that is automatic, and leaves the group.
    pub(super) async fn close(mut self) {
        self.commit_if_automatic().await;
        self.revoked = None;
        drop(self.consumer.close().await);
    }

    /// Does what is due since the last read.
    async fn prepare(&mut self) -> Result<(), RestError> {
        self.consumer.progress();
        self.follow_changes();
        if self.revoked.is_some() || self.automatic.is_some_and(|(due, _)| due <= self.host.clock.monotonic()) {
            self.commit_if_automatic().await;
        }
        let leaving = self.revoked.take().map(|revoked| revoked.partitions().clone()).unwrap_or_default();
        let assigned = self.consumer.assignment();
        for place in self.unreturned.keys().cloned().collect::<Vec<_>>() {
            self.notice_new_topic(&place.topic);
        }
        for (place, offset) in self.unreturned.clone() {
            let is_next = self.rest.as_ref().is_some_and(|(held, next)| *held.place() == place && *next == offset);
            let is_there = self.consumer.position(&place).is_some_and(|position| position.offset == offset);
            if leaving.contains(&place) || !assigned.contains(&place) {
                self.forget(&place);
            } else if !is_next && !is_there {
                // A read was dropped before its response, with its connection.
                self.move_to(place, offset);
            }
        }
        self.failure.take().map_or(Ok(()), Err)
    }

    async fn collect(
        &mut self,
        service: &Service,
        reading: Reading,
        collected: &mut Collected,
    ) -> Result<(), RestError> {
        let begun = self.host.clock.monotonic();
        while self.take_rest(service, reading, collected).await? {
            let wait = match collected.is_empty() {
                true => reading.wait.max(reading.first_wait),
                false if collected.bytes >= reading.bytes_min => Duration::ZERO,
                false => reading.wait,
            };
            let left = wait.saturating_sub(self.host.clock.monotonic().since(begun));
            let Some(event) = self.host.within(left, self.consumer.next_event()).await.transpose()?.flatten() else {
                break;
            };
            self.handle(event);
            if self.revoked.is_some() {
                if !collected.is_empty() {
                    break;
                }
                self.prepare().await?;
            }
        }
        Ok(())
    }

    /// Handles the changes of the assignment since the last request, so that nothing from before a loss is used.
    fn follow_changes(&mut self) {
        while let Some(event) = self.consumer.next_change() {
            self.handle(event);
        }
    }

    fn handle(&mut self, event: Event) {
        match event {
            Event::Records(held) => {
                self.notice_new_topic(&held.place().topic);
                let first = held.records().next().map_or(held.end().offset, |record| record.offset);
                self.unreturned.entry(held.place().clone()).or_insert(first);
                self.rest = Some((held, first));
            }
            Event::Revoked(revoked) => self.revoked = Some(revoked),
            Event::Lost(places) => {
                // The revocation has ended with the loss, and its partitions may be back already.
                self.revoked = None;
                places.iter().for_each(|place| self.forget(place));
            }
            Event::Assigned(_) => {}
        }
    }

    /// Moves records from `rest` into the response. Returns whether there is room for more.
    async fn take_rest(
        &mut self,
        service: &Service,
        reading: Reading,
        collected: &mut Collected,
    ) -> Result<bool, RestError> {
        let Some((held, next)) = &mut self.rest else { return Ok(true) };
        let from = *next;
        for record in held.records().filter(|record| record.offset >= from) {
            let bytes = record.key.map_or(0, <[u8]>::len) + record.value.map_or(0, <[u8]>::len);
            // The first record is returned whatever its size, or no read would ever get past it.
            let is_full = collected.bytes + bytes > reading.bytes_max && !collected.is_empty();
            if is_full || !collected.add(service, reading.format, &record).await? {
                return Ok(false);
            }
            collected.bytes += bytes;
            *next = record.offset + 1;
        }
        self.rest.take().into_iter().for_each(|(held, _)| held.done());
        Ok(true)
    }

    /// Drops what was taken of a partition that has moved or left.
    fn forget(&mut self, place: &TopicPartition) {
        self.unreturned.remove(place);
        self.rest.take_if(|(held, _)| held.place() == place).into_iter().for_each(|(held, _)| held.done());
    }

    /// Drops what was taken of an earlier topic of this name, whose offsets mean nothing in the new one. Returns whether the
    /// topic exists.
    fn notice_new_topic(&mut self, topic: &str) -> bool {
        let Some(id) = self.consumer.topic_id(topic) else { return false };
        if self.topic_ids.insert(topic.to_owned(), id).is_some_and(|known| known != id) {
            let gone: Vec<_> = self.unreturned.keys().filter(|place| place.topic == topic).cloned().collect();
            gone.iter().for_each(|place| self.forget(place));
        }
        true
    }

    async fn commit_if_automatic(&mut self) {
        let Some((due, interval)) = &mut self.automatic else { return };
        *due = self.host.clock.monotonic() + *interval;
        if let Err(error) = self.commit().await {
            tracing::warn!(
                group = self.group,
                error = error.message,
                "a consumer instance could not commit; its records may be read again"
            );
        }
    }

    /// Replaces the consumer, because only a new one can take a pattern or give up its subscription.
    async fn restart(&mut self, pattern: Option<&str>) -> Result<(), RestError> {
        self.commit_if_automatic().await;
        let new = start(&self.user.client, &self.group, &self.settings, pattern).await?;
        let old = std::mem::replace(&mut self.consumer, new);
        (self.unreturned, self.rest, self.revoked, self.failure) = (BTreeMap::new(), None, None, None);
        drop(Box::pin(old.close()).await);
        Ok(())
    }
}

async fn start(
    client: &Client,
    group: &str,
    settings: &BTreeMap<String, String>,
    pattern: Option<&str>,
) -> Result<Consumer, RestError> {
    let builder = settings.iter().fold(client.consumer(group), |builder, (name, value)| builder.set(name, value));
    let builder = pattern.into_iter().fold(builder.manual_commit(), |builder, pattern| builder.pattern(pattern));
    builder
        .start()
        .await
        .map_err(|error| RestError::new(BAD_CONSUMER, format_args!("Invalid consumer configuration: {error}")))
}
