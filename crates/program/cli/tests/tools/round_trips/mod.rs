//! Round trips follow bytes and servers, not the number of partitions, topics, groups or subjects.
//!
//! Each command that lists or describes and each page of the console runs against 20 and against 200 objects of every kind.
//! The counts go to `target/tmp/round-trips.txt`.

mod lockstep;
mod scene;

use crate::process::Server;
use ottla_client::{Client, NewRecord, Wait};
use ottla_console::Console;
use ottla_tools::common::READINGS;
use scene::{FarCluster, WIDE};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command, Stdio};

const FEW: i32 = 20;
const MANY: i32 = 200;
/// The further round trips for the further 180 objects. A page holds 100 objects or more, and `health` has about twenty
/// steps. One request for each object would be 180.
const GROWTH_MAX: usize = 90;
/// The most round trips of a `produce` with one record, which needs 8 or 9.
const PRODUCE_MAX: usize = 12;
const PRODUCE: &str = "produce wide --literal-value {}";
const SCHEMAS_PAGE: &str = "/schemas";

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
const OTHERS: [&str; 13] = [
    PRODUCE,
    "consume wide",
    "consume wide --last 10",
    "consume wide --filter missing",
    "explain wide",
    "schemas list wide",
    "balance",
    "replica-verification --topics-include wide",
    "backup --once --to ./backup",
    "consumer-groups --reset-offsets --all-groups --all-topics --to-earliest --execute",
    "streams-groups --reset-offsets --all-groups --all-input-topics --to-earliest --execute",
    "share-groups --redrive --group wide-queue --execute",
    "migrate --compare --from {brokers} --bootstrap-server {other}",
];

/// This command sends requests for a given time.
const TIMED: &str = "why-slow ";

struct Trial {
    cluster: FarCluster,
    home: tempfile::TempDir,
}

struct ConsoleProcess(Child);

impl Trial {
    fn start(runtime: &tokio::runtime::Runtime, count: i32) -> Trial {
        let trial = Trial { cluster: runtime.block_on(FarCluster::start(count)), home: tempfile::tempdir().unwrap() };
        let FarCluster { brokers, registry_url, .. } = &trial.cluster;
        let line = format!("profile add far --bootstrap-server {brokers} --registry {registry_url}");
        let added = typed(trial.home.path(), &line).output().unwrap();
        assert!(added.status.success(), "{added:?}");
        trial
    }

    /// Returns the round trips of a command. `other` is the second cluster of a command that needs two.
    fn command(&mut self, line: &str, other: &Server) -> usize {
        let line =
            line.replace("{brokers}", &self.cluster.brokers.to_string()).replace("{other}", &other.address.to_string());
        let mut child = typed(self.home.path(), &line).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
        let round_trips = self.cluster.lockstep.count(&mut child, |child| child.try_wait().unwrap().is_some());
        child.wait().unwrap();
        round_trips
    }

    /// Returns the round trips until each page has its head. Only the first page counts those of the console's survey, which
    /// has connections of its own and goes on beside the later pages.
    fn pages(&mut self, paths: &[String]) -> Vec<usize> {
        let FarCluster { lockstep, brokers, registry_url, .. } = &mut self.cluster;
        let registry = format!("ottla.console.schema.registry.url={registry_url}");
        let line = format!("console --bootstrap-server {brokers} --listen 127.0.0.1:0 --override {registry}");
        let banner = self.home.path().join("banner");
        let mut command = typed(self.home.path(), &line);
        command.stdout(std::fs::File::create(&banner).unwrap()).stderr(Stdio::null());
        let ConsoleProcess(console) = &mut ConsoleProcess(command.spawn().unwrap());
        let address = || {
            Some(std::fs::read_to_string(&banner).ok()?.split_once("http://")?.1.split_once('\n')?.0.replace('/', ""))
        };
        lockstep.count(console, |_| address().is_some());
        let address = address().unwrap();
        let page = |(at, path): (usize, &String)| {
            let mut stream = TcpStream::connect(&address).unwrap();
            stream.write_all(format!("GET {path} HTTP/1.1\r\nHost: {address}\r\n\r\n").as_bytes()).unwrap();
            stream.set_nonblocking(true).unwrap();
            let mut head = [0; 12];
            let round_trips = lockstep.count(console, |_| stream.read(&mut head).is_ok());
            // Two of this page's three round trips may use exempt connections, so its count cannot show that it has ended early.
            let status = String::from_utf8_lossy(&head);
            assert!(
                path != SCHEMAS_PAGE || (status == "HTTP/1.1 200" && round_trips > 0),
                "{status} after {round_trips}"
            );
            if at == 0 {
                lockstep.exempt_open_connections();
            }
            round_trips
        };
        paths.iter().enumerate().map(page).collect()
    }
}

impl Drop for ConsoleProcess {
    fn drop(&mut self) {
        drop(self.0.kill().and_then(|()| self.0.wait()));
    }
}

fn typed(home: &Path, line: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_ottla"));
    command.args(line.split_whitespace()).current_dir(home).env("XDG_CONFIG_HOME", home).env("OTTLA_PROFILE", "far");
    command.stdin(Stdio::null());
    command
}

fn command_lines(home: &Path) -> Vec<String> {
    let mut lines = Vec::from(OTHERS.map(str::to_owned));
    for (tool, action) in READINGS.iter().flat_map(|(tool, actions)| actions.iter().map(move |action| (tool, action))) {
        let line = format!("{tool} {action}");
        let help = String::from_utf8(typed(home, &format!("{line} --help")).output().unwrap().stdout).unwrap();
        let is_known = |words: &&&str| help.split_whitespace().any(|word| words.split(' ').next() == Some(word));
        lines.extend(WIDENINGS.iter().filter(is_known).map(|words| format!("{line} {words}")));
        lines.extend((line != TIMED).then_some(line));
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
    ["/".to_owned()].into_iter().chain(pages.map(filled)).collect()
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "the relay reads the states of threads in /proc")]
fn round_trips_of_commands_and_pages_grow_only_by_pages_of_objects() {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
    let [mut few, mut many] = [FEW, MANY].map(|count| Trial::start(&runtime, count));
    let other = Server::start_with(&[]);
    let mut counts = Vec::new();
    for line in command_lines(few.home.path()) {
        counts.push((few.command(&line, &other), many.command(&line, &other), line));
    }
    let paths = page_paths();
    assert!(paths.iter().any(|path| path == SCHEMAS_PAGE));
    let pages = few.pages(&paths).into_iter().zip(many.pages(&paths));
    counts.extend(pages.zip(paths).map(|((small, large), path)| (small, large, path)));
    let lines = |is_shown: &dyn Fn(usize, usize, &str) -> bool| -> String {
        let shown = counts.iter().filter(|(small, large, what)| is_shown(*small, *large, what));
        shown.map(|(small, large, what)| format!("{small:4} {large:4} {what}\n")).collect()
    };
    let all = lines(&|_, large, _| large > 2);
    std::fs::write(Path::new(env!("CARGO_TARGET_TMPDIR")).join("round-trips.txt"), &all).unwrap();
    for essential in ["consume wide\n", "{other}\n", "health \n", "--entity-type topics\n", "/topics/wide/records\n"] {
        assert!(all.contains(essential), "{essential} has ended early:\n{all}");
    }
    assert!(counts.iter().any(|(_, large, line)| line == PRODUCE && (5..=PRODUCE_MAX).contains(large)), "{all}");
    let grown = lines(&|small, large, _| large > small + GROWTH_MAX);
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
