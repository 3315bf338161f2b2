//! `ottla --nodes 3` as a user runs it: nodes that lack something say so in a sentence, and the others go on.

use super::PATIENCE;
use ottla_testing::ports::ReservedPorts;
use rustix::process::{Pid, Signal, kill_process};
use std::fs::{self, File};
use std::io::{BufRead, BufReader, Write};
use std::path::PathBuf;
use std::process::{Child, Command, Output, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant};

/// Two for each node.
const PORTS_NEEDED: u16 = 6;
const ORDERS: usize = 20;
const SAFE: &str = "broker 1 may be stopped\n";
const NO_MAJORITY: &str = "__cluster_metadata-0 would have no leader: 1 of 3 controllers would run";

pub(super) fn ottla(arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_ottla"));
    command.args(arguments).stdin(Stdio::null());
    command
}

/// Three nodes on one machine, as the supervising process shows them.
struct Cluster {
    child: Child,
    data: tempfile::TempDir,
    /// Where clients find the nodes.
    brokers: String,
    /// Process ids of the nodes.
    processes: Vec<i32>,
    _ports: ReservedPorts,
}

impl Cluster {
    fn start() -> Cluster {
        let data = tempfile::tempdir().unwrap();
        let ports = ReservedPorts::new(PORTS_NEEDED);
        let first = ports.address(0).port();
        let listen = format!("127.0.0.1:{first}");
        // The ports of metrics and of the console are always the same, and another broker may start at this moment.
        let mut child = ottla(&["--nodes", "3", "--listen", &listen, "--override", "ottla.http.listener="])
            // Two voters of three must keep their leader on a busy machine.
            .args(["--override", "controller.quorum.fetch.timeout.ms=6000"])
            .args(["--override", "ottla.quick.start=", "--data"])
            .arg(data.path().join("data"))
            .stdout(Stdio::piped())
            .stderr(File::create(data.path().join("log")).unwrap())
            .spawn()
            .unwrap();
        let mut processes = Vec::new();
        for line in BufReader::new(child.stdout.take().unwrap()).lines().map_while(Result::ok) {
            let mut words = line.split_whitespace().skip_while(|word| *word != "process");
            processes.extend(words.nth(1).map(|id| id.parse::<i32>().unwrap()));
            if line.contains("Ctrl-C") {
                break;
            }
        }
        let cluster = Cluster {
            child,
            brokers: (0..3).map(|node| format!("127.0.0.1:{}", first + 2 * node)).collect::<Vec<_>>().join(","),
            processes,
            data,
            _ports: ports,
        };
        assert_eq!(cluster.processes.len(), 3, "{}", cluster.log());
        cluster
    }

    fn log(&self) -> String {
        fs::read_to_string(self.data.path().join("log")).unwrap()
    }

    fn directory(&self, node: usize) -> PathBuf {
        self.data.path().join(format!("data-{node}"))
    }

    fn tool(&self, name: &str, arguments: &[&str]) -> Command {
        let mut command = ottla(&[name, "--bootstrap-server", &self.brokers]);
        command.args(arguments);
        command
    }

    /// Waits until `safe-to-stop` for node 1 ends with an exit code and prints what is expected. Replicas and controllers are
    /// missed after different times, so their lines come in any order.
    fn until_safe_to_stop(&self, code: i32, is_expected: impl Fn(&str) -> bool) {
        let since = Instant::now();
        loop {
            let done = self.tool("safe-to-stop", &["1"]).output().unwrap();
            let said = printed(&done);
            if done.status.code() == Some(code) && is_expected(&said) {
                return;
            }
            assert!(since.elapsed() < PATIENCE, "exit code {:?}: {said}\n{}", done.status.code(), self.log());
            sleep(Duration::from_millis(200));
        }
    }

    /// `explain` relies on this where a partition has no leader. Two of the three replicas are followers.
    fn check_that_each_replica_shows_its_log(&self) {
        use ottla_client::{Client, TopicPartition, Wait, admin::ReplicaLog};
        let admin = Client::connect(&self.brokers).wait().unwrap().admin();
        let holds_all = |id: &i32| {
            let noun = ReplicaLog::of(TopicPartition::new("orders", 0), ottla_wire::ids::BrokerId(*id));
            let Ok(log) = admin.describe(noun).wait() else { return false };
            usize::try_from(log.end) == Ok(ORDERS / 2) && log.epochs.unwrap()[0].end == log.end
        };
        assert!((1..=3).filter(holds_all).count() >= 2, "acks=all has reached a follower");
    }

    fn order(&self, numbers: std::ops::Range<usize>) {
        let mut child = self.tool("console-producer", &["--topic", "orders"]).stdin(Stdio::piped()).spawn().unwrap();
        let lines: String = numbers.map(|number| format!("order {number}\n")).collect();
        child.stdin.take().unwrap().write_all(lines.as_bytes()).unwrap();
        assert!(child.wait().unwrap().success());
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        // They have ended already where the test went well.
        let supervisor = i32::try_from(self.child.id()).unwrap();
        let _ = Pid::from_raw(supervisor).map(|id| kill_process(id, Signal::TERM));
        let _ = self.child.wait();
    }
}

pub(super) fn printed(done: &Output) -> String {
    format!("{}{}", String::from_utf8_lossy(&done.stdout), String::from_utf8_lossy(&done.stderr))
}

/// What a node says that does not start.
fn refusal(settings: &str) -> String {
    let done = ottla(&["server", "--config", settings]).output().unwrap();
    let said = printed(&done);
    assert_eq!(done.status.code(), Some(1), "{said}");
    said
}

/// A node that was started by hand.
pub(super) struct Node(pub(super) Child);

impl Drop for Node {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[test]
fn refused_setting_leaves_no_directory() {
    let data = tempfile::tempdir().unwrap();
    let reserved = ReservedPorts::new(PORTS_NEEDED);
    let listen = reserved.address(0).to_string();
    let mut command = ottla(&["--nodes", "3", "--listen", &listen, "--override", "node.id=7", "--data"]);
    let done = command.arg(data.path().join("data")).output().unwrap();
    assert!(printed(&done).contains("--override node.id: each node"), "{}", printed(&done));
    assert_eq!(fs::read_dir(data.path()).unwrap().count(), 0);
}

#[test]
fn a_cluster_goes_on_without_a_node_and_says_what_is_wrong_with_it() {
    let cluster = Cluster::start();
    assert!(cluster.tool("topics", &["--create", "--topic", "orders"]).output().unwrap().status.success());
    cluster.until_safe_to_stop(0, |said| said == SAFE);
    cluster.order(0..ORDERS / 2);
    cluster.check_that_each_replica_shows_its_log();

    let used = cluster.directory(1).join("server.properties");
    let refused = refusal(used.to_str().unwrap());
    assert!(refused.contains("data-1 is in use by another process"), "{refused}");
    assert!(refused.contains("stop it"), "{refused}");

    // A node is killed and loses its disk.
    let settings = cluster.data.path().join("third.properties");
    let settings = settings.to_str().unwrap();
    fs::copy(cluster.directory(3).join("server.properties"), settings).unwrap();
    kill_process(Pid::from_raw(cluster.processes[2]).unwrap(), Signal::KILL).unwrap();
    let harm = ["orders-0 would refuse acks=all: 1 of 2 replicas", NO_MAJORITY, "broker 1 must not be stopped now"];
    cluster.until_safe_to_stop(1, |said| harm.iter().all(|line| said.contains(line)));
    cluster.order(ORDERS / 2..ORDERS);
    let meta = fs::read_to_string(cluster.directory(3).join("meta.properties")).unwrap();
    let lost = meta.lines().find_map(|line| line.strip_prefix("directory.id=")).unwrap();
    fs::remove_dir_all(cluster.directory(3)).unwrap();
    fs::create_dir(cluster.directory(3)).unwrap();
    let refused = refusal(settings);
    assert!(refused.contains("data-3 is not formatted") && refused.contains("storage format"), "{refused}");

    // It gets an empty directory of the same cluster, and all that the others have.
    let id = String::from_utf8(cluster.tool("cluster", &["cluster-id"]).output().unwrap().stdout).unwrap();
    let id = id.trim().strip_prefix("Cluster ID: ").unwrap();
    let format = ["storage", "format", "--config", settings, "--cluster-id", id, "--no-initial-controllers"];
    let formatted = ottla(&format).output().unwrap();
    assert!(formatted.status.success(), "{}", printed(&formatted));
    let log = File::create(cluster.data.path().join("third")).unwrap();
    let _third = Node(ottla(&["server", "--config", settings]).stderr(log).spawn().unwrap());
    cluster.until_safe_to_stop(1, |said| said.contains(NO_MAJORITY) && !said.contains("orders-0"));
    let count = ORDERS.to_string();
    let arguments = ["--topic", "orders", "--from-beginning", "--max-messages", &count, "--timeout-ms", "60000"];
    let read = cluster.tool("console-consumer", &arguments).output().unwrap();
    let orders: Vec<String> = (0..ORDERS).map(|number| format!("order {number}")).collect();
    assert_eq!(String::from_utf8(read.stdout).unwrap().lines().collect::<Vec<_>>(), orders);

    // Its new directory gets the vote of the lost one.
    let quorum = |arguments: &[&str]| printed(&cluster.tool("metadata-quorum", arguments).output().unwrap());
    let removed = quorum(&["remove-controller", "--controller-id", "3", "--controller-directory-id", lost]);
    assert!(removed.starts_with("Removed"), "{removed}");
    let added = quorum(&["--command-config", settings, "add-controller"]);
    assert!(added.starts_with("Added controller 3"), "{added}");
    cluster.until_safe_to_stop(0, |said| said == SAFE);
}

#[test]
fn controllers_that_are_no_super_users_name_the_principal_and_the_setting_on_both_sides() {
    let data = tempfile::tempdir().unwrap();
    let ports = ReservedPorts::new(2);
    let voters = format!("controller.quorum.voters=0@{},1@{}", ports.address(0), ports.address(1));
    let start = |id: u16| {
        let path = |suffix: &str| data.path().join(format!("{id}{suffix}"));
        let settings = format!(
            "process.roles=controller\nnode.id={id}\n{voters}\nlisteners=CONTROLLER://{}\ncontroller.listener.names=CONTROLLER\n\
             log.dirs={}\nottla.http.listener=\nsuper.users=User:admin\n\
             authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            ports.address(id),
            path("").display()
        );
        fs::write(path(".properties"), settings).unwrap();
        let mut format = ottla(&["storage", "format", "--cluster-id", "AAAAAAAAAAAAAAAAAAAAAQ", "--config"]);
        assert!(format.arg(path(".properties")).output().unwrap().status.success());
        let log = File::create(path(".log")).unwrap();
        Node(ottla(&["server", "--config"]).arg(path(".properties")).stderr(log).spawn().unwrap())
    };
    let _nodes = [start(0), start(1)];
    let log = || fs::read_to_string(data.path().join("0.log")).unwrap();
    let expected = ["User:ANONYMOUS from 127.0.0.1 is refused as a node", "add User:ANONYMOUS to super.users"];
    let since = Instant::now();
    while !expected.iter().all(|text| log().contains(text)) {
        assert!(since.elapsed() < PATIENCE, "{}", log());
        sleep(Duration::from_millis(100));
    }
}
