//! Kafka's `FileStreamSink`: each value is appended to a file as a line.
//!
//! A file has no place for offsets, so lines since the last commit come again after a crash. As in Kafka, there is no fsync.

use crate::{
    About, Batch, Done, Fault, KAFKA_VERSION, Kind, Setting, Sink, TopicPartition, Writer, host, settings, sleep,
};
use std::fs::File;
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Mutex, oneshot};

const FULL_PIPE_WAIT: Duration = Duration::from_millis(10);

settings! { pub(crate) struct FileSettings {
    file: Option<String> = Setting::new("file", Kind::String, "").null().high()
        .doc("File to append to. Without it, the lines go to the worker's standard output."),
} }

/// The sink and each of its writers. They take turns, so that their lines do not mix.
#[derive(Clone)]
pub(crate) struct FileSink(Arc<Mutex<Output>>);

struct Output {
    path: Option<String>,
    /// Opened by the first writer.
    file: Option<File>,
    lines: Vec<u8>,
}

impl Sink for FileSink {
    const ABOUT: About = About {
        name: "FileStreamSink",
        java: &["org.apache.kafka.connect.file.FileStreamSinkConnector"],
        version: KAFKA_VERSION,
    };
    const JAVA_TASK: Option<&'static str> = Some("org.apache.kafka.connect.file.FileStreamSinkTask");
    type Settings = FileSettings;
    type Writer = FileSink;

    async fn open(settings: FileSettings) -> Done<FileSink> {
        let path = settings.file.filter(|file| !file.is_empty());
        Ok(FileSink(Arc::new(Mutex::new(Output { path, file: None, lines: Vec::new() }))))
    }

    async fn write(&self, _: &TopicPartition) -> Done<(FileSink, Option<i64>)> {
        if let Output { path: Some(path), file: file @ None, .. } = &mut *self.0.lock().await {
            // Without the flag, a full pipe would block a thread of the worker.
            let opened = File::options().append(true).create(true).custom_flags(libc::O_NONBLOCK).open(&path);
            *file =
                Some(opened.map_err(|error| Fault::Retry(format!("Couldn't find or create file '{path}': {error}")))?);
        }
        Ok((self.clone(), None))
    }
}

impl Writer for FileSink {
    async fn put(&mut self, batch: &mut Batch) -> Done<i64> {
        let Output { path, file, lines } = &mut *self.0.lock().await;
        lines.clear();
        for (_, record) in &batch.records {
            writeln!(lines, "{}", record.value)?;
        }
        let written = match file {
            Some(file) => append(file, lines).await,
            None if lines.is_empty() => Ok(()),
            None => print(std::mem::take(lines)).await,
        };
        let path = path.as_deref().unwrap_or("standard output");
        written.map_err(|error| Fault::Retry(format!("cannot write to {path}: {error}")))?;
        Ok(batch.end)
    }
}

async fn append(file: &mut File, mut bytes: &[u8]) -> io::Result<()> {
    while !bytes.is_empty() {
        match file.write(bytes) {
            Ok(0) => return Err(ErrorKind::WriteZero.into()),
            Ok(written) => bytes = &bytes[written..],
            Err(error) if error.kind() == ErrorKind::WouldBlock => sleep(FULL_PIPE_WAIT).await,
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

/// Writes on a thread of its own, because standard output may block.
async fn print(lines: Vec<u8>) -> io::Result<()> {
    let (sender, result) = oneshot::channel();
    let write = move || drop(sender.send(io::stdout().write_all(&lines).and_then(|()| io::stdout().flush())));
    host().tasks.offload("connect-stdout", Box::new(write)).await;
    result.await.map_err(io::Error::other)?
}
