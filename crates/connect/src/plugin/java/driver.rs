//! The process of a host, from its start to its end.
//!
//! Its standard input is a socket that carries the messages in both directions. Both outputs are its log, so that neither
//! a plug-in nor the JVM can print into a message.

use super::classes::{self, Cache, Listed};
use super::launch::{Launch, Unpacked};
use super::link::{Link, News, OffsetQuestion, Reply};
use super::{Java, log};
use crate::plugin::group::ProcessGroup;
use crate::{Done, Fault};
use serde::Deserialize;
use serde_json::{Value as Json, json};
use std::convert::Infallible;
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::process::CommandExt;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::UnixStream;
use tokio::net::unix::pipe::Receiver;
use tokio::net::unix::{ReadHalf, WriteHalf};
use tokio::sync::{mpsc, watch};

const QUEUED_MAX: usize = 64;
const LINE_BYTES_MAX: u64 = 64 << 20;
const BATCH_BYTES_MAX: u64 = 1 << 30;
const TICK: Duration = Duration::from_secs(1);
/// The scan of a large `plugin.path` takes minutes.
const OPEN_TIMEOUT: Duration = Duration::from_secs(900);
/// The time for the last lines of the log after the host has closed its socket.
const TRACE_WAIT: Duration = Duration::from_secs(2);
/// The exit codes of `-XX:+ExitOnOutOfMemoryError` and of the host's watch on the worker.
const OUT_OF_MEMORY: i32 = 3;
const SILENT_WORKER: i32 = 75;

#[derive(Deserialize, Default)]
#[serde(default)]
struct Message {
    id: u64,
    number: u64,
    result: Json,
    error: Option<String>,
    bytes: u64,
    news: Option<News>,
    question: Option<Question>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Question {
    Fence { fence: u64 },
    Offsets(OffsetQuestion),
}

struct Driver {
    java: Arc<Java>,
    link: Arc<Link>,
    /// The last lines of the log that may explain a failure.
    trace: watch::Receiver<log::Trace>,
}

pub(super) fn start(java: &Arc<Java>, launch: &Launch) -> Done<Arc<Link>> {
    spawn(java, launch).map_err(|error| Fault::Retry(format!("cannot start {}: {error}", launch.program.display())))
}

fn spawn(java: &Arc<Java>, launch: &Launch) -> io::Result<Arc<Link>> {
    let files = Unpacked::new(java.host.chance.below("java folder", u64::MAX))?;
    let cache = Cache::new(&java.settings, launch, &java.discovery);
    let (socket, theirs) = std::os::unix::net::UnixStream::pair()?;
    socket.set_nonblocking(true)?;
    let socket = UnixStream::from_std(socket)?;
    let (output, printed) = io::pipe()?;
    let output = Receiver::from_owned_fd(output.into())?;
    let mut command = launch.command(&files)?;
    let child =
        command.process_group(0).stdin(OwnedFd::from(theirs)).stdout(printed.try_clone()?).stderr(printed).spawn()?;
    tracing::info!(pid = child.id(), "a JVM starts for Java plug-ins");
    let (outgoing, queued) = mpsc::channel(QUEUED_MAX);
    let link = Arc::new(Link::new(&java.host, ProcessGroup::new(child, java.host.clone()), outgoing));
    let (lines, trace) = watch::channel(log::Trace::new());
    java.host.tasks.spawn("java log", Box::pin(log::copy(output, link.clone(), lines)));
    let driver = Driver { java: java.clone(), link: link.clone(), trace };
    java.host.tasks.spawn("java host", Box::pin(driver.run(socket, queued, files, cache)));
    Ok(link)
}

impl Driver {
    async fn run(self, mut socket: UnixStream, queued: mpsc::Receiver<Vec<u8>>, files: Unpacked, cache: Cache) {
        let (input, output) = socket.split();
        let reason = tokio::select! {
            biased;
            fault = self.link.ended() => return tracing::info!("{fault}"),
            reason = self.read(BufReader::with_capacity(64 << 10, input)) => reason,
            never = write(output, queued) => match never {},
            never = self.tick() => match never {},
            Err(fault) = self.open(files, &cache) => fault.to_string(),
        };
        self.link.end(reason);
        tracing::error!("{}", self.link.fault());
    }

    /// The host has opened its files by the time it replies, so a worker that is killed later leaves none behind.
    async fn open(&self, files: Unpacked, cache: &Cache) -> Done {
        let java = &self.java;
        let arguments = json!({ "settings": java.discovery, "session_ms": java.session.as_millis() });
        let late = || Fault::Retry(format!("it has not listed the plug-ins within {OPEN_TIMEOUT:?}"));
        let listed: Vec<Listed> =
            java.host.within(OPEN_TIMEOUT, self.link.call("open", arguments)).await.ok_or_else(late)??;
        drop(files);
        let known = java.classes();
        if known.len() != listed.len() || known.is_empty() || !listed.iter().zip(&*known).all(|(new, old)| new.is(old))
        {
            tracing::info!(count = listed.len(), "the Java plug-ins are listed");
            cache.write(&listed);
            java.classes.send_replace(Some(classes::leak(listed)));
        }
        java.send_levels(&self.link).await;
        self.link.become_open();
        Ok(())
    }

    async fn tick(&self) -> Infallible {
        let session = self.java.session;
        let interval = if session.is_zero() { TICK } else { TICK.min(session / 4) };
        loop {
            self.java.host.sleep(interval).await;
            self.link.end_if_idle();
            // A full queue has other lines for the host.
            drop(self.link.outgoing.try_send(b"\n".to_vec()));
        }
    }

    /// Handles messages, and returns why there are no more.
    async fn read(&self, mut input: BufReader<ReadHalf<'_>>) -> String {
        loop {
            let mut line = Vec::new();
            match (&mut input).take(LINE_BYTES_MAX).read_until(b'\n', &mut line).await {
                Ok(_) if line.ends_with(b"\n") => {}
                Ok(length) if length as u64 == LINE_BYTES_MAX => return "it has sent a line that is too long".into(),
                Ok(_) | Err(_) => return self.exited().await,
            }
            let message: Message = match serde_json::from_slice(&line) {
                Ok(message @ Message { bytes: ..=BATCH_BYTES_MAX, .. }) => message,
                Ok(_) => return "it has sent a batch that is too large".into(),
                Err(error) => return format!("it has sent a line that is no message ({:?})", error.classify()),
            };
            let mut bytes = vec![0; message.bytes as usize];
            if input.read_exact(&mut bytes).await.is_err() {
                return self.exited().await;
            }
            self.handle(message, bytes);
        }
    }

    async fn exited(&self) -> String {
        let mut trace = self.trace.clone();
        let end = async {
            while trace.changed().await.is_ok() {}
            while self.link.exit_status().is_none() {
                self.java.host.sleep(Duration::from_millis(10)).await;
            }
        };
        self.java.host.within(TRACE_WAIT, end).await;
        let lines = Vec::from(self.trace.borrow().clone()).join("\n");
        let status = self.link.exit_status();
        let why = match (status.and_then(|it| it.exit_status()), status.and_then(|it| it.terminating_signal())) {
            _ if lines.contains("UnsupportedClassVersionError") => {
                "this Java is too old. Name Java 17 or newer in JAVA_HOME".into()
            }
            (Some(OUT_OF_MEMORY), _) if lines.contains("OutOfMemoryError") => {
                "it has run out of memory. Raise -Xmx in KAFKA_HEAP_OPTS".into()
            }
            (Some(SILENT_WORKER), _) => "it has halted, because the worker was silent for session.timeout.ms".into(),
            (Some(code), _) => format!("it has exited with the code {code}"),
            (None, Some(libc::SIGKILL)) => "it was killed by SIGKILL, perhaps by the kernel for lack of memory".into(),
            (None, Some(signal)) => format!("it was ended by the signal {signal}"),
            (None, None) => "it has closed its socket".to_owned(),
        };
        if lines.is_empty() { why } else { format!("{why}. The last warnings in its log:\n{lines}") }
    }

    fn handle(&self, message: Message, bytes: Vec<u8>) {
        let Message { id, number, result, error, news, question, .. } = message;
        if let Some(News::Exits(_)) = news {
            self.link.blame(number);
        }
        match (news, question) {
            (Some(news), _) => drop(self.link.listener(number).inspect(|listener| listener.hear(news))),
            (None, Some(question)) => {
                let answer = answer(self.java.clone(), self.link.clone(), id, question);
                self.java.host.tasks.spawn("java question", Box::pin(answer));
            }
            (None, None) => {
                self.link.complete(id, error.map_or(Ok(Reply { result, bytes }), |why| Err(Fault::Retry(why))))
            }
        }
    }
}

/// After an error, the reading side finds the end of the socket and explains it.
async fn write(mut output: WriteHalf<'_>, mut queued: mpsc::Receiver<Vec<u8>>) -> Infallible {
    while let Some(message) = queued.recv().await
        && output.write_all(&message).await.is_ok()
    {}
    std::future::pending().await
}

async fn answer(java: Arc<Java>, link: Arc<Link>, id: u64, question: Question) {
    let work = async {
        let gone = || Fault::Retry("the worker does not run this job".to_owned());
        match question {
            Question::Fence { fence } => link.listener(fence).ok_or_else(gone)?.fence().await.map(|()| Json::Null),
            Question::Offsets(question) => java.offsets.get().ok_or_else(gone)?(question).await,
        }
    };
    let answer = tokio::select! {
        biased;
        _ = link.ended() => return,
        outcome = work => match outcome {
            Ok(result) => json!({ "answer": id, "result": result }),
            Err(fault) => json!({ "answer": id, "error": fault.to_string() }),
        },
    };
    drop(link.outgoing.send(format!("{answer}\n").into_bytes()).await);
}
