//! The Connect workers that tell a `SELECT` where the keys of a view are, and whether the view runs.
//!
//! The proxy reads from them with a login of its own, and changes a view with that of its user. Every row still comes from the brokers, with the login of its reader.

use ottla_host::net::is_loopback;
use ottla_host::{Host, Monotonic};
use ottla_net::http::header::{AUTHORIZATION, HeaderValue};
use ottla_net::http::{Failover, Method, Nodes, Origin, Request, Response, StatusCode, basic, request};
use parking_lot::Mutex;
use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::time::Duration;

const PREFIX: &str = "ottla.connect.";
const CHANGE_TIMEOUT: Duration = Duration::from_secs(100);
/// For so long after a timeout, no statement waits for the workers.
const SILENCE: Duration = Duration::from_secs(5);

/// Returns whether the worker of this process is in use. A request would start an unused worker, and create its topics.
pub type WorkerPresence = Box<dyn Fn() -> bool + Send + Sync>;

#[derive(Default)]
pub(crate) struct ViewWorkers {
    known: OnceLock<KnownWorkers>,
    /// A leaf lock.
    silent_until: Mutex<Option<Monotonic>>,
}

struct KnownWorkers {
    nodes: Nodes,
    login: Option<HeaderValue>,
    is_used: WorkerPresence,
    /// Whether a password would cross the network in the clear.
    is_exposed: bool,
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
            nodes.add(url, &find, None).map_err(|error| format!("{PREFIX}url: {error}"))?;
        }
        if !urls.is_empty() {
            let is_safe =
                |url: &String| url.starts_with("https:") || Origin::parse(url).is_some_and(|it| is_loopback(&it.host));
            let login = login.map(|(name, password)| basic(name, password));
            _ = self.known.set(KnownWorkers { nodes, login, is_used, is_exposed: !urls.iter().all(is_safe) });
        }
        Ok(())
    }

    pub(crate) fn are_reachable(&self, now: Monotonic) -> bool {
        self.known.get().is_some_and(|known| (known.is_used)())
            && self.silent_until.lock().is_none_or(|until| until <= now)
    }

    /// Sends the request of a user, and returns any response. The user's password is left out unless it travels safely.
    pub(crate) async fn send(&self, host: &Host, mut request: Request) -> Result<(StatusCode, Json), String> {
        let known = self.known.get().ok_or(format!("no Connect worker is known; name one in {PREFIX}url"))?;
        if known.is_exposed {
            request.headers_mut().remove(AUTHORIZATION);
        }
        let failover = if request.method() == Method::GET {
            Failover::Always(CHANGE_TIMEOUT)
        } else {
            Failover::IfUnsent(CHANGE_TIMEOUT)
        };
        let read = |_: &str, response: &Response| {
            Ok((response.status(), serde_json::from_slice(response.body()).unwrap_or_default()))
        };
        known
            .nodes
            .call(host, &request, failover, read)
            .await
            .map_err(|why| format!("Connect cannot be reached: {why}"))
    }

    /// Returns the JSON of a `GET` that succeeds within a time.
    pub(crate) async fn get(&self, host: &Host, target: &str, timeout: Duration) -> Option<Json> {
        let KnownWorkers { nodes, login, .. } = self.known.get()?;
        let mut request = request(Method::GET, target, String::new())?;
        request.headers_mut().extend(login.clone().map(|login| (AUTHORIZATION, login)));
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
