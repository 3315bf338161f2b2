//! The producer of tools: the client library's, for one topic, with a listener that is told how each record ended.

use super::settings::Settings;
use crate::connection::Trouble;
use crate::failure::{Failure, While};
use ottla_client::{Client, Delivery, NewRecord, Outcome, Receipt, SendError, TransactionEngine, Wait};
use ottla_wire::batch;
use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// How often a tool that has nothing else to do looks at what has been acknowledged.
const LOOK_EVERY: Duration = Duration::from_millis(50);

/// Where a record was written. The offset is -1 if the broker was not asked for it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Written {
    /// The partition.
    pub(crate) partition: i32,
    /// The offset.
    pub(crate) offset: i64,
    /// Time from the call to the acknowledgement.
    pub(crate) latency: Duration,
}

/// Is told how each record ended, by what was given with it.
pub(crate) type Listener<'l, T> = &'l mut dyn FnMut(T, Result<Written, &Trouble>);

type RawRecord<'a> = NewRecord<'a, Option<&'a [u8]>, Option<&'a [u8]>>;

/// Sends records to one topic.
pub(crate) struct Producer<T> {
    topic: String,
    client: Client,
    writer: Writer,
    /// Records in their order, the ends of which the listener was not told.
    waiting: VecDeque<(T, Delivery)>,
    looked: Instant,
}

/// What takes the records.
enum Writer {
    Plain(ottla_client::Producer),
    /// It always has an open transaction. Brokers learn of one with its first record.
    Transactional(TransactionEngine),
}

impl<T> Producer<T> {
    /// Connects.
    pub(crate) fn start(settings: Settings) -> Result<Producer<T>, Failure> {
        let (topic, client) = settings.connect()?;
        let producer = client.producer().start().wait().map_err(Failure::of)?;
        Ok(Producer::new(topic, client, Writer::Plain(producer)))
    }

    /// Starts a producer of a connected client, whose settings `added` completes.
    pub(crate) fn start_with(client: Client, added: Settings) -> Result<Producer<T>, Failure> {
        let config = added.settings.iter().fold(client.producer(), |config, (name, value)| config.set(name, value));
        let producer = config.start().wait().map_err(Failure::of)?;
        Ok(Producer::new(added.topic, client, Writer::Plain(producer)))
    }

    /// Connects a producer that writes in transactions. [`Producer::commit`] ends each.
    pub(crate) fn start_transactional(settings: Settings, id: &str) -> Result<Producer<T>, Failure> {
        let (topic, client) = settings.connect()?;
        let doing = || format!("start the transactional producer {id}");
        let engine = client.transactional(id).start().wait().during(doing)?.into_engine();
        engine.begin().wait().during(doing)?;
        Ok(Producer::new(topic, client, Writer::Transactional(engine)))
    }

    fn new(topic: String, client: Client, writer: Writer) -> Producer<T> {
        Producer { topic, client, writer, waiting: VecDeque::new(), looked: Instant::now() }
    }

    /// Commits the transaction, if there is one, and begins the next.
    pub(crate) fn commit(&self) -> Result<(), Failure> {
        let Writer::Transactional(engine) = &self.writer else { return Ok(()) };
        match engine.commit().wait().during(|| "commit a transaction".to_owned())? {
            Outcome::Committed => engine.begin().wait().during(|| "begin a transaction".to_owned()),
            Outcome::Aborted(reason) => Err(Failure::new(format!("a transaction was aborted: {reason}"))),
        }
    }

    /// Puts a record into the batch of its partition.
    pub(crate) fn add(
        &mut self,
        record: &batch::NewRecord<'_>,
        tag: T,
        listener: Listener<'_, T>,
    ) -> Result<(), Failure> {
        let batch::NewRecord { timestamp, key, value, headers } = *record;
        let record = NewRecord::to(&self.topic).timestamp(timestamp).key(key).value(value);
        let record = headers.iter().fold(record, |record, header| record.raw_header(header.key, header.value));
        match self.writer.enqueue(record) {
            Ok(delivery) => self.waiting.push_back((tag, delivery)),
            Err(error) => listener(tag, Err(&trouble(&error))),
        }
        Ok(())
    }

    /// Like [`Producer::add`], for a record that may name its partition. It gets no report if this call fails.
    pub(crate) fn enqueue(&mut self, record: RawRecord<'_>, tag: T) -> Result<(), Trouble> {
        self.waiting.push_back((tag, self.writer.enqueue(record).map_err(|error| trouble(&error))?));
        Ok(())
    }

    /// When to call [`Producer::poll`] if nothing else happens; None if every record has ended.
    pub(crate) fn due(&self) -> Option<Instant> {
        (!self.waiting.is_empty()).then(|| self.looked + LOOK_EVERY)
    }

    /// Tells the listener of the records that have ended.
    pub(crate) fn poll(&mut self, listener: Listener<'_, T>) {
        self.looked = Instant::now();
        while let Some((_, delivery)) = self.waiting.front()
            && let Some(end) = delivery.peek()
        {
            if let Some((tag, _)) = self.waiting.pop_front() {
                tell(tag, end, listener);
            }
        }
    }

    /// Sends everything and waits for the acknowledgements. The records of a transaction are sent by its commit.
    pub(crate) fn flush(&mut self, listener: Listener<'_, T>) {
        if let Writer::Plain(producer) = &self.writer {
            // Each failure is told with its record.
            let _ = producer.flush().wait();
        }
        self.poll(listener);
    }
}

impl Writer {
    fn enqueue(&self, record: RawRecord<'_>) -> Result<Delivery, SendError> {
        match self {
            Writer::Plain(producer) => match producer.try_enqueue(&record) {
                Err(SendError::Full { .. }) => producer.enqueue(record).wait(),
                other => other,
            },
            Writer::Transactional(engine) => engine.enqueue(record).wait(),
        }
    }
}

impl<T> Drop for Producer<T> {
    fn drop(&mut self) {
        self.client.close().wait();
    }
}

fn tell<T>(tag: T, end: Result<Receipt, SendError>, listener: Listener<'_, T>) {
    match end {
        Ok(Receipt { partition, offset, latency, .. }) => {
            listener(tag, Ok(Written { partition, offset: offset.unwrap_or(-1), latency }));
        }
        Err(error) => listener(tag, Err(&trouble(&error))),
    }
}

/// The failure in the terms of tools.
fn trouble(error: &SendError) -> Trouble {
    match error {
        SendError::Refused { code, message, .. } => Trouble::refused(*code, message.as_deref()),
        other => other.code().map_or_else(
            || Trouble::Broken(Failure::new(other.to_string())),
            |code| Trouble::refused(code, Some(&other.to_string())),
        ),
    }
}
