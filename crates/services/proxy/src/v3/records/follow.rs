//! Follows a topic as server-sent events.
//!
//! The id of each event has the offset behind the last record that was sent or passed over, for every partition. A
//! stream that begins with `Last-Event-ID` reads exactly from there, so no record is missing and none comes twice. If
//! those records are gone, the stream fails instead of skipping them.

use super::positions::Positions;
use crate::error::{GONE, KAFKA_ERROR, NO_LOGIN, RETRIABLE, RestError};
use crate::request::{Answer, Call, Outcome};
use crate::state::Service;
use ottla_client::admin::{LogOffsets, TopicDescription};
use ottla_client::{At, Batch, ConsumeError, Consumer, Topic, TopicPartition};
use ottla_host::Monotonic;
use ottla_net::http::{Sink, events};
use ottla_search::{Matcher, Query, Start};
use ottla_web::login::User;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// With more partitions, an id may not fit into the head of a request.
const PARTITIONS_MAX: usize = 1000;
/// Least time between two events that only report progress.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);
/// Time between two looks for new partitions.
const GROWTH_INTERVAL: Duration = Duration::from_secs(10);

struct Follower {
    service: Arc<Service>,
    user: Arc<User>,
    query: Query,
    matcher: Arc<Matcher>,
    positions: Positions,
    /// Whether the client lacks the current positions.
    has_moved: bool,
    /// When the client was last sent its positions.
    reported: Monotonic,
}

pub(super) async fn follow(call: &Call, query: Query) -> Outcome {
    let (service, user) = (call.service.clone(), call.user.clone());
    let topic = call.admin().describe(Topic::named(&query.topic)).await?;
    let (matcher, positions, reported) =
        (service.searches.matcher(&query)?, Positions::new(topic.id), service.host.clock.monotonic());
    let mut follower = Follower { service, user, query, matcher, positions, has_moved: true, reported };
    let at = match (call.header("last-event-id").filter(|id| !id.is_empty()), follower.query.start) {
        (Some(id), _) => follower.resume(id, &topic).await.map(|()| At::Earliest)?,
        (None, Start::Newest) => At::Latest,
        (None, Start::Oldest) => At::Earliest,
        (None, Start::Time(time)) => At::Time(time),
        (None, Start::Offset(offset)) => At::Offset(offset),
    };
    follower.add_partitions(&topic, at).await?;
    let logged_out = call.logged_out();
    Ok(Answer::Raw(events(move |sink| async move {
        let error = tokio::select! {
            biased;
            () = logged_out => RestError::new(NO_LOGIN, "The login no longer holds."),
            Err(error) = Box::pin(follower.run(&sink)) => error,
        };
        sink.event(None, Some("failure"), &error.to_json().to_string()).await;
        Ok(())
    })))
}

impl Follower {
    /// Takes over the positions of an earlier stream.
    async fn resume(&mut self, id: &str, topic: &TopicDescription) -> Result<(), RestError> {
        self.positions =
            Positions::parse(id).ok_or_else(|| RestError::bad("Last-Event-ID is not the id of an event."))?;
        self.check_identity(topic)?;
        let partitions: Vec<i32> = self.positions.all().map(|(partition, _)| partition).collect();
        if partitions.last().is_some_and(|last| topic.partitions.iter().all(|known| known.partition != *last)) {
            return Err(RestError::bad("Last-Event-ID has a partition that the topic lacks."));
        }
        // A browser gives up after an error status. The reader waits for leaders, and notices deleted records too.
        let firsts = match self.offsets(&partitions, At::Earliest).await {
            Err(error) if error.code == RETRIABLE => BTreeMap::new(),
            firsts => firsts?,
        };
        for (partition, first) in firsts {
            if let Some(offset) = self.positions.get(partition).filter(|offset| *offset < first) {
                return Err(gone(&self.place(partition), offset));
            }
        }
        Ok(())
    }

    /// Follows the partitions of the query that have no position yet, from `at` or the nearest offset that exists.
    async fn add_partitions(&mut self, topic: &TopicDescription, at: At) -> Result<(), RestError> {
        let mut new = self.query.partitions(i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX))?;
        if new.len() > PARTITIONS_MAX {
            return Err(RestError::bad(format_args!(
                "A stream follows at most {PARTITIONS_MAX} partitions. Name a partition or a key."
            )));
        }
        new.retain(|partition| self.positions.get(*partition).is_none());
        if new.is_empty() {
            return Ok(());
        }
        // The ends come first. A record that arrives meanwhile then lies behind the position, even if no time matches.
        let ends = self.offsets(&new, At::Latest).await?;
        let (firsts, chosen) = (self.offsets(&new, At::Earliest).await?, self.offsets(&new, at).await?);
        for (partition, end) in ends {
            let offset = chosen.get(&partition).map_or(end, |offset| end.min(*offset));
            self.positions.set(partition, offset.max(firsts.get(&partition).copied().unwrap_or(0)));
        }
        self.has_moved = true;
        Ok(())
    }

    /// Sends events until something fails.
    async fn run(&mut self, sink: &Sink) -> Result<(), RestError> {
        let isolation = if self.query.is_committed { "read_committed" } else { "read_uncommitted" };
        let reader = self.user.client.reader().set("isolation.level", isolation).set("auto.offset.reset", "none");
        let mut reader = reader.start().await.map_err(|error| RestError::new(KAFKA_ERROR, error))?;
        let host = self.service.host.clone();
        // The first event has the positions, so that a client without any record can continue too.
        self.report(sink).await;
        loop {
            self.assign(&mut reader);
            let next_look = host.clock.monotonic() + GROWTH_INTERVAL;
            while host.clock.monotonic() < next_look {
                match host.within(PROGRESS_INTERVAL, reader.next_batch()).await {
                    Some(Ok(Some(batch))) => self.send(batch, sink).await,
                    Some(Ok(None)) => return Err(ConsumeError::Closed.into()),
                    Some(Err(ConsumeError::OutOfRange { place, offset })) => return Err(gone(&place, offset)),
                    Some(Err(error)) => return Err(error.into()),
                    None => {}
                }
                if self.has_moved && host.clock.monotonic() >= self.reported + PROGRESS_INTERVAL {
                    self.report(sink).await;
                }
            }
            Box::pin(self.look_for_partitions()).await?;
        }
    }

    async fn look_for_partitions(&mut self) -> Result<(), RestError> {
        let admin = self.user.client.admin();
        // The reader waits for brokers that are away, so only a refusal ends the stream.
        let topic =
            match self.service.host.within(GROWTH_INTERVAL, admin.describe(Topic::named(&self.query.topic))).await {
                Some(Ok(topic)) => topic,
                Some(Err(error)) if error.code().is_some() => return Err(error.into()),
                Some(Err(_)) | None => return Ok(()),
            };
        self.check_identity(&topic)?;
        self.add_partitions(&topic, At::Earliest).await
    }

    fn assign(&self, reader: &mut Consumer) {
        let assigned = reader.assignment();
        for (place, offset) in self.positions.all().map(|(partition, offset)| (self.place(partition), offset)) {
            if !assigned.contains(&place) {
                reader.assign(&[place].into(), ottla_client::Start::Offset(offset));
            }
        }
    }

    async fn send(&mut self, batch: &Batch, sink: &Sink) {
        for hit in Box::pin(self.service.searches.sift(&self.matcher, batch)).await {
            self.positions.set(hit.partition, hit.offset + 1);
            sink.event(Some(&self.positions.to_string()), None, &hit.to_json()).await;
            (self.has_moved, self.reported) = (false, self.service.host.clock.monotonic());
        }
        self.has_moved |= self.positions.get(batch.partition()) != Some(batch.end().offset);
        self.positions.set(batch.partition(), batch.end().offset);
    }

    async fn report(&mut self, sink: &Sink) {
        sink.event(Some(&self.positions.to_string()), Some("position"), "{}").await;
        (self.has_moved, self.reported) = (false, self.service.host.clock.monotonic());
    }

    fn check_identity(&self, topic: &TopicDescription) -> Result<(), RestError> {
        if self.positions.topic == Positions::new(topic.id).topic {
            return Ok(());
        }
        Err(RestError::new(
            GONE,
            format_args!("The event id belongs to another topic, or {} was deleted and created again.", topic.name),
        ))
    }

    /// Returns the offsets that exist at `at`.
    async fn offsets(&self, partitions: &[i32], at: At) -> Result<BTreeMap<i32, i64>, RestError> {
        let asked = LogOffsets::of(partitions.iter().map(|partition| self.place(*partition)), at);
        let asked = if self.query.is_committed { asked.committed() } else { asked };
        let mut offsets = BTreeMap::new();
        for (place, found) in Box::pin(self.user.client.admin().describe(asked)).await? {
            offsets.extend(found?.map(|found| (place.partition, found.offset)));
        }
        Ok(offsets)
    }

    fn place(&self, partition: i32) -> TopicPartition {
        TopicPartition::new(&self.query.topic, partition)
    }
}

fn gone(place: &TopicPartition, offset: i64) -> RestError {
    RestError::new(
        GONE,
        format_args!("{place} no longer has the records from offset {offset} on. Begin anew without Last-Event-ID."),
    )
}
