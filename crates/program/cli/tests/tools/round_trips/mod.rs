//! Round trips follow bytes and servers, not the number of partitions, topics, groups or subjects.
//!
//! Each command that lists or describes and each page of the console runs against 20 and against 200 objects of every kind.
//! The counts go to `target/tmp/round-trips.txt`.

mod lockstep;
mod scene;

use crate::PATIENCE;
use crate::process::Server;
use lockstep::QUIET;
use ottla_client::{Client, NewRecord, Wait};
use ottla_console::Console;
use ottla_tools::common::READINGS;
use scene::{FarCluster, WIDE};
use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, Output};
use std::time::Duration;

const FEW: i32 = 20;
const MANY: i32 = 200;
/// The further round trips for the further 180 objects. A page holds 100 objects or more, and `health` has about twenty
/// steps. One request for each object would be 180.
const GROWTH_MAX: usize = 90;
/// A client that is preempted, or a survey of the console, can only add to a count. So one that is too high is taken again
/// with these silences. Requests in sequence count the same with any silence.
const LONGER_QUIETS: [Duration; 3] = [Duration::from_millis(15), Duration::from_millis(60), Duration::from_millis(250)];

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
const OTHERS: [&str; 10] = [
    "consume wide",
    "consume wide --last 10",
    "consume wide --filter missing",
    "explain wide",
    "schemas list wide",
    "balance",
    "replica-verification --topics-include wide",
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
    fn command(&self, line: &str, other: &Server, quiet: Duration) -> usize {
        let line =
            line.replace("{brokers}", &self.cluster.brokers.to_string()).replace("{other}", &other.address.to_string());
        self.cluster.lockstep.count(quiet, || drop(typed(self.home.path(), &line)))
    }

    /// Returns the round trips until a page has its head.
    fn page(&self, path: &str, quiet: Duration) -> usize {
        let address = self.cluster.console.url().trim_start_matches("http://").trim_end_matches('/');
        self.cluster.lockstep.count(quiet, || {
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
    let both = |count: &dyn Fn(&Trial, Duration) -> usize| {
        let (small, first) = (count(&few, QUIET), count(&many, QUIET));
        let again = |large, quiet| if large > small + GROWTH_MAX { count(&many, quiet) } else { large };
        (small, LONGER_QUIETS.into_iter().fold(first, again))
    };
    let mut counts = Vec::new();
    for line in command_lines(few.home.path()) {
        let (small, large) = both(&|trial, quiet| trial.command(&line, &other, quiet));
        counts.push((small, large, line));
    }
    for path in page_paths() {
        let (small, large) = both(&|trial, quiet| trial.page(&path, quiet));
        counts.push((small, large, path));
    }
    let lines = |is_shown: fn(usize, usize) -> bool| -> String {
        let shown = counts.iter().filter(|(small, large, _)| is_shown(*small, *large));
        shown.map(|(small, large, what)| format!("{small:4} {large:4} {what}\n")).collect()
    };
    let all = lines(|_, large| large > 2);
    std::fs::write(Path::new(env!("CARGO_TARGET_TMPDIR")).join("round-trips.txt"), &all).unwrap();
    for essential in
        ["consume wide\n", "{other}\n", "health \n", "--entity-type topics\n", "/schemas\n", "/topics/wide/records\n"]
    {
        assert!(all.contains(essential), "{essential} has ended early:\n{all}");
    }
    let grown = lines(|small, large| large > small + GROWTH_MAX);
    assert!(grown.is_empty(), "the round trips with {FEW} and with {MANY} objects:\n{grown}");
}

/// A leader sends a batch above its partition's share of a fetch only for the first partition.
#[test]
fn consume_merges_batches_of_all_sizes_by_time() {
    let server = Server::start_with(&[]);
    crate::said(&server, "topics", &["--create", "--topic", WIDE, "--partitions", &MANY.to_string()]);
    let producer = Client::connect(&server.address.to_string()).wait().unwrap().producer().start().wait().unwrap();
    let now = jiff::Timestamp::now().as_millisecond();
    let padding = |number: i32| " ".repeat(if number % 31 == 0 { 150_000 } else { number as usize % 7 * 1_000 });
    let line = |number: i32| format!("{number}{}", padding(number));
    for round in 0..4 {
        let record = |number| {
            NewRecord::to(WIDE).partition(number % MANY).timestamp(now + i64::from(number)).value(line(number))
        };
        producer.send_all(&Vec::from_iter((round * MANY..(round + 1) * MANY).map(record))).wait().unwrap();
    }
    let printed = crate::said(&server, "consume", &[WIDE, "--format", "raw"]);
    let numbers: Vec<i32> = printed.lines().map(|line| line.trim().parse().unwrap()).collect();
    assert_eq!(numbers, Vec::from_iter(0..4 * MANY));
}
