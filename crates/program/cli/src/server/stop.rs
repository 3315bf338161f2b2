//! `ottla server-stop`: asks the brokers on this machine to stop, as `kafka-server-stop` does.

use super::{Started, quick};
use crate::configuration;
use crate::failure::{Failure, While};
use crate::output;
use rustix::process::{Pid, Signal, getpid, getuid, kill_process};
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs;
use std::os::unix::ffi::OsStringExt;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

/// Signals that `SIGNAL` may name, as `kill -s` does.
const SIGNALS: [(&str, Signal); 5] = [
    ("TERM", Signal::TERM),
    ("INT", Signal::INT),
    ("QUIT", Signal::QUIT),
    ("HUP", Signal::HUP),
    ("KILL", Signal::KILL),
];

/// Stop the brokers that this user runs on this machine.
#[derive(clap::Args, Debug)]
pub(crate) struct StopArguments {
    /// Stop only brokers with this value of process.roles, such as broker,controller.
    #[arg(long)]
    process_role: Option<String>,
    /// Stop only the broker with this node.id; --process-role is ignored then.
    #[arg(long)]
    node_id: Option<String>,
}

/// A process that runs a broker.
struct Running {
    process: Pid,
    settings: BTreeMap<String, String>,
}

/// Reads a command line: how it starts a broker, or None if it starts none.
type Reads = fn(Vec<OsString>) -> Option<Started>;

/// Sends the signal in `SIGNAL`, or SIGTERM, to every broker that was chosen, and does not wait for its end.
pub(crate) fn stop(arguments: &StopArguments, reads: Reads) -> Result<(), Failure> {
    let signal = signal(&std::env::var("SIGNAL").unwrap_or_default())?;
    if arguments.node_id.is_some() && arguments.process_role.is_some() {
        output::line("When both node-id and process-role are provided, the value for node-id will take precedence");
    }
    let brokers = running(reads).during(|| "list the processes in /proc".to_owned())?;
    if brokers.is_empty() {
        output::line("No kafka server to stop");
        return Err(Failure::silent());
    }
    for broker in brokers.iter().filter(|broker| is_chosen(arguments, &broker.settings)) {
        let id = broker.process.as_raw_nonzero();
        kill_process(broker.process, signal).during(|| format!("stop process {id}"))?;
    }
    Ok(())
}

fn signal(name: &str) -> Result<Signal, Failure> {
    let bare = name.strip_prefix("SIG").unwrap_or(name);
    let known = SIGNALS.iter().find(|(known, signal)| bare == *known || bare == signal.as_raw().to_string());
    match known {
        Some((_, signal)) => Ok(*signal),
        None if name.is_empty() => Ok(Signal::TERM),
        None => Err(Failure::new(format!("SIGNAL={name} is none of TERM, INT, QUIT, HUP and KILL"))),
    }
}

/// Whether the options are for a broker with these settings. Roles are compared as a set.
fn is_chosen(arguments: &StopArguments, settings: &BTreeMap<String, String>) -> bool {
    let has = |name: &str, wanted: &str| {
        let roles = |text: &str| {
            let mut roles: Vec<String> = text.split(',').map(|role| role.trim().to_owned()).collect();
            roles.sort();
            roles
        };
        settings.get(name).is_some_and(|value| roles(value) == roles(wanted))
    };
    match (&arguments.node_id, &arguments.process_role) {
        (Some(id), _) => has("node.id", id) || has("broker.id", id),
        (None, Some(role)) => has("process.roles", role),
        (None, None) => true,
    }
}

/// The brokers of this user, told by the program that a process runs and by its arguments.
fn running(reads: Reads) -> std::io::Result<Vec<Running>> {
    let mut found = Vec::new();
    for entry in fs::read_dir("/proc")?.flatten() {
        let id = entry.file_name().to_str().and_then(|name| name.parse().ok()).and_then(Pid::from_raw);
        let Some(process) = id.filter(|id| *id != getpid()) else { continue };
        let is_own = entry.metadata().is_ok_and(|process| process.uid() == getuid().as_raw());
        if !is_own || !runs_this_program(&entry.path()) {
            continue;
        }
        // A process that ends meanwhile is none to stop.
        let Ok(line) = fs::read(entry.path().join("cmdline")) else { continue };
        let directory = fs::read_link(entry.path().join("cwd")).unwrap_or_default();
        let started = reads(words(&line));
        found.extend(started.map(|started| Running { process, settings: settings_of(&started, &directory) }));
    }
    Ok(found)
}

/// Whether a process runs this file, or another version of it: an upgrade replaces the file of a running broker.
fn runs_this_program(process: &Path) -> bool {
    let file = |path: &Path| fs::metadata(path).map(|file| (file.dev(), file.ino())).ok();
    let Ok(program) = fs::read_link(process.join("exe")) else { return false };
    let name = program.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    let is_same = file(&process.join("exe")).is_some_and(|running| file(Path::new("/proc/self/exe")) == Some(running));
    is_same || name.trim_end_matches(" (deleted)") == "ottla"
}

/// The words of a command line as `/proc` has it.
fn words(line: &[u8]) -> Vec<OsString> {
    let line = line.strip_suffix(b"\0").unwrap_or(line);
    line.split(|byte| *byte == 0).map(|word| OsString::from_vec(word.to_vec())).collect()
}

/// The settings of a broker that was started in a directory. They are empty if its file cannot be read any more.
fn settings_of(started: &Started, directory: &Path) -> BTreeMap<String, String> {
    let settings = match started {
        Started::Quickly(quick) => quick::settings(quick),
        Started::FromFile(server) => {
            server.file().and_then(|file| configuration::settings(&directory.join(file), &server.overrides))
        }
    };
    settings.unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::{Started, StopArguments, is_chosen, settings_of, signal, words};
    use crate::server::ServerArguments;
    use clap::{Args, FromArgMatches};
    use rustix::process::Signal;
    use std::path::Path;

    fn chosen(started: &Started, directory: &Path, node_id: Option<&str>, process_role: Option<&str>) -> bool {
        let arguments =
            StopArguments { node_id: node_id.map(str::to_owned), process_role: process_role.map(str::to_owned) };
        is_chosen(&arguments, &settings_of(started, directory))
    }

    fn from_file(overrides: &[&str]) -> Started {
        let words = ["server", "server.properties"].into_iter().map(str::to_owned);
        let overrides = overrides.iter().flat_map(|setting| ["--override".to_owned(), (*setting).to_owned()]);
        let command = ServerArguments::augment_args(clap::Command::new("server"));
        let matches = command.get_matches_from(words.chain(overrides));
        Started::FromFile(ServerArguments::from_arg_matches(&matches).unwrap())
    }

    #[test]
    fn brokers_are_chosen_by_the_settings_that_they_were_started_with() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join("server.properties"), "node.id=7\nprocess.roles=broker,controller\n").unwrap();
        let started = from_file(&[]);
        assert!(chosen(&started, dir.path(), None, None));
        assert!(chosen(&started, dir.path(), Some("7"), Some("controller")));
        assert!(!chosen(&started, dir.path(), Some("8"), None));
        assert!(chosen(&from_file(&["node.id=8"]), dir.path(), Some("8"), None));
        assert!(chosen(&started, dir.path(), None, Some("controller,broker")));
        assert!(!chosen(&started, dir.path(), None, Some("broker")));
        assert!(!chosen(&started, Path::new("/no/such/directory"), Some("7"), None), "its file is gone");
    }

    #[test]
    fn a_command_line_is_words_that_end_in_zero() {
        assert_eq!(words(b"ottla\0topics\0"), ["ottla", "topics"]);
    }

    #[test]
    fn a_signal_has_a_name_or_a_number() {
        for (name, expected) in
            [("", Signal::TERM), ("SIGINT", Signal::INT), ("9", Signal::KILL), ("TERM", Signal::TERM)]
        {
            assert_eq!(signal(name).unwrap(), expected);
        }
        assert!(signal("NONSENSE").is_err());
    }
}
