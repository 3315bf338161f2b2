//! The calls to one host. They carry an id and run side by side.
//!
//! A message is a line of JSON, followed by as many raw bytes as its field `bytes` gives:
//!
//! | from | message | reply |
//! |---|---|---|
//! | worker | `{"id":1,"call":"start",…}` | `{"id":1,"result":…}` or `{"id":1,"error":"why"}` |
//! | host | `{"id":7,"question":{"read":…}}` | `{"answer":7,"result":…}` or `{"answer":7,"error":"why"}` |
//! | host | `{"number":2,"news":{"running":true}}` | none |
//! | worker | an empty line, as a heartbeat | none |

use crate::plugin::group::ProcessGroup;
use crate::{Done, Fault};
use ottla_host::properties::providers::Resolved;
use ottla_host::{BoxFuture, Host, Monotonic};
use parking_lot::Mutex;
use rustix::process::WaitIdStatus;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value as Json;
use std::collections::{BTreeMap, VecDeque};
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot, watch};

/// The most configs whose secrets are hidden in the host's log.
const SECRETS_MAX: usize = 1000;

pub(crate) struct Link {
    host: Host,
    pub(super) outgoing: mpsc::Sender<Vec<u8>>,
    phase: watch::Sender<Phase>,
    /// Lock order: before `phase`.
    state: Mutex<State>,
}

enum Phase {
    Starting,
    Open,
    Ended(String),
}

#[derive(Default)]
struct State {
    /// None after the end.
    process: Option<ProcessGroup>,
    /// The last id of a call, or number of a job or stage.
    last_number: u64,
    calls: BTreeMap<u64, oneshot::Sender<Done<Reply>>>,
    listeners: BTreeMap<u64, Arc<dyn Listener>>,
    /// The job that has caused the end of the host, if that is known.
    culprit: Option<u64>,
    leases: usize,
    /// Without leases, the host ends at this time.
    idle_until: Monotonic,
    secrets: VecDeque<Arc<Resolved>>,
}

/// Keeps the host running.
pub(crate) struct Lease {
    link: Arc<Link>,
    linger: Duration,
}

pub(super) struct Reply {
    pub(super) result: Json,
    pub(super) bytes: Vec<u8>,
}

/// Receives what the host sends about one connector or task.
pub(crate) trait Listener: Send + Sync {
    fn hear(&self, news: News);

    /// Apache's worker calls this before and after it starts the producer of an exactly-once source.
    fn fence(&self) -> BoxFuture<'_, Done>;
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum News {
    /// False if it has paused.
    Running(bool),
    /// With Java's trace.
    Failed(String),
    /// A source has failed with this trace while it had polled records that were not written.
    Halted(String),
    /// It has called `System.exit`, with this trace.
    Exits(String),
    /// Where its start is stuck; empty if it has gone on.
    Waits(String),
    Tasks(Vec<BTreeMap<String, Option<String>>>),
    Topic(String),
    /// The totals of this run, by the names of Apache's metrics.
    Counts(BTreeMap<String, u64>),
}

/// A key is the name of a connector and a source partition.
#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum OffsetQuestion {
    /// Is answered with an offset or null for each key.
    Read(Vec<(String, Json)>),
    /// Null deletes an offset.
    Write(Vec<((String, Json), Option<Json>)>),
    /// Is answered with the partitions of this connector that have an offset.
    Partitions(String),
}

impl Link {
    pub(super) fn new(host: &Host, process: ProcessGroup, outgoing: mpsc::Sender<Vec<u8>>) -> Link {
        // The first lease is taken within this time.
        let idle_until = host.clock.monotonic() + Duration::from_millis(500);
        let state = Mutex::new(State { process: Some(process), idle_until, ..State::default() });
        Link { host: host.clone(), outgoing, phase: watch::Sender::new(Phase::Starting), state }
    }

    /// Returns None if the host has ended.
    pub(super) fn lease(self: &Arc<Self>, linger: Duration) -> Option<Lease> {
        let mut state = self.state.lock();
        state.process.as_ref()?;
        state.leases += 1;
        Some(Lease { link: self.clone(), linger })
    }

    pub(super) fn become_open(&self) {
        self.phase.send_if_modified(|phase| {
            let is_starting = matches!(phase, Phase::Starting);
            if is_starting {
                *phase = Phase::Open;
            }
            is_starting
        });
    }

    /// Kills the host. When this returns, none of its tasks runs on.
    pub(crate) fn end(&self, reason: String) {
        self.end_locked(&mut self.state.lock(), reason);
    }

    /// Notes that a job causes the end of the host, unless that has ended.
    pub(crate) fn blame(&self, number: u64) {
        let mut state = self.state.lock();
        state.culprit = state.culprit.or(state.process.is_some().then_some(number));
    }

    pub(crate) fn culprit(&self) -> Option<u64> {
        self.state.lock().culprit
    }

    pub(super) fn exit_status(&self) -> Option<WaitIdStatus> {
        self.state.lock().process.as_ref()?.status()
    }

    /// A host that is starting stays, because its list of plug-ins is needed.
    pub(super) fn end_if_idle(&self) {
        let mut state = self.state.lock();
        let is_open = matches!(*self.phase.borrow(), Phase::Open);
        if is_open && state.leases == 0 && state.idle_until <= self.host.clock.monotonic() {
            self.end_locked(&mut state, "no Java plug-in is in use".to_owned());
        }
    }

    fn end_locked(&self, state: &mut State, reason: String) {
        if state.process.take().is_some() {
            self.phase.send_replace(Phase::Ended(reason));
            state.calls.clear();
            state.listeners.clear();
        }
    }

    pub(super) async fn opened(&self) -> Done {
        let mut phases = self.phase.subscribe();
        let is_open = matches!(*phases.wait_for(|phase| !matches!(phase, Phase::Starting)).await?, Phase::Open);
        if is_open { Ok(()) } else { Err(self.fault()) }
    }

    /// Returns when the host has ended.
    pub(crate) async fn ended(&self) -> Fault {
        drop(self.phase.subscribe().wait_for(|phase| matches!(phase, Phase::Ended(_))).await);
        self.fault()
    }

    pub(super) fn fault(&self) -> Fault {
        Fault::Retry(match &*self.phase.borrow() {
            Phase::Ended(reason) => format!("the JVM for Java plug-ins has ended: {reason}"),
            Phase::Starting | Phase::Open => "the JVM for Java plug-ins has ended".to_owned(),
        })
    }

    /// Returns a number for a job or a stage.
    pub(crate) fn number(&self) -> u64 {
        let mut state = self.state.lock();
        state.last_number += 1;
        state.last_number
    }

    pub(crate) fn listen(&self, number: u64, listener: Arc<dyn Listener>) {
        self.state.lock().listeners.insert(number, listener);
    }

    pub(crate) fn forget(&self, number: u64) {
        self.state.lock().listeners.remove(&number);
    }

    pub(super) fn listener(&self, number: u64) -> Option<Arc<dyn Listener>> {
        self.state.lock().listeners.get(&number).cloned()
    }

    /// Sends a call with the fields of the object `arguments`, and returns its result.
    pub(crate) async fn call<T: DeserializeOwned>(&self, name: &str, arguments: Json) -> Done<T> {
        let reply = self.exchange(name, arguments, &[]).await?;
        serde_json::from_value(reply.result)
            .map_err(|error| Fault::Retry(format!("the JVM's reply to `{name}` cannot be read: {error}")))
    }

    /// Like [`Link::call`], with raw bytes in both directions.
    pub(super) async fn exchange(&self, name: &str, mut arguments: Json, bytes: &[u8]) -> Done<Reply> {
        let id = self.number();
        arguments["id"] = id.into();
        arguments["call"] = name.into();
        arguments["bytes"] = bytes.len().into();
        let message = [arguments.to_string().as_bytes(), b"\n", bytes].concat();
        let (sender, reply) = oneshot::channel();
        let exchange = async {
            let room = self.outgoing.reserve().await.ok()?;
            self.state.lock().calls.insert(id, sender);
            room.send(message);
            reply.await.ok()
        };
        tokio::select! {
            biased;
            Some(reply) = exchange => reply,
            fault = self.ended() => Err(fault),
        }
    }

    pub(super) fn complete(&self, id: u64, reply: Done<Reply>) {
        if let Some(caller) = self.state.lock().calls.remove(&id) {
            drop(caller.send(reply));
        }
    }

    /// Hides the values of config providers in the host's log from now on.
    pub(crate) fn conceal(&self, configs: &[Arc<Resolved>]) {
        let secrets = &mut self.state.lock().secrets;
        for config in configs.iter().filter(|config| !config.provided.is_empty()) {
            secrets.retain(|known| known != config);
            secrets.truncate(SECRETS_MAX - 1);
            secrets.push_front(config.clone());
        }
    }

    /// A line from the thread of a connector or task begins with `[NAME|`.
    pub(super) fn hide(&self, text: &str) -> String {
        let secrets = self.state.lock().secrets.clone();
        let author = text.strip_prefix('[').and_then(|rest| rest.split_once('|')).map(|(name, _)| name);
        secrets.iter().fold(text.to_owned(), |text, config| {
            let is_of_other = author.zip(config.values.get("name")).is_some_and(|(author, name)| author != name);
            if is_of_other { config.hide_long(&text) } else { config.hide(&text) }
        })
    }
}

impl Lease {
    /// Sends a call whose result nobody awaits. The host stays until it has replied.
    pub(super) fn send(&self, name: &'static str, arguments: Json) {
        let Some(lease) = self.link.lease(self.linger) else { return };
        self.host.tasks.spawn("java call", Box::pin(async move { drop(lease.call::<Json>(name, arguments).await) }));
    }
}

impl Deref for Lease {
    type Target = Link;

    fn deref(&self) -> &Link {
        &self.link
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        let mut state = self.link.state.lock();
        state.leases -= 1;
        state.idle_until = state.idle_until.max(self.link.host.clock.monotonic() + self.linger);
    }
}
