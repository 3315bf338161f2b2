//! `kafka-server-start.sh -daemon`: the same program once more, in the background.

use super::ServerArguments;
use super::logging::LogFormat;
use crate::failure::{Failure, While};
use crate::output;
use clap::ValueEnum;
use std::fs::OpenOptions;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// File that the broker's output goes to, as Kafka's start script names it.
const OUTPUT: &str = "kafkaServer.out";

/// Starts a broker that outlives this process and its terminal. Its configuration has been checked.
pub(super) fn start(arguments: &ServerArguments) -> Result<(), Failure> {
    let mut command = command("server", arguments.log_format)?;
    command.arg("--config").arg(arguments.file()?);
    command.args(arguments.overrides.iter().flat_map(|setting| ["--override", setting]));
    if arguments.format_if_empty {
        command.arg("--format-if-empty");
    }
    detach(&mut command, "broker", OUTPUT)
}

/// Returns a command line that runs a subcommand of this program.
pub(crate) fn command(name: &str, log_format: LogFormat) -> Result<Command, Failure> {
    let mut command = Command::new(std::env::current_exe().during(|| "find this program".to_owned())?);
    command.arg(name);
    if let Some(format) = log_format.to_possible_value() {
        command.args(["--log-format", format.get_name()]);
    }
    Ok(command)
}

/// Starts a server in the background, with its output in a file of the log directory.
pub(super) fn detach(command: &mut Command, server: &str, file_name: &str) -> Result<(), Failure> {
    let directory = log_directory();
    std::fs::create_dir_all(&directory).during(|| format!("create {}", directory.display()))?;
    let file = directory.join(file_name);
    let doing = || format!("write {}", file.display());
    let log = OpenOptions::new().create(true).write(true).truncate(true).open(&file).during(doing)?;
    // A group of its own gets no signal that is meant for the terminal's programs.
    command.process_group(0).stdin(Stdio::null()).stdout(log.try_clone().during(doing)?).stderr(log);
    let child = command.spawn().during(|| format!("start the {server}"))?;
    output::note(format_args!("{server} started as process {}, its output is in {}", child.id(), file.display()));
    Ok(())
}

/// `LOG_DIR`, else `logs` beside the directory of the script, as Kafka's scripts have it.
fn log_directory() -> PathBuf {
    if let Some(directory) = std::env::var_os("LOG_DIR").filter(|directory| !directory.is_empty()) {
        return directory.into();
    }
    let program = std::env::args_os().next().unwrap_or_default();
    match Path::new(&program).parent() {
        Some(bin) if bin.ends_with("bin") => bin.join("../logs"),
        Some(_) | None => PathBuf::from("logs"),
    }
}
