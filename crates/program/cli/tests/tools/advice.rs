//! Tools that give advice, for a user who may not see everything.

use super::nodes::{ottla, printed};
use super::process::Server;
use super::{said, tool, until};
use ottla_messages::api::ApiKey;

const OPEN: [&str; 2] = [
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found=true",
];

fn run(server: &Server, line: &str) -> String {
    let words: Vec<&str> = line.split(' ').collect();
    said(server, words[0], &words[1..])
}

/// Returns all that a tool prints which ends with 1.
#[track_caller]
fn refusal(server: &Server, line: &str) -> String {
    let words: Vec<&str> = line.split(' ').collect();
    let done = tool(server, words[0], &words[1..]).output().unwrap();
    let text = String::from_utf8([done.stdout, done.stderr].concat()).unwrap();
    assert_eq!(done.status.code(), Some(1), "{text}");
    text
}

/// Returns a broker with the only replica of `orders`, on which the user has these rights and no other.
fn server_with(rights: &str) -> Server {
    let server = Server::start_with(&OPEN);
    run(&server, "topics --create --topic orders --partitions 1");
    run(&server, &format!("acls --add --allow-principal User:ANONYMOUS --topic orders --operation {rights}"));
    server
}

#[test]
fn no_tool_takes_a_hidden_topic_for_none() {
    let server = server_with("Create");
    let text = refusal(&server, "safe-to-stop 1");
    assert!(text.contains("such as orders, cannot be checked: the user lacks Describe on the topic"), "{text}");
    assert!(text.contains("it is unknown whether broker 1 may be stopped"), "{text}");
    assert!(run(&server, "balance --sample-seconds 0").contains("It is unknown whether the cluster is balanced."));
    assert!(run(&server, "balance --cancel").contains("Other topics may still have some."));
    assert!(refusal(&server, "drain 1 --dry-run --sample-seconds 0").contains("still has orders-0"));
    assert!(refusal(&server, "explain orders-0").contains("that this user may describe"));
}

#[test]
fn no_tool_takes_hidden_settings_for_defaults() {
    let server = server_with("Describe");
    assert!(refusal(&server, "safe-to-stop 1").contains("min.insync.replicas of orders cannot be checked"));
    refusal(&server, "topics --describe --under-min-isr-partitions");
    assert!(run(&server, "topics --describe").contains("Topic: orders"));
}

#[test]
fn safe_to_stop_needs_a_node_that_exists_and_the_right_to_see_it() {
    let server = Server::start_with(&OPEN);
    assert_eq!(run(&server, "safe-to-stop 1"), "broker 1 may be stopped\n");
    assert!(refusal(&server, "safe-to-stop 2").contains("the cluster has no node 2"));
    run(&server, "acls --add --allow-principal User:ANONYMOUS --cluster --operation ClusterAction");
    let text = refusal(&server, "safe-to-stop 1");
    assert!(text.contains("the quorum cannot be checked: the user lacks Describe on the cluster"), "{text}");
}

#[test]
fn replication_factor_is_checked_before_anything_changes() {
    let server = Server::start_with(&[]);
    run(&server, "topics --create --topic orders --partitions 1");
    assert!(refusal(&server, "topics --alter --topic orders --replication-factor 0").contains("between 1 and"));
    assert!(refusal(&server, "topics --alter --topic orders --replication-factor 2").contains("Add a broker first"));
    assert!(run(&server, "topics --alter --topic orders --replication-factor 1").ends_with("has 1 replica.\n"));
}

/// Returns the exit code of `ottla health`, and the names of its findings.
fn health(server: &Server) -> String {
    let done = tool(server, "health", &["--json"]).output().unwrap();
    let report: serde_json::Value = serde_json::from_slice(&done.stdout).unwrap();
    let names = report["findings"].as_array().unwrap().iter().map(|finding| finding["name"].as_str().unwrap());
    format!("{} {}", done.status.code().unwrap(), names.collect::<Vec<_>>().join(","))
}

fn until_health(server: &Server, code: &str, name: &str) {
    until(|| Some(health(server)).filter(|said| !(said.starts_with(code) && said.contains(name))));
}

#[test]
fn health_does_not_take_a_hidden_topic_for_a_healthy_one() {
    until_health(&server_with("Create"), "2", "not-checked");
}

#[test]
fn stray_log_is_a_finding_until_it_is_removed() {
    let mut data = std::path::PathBuf::new();
    let server = Server::start_with(&[]).restart_after(|dir| {
        std::fs::create_dir(dir.join("forgotten-0")).unwrap();
        data = dir.to_owned();
    });
    until_health(&server, "1", "stray-logs");
    let mut paths = std::fs::read_dir(data).unwrap().map(|entry| entry.unwrap().path());
    std::fs::remove_dir_all(paths.find(|path| path.to_string_lossy().ends_with("-stray")).unwrap()).unwrap();
    until_health(&server, "0", "");
}

#[test]
fn accepted_finding_of_one_group_hides_no_other() {
    let server = Server::start_with(&["offsets.topic.num.partitions=1"]);
    run(&server, "topics --create --topic orders --partitions 1");
    run(&server, "consumer-groups --reset-offsets --group a --group b:1 --topic orders --to-earliest --execute");
    super::order(&server, 0..3);
    run(&server, "consumer-groups --reset-offsets --group c --topic orders --to-latest --execute");
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, r#"{"version":1,"partitions":[{"topic":"orders","partition":0,"offset":2}]}"#).unwrap();
    run(&server, &format!("delete-records --offset-json-file {}", file.path().display()));
    let text = refusal(&server, "health --ignore group-lost-records:b:1,group-lost-records:c");
    assert!(text.contains("a has lost records") && !text.contains("b:1 has") && text.contains("Ignored: 1"), "{text}");
}

#[test]
fn refused_change_of_a_group_ends_with_1() {
    let server = Server::start_with(&["offsets.topic.num.partitions=1"]);
    for tool in ["consumer-groups", "share-groups", "streams-groups"] {
        refusal(&server, &format!("{tool} --delete --group missing"));
    }
    refusal(&server, "consumer-groups --reset-offsets --group g --topic missing --to-earliest --execute");
    refusal(&server, "consumer-groups --delete-offsets --group g --topic missing");
    assert!(run(&server, "consumer-groups --describe --group missing").contains("Error"));
}

/// Returns what `ottla health` prints while the broker holds each request of one kind.
async fn health_without(api: ApiKey) -> String {
    let broker = ottla_testing::Broker::start().await;
    let held = broker.stall(api);
    held.always();
    String::from_utf8(ottla(&["health", "--bootstrap-server", broker.address()]).output().unwrap().stdout).unwrap()
}

#[tokio::test]
async fn held_request_for_the_quorum_holds_up_no_other_fact() {
    let text = health_without(ApiKey::DescribeQuorum).await;
    assert!(text.contains("no-active-controller") && !text.contains("unknown"), "{text}");
}

#[tokio::test]
async fn broker_that_does_not_report_on_itself_is_not_taken_for_healthy() {
    let text = health_without(ApiKey::DescribeConfigs).await;
    assert!(text.contains("what some brokers report of themselves"), "{text}");
}

#[test]
fn health_and_explain_agree_on_a_table_that_does_not_run() {
    let lake = tempfile::tempdir().unwrap();
    let location = format!("ottla.lake.location={}", lake.path().display());
    let server = Server::start_with(&["offsets.topic.num.partitions=1", &location]);
    run(&server, "topics --create --topic orders");
    until(|| Some(health(&server)).filter(|said| said.contains("table-") || said.starts_with('2')));
    super::order(&server, 0..1);
    let table = "ottla.lake.enable=true,ottla.lake.format=json,ottla.lake.errors=stop";
    run(&server, &format!("configs --alter --topic orders --add-config {table}"));
    until_health(&server, "1", "table-stopped");
    let text = run(&server, "explain orders-0");
    assert!(text.contains("table-stopped") && !text.contains("nothing to do"), "{text}");
}

#[test]
fn address_of_a_file_goes_before_the_default_and_after_the_option() {
    let server = Server::start_with(&[]);
    let id = run(&server, "cluster cluster-id");
    let file = tempfile::NamedTempFile::new().unwrap();
    let path = file.path().to_str().unwrap();
    run(&server, "topics --create --topic only-here");
    for setting in ["bootstrap.servers", "metadata.broker.list"] {
        std::fs::write(path, format!("{setting}={}", server.address)).unwrap();
        assert_eq!(printed(&ottla(&["cluster", "cluster-id", "--command-config", path]).output().unwrap()), id);
        assert_eq!(printed(&ottla(&["topics", "--list", "--command-config", path]).output().unwrap()), "only-here\n");
    }
    std::fs::write(path, "bootstrap.servers=no address").unwrap();
    assert_eq!(run(&server, &format!("topics --list --command-config {path}")), "only-here\n");
}

#[test]
fn deletion_reads_a_name_as_a_name_and_names_all_that_it_hit() {
    let server = Server::start_with(&[]);
    for topic in ["shop.orders", "shop-orders", "shop-carts"] {
        run(&server, &format!("topics --create --topic {topic}"));
    }
    let delete = |topic| printed(&tool(&server, "topics", &["--delete", "--topic", topic]).output().unwrap());
    assert!(delete("shop.orders").contains("Deleted topic shop.orders."));
    assert!(delete("shop.orders").contains("shop-orders is left alone"));
    assert_eq!(delete("shop-.*"), "Deleted topic shop-carts.\nDeleted topic shop-orders.\n");
}
