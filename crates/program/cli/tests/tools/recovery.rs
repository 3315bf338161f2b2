//! Two of three nodes are lost: `health` says that writes have stopped, and `recover-quorum` brings the cluster back.

use super::nodes::{Node, ottla, printed};
use super::until;
use ottla_testing::ports::ReservedPorts;
use std::fs::{self, File};

/// Three nodes with static voters. The first three ports are for clients, and the others for controllers.
struct Cluster {
    data: tempfile::TempDir,
    ports: ReservedPorts,
}

impl Cluster {
    fn format() -> Cluster {
        let cluster = Cluster { data: tempfile::tempdir().unwrap(), ports: ReservedPorts::new(6) };
        let voters = [1, 2, 3].map(|id| format!("{id}@{}", cluster.ports.address(id + 2))).join(",");
        for id in 1..=3 {
            let [clients, controller] = [id - 1, id + 2].map(|index| cluster.ports.address(index));
            let settings = format!(
                "process.roles=broker,controller\nnode.id={id}\nlog.dirs=data-{id}\nottla.http.listener=\n\
                 listeners=PLAINTEXT://{clients},CONTROLLER://{controller}\ncontroller.listener.names=CONTROLLER\n\
                 controller.quorum.voters={voters}"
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
        let line = format!("{line} --bootstrap-server {}", self.ports.address(0));
        until(|| Some(self.run(&line)).filter(|said| !said.contains(part)));
    }
}

#[test]
fn survivor_serves_its_records_and_lost_controllers_return_as_observers() {
    const RECOVER: &str = "storage recover-quorum -c 1.properties --execute";
    let cluster = Cluster::format();
    let [first, second, third] = [1, 2, 3].map(|id| cluster.start(id));
    for index in [1, 2] {
        cluster.until_says("broker-api-versions", &cluster.ports.address(index).to_string());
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
