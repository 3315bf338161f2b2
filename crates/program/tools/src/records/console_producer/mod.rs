//! `ottla console-producer`: lines of standard input become records of a topic.

mod input;
mod line;
mod options;
mod schemas;

pub(crate) use options::Arguments;

use crate::clients::{Listener, Producer, Written};
use crate::connection::Trouble;
use crate::failure::{Failure, While};
use crate::when::now_ms;
use input::Input;
use line::{Line, LineFormat};
use ottla_wire::batch::{Header, NewRecord};
use schemas::Declared;
use std::cell::OnceCell;
use std::io::{IsTerminal, Write};
use std::sync::mpsc::{Receiver, RecvTimeoutError, sync_channel};
use std::time::Instant;

/// Lines read ahead of what is sent.
const LINES_AHEAD: usize = 1024;

/// Reads lines until the input ends, sending them in batches.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let mut properties = arguments.reader()?;
    let settings = arguments.settings()?;
    let declared =
        arguments.language().map(|it| Declared::take(it, &mut properties, &settings.settings)).transpose()?;
    let format = LineFormat::new(&properties).map_err(Failure::new)?;
    let producer = Producer::start(settings)?;
    let serializers = declared.map(|declared| declared.register(arguments.topic())).transpose()?;
    send(arguments, producer, |number, text| {
        let line = format.read(number, text).map_err(Failure::new)?;
        match &serializers {
            Some(serializers) => serializers.encode(number, line),
            None => Ok(line),
        }
    })
}

fn send(
    arguments: &Arguments,
    mut producer: Producer<()>,
    read: impl Fn(usize, &str) -> Result<Line, Failure>,
) -> Result<(), Failure> {
    let topic = arguments.topic();
    let lines = read_lines();
    let mut number = 0;
    let refused = OnceCell::new();
    let mut listener = |(), written: Result<Written, &Trouble>| {
        if let Err(trouble) = written {
            // The first refusal says why; what follows it mostly follows from it.
            drop(refused.set(format!("{topic} refused the records: {trouble}")));
        }
    };
    while refused.get().is_none() {
        match next(&lines, producer.due()) {
            Next::Line(line) => {
                number += 1;
                let line = read(number, &line?)?;
                add(&mut producer, &line, &mut listener)?;
                if arguments.sync {
                    producer.flush(&mut listener);
                }
            }
            Next::Due => producer.poll(&mut listener),
            Next::End => break,
        }
    }
    producer.flush(&mut listener);
    refused.into_inner().map_or(Ok(()), |text| Err(Failure::new(text)))
}

fn add(producer: &mut Producer<()>, line: &Line, listener: Listener<'_, ()>) -> Result<(), Failure> {
    let header = |(key, value): &'_ (String, Option<Vec<u8>>)| (key.clone().into_bytes(), value.clone());
    let headers: Vec<(Vec<u8>, Option<Vec<u8>>)> = line.headers.iter().map(header).collect();
    let headers: Vec<Header<'_>> = headers.iter().map(|(key, value)| Header { key, value: value.as_deref() }).collect();
    let (key, value) = (line.key.as_deref(), line.value.as_deref());
    producer.add(&NewRecord { timestamp: now_ms(), key, value, headers: &headers }, (), listener)
}

/// What there is to do next.
enum Next {
    Line(Result<String, Failure>),
    Due,
    End,
}

fn next(lines: &Receiver<Result<String, Failure>>, due: Option<Instant>) -> Next {
    let Some(due) = due else {
        return lines.recv().map_or(Next::End, Next::Line);
    };
    match lines.recv_timeout(due.saturating_duration_since(Instant::now())) {
        Ok(line) => Next::Line(line),
        Err(RecvTimeoutError::Timeout) => Next::Due,
        Err(RecvTimeoutError::Disconnected) => Next::End,
    }
}

/// Reads standard input on a thread of its own, so that a waiting batch is sent while the next line is typed.
fn read_lines() -> Receiver<Result<String, Failure>> {
    let (sender, receiver) = sync_channel(LINES_AHEAD);
    let interactive = std::io::stdin().is_terminal();
    std::thread::spawn(move || {
        let mut input = Input::new(std::io::stdin().lock());
        loop {
            if interactive {
                print!(">");
                // A prompt that cannot be shown is no reason to lose input.
                drop(std::io::stdout().flush());
            }
            let Some(line) = input.line().transpose() else { return };
            if sender.send(line.during(|| "read standard input".to_owned())).is_err() {
                return;
            }
        }
    });
    receiver
}
