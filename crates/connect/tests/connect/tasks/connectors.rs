//! Plugins as an author writes them, with faults that settings or records cause.

use ottla_connect::convert::{Class, ConvertError, Converter, ConverterClass, Encoded, LookupError, Origin};
use ottla_connect::data::BadRecord;
use ottla_connect::{
    About, Batch, Data, Done, Fault, Kind, Reader, Record, Room, Setting, Sink, Source, TopicPartition, Writer,
    settings,
};
use ottla_connector::refusals::Effect;
use ottla_host::BoxFuture;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;

settings! {
    /// Writes the numbers below `end` to each of its topics, one in each poll.
    #[derive(Clone)]
    pub(super) struct Counter {
        topics: Vec<String> = Setting::new("targets", Kind::List, "numbers"),
        end: i64 = Setting::new("end", Kind::Long, "10"),
        /// Each reader panics after so many polls.
        polls: i64 = Setting::new("panic.after", Kind::Long, "-1"),
        password: Option<String> = Setting::new("password", Kind::Password, "").null(),
        /// A file for the committed cursor.
        receipt: Option<PathBuf> = Setting::new("receipt", Kind::String, "").null(),
        /// A bug: new readers skip so many numbers.
        skip: i64 = Setting::new("skip", Kind::Long, "0"),
    }
}

#[derive(Serialize, Deserialize)]
pub(super) struct Stream {
    topic: String,
}

#[derive(Serialize, Deserialize, Default)]
pub(super) struct Next {
    next: i64,
}

impl Source for Counter {
    const ABOUT: About = About { name: "Counter", java: &[], version: "1" };
    type Settings = Counter;
    type Partition = Stream;
    type Cursor = Next;
    type Reader = Counter;

    async fn open(settings: Counter) -> Done<Counter> {
        match &settings.password {
            Some(password) => Err(Fault::Stuck(format!("the password {password:?} is wrong"))),
            None => Ok(settings),
        }
    }

    async fn partitions(&self) -> Done<Vec<Stream>> {
        Ok(self.topics.iter().map(|topic| Stream { topic: topic.clone() }).collect())
    }

    async fn read(&self, stream: &Stream, _: &Next) -> Done<Counter> {
        Ok(Counter { topics: vec![stream.topic.clone()], ..self.clone() })
    }
}

impl Reader for Counter {
    type Cursor = Next;

    async fn poll(&mut self, cursor: &mut Next, room: &mut Room) -> Done {
        if cursor.next < self.end {
            room.push(Record::new(&*self.topics[0], cursor.next + std::mem::take(&mut self.skip)));
            cursor.next += 1;
            assert!(self.polls != 0, "the counter is broken");
            self.polls -= 1;
        }
        Ok(())
    }

    async fn committed(&mut self, cursor: &Next) -> Done {
        Ok(self.receipt.iter().try_for_each(|file| std::fs::write(file, "\n".repeat(cursor.next as usize)))?)
    }
}

settings! {
    /// Stores lines `offset:value` in a file for each partition. It rejects the value 13, gives a batch with 14 back, fails
    /// after it has stored `crash`, and before `wait` it waits for the file `go`. Until then it also puts `later` off.
    /// While the file `broken` exists, its target refuses every record.
    pub(super) struct Table {
        path: PathBuf = Setting::new("directory", Kind::String, "").required(),
    }
}

impl Sink for Table {
    const ABOUT: About = About { name: "Table", java: &[], version: "1" };
    type Settings = Table;
    type Writer = Table;

    async fn open(settings: Table) -> Done<Table> {
        Ok(settings)
    }

    async fn write(&self, partition: &TopicPartition) -> Done<(Table, Option<i64>)> {
        let path = self.path.join(partition.to_string());
        let stored = std::fs::read_to_string(&path).unwrap_or_default();
        let last = stored.lines().last().map(|line| line.split(':').next().unwrap().parse::<i64>().unwrap());
        Ok((Table { path }, last.map(|last| last + 1)))
    }
}

impl Writer for Table {
    async fn put(&mut self, batch: &mut Batch) -> Done<i64> {
        if let Some((offset, _)) = batch.records.iter().find(|(_, record)| record.value.to_string() == "14") {
            batch.reject(*offset, "given back")?;
            return Ok(batch.give_back());
        }
        let mut file = std::fs::File::options().append(true).create(true).open(&self.path)?;
        for (at, (offset, record)) in batch.records.iter().enumerate() {
            let value = record.value.to_string();
            if value == "later" && !self.path.with_file_name("go").exists() {
                ottla_connect::sleep(std::time::Duration::from_millis(20)).await;
                batch.records.drain(..at);
                return Ok(batch.put_off());
            }
            while value == "wait" && !self.path.with_file_name("go").exists() {
                ottla_connect::sleep(std::time::Duration::from_millis(20)).await;
            }
            if self.path.with_file_name("broken").exists() {
                batch.refusals.note_refused(*offset, Effect::Write, "it is broken");
                if batch.refusals.barrier().is_some() {
                    return Ok(*offset);
                }
                batch.reject(*offset, "it is broken")?;
                continue;
            }
            batch.refusals.note_accepted(*offset, Effect::Write);
            if value == "13" {
                batch.reject(*offset, "unlucky")?;
                continue;
            }
            std::io::Write::write_all(&mut file, format!("{offset}:{value}\n").as_bytes())?;
            if value == "crash" {
                return Err(Fault::Retry("the connection is lost".into()));
            }
        }
        Ok(batch.end)
    }
}

/// Needs a lookup for each new value. Every other lookup meets an outage, and the value `unknown` is never found.
pub(super) const REGISTERED: ConverterClass =
    Class { name: "Registered", rows: &[], make: |_| Ok(Box::new(Registered::default())) };

#[derive(Default)]
struct Registered {
    wanted: String,
    known: String,
    is_down: bool,
}

impl Registered {
    fn need(&mut self, text: String) -> Result<&str, ConvertError> {
        self.wanted = text;
        if self.wanted == self.known { Ok(&self.known) } else { Err(ConvertError::Lookup) }
    }
}

impl Converter for Registered {
    fn encode(&mut self, _: &str, data: &Data, out: &mut Vec<u8>) -> Result<Encoded, ConvertError> {
        out.push(b'#');
        out.extend(self.need(data.to_string())?.bytes());
        Ok(Encoded::Bytes)
    }

    fn decode(&mut self, _: &Origin<'_>, bytes: Option<&[u8]>) -> Result<Data, ConvertError> {
        self.need(String::from_utf8_lossy(bytes.unwrap()).into_owned()).map(Data::from)
    }

    fn look_up(&mut self) -> BoxFuture<'_, Result<(), LookupError>> {
        Box::pin(async {
            self.is_down = !self.is_down;
            match self.wanted.as_str() {
                _ if self.is_down => return Err(LookupError::Unavailable("the registry is down".into())),
                "unknown" => return Err(LookupError::Bad(BadRecord("no such schema".into()))),
                found => self.known = found.to_owned(),
            }
            Ok(())
        })
    }
}
