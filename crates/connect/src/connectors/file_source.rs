//! Kafka's `FileStreamSource`: each line of a growing file becomes a record.

use crate::data::utf8_lossy;
use crate::{About, Done, Fault, KAFKA_VERSION, Kind, Reader, Record, Room, Setting, Source, Valid, settings};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::fs::File;
use std::io::{self, ErrorKind, Read, Seek, SeekFrom};
use std::os::unix::fs::OpenOptionsExt;
use std::sync::Arc;

const READ_BYTES: u64 = 64 << 10;
const LINE_BYTES_MAX: usize = 64 << 20;
const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

settings! { pub(crate) struct FileSource {
    file: Option<String> = Setting::new("file", Kind::String, "").null().high()
        .doc("File to follow. Without it, the worker's standard input is read."),
    topic: String = Setting::new("topic", Kind::String, "").required().valid(Valid::NotEmpty).high()
        .doc("Topic for the lines."),
    lines_max: i32 = Setting::new("batch.size", Kind::Int, "2000").low().doc("Most lines in one poll."),
} }

#[derive(Serialize, Deserialize)]
pub(crate) struct Name {
    filename: Option<String>,
}

/// The bytes before the next line. Standard input has no position.
#[derive(Serialize, Deserialize, Default)]
pub(crate) struct Position {
    position: Option<u64>,
}

pub(crate) struct Lines {
    topic: Arc<str>,
    lines_max: usize,
    path: String,
    file: File,
    /// Where the next line begins in the file; None for a pipe.
    position: Option<u64>,
    /// The next line begins at `start`, and has no end before `searched`: `start ≤ searched ≤ buffer.len()`.
    buffer: Vec<u8>,
    start: usize,
    searched: usize,
}

impl FileSource {
    fn path(&self) -> Option<&str> {
        self.file.as_deref().filter(|file| !file.is_empty())
    }
}

impl Source for FileSource {
    const ABOUT: About = About {
        name: "FileStreamSource",
        java: &["org.apache.kafka.connect.file.FileStreamSourceConnector"],
        version: KAFKA_VERSION,
    };
    const JAVA_TASK: Option<&'static str> = Some("org.apache.kafka.connect.file.FileStreamSourceTask");
    type Settings = FileSource;
    type Partition = Name;
    type Cursor = Position;
    type Reader = Lines;

    async fn open(settings: FileSource) -> Done<FileSource> {
        Ok(settings)
    }

    async fn partitions(&self) -> Done<Vec<Name>> {
        Ok(vec![Name { filename: self.file.clone() }])
    }

    async fn read(&self, _: &Name, from: &Position) -> Done<Lines> {
        let path = self.path().unwrap_or("/dev/stdin").to_owned();
        // Without the flag, an empty pipe would block a thread of the worker.
        let opened = File::options().read(true).custom_flags(libc::O_NONBLOCK).open(&path);
        let mut file = opened.map_err(|error| unreadable(&path, &error))?;
        let is_regular = self.path().is_some() && file.metadata()?.is_file();
        let position = is_regular.then(|| file.seek(SeekFrom::Start(from.position.unwrap_or(0)))).transpose()?;
        let (topic, lines_max) = (self.topic.as_str().into(), self.lines_max.max(1) as usize);
        Ok(Lines { topic, lines_max, path, file, position, buffer: Vec::new(), start: 0, searched: 0 })
    }

    fn is_exactly_once(&self) -> bool {
        self.path().is_some()
    }

    fn check_offset(settings: &FileSource, partition: &Json, cursor: Option<&Json>) -> Done {
        let position = cursor.map(|cursor| cursor.get("position").map(Json::as_i64));
        Err(Fault::stuck(match position {
            _ if settings.path().is_none() => {
                "Offsets cannot be modified if the 'file' configuration is unspecified. This is because stdin is used \
                 for input and offsets are not tracked."
            }
            Some(None) => "Offset objects should either be null or contain the key 'position'",
            Some(Some(None)) => "The value for the 'position' key in the offset is expected to be a Long value",
            Some(Some(Some(..0))) => "The value for the 'position' key in the offset should be a non-negative value",
            Some(_) if partition.is_null() => "Partition objects cannot be null",
            Some(_) if partition.get("filename").is_none() => "Partition objects should contain the key 'filename'",
            Some(_) | None => return Ok(()),
        }))
    }
}

impl Reader for Lines {
    type Cursor = Position;

    async fn poll(&mut self, cursor: &mut Position, room: &mut Room) -> Done {
        while !room.is_full() && room.len() < self.lines_max {
            if let Some(line) = self.next_line() {
                room.push(Record::new(self.topic.clone(), line));
                cursor.position = self.position;
            } else if !self.fill()? {
                break;
            }
        }
        Ok(())
    }
}

impl Lines {
    /// Takes a line that ends in LF, CRLF or CR. Half a line waits for its end, and a last CR waits for the next byte.
    fn next_line(&mut self) -> Option<String> {
        let rest = &self.buffer[self.searched..];
        self.searched += memchr::memchr2(b'\n', b'\r', rest).unwrap_or(rest.len());
        let next = match self.buffer[self.searched..] {
            [] | [b'\r'] => return None,
            [b'\r', b'\n', ..] => self.searched + 2,
            _ => self.searched + 1,
        };
        let mut line = &self.buffer[self.start..self.searched];
        if self.position == Some(0) {
            line = line.strip_prefix(BYTE_ORDER_MARK).unwrap_or(line);
        }
        self.position = self.position.map(|position| position + (next - self.start) as u64);
        (self.start, self.searched) = (next, next);
        Some(utf8_lossy(line))
    }

    /// Reads on, and returns whether there were new bytes.
    fn fill(&mut self) -> Done<bool> {
        self.buffer.drain(..self.start);
        (self.start, self.searched) = (0, self.searched - self.start);
        let before = self.buffer.len();
        if before > LINE_BYTES_MAX {
            return Err(Fault::Stuck(format!("{} has a line of more than {LINE_BYTES_MAX} bytes", self.path)));
        }
        match (&self.file).take(READ_BYTES).read_to_end(&mut self.buffer) {
            Err(error) if error.kind() != ErrorKind::WouldBlock => Err(unreadable(&self.path, &error)),
            Ok(_) | Err(_) => Ok(self.buffer.len() > before),
        }
    }
}

fn unreadable(path: &str, error: &io::Error) -> Fault {
    Fault::Retry(format!("cannot read {path}: {error}. Provide the file, or correct the setting 'file'"))
}
