//! `--json` for each command that lists or describes.

use crate::process::Server;
use crate::until;
use ottla_tools::common::READINGS;
use serde_json::Value;
use std::path::Path;
use std::process::{Command, Output};

const SETUP: &str = "topics --create --topic 007
producer-perf-test --topic 007 --num-records 2 --record-size 1 --throughput -1 --transactional-id t
consumer-groups --reset-offsets --group g --topic 007 --to-offset 1 --execute
share-groups --reset-offsets --group s --topic 007 --to-earliest --execute
configs --alter --topic 007 --add-config retention.ms=-1
configs --alter --user ada --add-config producer_byte_rate=5
client-metrics --alter --name m --interval 1000
acls --add --allow-principal User:ada --operation Read --topic 007
backup --once --to ./backup";

/// A command, a JSON pointer into its output, and the value there. `fails` stands for an error without any output.
const CASES: &str = r#"acls --list | /0/principal | "User:ada"
backup --list --from ./backup | /0/points/topics/0/topic | "007"
broker-api-versions | /0/apis/0/name | "Produce"
client-metrics --list | /0/name | "m"
client-metrics --describe | /0/configs/interval.ms | "1000"
cluster cluster-id | /cluster_id | any
cluster list-endpoints | /0/rack | null
cluster api-versions | /0/id | 1
cluster-mirrors --list | | []
cluster-mirrors --describe | | []
configs --describe --topic 007 | /0/value | "-1"
configs --describe --user ada | /0/quotas/producer_byte_rate | 5.0
configs --describe --topic missing | | fails
connectors list | | fails
connectors status missing | | fails
connectors config missing | | fails
connectors validate node.properties | | fails
connectors offsets missing | | fails
consumer-groups --list | /0/group | "g"
consumer-groups --describe --group g | /0/current_offset | 1
consumer-groups --describe --group g | /0/consumer_id | null
consumer-groups --describe --group g --state | /0/state | "Empty"
consumer-groups --describe --group g --members | | []
consumer-groups --describe --group missing | | fails
delegation-tokens --describe | | fails
explain 007 | /details/0 | any
features describe | /0/finalized | any
features version-mapping --release-version 4.0-IV0 | /0/level | 22
get-offsets --topic 007 --time earliest | | [{"topic":"007","partition":0,"offset":0}]
groups --list --share | /0/type | "share"
health | /ignored | 0
log-dirs --describe | /brokers/0/broker | 1
metadata-quorum describe --status | /voters | [1]
metadata-quorum describe --replication | /0/lag | 0
profile list | /0/profile | "test"
reassign-partitions --list | | []
schemas list | | fails
schemas show missing | | fails
schemas check missing node.properties | | fails
schemas compatibility | | fails
share-groups --list | /0/group | "s"
share-groups --describe --group s | /0/start_offset | 0
share-groups --inspect --group s | /0/first_unfinished_offset | 0
storage info --config node.properties | /cluster_id | null
storage version-mapping | /0/feature | "metadata.version"
streams-groups --list | | []
streams-groups --describe --group missing | | fails
tables | | []
tier | | []
topics --delete --topic 007 | | fails
topics --list | /0/topic | "007"
topics --describe --topic 007 | /0/partitions/0/isr | [1]
topics --describe --under-replicated-partitions | | []
topics --describe --topic missing | | fails
transactions list | /0/transactional_id | "t"
transactions describe --transactional-id t | /0/coordinator | 1
transactions describe-producers --topic 007 --partition 0 | /0/transaction_start_offset | null
transactions find-hanging --broker-id 1 | | []
why-slow --seconds 1 | /brokers/0/id | 1"#;

const NODE: &str = "process.roles=broker\nnode.id=2\nlog.dirs=none\ncontroller.listener.names=C\ncontroller.quorum.voters=1@localhost:1";

fn typed(home: &Path, line: &str) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_ottla"));
    command.args(line.split(' ')).current_dir(home).env("XDG_CONFIG_HOME", home).env("OTTLA_PROFILE", "test");
    command.output().unwrap()
}

fn is_as_expected(done: &Output, pointer: &str, expected: &str) -> bool {
    let document: Option<Value> = serde_json::from_slice(&done.stdout).ok();
    match (document.as_ref().and_then(|document| document.pointer(pointer)), expected) {
        (_, "fails") => done.status.code() == Some(1) && done.stdout.is_empty() && !done.stderr.is_empty(),
        (found, "any") => found.is_some_and(|found| !found.is_null()),
        (found, json) => found == Some(&serde_json::from_str(json).unwrap()),
    }
}

#[test]
fn each_reading_prints_one_typed_document_or_fails() {
    let authorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let server = Server::start_with(&[authorizer, "super.users=User:ANONYMOUS"]);
    let home = tempfile::tempdir().unwrap();
    std::fs::write(home.path().join("node.properties"), NODE).unwrap();
    for line in format!("profile add test --bootstrap-server {}\n{SETUP}", server.address).lines() {
        let done = typed(home.path(), line);
        assert!(done.status.success(), "{line}: {done:?}");
    }
    // The markers of a transaction are written after its commit has returned.
    until(|| {
        String::from_utf8(typed(home.path(), "transactions list").stdout)
            .ok()
            .filter(|it| !it.contains("CompleteCommit"))
    });
    let wrong = CASES.lines().filter_map(|case| {
        let [line, pointer, expected] = case.split('|').map(str::trim).collect::<Vec<_>>().try_into().unwrap();
        let done = typed(home.path(), &format!("{line} --json"));
        (!is_as_expected(&done, pointer, expected)).then(|| format!("{case}: {done:?}\n"))
    });
    let wrong: String = wrong.collect();
    assert!(wrong.is_empty(), "{wrong}");
}

#[test]
fn each_reading_has_a_case() {
    for line in READINGS.iter().flat_map(|(tool, actions)| actions.iter().map(move |action| format!("{tool} {action}")))
    {
        assert!(CASES.lines().any(|case| case.starts_with(&line)), "{line}");
    }
}
