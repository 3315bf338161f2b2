//! Runs a scenario in the test driver and writes what it puts out, stores and describes, as Kafka's `TopologyTestDriver` did.

use crate::judge::build::{Scope, build};
use crate::judge::scenario::Scenario;
use crate::judge::text::{bytes, token, tokens};
use crate::judge::{rows, settings};
use ottla_streams::{Cause, Header, Headers, RawRecord, StreamsBuilder, TestDriver};
use std::fmt::Write;
use std::time::Duration;

/// Returns the whole text of the scenario's file, or what does not exist here. `between` is called before each input.
pub(crate) fn transcript(scenario: &Scenario, between: impl Fn(&mut TestDriver)) -> Result<String, String> {
    let (optimize, settings) = settings::read(scenario)?;
    let (builder, mut scope) = (StreamsBuilder::new(), Scope::default());
    build(scenario, &builder, &mut scope)?;
    let mut lines = scenario.head.clone();
    lines.push(String::new());
    let topology = match builder.build_optimized(optimize) {
        Ok(topology) => topology,
        Err(_) => {
            lines.extend(["! TopologyException".to_owned(), String::new()]);
            lines.extend(scenario.inputs.iter().cloned());
            return Ok(lines.join("\n") + "\n");
        }
    };
    let description = topology.describe();
    lines.extend(description.lines().map(|line| format!(": {line}").trim_end().to_owned()));
    lines.push(String::new());
    let mut run = Run { driver: TestDriver::with(topology, &settings), scope, dropped: 0, lines };
    for (at, input) in scenario.inputs.iter().enumerate() {
        between(&mut run.driver);
        run.lines.push(input.clone());
        if let Err(exception) = run.step(input) {
            run.lines.push(format!("! {exception}"));
            run.lines.extend(scenario.inputs[at + 1..].iter().cloned());
            return Ok(run.lines.join("\n") + "\n");
        }
    }
    let stored = rows::stored(&run.driver, scenario, &description);
    if !stored.is_empty() {
        run.lines.push(String::new());
        run.lines.extend(stored);
    }
    Ok(run.lines.join("\n") + "\n")
}

struct Run {
    driver: TestDriver,
    scope: Scope,
    dropped: u64,
    lines: Vec<String>,
}

impl Run {
    /// `> TOPIC KEY VALUE @TIMESTAMP NAME=HEADER…`, or `> advance MILLISECONDS`.
    fn step(&mut self, input: &str) -> Result<(), &'static str> {
        let words = tokens(input);
        if words[1] == "advance" {
            self.driver.advance(Duration::from_millis(words[2].parse().expect("a number of milliseconds")));
        } else {
            self.driver.pipe(record(&words[1..])).map_err(|error| exception(&error.cause))?;
        }
        self.lines.append(&mut self.scope.seen.lock().expect("no closure has panicked"));
        self.outputs();
        Ok(())
    }

    /// Outputs by topic; those to the application's own topics have a mark of their own.
    fn outputs(&mut self) {
        let mut sent = self.driver.sent();
        // Kafka Streams writes changes that are held back in the order of a hash set, and without a time.
        let key = |record: &RawRecord| (record.timestamp == -1).then_some(line(record));
        sent.sort_by(|one, other| one.topic.cmp(&other.topic).then_with(|| key(one).cmp(&key(other))));
        self.lines.extend(sent.iter().map(line));
        let dropped = self.driver.dropped();
        if dropped > self.dropped {
            self.lines.push(format!("% dropped {}", dropped - self.dropped));
            self.dropped = dropped;
        }
    }
}

fn record(words: &[String]) -> RawRecord {
    let header = |word: &String| {
        let (name, value) = word.split_once('=').expect("a header is NAME=VALUE");
        Header { name: name.to_owned(), value: bytes(value).map(Into::into) }
    };
    RawRecord {
        topic: words[0].as_str().into(),
        partition: 0,
        offset: 0,
        timestamp: words[3][1..].parse().expect("a timestamp is @NUMBER"),
        key: bytes(&words[1]).map(Into::into),
        value: bytes(&words[2]).map(Into::into),
        headers: words[4..].iter().map(header).collect::<Headers>(),
    }
}

fn line(record: &RawRecord) -> String {
    let mark = if record.topic.starts_with("app-") { '~' } else { '<' };
    let (key, value) = (token(record.key.as_deref()), token(record.value.as_deref()));
    let time = if record.timestamp == -1 { "null".to_owned() } else { record.timestamp.to_string() };
    let mut line = format!("{mark} {} {key} {value} @{time}", record.topic);
    for header in &record.headers {
        let _ = write!(line, " {}={}", header.name, token(header.value.as_deref()));
    }
    line
}

/// Returns the exception with which Kafka Streams stops for the same reason.
fn exception(cause: &Cause) -> &'static str {
    match cause {
        Cause::Full { .. } => "ProcessorStateException",
        Cause::Data(_) | Cause::Closure(_) | Cause::Send(_) | Cause::Panic(_) => "StreamsException",
    }
}
