//! Records that the application owns one by one, as a `Stream`.

use crate::consume::consumer::Consumer;
use crate::consume::consumer::event::{Event, Held, Revocation};
use crate::consume::error::ConsumeError;
use crate::consume::fetch::batch::{Batch, Cursor, Record};
use crate::consume::positions::Ticket;
use crate::consume::positions::start::Position;
use crate::consume::shared::Shared;
use crate::data::{DataError, Decode};
use crate::group::Partitions;
use crate::partition::TopicPartition;
use futures_core::Stream;
use ottla_host::{BoxFuture, CollectTree};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

/// Unfinished records of a partition from which on no more of it come.
const UNFINISHED_MAX: usize = 10_000;

impl Consumer {
    /// Returns a stream of owned records, for combinators such as `buffer_unordered`. A record is finished by
    /// [`OwnedRecord::done`], in any order: commits go up to the first unfinished one of a partition. The stream ends with the
    /// future given to `until`.
    ///
    /// Up to 10,000 records of a partition may be unfinished; more come when some are done. Those that are unfinished when the
    /// stream is dropped come again.
    ///
    /// ```no_run
    /// # async fn doc(client: ottla_client::Client) -> Result<(), Box<dyn std::error::Error>> {
    /// let mut consumer = client.consumer("readers").topics(["greetings"]).start().await?;
    /// let mut records = consumer.stream();
    /// while let Some(record) = records.next().await.transpose()? {
    ///     println!("{}", record.value::<&str>()?);
    ///     record.done();
    /// }
    /// # Ok(()) }
    /// ```
    pub fn stream(&mut self) -> RecordStream<'_> {
        let unfinished = Arc::new(Unfinished { shared: self.shared().clone(), state: Mutex::default() });
        RecordStream { consumer: Some(self), next: None, current: None, unfinished, is_over: false }
    }
}

/// The records of a consumer one by one.
#[must_use = "a stream does nothing unless it is polled"]
pub struct RecordStream<'c> {
    /// None while `next` has it.
    consumer: Option<&'c mut Consumer>,
    next: Option<BoxFuture<'c, Waited<'c>>>,
    /// A batch, and the place and number of its next record.
    current: Option<(Arc<Source>, Cursor, usize)>,
    unfinished: Arc<Unfinished>,
    is_over: bool,
}

type Waited<'c> = (&'c mut Consumer, Result<Option<Event>, ConsumeError>);

async fn wait(consumer: &mut Consumer) -> Waited<'_> {
    let event = consumer.next_event().await;
    (consumer, event)
}

impl<'c> RecordStream<'c> {
    /// Returns the next record, for those who need no combinators.
    pub async fn next(&mut self) -> Option<Result<OwnedRecord, ConsumeError>> {
        poll_fn(|cx| Pin::new(&mut *self).poll_next(cx)).await
    }

    fn take(&mut self) -> Option<OwnedRecord> {
        let (source, cursor, index) = self.current.as_mut()?;
        let record = OwnedRecord { source: source.clone(), cursor: *cursor, index: *index, is_done: false };
        let has_more = source.batch.next(cursor).is_some();
        *index += 1;
        if *index == source.batch.len() {
            self.current = None;
        }
        debug_assert!(has_more, "a batch has as many records as it says");
        Some(record)
    }

    fn take_in(&mut self, event: Event, consumer: &mut Consumer) {
        match event {
            Event::Records(held) => {
                let source = Arc::new(Source::new(held, self.unfinished.clone()));
                let place = source.batch.place();
                if self.unfinished.add(place, source.batch.len()) {
                    consumer.pause(&Partitions::from([place.clone()]));
                }
                self.current = Some((source, Cursor::default(), 0));
            }
            Event::Revoked(revocation) => self.unfinished.revoke(revocation),
            Event::Assigned(_) | Event::Lost(_) => {}
        }
    }
}

impl Stream for RecordStream<'_> {
    type Item = Result<OwnedRecord, ConsumeError>;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let stream = self.get_mut();
        loop {
            if let Some(record) = stream.take() {
                return Poll::Ready(Some(Ok(record)));
            }
            if stream.is_over {
                return Poll::Ready(None);
            }
            if let Some(consumer) = stream.consumer.take() {
                stream.next = Some(Box::pin(wait(consumer)));
            }
            let next = stream.next.as_mut().expect("the consumer is here or there");
            let (consumer, event) = ready!(next.as_mut().poll(cx));
            stream.next = None;
            let event = event.map(|event| match event {
                Some(event) => stream.take_in(event, consumer),
                None => stream.is_over = true,
            });
            stream.consumer = Some(consumer);
            if let Err(error) = event {
                return Poll::Ready(Some(Err(error)));
            }
        }
    }
}

impl Drop for RecordStream<'_> {
    fn drop(&mut self) {
        // What is not handed out yet is unfinished, too.
        self.unfinished.give_back();
    }
}

/// A batch whose records were handed out one by one.
struct Source {
    batch: Batch,
    ticket: Ticket,
    unfinished: Arc<Unfinished>,
    /// Lock order: before that of the consumer's state.
    progress: Mutex<Progress>,
}

struct Progress {
    /// Position behind each record, and whether the record is finished.
    records: Vec<(Position, bool)>,
    /// Records before the first unfinished one.
    first: usize,
}

impl Source {
    fn new(held: Held, unfinished: Arc<Unfinished>) -> Source {
        let (batch, ticket) = held.into_parts();
        let records = batch.records().map(|record| (record.behind(), false)).collect();
        Source { batch, ticket, unfinished, progress: Mutex::new(Progress { records, first: 0 }) }
    }

    fn finish(&self, index: usize) {
        let mut progress = self.progress.lock();
        let Progress { records, first } = &mut *progress;
        records[index].1 = true;
        let before = *first;
        *first += records[before..].iter().take_while(|(_, is_done)| *is_done).count();
        let shared = &self.unfinished.shared;
        // Under the lock, so that two threads report in this order.
        if *first == records.len() {
            shared.finished(self.batch.place(), self.ticket, None);
        } else if *first > before {
            shared.finished(self.batch.place(), self.ticket, Some(records[*first - 1].0));
        }
        drop(progress);
        self.unfinished.remove_one(self.batch.place());
    }
}

/// What the application of a stream has not finished.
struct Unfinished {
    shared: Arc<Shared>,
    /// Lock order: a leaf. Revocations are dropped without it.
    state: Mutex<Counts>,
}

#[derive(Default)]
struct Counts {
    /// Unfinished records of each partition, and whether the partition is paused for them.
    partitions: BTreeMap<TopicPartition, (usize, bool)>,
    /// Partitions that go when all of their records are finished.
    revoked: Vec<Revocation>,
}

impl Counts {
    /// Takes the revocations out that nothing holds back any more.
    fn released(&mut self) -> Vec<Revocation> {
        let partitions = &self.partitions;
        let is_free = |revoked: &Revocation| revoked.partitions().iter().all(|place| !partitions.contains_key(place));
        self.revoked.extract_if(.., |revoked| is_free(revoked)).collect()
    }
}

impl Unfinished {
    /// Counts records. Returns whether the partition has to be paused.
    fn add(&self, place: &TopicPartition, count: usize) -> bool {
        let mut state = self.state.lock();
        let (unfinished, is_paused) = state.partitions.entry(place.clone()).or_default();
        *unfinished += count;
        *is_paused |= *unfinished >= UNFINISHED_MAX;
        *is_paused
    }

    fn remove_one(&self, place: &TopicPartition) {
        let mut state = self.state.lock();
        let Some((unfinished, is_paused)) = state.partitions.get_mut(place) else { return };
        *unfinished -= 1;
        let resumes = *is_paused && *unfinished < UNFINISHED_MAX;
        *is_paused &= !resumes;
        let released = if *unfinished == 0 {
            state.partitions.remove(place);
            state.released()
        } else {
            Vec::new()
        };
        drop(state);
        drop(released);
        if resumes {
            self.shared.resume(&Partitions::from([place.clone()]));
        }
    }

    fn revoke(&self, revocation: Revocation) {
        let mut state = self.state.lock();
        state.revoked.push(revocation);
        let released = state.released();
        drop(state);
        drop(released);
    }

    /// Has unfinished records come again. Their tickets end with that, so that a late `done` changes nothing.
    fn give_back(&self) {
        let Counts { partitions, revoked } = std::mem::take(&mut *self.state.lock());
        let mut state = self.shared.state.lock();
        let finished = state.positions.committable();
        for place in partitions.keys() {
            if let Some(position) = finished.get(place) {
                state.positions.seek_to(place, *position);
            }
        }
        drop(state);
        drop(revoked);
        let paused =
            partitions.into_iter().filter(|(_, (_, is_paused))| *is_paused).map(|(place, _)| place).collect_tree();
        self.shared.resume(&paused);
    }
}

/// A record that may go to another task or thread. Dropping it unfinished ends the consumer with an error, because the group's
/// offset would stay before it for ever.
pub struct OwnedRecord {
    source: Arc<Source>,
    cursor: Cursor,
    index: usize,
    is_done: bool,
}

impl OwnedRecord {
    /// The record.
    #[must_use]
    pub fn get(&self) -> Record<'_> {
        self.source.batch.next(&mut self.cursor.clone()).expect("the batch had a record there")
    }

    /// Decodes the key.
    ///
    /// # Errors
    /// The bytes are not of this format.
    pub fn key<'r, T: Decode<'r>>(&'r self) -> Result<T, DataError> {
        self.get().key()
    }

    /// Decodes the value.
    ///
    /// # Errors
    /// The bytes are not of this format.
    pub fn value<'r, T: Decode<'r>>(&'r self) -> Result<T, DataError> {
        self.get().value()
    }

    /// The record is finished and may be committed.
    pub fn done(mut self) {
        self.is_done = true;
        self.source.finish(self.index);
    }
}

impl std::fmt::Debug for OwnedRecord {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.get().fmt(f)
    }
}

impl Drop for OwnedRecord {
    fn drop(&mut self) {
        if !self.is_done {
            self.source.unfinished.shared.dropped(self.source.batch.place(), self.source.ticket);
        }
    }
}
