//! Two of three nodes are lost: `health` says that writes have stopped, and `recover-quorum` brings the cluster back.

use super::nodes::{Node, ottla, printed};
use super::until;
use std::fs::{self, File};

/// Three nodes with static voters. They have a loopback address of their own, so their ports are free.
struct Cluster {
    data: tempfile::TempDir,
    host: String,
}

impl Cluster {
    fn format() -> Cluster {
        let [_, high, middle, low] = std::process::id().to_be_bytes();
        let cluster = Cluster { data: tempfile::tempdir().unwrap(), host: format!("127.{}.{middle}.{low}", high + 64) };
        let host = &cluster.host;
        for id in 1..=3 {
            let settings = format!(
                "process.roles=broker,controller\nnode.id={id}\nlog.dirs=data-{id}\nottla.http.listener=\n\
                 listeners=PLAINTEXT://{host}:2190{id},CONTROLLER://{host}:2191{id}\ncontroller.listener.names=CONTROLLER\n\
                 controller.quorum.voters=1@{host}:21911,2@{host}:21912,3@{host}:21913"
            );
            fs::write(cluster.data.path().join(format!("{id}.properties")), settings).unwrap();
            cluster.run(&format!("storage format -t AAAAAAAAAAAAAAAAAAAAAg -c {id}.properties"));
        }
        cluster
    }

    fn start(&self, id: u8) -> Node {
        let log = File::create(self.data.path().join(format!("{id}.log"))).unwrap();
        let mut command = ottla(&["server", "--config", &format!("{id}.properties")]);
        Node(command.current_dir(&self.data).stderr(log).spawn().unwrap())
    }

    fn run(&self, line: &str) -> String {
        printed(&ottla(&line.split(' ').collect::<Vec<_>>()).current_dir(&self.data).output().unwrap())
    }

    /// Repeats a tool at node 1 until it prints `part`.
    #[track_caller]
    fn until_says(&self, line: &str, part: &str) {
        let line = format!("{line} --bootstrap-server {}:21901", self.host);
        until(|| Some(self.run(&line)).filter(|said| !said.contains(part)));
    }
}

#[test]
fn survivor_serves_its_records_and_lost_controllers_return_as_observers() {
    const RECOVER: &str = "storage recover-quorum -c 1.properties --execute";
    let cluster = Cluster::format();
    let [first, second, third] = [1, 2, 3].map(|id| cluster.start(id));
    for port in [":21902", ":21903"] {
        cluster.until_says("broker-api-versions", port);
    }
    cluster.until_says("topics --create --topic t --replica-assignment 2:3:1", "Created");
    cluster.until_says("verifiable-producer --topic t --max-messages 3", r#""acked":3"#);
    drop([second, third]);
    cluster.until_says("health", "Writes have stopped");
    assert!(cluster.run(RECOVER).contains("node 1 runs"));
    drop(first);
    let said = cluster.run(RECOVER);
    assert!(said.contains("What may be lost") && said.contains("Node 1 is the only voter"), "{said}");

    let _first = cluster.start(1);
    cluster
        .until_says("console-consumer --topic t --partition 0 --offset 0 --max-messages 3 --timeout-ms 9000", "1\n2\n");
    let _returned = [2, 3].map(|id| cluster.start(id));
    cluster.until_says("explain t-0", "3 of 3 replicas in sync");
    cluster.until_says("metadata-quorum describe --replication", "Observer");
}
