//! A worker with a source of its own, which writes the numbers up to a limit.

use ottla_connect::{About, Done, Kind, Reader, Record, Room, Setting, Source, Worker, settings};
use serde::{Deserialize, Serialize};

settings! { #[derive(Clone)] struct Counter {
    topic: String = Setting::new("topic", Kind::String, "").required().doc("Topic for the numbers."),
    end: i64 = Setting::new("end", Kind::Long, "1000").doc("First number that is not written."),
} }

#[derive(Serialize, Deserialize)]
struct Only {}

#[derive(Serialize, Deserialize, Default)]
struct Position {
    next: i64,
}

impl Source for Counter {
    const ABOUT: About = About { name: "Counter", java: &[], version: "1" };
    type Settings = Counter;
    type Partition = Only;
    type Cursor = Position;
    type Reader = Counter;

    async fn open(settings: Counter) -> Done<Counter> {
        Ok(settings)
    }

    async fn partitions(&self) -> Done<Vec<Only>> {
        Ok(vec![Only {}])
    }

    async fn read(&self, _: &Only, _: &Position) -> Done<Counter> {
        Ok(self.clone())
    }
}

impl Reader for Counter {
    type Cursor = Position;

    async fn poll(&mut self, cursor: &mut Position, room: &mut Room) -> Done {
        while cursor.next < self.end && !room.is_full() {
            room.push(Record::new(self.topic.as_str(), cursor.next));
            cursor.next += 1;
        }
        Ok(())
    }
}

fn main() -> std::process::ExitCode {
    Worker::new().source::<Counter>().main()
}
