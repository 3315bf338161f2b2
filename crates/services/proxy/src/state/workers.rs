//! The Connect workers that tell a `SELECT` where the keys of a view are, and whether the view runs.
//!
//! The proxy only reads from them, with a login of its own. Every row still comes from the brokers, with the login of its reader.

use ottla_host::{Host, Monotonic};
use ottla_net::http::{Failover, Method, Nodes, Response, basic, request};
use parking_lot::Mutex;
use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::time::Duration;

const PREFIX: &str = "ottla.connect.";
/// For so long after a timeout, no statement waits for the workers.
const SILENCE: Duration = Duration::from_secs(5);

/// Returns whether the worker of this process is in use. A request would start an unused worker, and create its topics.
pub type WorkerPresence = Box<dyn Fn() -> bool + Send + Sync>;

#[derive(Default)]
pub(crate) struct ViewWorkers {
    known: OnceLock<(Nodes, WorkerPresence)>,
    /// A leaf lock.
    silent_until: Mutex<Option<Monotonic>>,
}

impl ViewWorkers {
    /// Names the workers, unless they are known already. `settings` has their login and their `ssl.*` settings.
    pub(crate) fn name(
        &self,
        urls: &[String],
        settings: &BTreeMap<String, String>,
        is_used: WorkerPresence,
    ) -> Result<(), String> {
        let find = |name: &str| settings.get(&format!("{PREFIX}{name}")).cloned();
        let login = find("basic.auth.user.info").filter(|login| !login.is_empty());
        let no_login = || format!("{PREFIX}basic.auth.user.info must have the form user:password");
        let login = login.as_deref().map(|login| login.split_once(':').ok_or_else(no_login)).transpose()?;
        let mut nodes = Nodes::default();
        for url in urls {
            let authorization = login.map(|(name, password)| basic(name, password));
            nodes.add(url, &find, authorization).map_err(|error| format!("{PREFIX}url: {error}"))?;
        }
        if !urls.is_empty() {
            _ = self.known.set((nodes, is_used));
        }
        Ok(())
    }

    pub(crate) fn are_reachable(&self, now: Monotonic) -> bool {
        self.known.get().is_some_and(|(_, is_used)| is_used())
            && self.silent_until.lock().is_none_or(|until| until <= now)
    }

    /// Returns the JSON of a `GET` that succeeds within a time.
    pub(crate) async fn get(&self, host: &Host, target: &str, timeout: Duration) -> Option<Json> {
        let (nodes, _) = self.known.get()?;
        let request = request(Method::GET, target, String::new())?;
        let read = |_: &str, response: &Response| {
            Ok(serde_json::from_slice(response.body()).ok().filter(|_| response.status().is_success()))
        };
        let began = host.clock.monotonic();
        let response = nodes.call(host, &request, Failover::Always(timeout), read).await;
        let now = host.clock.monotonic();
        if response.is_err() && now.since(began) >= timeout {
            *self.silent_until.lock() = Some(now + SILENCE);
        }
        response.ok()?
    }
}
