//! Round trips follow bytes and servers, not the number of partitions, topics, groups or subjects.
//!
//! Each command that lists or describes and each page of the console runs against 20 and against 200 objects of every kind.

mod lockstep;
mod scene;

use crate::PATIENCE;
use crate::process::Server;
use ottla_console::Console;
use ottla_tools::common::READINGS;
use scene::{FarCluster, WIDE};
use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, Output};
use std::time::Instant;

const FEW: i32 = 20;
const MANY: i32 = 200;
/// The further round trips for the further 180 objects. A page holds 100 objects or more, and `health` has about twenty
/// steps. One request for each object would be 180.
const GROWTH_MAX: usize = 90;

/// The arguments that make a command read many objects. A command runs with each one whose first option its help has.
const WIDENINGS: [&str; 13] = [
    "--all-groups",
    "--all-groups --state",
    "--all-groups --members",
    "--group wide",
    "--group wide-queue",
    "--topic wide",
    "--broker-id 1",
    "--entity-type topics",
    "--entity-type groups",
    "--entity-type client-metrics",
    "--entity-type users",
    "--status",
    "--seconds 1",
];

/// Commands that read or change many objects, but are not among those that list or describe.
const OTHERS: [&str; 9] = [
    "consume wide",
    "consume wide --last 10",
    "consume wide --filter missing",
    "explain wide",
    "schemas list wide",
    "balance",
    "backup --once --to ./backup",
    "consumer-groups --reset-offsets --all-groups --all-topics --to-earliest --execute",
    "migrate --compare --from {brokers} --bootstrap-server {other}",
];

/// These wait for a given time, and send requests meanwhile.
const TIMED: [&str; 1] = ["why-slow "];

struct Trial {
    cluster: FarCluster,
    home: tempfile::TempDir,
}

impl Trial {
    fn start(runtime: &tokio::runtime::Runtime, count: i32) -> Trial {
        let trial = Trial { cluster: runtime.block_on(FarCluster::start(count)), home: tempfile::tempdir().unwrap() };
        let FarCluster { brokers, registry_url, .. } = &trial.cluster;
        let added = typed(
            trial.home.path(),
            &format!("profile add far --bootstrap-server {brokers} --registry {registry_url}"),
        );
        assert!(added.status.success(), "{added:?}");
        trial
    }

    /// Returns the round trips of a command. `other` is the second cluster of a command that needs two.
    fn command(&self, line: &str, other: &Server) -> usize {
        let line =
            line.replace("{brokers}", &self.cluster.brokers.to_string()).replace("{other}", &other.address.to_string());
        self.cluster.lockstep.count(|| drop(typed(self.home.path(), &line)))
    }

    /// Returns the round trips until a page has its head.
    fn page(&self, path: &str) -> usize {
        let address = self.cluster.console.url().trim_start_matches("http://").trim_end_matches('/');
        self.cluster.lockstep.count(|| {
            let mut stream = TcpStream::connect(address).unwrap();
            stream.set_read_timeout(Some(PATIENCE)).unwrap();
            write!(stream, "GET {path} HTTP/1.1\r\nHost: {address}\r\n\r\n").unwrap();
            BufReader::new(stream).read_line(&mut String::new()).unwrap();
        })
    }
}

fn typed(home: &Path, line: &str) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_ottla"));
    command.args(line.split_whitespace()).current_dir(home).env("XDG_CONFIG_HOME", home).env("OTTLA_PROFILE", "far");
    command.output().unwrap()
}

fn command_lines(home: &Path) -> Vec<String> {
    let mut lines = Vec::from(OTHERS.map(str::to_owned));
    for (tool, action) in READINGS.iter().flat_map(|(tool, actions)| actions.iter().map(move |action| (tool, action))) {
        let line = format!("{tool} {action}");
        let help = String::from_utf8(typed(home, &format!("{line} --help")).stdout).unwrap();
        let is_known = |words: &&&str| help.split_whitespace().any(|word| words.split(' ').next() == Some(word));
        lines.extend(WIDENINGS.iter().filter(is_known).map(|words| format!("{line} {words}")));
        lines.extend((!TIMED.contains(&line.as_str())).then_some(line));
    }
    lines
}

fn page_paths() -> Vec<String> {
    let pages = Console::routes().into_iter().filter(|(method, _)| *method == "GET");
    let filled = |(_, path): (_, String)| {
        let name = if path.starts_with("/brokers") { "1" } else { WIDE };
        let segments = path.split('/').map(|it| {
            if it == "{name}" {
                name
            } else if it.starts_with('{') {
                "0"
            } else {
                it
            }
        });
        Vec::from_iter(segments).join("/")
    };
    pages.map(filled).collect()
}

#[test]
fn round_trips_of_commands_and_pages_grow_only_by_pages_of_objects() {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
    let [few, many] = [FEW, MANY].map(|count| Trial::start(&runtime, count));
    let other = Server::start_with(&[]);
    let mut counts = Vec::new();
    for line in command_lines(few.home.path()) {
        counts.push((few.command(&line, &other), many.command(&line, &other), line));
    }
    let begun = Instant::now();
    for path in page_paths() {
        let (small, mut large) = (few.page(&path), many.page(&path));
        // From the first page on, the console surveys the cluster now and then. That can only add to a count.
        while large > small + GROWTH_MAX && begun.elapsed() < 2 * PATIENCE {
            large = many.page(&path);
        }
        counts.push((small, large, path));
    }
    let lines = |is_shown: fn(usize, usize) -> bool| -> String {
        let shown = counts.iter().filter(|(small, large, _)| is_shown(*small, *large));
        shown.map(|(small, large, what)| format!("{small:4} {large:4} {what}\n")).collect()
    };
    let all = lines(|_, large| large > 2);
    for essential in
        ["consume wide\n", "{other}\n", "health \n", "--entity-type topics\n", "/schemas\n", "/topics/wide/records\n"]
    {
        assert!(all.contains(essential), "{essential} has ended early:\n{all}");
    }
    let grown = lines(|small, large| large > small + GROWTH_MAX);
    assert!(grown.is_empty(), "the round trips with {FEW} and with {MANY} objects:\n{grown}");
}
