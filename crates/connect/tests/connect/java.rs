//! The worker's side of Java plug-ins, with a script in place of the JVM. The lane `java-plugins` has the real one.

use crate::workers::{Node, host, request};
use ottla_testing::Broker;
use serde_json::{Value as Json, json};
use std::fs;
use std::path::Path;
use std::time::Duration;

struct Site {
    broker: Broker,
    /// Is the home of Java, the folder of Kafka's jars and the cache.
    home: tempfile::TempDir,
}

impl Site {
    async fn new() -> Site {
        let home = tempfile::tempdir().unwrap();
        for folder in ["bin", "plugins"] {
            fs::create_dir(home.path().join(folder)).unwrap();
        }
        let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/connect/fake-java.py");
        std::os::unix::fs::symlink(script, home.path().join("bin/java")).unwrap();
        for jar in ["connect-runtime-4.4.0.jar", "plugins/a.jar"] {
            fs::write(home.path().join(jar), "").unwrap();
        }
        Site { broker: Broker::with(&[("group.initial.rebalance.delay.ms", "0")]).await, home }
    }

    async fn worker(&self, more: &[(&str, &str)]) -> Node {
        let home = self.home.path().to_str().unwrap();
        let plugins = format!("{home}/plugins, ");
        let own = [
            ("java.home", home),
            ("java.worker.classpath", home),
            ("java.cache.dir", home),
            ("plugin.path", &plugins),
            ("task.shutdown.graceful.timeout.ms", "100"),
            ("config.providers", "safe"),
            ("config.providers.safe.class", "a.Safe"),
        ];
        Node::start(&self.broker, &[&own, more].concat()).await
    }

    /// Returns the process id of each JVM that has started.
    fn starts(&self) -> Vec<String> {
        fs::read_to_string(self.home.path().join("starts")).unwrap_or_default().lines().map(String::from).collect()
    }

    async fn until_ended(&self, start: usize) {
        let has_ended = || self.starts().get(start).is_some_and(|pid| !Path::new("/proc").join(pid).exists());
        let wait = async {
            while !has_ended() {
                host().sleep(Duration::from_millis(20)).await;
            }
        };
        host().within(Duration::from_secs(120), wait).await.expect("the JVM ends");
    }
}

fn fake(script: &str) -> Json {
    json!({ "connector.class": "FakeSource", "script": script, "password": "${safe:key}", "errors.restart.backoff.ms": "10" })
}

async fn trace_of_task(node: &Node) -> String {
    let status = node.until("/connectors/n/status", |status| status["tasks"][0]["state"] == "FAILED").await;
    status["tasks"][0]["trace"].as_str().unwrap().to_owned()
}

async fn refusal(node: &Node, config: Json) -> String {
    let response = node.send(0, request("PUT /connectors/n/config", &config)).await;
    assert_eq!(response.status(), 400);
    String::from_utf8_lossy(response.body()).into_owned()
}

#[tokio::test]
async fn jvm_runs_only_for_the_first_listing_and_while_a_plugin_is_used() {
    let site = Site::new().await;
    let first = site.worker(&[("java.idle.timeout.ms", "0")]).await;
    site.until_ended(0).await;
    first.worker.stop().await.unwrap();
    let node = site.worker(&[("java.idle.timeout.ms", "0")]).await;
    let listed = node.until("/connector-plugins?runtime=java", |_| true).await;
    assert_eq!(
        listed[0],
        json!({ "class": "a.FakeSourceConnector", "type": "source", "version": "7", "runtime": "java" })
    );
    node.call("PUT /connectors/own/config", json!({ "connector.class": "Numbers", "end": "1" })).await;
    assert_eq!(site.starts().len(), 1);
    node.call("PUT /connectors/n/config", fake("")).await;
    node.until_tasks(&["RUNNING"]).await;
    node.call("PUT /connectors/n/pause", Json::Null).await;
    node.until_tasks(&["PAUSED"]).await;
    node.call("PATCH /connectors/n/config", json!({ "other": "value" })).await;
    site.until_ended(site.starts().len() - 1).await;
    node.until_tasks(&["PAUSED"]).await;
}

#[tokio::test]
async fn failed_task_restarts_in_the_same_jvm_and_no_secret_is_stored_or_shown() {
    let site = Site::new().await;
    let node = site.worker(&[]).await;
    node.call("PUT /connectors/n/config", fake("fail")).await;
    let starts = site.starts();
    assert_eq!(trace_of_task(&node).await, "Exception: [hidden] is wrong");
    assert_eq!(node.until("/connectors/n/tasks", |_| true).await[0]["config"], json!({ "password": "${safe:key}" }));
    assert_eq!(site.starts(), starts);
}

#[tokio::test]
async fn jvm_that_exits_or_sends_nonsense_is_replaced_and_the_trace_says_why() {
    for (script, why) in [("exhaust", "Raise -Xmx in KAFKA_HEAP_OPTS"), ("babble", "a line that is no message")] {
        let site = Site::new().await;
        let node = site.worker(&[]).await;
        node.call("PUT /connectors/n/config", fake(script)).await;
        let trace = trace_of_task(&node).await;
        assert!(trace.contains(why), "{trace}");
        assert!(site.starts().len() >= 3);
    }
}

#[tokio::test]
async fn only_the_task_that_ends_the_jvm_shows_as_failed() {
    let site = Site::new().await;
    let node = site.worker(&[]).await;
    node.call("PUT /connectors/good/config", fake("")).await;
    node.until("/connectors/good/status", |status| status["tasks"][0]["state"] == "RUNNING").await;
    node.call("PUT /connectors/n/config", fake("exit")).await;
    let only_culprit = |all: &Json| {
        assert!(!all["good"].to_string().contains("FAILED"), "{all}");
        all["n"]["status"]["tasks"][0]["trace"].as_str().is_some_and(|trace| trace.contains("System.exit"))
    };
    node.until("/connectors?expand=status", only_culprit).await;
}

#[tokio::test]
async fn long_start_shows_in_the_status() {
    let site = Site::new().await;
    let node = site.worker(&[]).await;
    node.call("PUT /connectors/n/config", fake("dawdle")).await;
    node.until("/connectors/n/status", |status| status["connector"]["trace"] == "still waiting for start()").await;
}

#[tokio::test]
async fn task_that_does_not_stop_is_abandoned_in_its_jvm() {
    let site = Site::new().await;
    let node = site.worker(&[]).await;
    node.call("PUT /connectors/n/config", fake("hang")).await;
    node.until_tasks(&["RUNNING"]).await;
    let starts = site.starts();
    node.call("PUT /connectors/n/config", fake("fail")).await;
    trace_of_task(&node).await;
    assert_eq!(site.starts(), starts);
}

#[tokio::test]
async fn source_with_unwritten_records_waits_for_an_operator() {
    let site = Site::new().await;
    let node = site.worker(&[]).await;
    node.call("PUT /connectors/n/config", fake("halt")).await;
    assert!(trace_of_task(&node).await.contains("does not restart by itself"));
    assert_eq!(node.until("/connectors/n/status", |_| true).await["runtime"], "java");
}

#[tokio::test]
async fn jvm_that_does_not_reply_to_a_stop_is_killed() {
    let site = Site::new().await;
    let node = site.worker(&[]).await;
    node.call("PUT /connectors/n/config", fake("freeze")).await;
    node.until_tasks(&["RUNNING"]).await;
    let start = site.starts().len() - 1;
    node.call("DELETE /connectors/n", Json::Null).await;
    site.until_ended(start).await;
}

#[tokio::test]
async fn built_in_connector_continues_at_the_offsets_of_its_java_original() {
    let site = Site::new().await;
    let node = site.worker(&[]).await;
    let original = json!({ "connector.class": "Numbers", "connector.runtime": "java", "script": "write" });
    node.call("PUT /connectors/n/config", original).await;
    node.until("/connectors/n/status", |status| status["tasks"][0]["version"] == "8").await;
    node.until_tasks(&["RUNNING"]).await;
    node.call("PUT /connectors/n/config", json!({ "connector.class": "Numbers", "end": "0" })).await;
    node.until("/connectors/n/offsets", |body| body["offsets"][0]["offset"]["next"] == 5).await;
    let refused = refusal(&node, json!({ "connector.class": "Numbers", "end": "x" })).await;
    assert!(refused.contains("select it with connector.runtime=java"), "{refused}");
}

#[tokio::test]
async fn refusal_names_the_class_what_is_missing_and_the_built_in_replacement() {
    let site = Site::new().await;
    for (setting, missing) in
        [("java.home", "/none/bin/java does not exist"), ("java.worker.classpath", "Set KAFKA_HOME")]
    {
        let node = site.worker(&[(setting, "/none")]).await;
        let unknown = refusal(&node, json!({ "connector.class": "a.Other" })).await;
        assert!(unknown.contains("a.Other") && unknown.contains(missing), "{unknown}");
        let original = refusal(&node, json!({ "connector.class": "Numbers", "connector.runtime": "java" })).await;
        assert!(original.contains(missing) && original.contains("use the built-in connector"), "{original}");
        let step = refusal(&node, json!({ "connector.class": "Numbers", "value.converter": "a.Format" })).await;
        assert!(step.contains("a.Format") && step.contains(missing), "{step}");
        node.worker.stop().await.unwrap();
    }
}

#[tokio::test]
async fn failure_of_a_java_provider_is_shown_at_the_setting_that_refers_to_it() {
    let site = Site::new().await;
    let node = site.worker(&[]).await;
    let config = json!({ "connector.class": "Numbers", "a": "${safe:key}", "end": "${safe:sealed}" });
    let refused = refusal(&node, config).await;
    assert!(refused.contains("end cannot be read: ${safe:sealed}: the safe is sealed"), "{refused}");
}

#[tokio::test]
async fn java_connector_is_refused_if_the_workers_converter_is_only_built_in() {
    let site = Site::new().await;
    let node = site.worker(&[("value.converter", "JsonConverter")]).await;
    let refused = refusal(&node, fake("")).await;
    assert!(refused.contains("value.converter=JsonConverter is only built in"), "{refused}");
}
