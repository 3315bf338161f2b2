//! A worker whose connectors run before their starter goes on, as they can on another thread.

use crate::workers::{Node, host};
use ottla_host::tasks::TaskHandle;
use ottla_host::{BoxFuture, Host, Monotonic, Tasks};
use ottla_testing::Broker;
use serde_json::{Value as Json, json};
use std::sync::Arc;
use std::task::{Context, Waker};
use std::time::Duration;

struct Eager(Host);

impl Tasks for Eager {
    fn spawn(&self, name: &str, mut task: BoxFuture<'static, ()>) -> Arc<dyn TaskHandle> {
        if name == "connector" {
            assert!(task.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
        }
        self.0.tasks.spawn(name, task)
    }

    /// A source asks for its tasks again each minute, which would hide a lost request.
    fn sleep_until(&self, deadline: Monotonic) -> BoxFuture<'static, ()> {
        let is_far = deadline - self.0.clock.monotonic() > Duration::from_secs(50);
        if is_far { Box::pin(std::future::pending()) } else { self.0.tasks.sleep_until(deadline) }
    }

    fn offload(&self, lane: &str, work: Box<dyn FnOnce() + Send>) -> BoxFuture<'static, ()> {
        self.0.tasks.offload(lane, work)
    }
}

#[tokio::test]
async fn resumed_connector_gets_the_task_that_it_asks_for_at_its_start() {
    let broker = Broker::with(&[("group.initial.rebalance.delay.ms", "0")]).await;
    let node = Node::start_on(Host { tasks: Arc::new(Eager(host())), ..host() }, &broker, &[]).await;
    let config = json!({ "connector.class": "Numbers", "end": "0" });
    node.call("POST /connectors", json!({ "name": "n", "config": config, "initial_state": "STOPPED" })).await;
    node.until("/connectors/n/status", |status| status["connector"]["state"] == "STOPPED").await;
    node.call("PUT /connectors/n/resume", Json::Null).await;
    node.until_tasks(&["RUNNING"]).await;
}
