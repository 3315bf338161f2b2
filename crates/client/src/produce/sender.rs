//! The task that sends a producer's batches: it takes them from the buffer, groups them by leader and reads the answers.
//!
//! Records of a partition leave in their order: this task alone takes batches from the buffer, [`Sequences`] decides which
//! one is next, and a connection sends requests in the order in which they were made.

use super::buffer::{Buffer, Gathered, PlaceId};
use super::error::SendError;
use super::identify;
use super::node::{Event, Flight, Node, Sent};
use super::request::{self, Outcome, announce};
use super::scope::Name;
use super::sequences::{BatchId, Expired, Refusal, Rules, Sequences};
use super::split;
use super::ticket::{Ticket, Written};
use crate::client::Client;
use crate::cluster::{Cluster, Metadata, RequestError};
use crate::connection::{CallError, Reply};
use crate::partition::TopicPartition;
use bytes::Bytes;
use ottla_host::planted::{Bug, active};
use ottla_host::{BoxFuture, CollectTree, Monotonic};
use ottla_messages::produce::ProduceApi;
use ottla_wire::ErrorCode;
use ottla_wire::batch::renumber;
use ottla_wire::ids::{BrokerId, ProducerEpoch, ProducerId, Uuid};
use std::collections::{BTreeMap, BTreeSet};
use std::future::poll_fn;
use std::ops::Range;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

/// Longest time without a look around.
const REST_MAX: Duration = Duration::from_secs(60);

/// Pause after the cluster has refused a producer id.
const RENEWAL_PAUSE: Duration = Duration::from_secs(1);

/// Sends the batches of one producer.
pub(super) struct Sender {
    /// Keeps metadata fresh until the last record has ended.
    _client: Client,
    cluster: Arc<Cluster>,
    buffer: Arc<Buffer>,
    identity: Identity,
    image: Arc<Metadata>,
    /// One for each place of the buffer.
    lines: Vec<Line>,
    /// Places with batches.
    active: BTreeSet<PlaceId>,
    nodes: BTreeMap<BrokerId, Node>,
    /// Place after which the next request begins, so that each partition has its turn.
    turn: PlaceId,
    /// A new producer id on its way, because a partition has used up the epochs of the old one.
    renewal: Option<BoxFuture<'static, Result<Identity, RequestError>>>,
    /// Partitions that the coordinator of the transaction does not know, and those that it is told of.
    unknown: BTreeSet<Name>,
    announcement: Option<BoxFuture<'static, ()>>,
    /// Partitions that the announcement names.
    announced: BTreeSet<Name>,
}

/// Producer id and epoch.
pub(crate) type Identity = (ProducerId, ProducerEpoch);

/// What is on its way to one partition.
struct Line {
    topic: Arc<str>,
    partition: i32,
    /// The topic that `sequences` belong to, zero if its id is not known.
    topic_id: Uuid,
    leader: Option<BrokerId>,
    sequences: Sequences<Load>,
    /// What went wrong last.
    trouble: Option<Arc<str>>,
}

/// A batch as it is sent, with the records of its ticket that it holds.
pub(super) struct Load {
    /// Shared with the socket until the request has left.
    pub(super) bytes: Bytes,
    pub(super) ticket: Arc<Ticket>,
    pub(super) records: Range<u32>,
    pub(super) number: u64,
}

impl Sender {
    pub(super) fn new(client: Client, buffer: Arc<Buffer>, identity: Identity) -> Sender {
        let cluster = client.cluster().clone();
        Sender {
            _client: client,
            image: cluster.metadata(),
            cluster,
            buffer,
            identity,
            lines: Vec::new(),
            active: BTreeSet::new(),
            nodes: BTreeMap::new(),
            turn: PlaceId(0),
            renewal: None,
            unknown: BTreeSet::new(),
            announcement: None,
            announced: BTreeSet::new(),
        }
    }

    /// Runs until the producer is closed and every record has ended.
    pub(super) fn run(mut self) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            loop {
                self.welcome();
                let now = self.cluster.now();
                self.expire(now);
                self.buffer.spares.lock().expire(now);
                self.give_up_transaction();
                self.send(now);
                self.renew();
                self.announce();
                if self.buffer.is_over() {
                    return;
                }
                let until = self.next_event(now);
                let events = self.wait(until).await;
                events.into_iter().for_each(|event| self.take(event));
            }
        })
    }

    /// Makes lines for partitions that have got their first batches.
    fn welcome(&mut self) {
        for place in self.buffer.filled() {
            self.active.insert(place);
            while self.lines.len() <= place.0 {
                let at = PlaceId(self.lines.len());
                let (topic, partition) = self.buffer.name(at);
                let options = &self.buffer.options;
                let rules = Rules {
                    is_numbered: options.is_idempotent,
                    restarts: self.buffer.scope.is_none(),
                    retries: options.retries,
                    in_flight_max: options.in_flight_max,
                };
                let leader = self.image.leader(&topic, partition).map(|(leader, _)| leader);
                self.buffer.set_leader(at, leader.is_some(), self.is_near(leader));
                let topic_id = self.topic_id(&topic);
                let sequences = Sequences::new(rules, self.identity);
                self.lines.push(Line { topic, partition, topic_id, leader, sequences, trouble: None });
            }
        }
    }

    fn topic_id(&self, topic: &str) -> Uuid {
        self.image.topic(topic).map_or(Uuid::ZERO, |topic| topic.id)
    }

    /// Whether a leader is in the preferred rack.
    fn is_near(&self, leader: Option<BrokerId>) -> bool {
        let node = leader.and_then(|leader| self.image.brokers.get(&leader));
        self.buffer
            .options
            .rack
            .as_deref()
            .is_some_and(|rack| node.is_some_and(|node| node.rack.as_deref() == Some(rack)))
    }

    /// Ends batches whose time is over.
    fn expire(&mut self, now: Monotonic) {
        for place in self.active.clone() {
            while let Some(gathered) = self.buffer.take_overdue(place, now) {
                self.push(place, gathered);
            }
            for Expired { load, may_be_written } in self.lines[place.0].sequences.expire(now) {
                let line = &self.lines[place.0];
                let no_leader = || line.leader.is_none().then(|| "the partition has no leader".into());
                let reason = line.trouble.clone().or_else(no_leader);
                let name = TopicPartition::new(&*line.topic, line.partition);
                self.end(place, load, Err(SendError::TimedOut { place: name, may_be_written, reason }));
            }
            let line = &self.lines[place.0];
            if line.sequences.is_empty() && self.buffer.next_event(place, now).is_none() {
                self.active.remove(&place);
            }
        }
    }

    /// Ends all batches of a transaction that has to be aborted. Those on their way are awaited, so that none arrives after
    /// the end of the transaction. An announcement is awaited, too: if it came to the coordinator after the end, it would begin a
    /// transaction that nobody ends.
    fn give_up_transaction(&mut self) {
        if self.announcement.is_some() || !self.buffer.scope.as_ref().is_some_and(|scope| scope.has_failed()) {
            return;
        }
        self.unknown.clear();
        for place in self.active.clone() {
            while let Some(gathered) = self.buffer.take_any(place) {
                self.push(place, gathered);
            }
            for Expired { load, .. } in self.lines[place.0].sequences.clear_waiting() {
                self.end(place, load, Err(SendError::Aborted));
            }
        }
    }

    /// Whether batches of a partition may leave: its numbers are those of the transaction, and the coordinator knows of it.
    fn may_send(&mut self, place: PlaceId) -> bool {
        let Some(scope) = &self.buffer.scope else { return true };
        let line = &mut self.lines[place.0];
        let identity = scope.identity();
        if line.sequences.producer() != identity {
            // An answer on its way still belongs to the old numbers.
            if line.sequences.in_flight() > 0 {
                return false;
            }
            line.sequences.identify(identity);
        }
        let name = (line.topic.clone(), line.partition);
        let may_send = scope.admits(&name);
        // Each partition is announced once. Then none is on its way any more when all records are written.
        if !may_send && !self.announced.contains(&name) {
            self.unknown.insert(name);
        }
        may_send
    }

    /// Announces partitions to the coordinator, which the first version of transactions asks for.
    fn announce(&mut self) {
        if let Some(scope) = &self.buffer.scope
            && self.announcement.is_none()
            && !self.unknown.is_empty()
        {
            let partitions = std::mem::take(&mut self.unknown);
            self.announced = partitions.clone();
            let (cluster, scope) = (self.cluster.clone(), scope.clone());
            self.announcement = Some(Box::pin(async move { announce(&cluster, &scope, partitions).await }));
        }
    }

    /// Moves a batch from the buffer to the line of its partition.
    fn push(&mut self, place: PlaceId, gathered: Gathered) {
        let Gathered { builder, ticket, number, since, .. } = gathered;
        let count = builder.count();
        let records = 0..count.unsigned_abs();
        ticket.seal(records.end);
        let bytes = self.buffer.finish(builder, self.cluster.now()).into();
        let load = Load { bytes, ticket, records, number };
        self.lines[place.0].sequences.push(count, since + self.buffer.options.delivery, load);
    }

    /// Sends what can be sent.
    fn send(&mut self, now: Monotonic) {
        let leaders: BTreeSet<BrokerId> =
            self.active.iter().filter_map(|place| self.lines[place.0].leader).collect_tree();
        if self.active.iter().any(|place| self.lines[place.0].leader.is_none()) {
            self.cluster.refresh();
        }
        for leader in leaders {
            let node = self.nodes.entry(leader).or_insert_with(|| Node::new(leader));
            node.connect(&self.cluster);
            while self.nodes[&leader].has_room(self.buffer.options.in_flight_max) {
                let batches = self.gather(leader, now);
                if batches.is_empty() {
                    break;
                }
                self.send_to(leader, batches);
            }
        }
    }

    /// Takes one batch of each partition that a broker leads, as many as a request holds.
    fn gather(&mut self, leader: BrokerId, now: Monotonic) -> Vec<(PlaceId, BatchId)> {
        let is_led = |place: &PlaceId| self.lines[place.0].leader == Some(leader);
        let (before, after): (Vec<PlaceId>, Vec<PlaceId>) =
            self.active.iter().copied().filter(is_led).partition(|place| *place <= self.turn);
        let (mut batches, mut bytes) = (Vec::new(), 0);
        for place in after.into_iter().chain(before) {
            if !self.has_batches(place, now) || !self.may_send(place) {
                continue;
            }
            let sequences = &self.lines[place.0].sequences;
            if !sequences.has_waiting()
                && sequences.has_room()
                && let Some(gathered) = self.buffer.take(place, sequences.in_flight() == 0, now)
            {
                self.push(place, gathered);
            }
            let sequences = &mut self.lines[place.0].sequences;
            let next = sequences.next_load(now).map_or(0, |load| load.bytes.len());
            if next == 0 || bytes > 0 && bytes + next > self.buffer.options.request_bytes_max {
                continue;
            }
            if let Some((id, stamp, load)) = sequences.send(now) {
                if let Some(stamp) = stamp {
                    // This copies the batch only if the socket of an earlier try still holds it.
                    let mut batch = Vec::from(std::mem::take(&mut load.bytes));
                    renumber(&mut batch, stamp);
                    load.bytes = batch.into();
                }
                bytes += next;
                batches.push((place, id));
                self.turn = place;
            }
        }
        batches
    }

    fn has_batches(&self, place: PlaceId, now: Monotonic) -> bool {
        self.lines[place.0].sequences.has_waiting() || self.buffer.next_event(place, now).is_some()
    }

    fn send_to(&mut self, leader: BrokerId, batches: Vec<(PlaceId, BatchId)>) {
        let Some(node) = self.nodes.get_mut(&leader) else { return };
        let scope = self.buffer.scope.as_ref();
        let parts = batches.iter().filter_map(|(place, id)| {
            let line = &self.lines[place.0];
            let load = line.sequences.load(*id)?;
            Some(request::Part {
                topic: &line.topic,
                topic_id: line.topic_id,
                partition: line.partition,
                batch: &load.bytes,
            })
        });
        let request = request::produce(parts, &self.buffer.options, scope.map(|scope| &*scope.id));
        let deadline = self.cluster.now() + self.buffer.options.answer_within;
        let is_first = scope.is_some_and(|scope| !scope.is_second);
        node.send(&request, batches, is_first, deadline);
    }

    /// Gets another producer id if a partition needs one.
    fn renew(&mut self) {
        if self.renewal.is_none() && self.active.iter().any(|place| self.lines[place.0].sequences.needs_id()) {
            let cluster = self.cluster.clone();
            self.renewal = Some(Box::pin(async move { identify(&cluster).await }));
        }
    }

    fn renewed(&mut self, identity: Result<Identity, RequestError>) {
        self.renewal = None;
        match identity {
            Ok(identity) => {
                self.identity = identity;
                let in_need = self.lines.iter_mut().filter(|line| line.sequences.needs_id());
                in_need.for_each(|line| line.sequences.identify(identity));
            }
            Err(error) => {
                tracing::warn!(%error, "no new producer id, so that some partitions wait for one");
                let cluster = self.cluster.clone();
                self.renewal = Some(Box::pin(async move {
                    cluster.sleep(RENEWAL_PAUSE).await;
                    identify(&cluster).await
                }));
            }
        }
    }

    /// Returns when there is something to do even if nothing happens.
    fn next_event(&self, now: Monotonic) -> Monotonic {
        let of_place = |place: &PlaceId| {
            let gathered = self.buffer.next_event(*place, now);
            gathered.into_iter().chain(self.lines[place.0].sequences.next_event(now)).min()
        };
        let next = self.active.iter().filter_map(of_place).min();
        next.unwrap_or(now + REST_MAX).min(now + REST_MAX)
    }

    /// Waits until something happens, at latest until `until`.
    async fn wait(&mut self, until: Monotonic) -> Vec<Event> {
        let cluster = &self.cluster;
        let rest = || cluster.host().tasks.sleep_until(cluster.now() + cluster.pause_after(1));
        let mut late: BoxFuture<'static, ()> = cluster.host().tasks.sleep_until(until);
        let mut work = pin!(self.buffer.work.notified());
        let mut newer = pin!(cluster.newer_than(self.image.version));
        let (nodes, renewal) = (&mut self.nodes, &mut self.renewal);
        let (announcement, announced) = (&mut self.announcement, &mut self.announced);
        poll_fn(|cx| {
            let mut events = Vec::new();
            if let Some(Poll::Ready(identity)) = renewal.as_mut().map(|renewal| renewal.as_mut().poll(cx)) {
                events.push(Event::Identified(identity));
            }
            if announcement.as_mut().is_some_and(|announcement| announcement.as_mut().poll(cx).is_ready()) {
                *announcement = None;
                announced.clear();
                events.push(Event::Ready);
            }
            nodes.values_mut().for_each(|node| node.poll(cx, rest, &mut events));
            if let Poll::Ready(image) = newer.as_mut().poll(cx) {
                events.push(Event::Metadata(image));
            }
            let is_time = work.as_mut().poll(cx).is_ready() | late.as_mut().poll(cx).is_ready();
            if is_time || !events.is_empty() { Poll::Ready(events) } else { Poll::Pending }
        })
        .await
    }

    fn take(&mut self, event: Event) {
        match event {
            Event::Ready => {}
            Event::Identified(identity) => self.renewed(identity),
            Event::Metadata(image) => self.adopt(image),
            Event::Unreachable(leader, error) => {
                let trouble: Arc<str> = error.to_string().into();
                let of_leader = self.lines.iter_mut().filter(|line| line.leader == Some(leader));
                of_leader.for_each(|line| line.trouble = Some(trouble.clone()));
                self.cluster.refresh();
            }
            Event::Ended(Flight { batches, .. }, sent) => self.ended(batches, &sent),
        }
    }

    fn adopt(&mut self, image: Arc<Metadata>) {
        self.image = image;
        self.buffer.refresh(|topic| self.image.topic(topic).map(|topic| topic.partitions.len()));
        for place in (0..self.lines.len()).map(PlaceId) {
            let line = &self.lines[place.0];
            let leader = self.image.leader(&line.topic, line.partition).map(|(leader, _)| leader);
            let (topic_id, is_near) = (self.topic_id(&line.topic), self.is_near(leader));
            self.buffer.set_leader(place, leader.is_some(), is_near);
            let line = &mut self.lines[place.0];
            if line.leader != leader {
                line.sequences.end_pauses();
            }
            line.leader = leader;
            if topic_id.is_zero() || topic_id == line.topic_id {
                continue;
            }
            if !line.topic_id.is_zero() {
                // The log of a topic that was created again has none of the records before.
                line.sequences.begin_anew();
            }
            line.topic_id = topic_id;
        }
        let brokers = &self.image.brokers;
        self.nodes.retain(|id, node| brokers.contains_key(id) || !node.is_idle());
    }

    /// A request has ended: with an answer, without one, or unsent.
    fn ended(&mut self, batches: Vec<(PlaceId, BatchId)>, sent: &Sent) {
        match sent {
            Sent::Answered(reply) => self.read(batches, reply),
            Sent::Gone => batches.into_iter().for_each(|(place, id)| self.written(place, id, Written::default())),
            Sent::Failed { error, has_left } => {
                if let CallError::TimedOut { peer, .. } = error {
                    self.cluster.has_been_silent(peer);
                }
                self.cluster.refresh();
                let trouble: Arc<str> = error.to_string().into();
                batches.into_iter().for_each(|(place, id)| self.lost(place, id, *has_left, &trouble));
            }
        }
    }

    /// Takes in what an answer says of each batch.
    fn read(&mut self, batches: Vec<(PlaceId, BatchId)>, reply: &Reply<ProduceApi>) {
        let mut outcomes = match reply.body() {
            Ok(response) => request::outcomes(&response),
            Err(error) => {
                tracing::warn!(%error, "an answer to Produce cannot be read, so that its batches are sent again");
                Vec::new()
            }
        };
        for (place, id) in batches {
            let line = &self.lines[place.0];
            let at = outcomes.iter().position(|outcome| outcome.is_of(&line.topic, line.topic_id, line.partition));
            match at.map(|at| outcomes.swap_remove(at)) {
                Some(outcome) => self.answered(place, id, outcome),
                None => self.lost(place, id, true, &"the broker's answer leaves the partition out".into()),
            }
        }
    }

    /// Returns when a failed batch is sent again. The pause doubles with each of its tries.
    fn retry_at(&self, place: PlaceId, id: BatchId) -> Monotonic {
        self.cluster.now() + self.cluster.pause_after(self.lines[place.0].sequences.tries(id))
    }

    /// A batch has got no answer. It may have been written if it has left.
    fn lost(&mut self, place: PlaceId, id: BatchId, has_left: bool, trouble: &Arc<str>) {
        let again = self.retry_at(place, id);
        let line = &mut self.lines[place.0];
        line.trouble = Some(trouble.clone());
        if !has_left {
            return line.sequences.unsent(id, again);
        }
        if active(Bug::GuessedAcknowledgement) {
            return self.written(place, id, Written::default());
        }
        let refusal = line.sequences.lost(id, again);
        let name = TopicPartition::new(&*line.topic, line.partition);
        let error = SendError::TimedOut { place: name, may_be_written: true, reason: Some(trouble.clone()) };
        self.refused(place, id, refusal, error);
    }

    fn answered(&mut self, place: PlaceId, id: BatchId, outcome: Outcome) {
        let Outcome { code, written, message, .. } = outcome;
        match code {
            ErrorCode::NONE => return self.written(place, id, written),
            // The broker has it from a try whose answer was lost, and does not know its offset any more.
            ErrorCode::DUPLICATE_SEQUENCE_NUMBER => return self.written(place, id, Written::default()),
            _ => {}
        }
        let again = self.retry_at(place, id);
        if request::is_moved(code) {
            self.cluster.refresh();
        }
        let line = &mut self.lines[place.0];
        let name = TopicPartition::new(&*line.topic, line.partition);
        let error = SendError::Refused { place: name, code, message };
        line.trouble = Some(error.to_string().into());
        let refusal = line.sequences.refused(id, code, again);
        self.refused(place, id, refusal, error);
    }

    fn written(&mut self, place: PlaceId, id: BatchId, written: Written) {
        let line = &mut self.lines[place.0];
        line.trouble = None;
        if let Some(load) = line.sequences.written(id) {
            self.end(place, load, Ok(written));
        }
    }

    fn refused(&mut self, place: PlaceId, id: BatchId, refusal: Refusal<Load>, error: SendError) {
        match refusal {
            Refusal::Again | Refusal::Forgotten => {}
            Refusal::Failed(load) => self.end(place, load, Err(error)),
            Refusal::Split => {
                let options = &self.buffer.options;
                let sequences = &mut self.lines[place.0].sequences;
                if let Some(load) = sequences.load(id) {
                    self.buffer.shrink(place, load.bytes.len());
                    let parts = split::split(load, options.batch_size, options.compression);
                    sequences.split(id, parts);
                }
            }
        }
    }

    /// Tells those who wait for a batch how it has ended.
    fn end(&self, place: PlaceId, load: Load, end: Result<Written, SendError>) {
        if let Err(error) = &end {
            self.buffer.failed(error);
        }
        if load.ticket.end(load.records, self.cluster.now(), end) {
            self.buffer.release(place, load.number);
        }
        if load.bytes.is_unique() {
            self.buffer.spares.lock().keep(load.bytes.into(), self.cluster.now());
        }
    }
}
