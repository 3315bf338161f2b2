//! `ottla server-stop`: asks the brokers on this machine to stop, as `kafka-server-stop` does.

use super::{OwnProcess, Started, own_processes};
use crate::failure::{Failure, While};
use crate::output;
use rustix::process::{Pid, Signal, kill_process};
use std::collections::BTreeMap;
use std::ffi::OsString;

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

/// The brokers of this user. Their settings are empty if their files cannot be read any more.
fn running(reads: Reads) -> std::io::Result<Vec<Running>> {
    let broker = |process: OwnProcess| {
        let settings = reads(process.line)?.settings(&process.directory).unwrap_or_default();
        Some(Running { process: process.id, settings })
    };
    Ok(own_processes()?.into_iter().filter_map(broker).collect())
}

#[cfg(test)]
mod tests {
    use super::{Started, StopArguments, is_chosen, signal};
    use crate::server::ServerArguments;
    use crate::server::processes::words;
    use clap::{Args, FromArgMatches};
    use rustix::process::Signal;
    use std::path::Path;

    fn chosen(started: &Started, directory: &Path, node_id: Option<&str>, process_role: Option<&str>) -> bool {
        let arguments =
            StopArguments { node_id: node_id.map(str::to_owned), process_role: process_role.map(str::to_owned) };
        is_chosen(&arguments, &started.settings(directory).unwrap_or_default())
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
