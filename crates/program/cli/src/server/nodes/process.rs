//! The process of one node: the same program, whose log lines pass through this one.

use super::Event;
use super::plan::Node;
use crate::failure::{Failure, While};
use crate::output;
use crate::server::logging::{LEVELS, LogFormat};
use clap::ValueEnum;
use ottla_broker::ABSENCE_LOGGER;
use rustix::process::{Pid, Signal, kill_process};
use std::io::{BufRead, BufReader};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, ChildStdout, Command, ExitStatus, Stdio};
use std::sync::mpsc::Sender;

/// A node's process.
pub(super) struct Process {
    child: Child,
    has_ended: bool,
}

impl Process {
    /// Starts the node with this index. An event follows when its process has ended.
    pub(super) fn start(
        node: &Node,
        settings: &Path,
        format: LogFormat,
        index: usize,
        events: Sender<Event>,
    ) -> Result<Process, Failure> {
        let doing = || format!("start node {}", node.id);
        let program = std::env::current_exe().during(|| "find this program".to_owned())?;
        let mut command = Command::new(program);
        command.arg("server").arg("--config").arg(settings).arg("--parent").arg(std::process::id().to_string());
        if let Some(format) = format.to_possible_value() {
            command.args(["--log-format", format.get_name()]);
        }
        if std::env::var_os(LEVELS).is_none() {
            // A node cannot tell a peer that is slow to start from one that has ended. This process can, and reports each end.
            command.env(LEVELS, format!("warn,{ABSENCE_LOGGER}=off"));
        }
        // Ctrl-C reaches this process alone, which then stops the nodes: a group of their own keeps the terminal's signals away.
        command.process_group(0).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().during(doing)?;
        let lines = child.stderr.take().map(BufReader::new);
        // A line of JSON has to stay one.
        let prefix = if format == LogFormat::Json { String::new() } else { format!("node {}: ", node.id) };
        let copy = move || {
            for line in lines.into_iter().flat_map(|lines| lines.split(b'\n')).map_while(Result::ok) {
                output::note(format_args!("{prefix}{}", String::from_utf8_lossy(&line)));
            }
            // Nobody waits any more once this process is ending.
            drop(events.send(Event::Ended(index)));
        };
        std::thread::Builder::new().name(format!("node {}", node.id)).spawn(copy).during(doing)?;
        Ok(Process { child, has_ended: false })
    }

    /// Takes its standard output. The first node prints there where its servers are.
    pub(super) fn output(&mut self) -> Option<ChildStdout> {
        self.child.stdout.take()
    }

    /// The id of the process.
    pub(super) fn id(&self) -> u32 {
        self.child.id()
    }

    /// Whether its end has not been seen yet.
    pub(super) fn runs(&self) -> bool {
        !self.has_ended
    }

    /// Returns how the process ended. It has closed its output, so that this takes no time.
    pub(super) fn wait(&mut self) -> Result<ExitStatus, Failure> {
        self.has_ended = true;
        self.child.wait().during(|| format!("wait for process {}", self.child.id()))
    }

    /// Sends a signal unless the process has ended.
    pub(super) fn send(&mut self, signal: Signal) {
        // An id is used again only after `wait`, so the signal cannot reach another process.
        let id = i32::try_from(self.child.id()).ok().and_then(Pid::from_raw);
        if let Some(id) = id.filter(|_| !self.has_ended) {
            // A process that has just ended needs no signal.
            let _ = kill_process(id, signal);
        }
    }
}
