//! A child process and its three pipes.

use crate::plugin::group::ProcessGroup;
use crate::{Done, Fault, background, host};
use ottla_connector::context::Context;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::collections::VecDeque;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::unix::pipe::{Receiver, Sender};
use tokio::sync::watch;

const LINE_BYTES_MAX: u64 = 64 << 20;
const LOG_LINE_BYTES_MAX: u64 = 16 << 10;
/// The last lines of the log that a fault shows.
const TRACE_LINES: usize = 20;
/// The time for the last lines of the log after a process has closed its output.
const TRACE_WAIT: Duration = Duration::from_secs(2);
/// The only variables that a child inherits, because the others may hold the worker's secrets.
const INHERITED: [&str; 6] = ["PATH", "HOME", "LANG", "LC_ALL", "TZ", "TMPDIR"];

pub(super) struct Child {
    name: String,
    _process: ProcessGroup,
    input: Sender,
    output: BufReader<Receiver>,
    trace: watch::Receiver<VecDeque<String>>,
    /// Whether a call has failed or was dropped. The next line might then be the result of the wrong call.
    is_out_of_step: bool,
}

/// The part of a result that any call may have.
#[derive(Deserialize)]
struct Verdict {
    fault: Option<Reported>,
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Reported {
    Retry(String),
    Stuck(String),
}

impl Child {
    pub(super) fn start(path: &Path, arguments: &[&str]) -> Done<Child> {
        let name = path.display().to_string();
        let mut command = Command::new(path);
        command.args(arguments).process_group(0).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        command.env_clear().envs(INHERITED.iter().filter_map(|name| Some((name, std::env::var_os(name)?))));
        let mut child = command.spawn().map_err(|error| Fault::Retry(format!("cannot start {name}: {error}")))?;
        let pipes = child.stdin.take().zip(child.stdout.take()).zip(child.stderr.take());
        let ((input, output), errors) = pipes.expect("all three streams are piped");
        let process = ProcessGroup::new(child, host());
        let (lines, trace) = watch::channel(VecDeque::new());
        background(log(BufReader::new(Receiver::from_owned_fd(errors.into())?), lines));
        let (input, output) =
            (Sender::from_owned_fd(input.into())?, BufReader::new(Receiver::from_owned_fd(output.into())?));
        Ok(Child { name, _process: process, input, output, trace, is_out_of_step: false })
    }

    /// Sends a line, and returns the result.
    pub(super) async fn call<T: DeserializeOwned>(&mut self, mut line: Vec<u8>) -> Done<T> {
        if std::mem::replace(&mut self.is_out_of_step, true) {
            return Err(Fault::Retry(format!("{} has failed or hung in an earlier call", self.name)));
        }
        line.push(b'\n');
        if self.input.write_all(&line).await.is_err() {
            return Err(self.ended().await);
        }
        let result = self.receive().await?;
        self.is_out_of_step = false;
        Ok(result)
    }

    pub(super) async fn receive<T: DeserializeOwned>(&mut self) -> Done<T> {
        let mut line = Vec::new();
        match (&mut self.output).take(LINE_BYTES_MAX).read_until(b'\n', &mut line).await? as u64 {
            0 => return Err(self.ended().await),
            LINE_BYTES_MAX => {
                return Err(Fault::Retry(format!("{} has printed a line of over {LINE_BYTES_MAX} bytes", self.name)));
            }
            _ => {}
        }
        let garbage = |error: serde_json::Error| {
            // Secrets are hidden before the line is cut, because half a secret would not be found.
            let shown: String =
                Context::current().hide(String::from_utf8_lossy(&line).trim()).chars().take(200).collect();
            Fault::Retry(format!(
                "{} has printed {shown:?}, which is no result ({error}). Logs belong on stderr",
                self.name
            ))
        };
        match serde_json::from_slice::<Verdict>(&line).map_err(garbage)?.fault {
            Some(Reported::Retry(why)) => Err(Fault::Retry(why)),
            Some(Reported::Stuck(why)) => Err(Fault::Stuck(why)),
            None => serde_json::from_slice(&line).map_err(garbage),
        }
    }

    async fn ended(&mut self) -> Fault {
        host().within(TRACE_WAIT, async { while self.trace.changed().await.is_ok() {} }).await;
        let trace = Vec::from(self.trace.borrow().clone()).join("\n");
        Fault::Retry(format!("{} has exited. The end of its log:\n{trace}", self.name))
    }
}

/// Copies stderr to the worker's log, and keeps the last lines.
async fn log(mut errors: BufReader<Receiver>, trace: watch::Sender<VecDeque<String>>) {
    let (context, mut line, mut is_cut) = (Context::current(), Vec::new(), false);
    while let Ok(length @ 1..) = (&mut errors).take(LOG_LINE_BYTES_MAX).read_until(b'\n', &mut line).await {
        let was_cut = std::mem::replace(&mut is_cut, length as u64 == LOG_LINE_BYTES_MAX && !line.ends_with(b"\n"));
        if !was_cut {
            // A piece of a line could end in half a secret.
            let text = if is_cut {
                "(a line that is too long)".to_owned()
            } else {
                context.hide(String::from_utf8_lossy(&line).trim_end())
            };
            tracing::info!("{text}");
            trace.send_modify(|lines| {
                lines.drain(..lines.len().saturating_sub(TRACE_LINES - 1));
                lines.push_back(text);
            });
        }
        line.clear();
    }
}
