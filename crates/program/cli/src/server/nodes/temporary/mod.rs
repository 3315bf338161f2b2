//! `ottla --temporary`: a cluster for one test. All nodes are threads of this process, so none can outlive it.
//!
//! The test holds the other end of standard input. It may send commands there, and the system closes it when the test dies.

mod cluster;
mod commands;
mod folder;
mod node;
mod settings;

use crate::failure::{Failure, While};
use crate::server::{QuickStart, logging};
use cluster::Cluster;
use commands::Controls;
use folder::Folder;
use ottla_host::real::{Runtime, raise_file_limit, stop_signal};
use serde_json::{Value, json};
use std::io::{BufRead, Read, Write};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc;

/// A longer line is no command, and is refused in pieces.
const LINE_BYTES_MAX: u64 = 64 << 10;

/// Serves until standard input closes or a signal arrives.
pub(in crate::server) fn run(arguments: &QuickStart) -> Result<(), Failure> {
    let log = logging::start(arguments.log_format, "warn");
    raise_file_limit();
    let runtime = Runtime::start(1).during(|| "start a thread".to_owned())?;
    crate::memory::return_unused(&runtime);
    runtime.block_on(async {
        let stop = stop_signal().during(|| "listen for signals".to_owned())?;
        let mut hangup = signal(SignalKind::hangup()).during(|| "listen for signals".to_owned())?;
        let folder = Folder::create(&std::env::temp_dir())?;
        let mut cluster = Cluster::format(&runtime.host(), arguments, folder.path(), log.clone())?;
        let ended = tokio::select! {
            biased;
            _ = stop => Ok(()),
            _ = hangup.recv() => Ok(()),
            ended = converse(&mut cluster) => ended,
        };
        // The nodes would only warn that the others are gone.
        log.replace_levels("off");
        cluster.abandon().await;
        ended.and(folder.remove())
    })
}

/// Starts the cluster, prints its addresses, and then prints one line for each command.
async fn converse(cluster: &mut Cluster) -> Result<(), Failure> {
    let mut lines = read_lines()?;
    cluster.start(None).await?;
    print(&cluster.addresses());
    let mut controls = Controls::default();
    while let Some(line) = lines.recv().await {
        if !line.trim_ascii().is_empty() {
            let reply = controls.run(cluster, &line).await;
            print(&reply.unwrap_or_else(|failure| json!({"error": failure.to_string()})));
        }
    }
    Ok(())
}

/// Returns the lines of standard input. The thread ends with the input or with the process.
fn read_lines() -> Result<mpsc::Receiver<Vec<u8>>, Failure> {
    let (sender, lines) = mpsc::channel(1);
    let read = move || {
        loop {
            let mut line = Vec::new();
            let read = std::io::stdin().lock().take(LINE_BYTES_MAX).read_until(b'\n', &mut line);
            if !read.is_ok_and(|bytes| bytes > 0) || sender.blocking_send(line).is_err() {
                return;
            }
        }
    };
    std::thread::Builder::new().name("commands".to_owned()).spawn(read).during(|| "start a thread".to_owned())?;
    Ok(lines)
}

fn print(value: &Value) {
    // A test may close the output once it has the addresses.
    drop(writeln!(std::io::stdout(), "{value}"));
}
