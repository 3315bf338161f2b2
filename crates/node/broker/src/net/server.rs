//! State shared by all connections of a broker, and their shutdown signal.

use crate::api::context::RequestContext;
use crate::api::meters::Meters;
use crate::api::session::ListenerKind;
use crate::api::table::TABLE;
use crate::net::end::End;
use crate::net::inbox::Pool;
use crate::net::limits::Limits;
use crate::net::refusals::Refusals;
use crate::net::sockets::SocketList;
use ottla_auth::audit::Actor;
use ottla_host::Host;
use ottla_host::striped::Striped;
use ottla_host::tasks::{TaskHandle, WorkAccount};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use tokio::sync::Notify;

/// State shared by all connections of a broker.
pub(crate) struct Server {
    pub(crate) host: Host,
    pub(crate) cx: Arc<RequestContext>,
    pub(crate) limits: Arc<Limits>,
    pub(crate) buffers: Striped<Pool>,
    pub(crate) meters: Meters,
    pub(crate) sockets: Arc<SocketList>,
    stopping: AtomicBool,
    /// Notified once, at shutdown.
    pub(crate) stop: Arc<Notify>,
    /// Notified whenever a connection closes.
    ended: Notify,
    next_id: AtomicU64,
    /// Running connections, tracked for shutdown. A leaf lock.
    running: Mutex<BTreeMap<u64, Option<Arc<dyn TaskHandle>>>>,
    /// A leaf lock.
    refusals: Mutex<Refusals>,
}

impl Server {
    pub(crate) fn new(host: Host, cx: Arc<RequestContext>, limits: Limits) -> Server {
        let budgets = [limits.client_memory.clone(), limits.cluster_memory.clone()];
        cx.timings.count_memory_waits_by(Box::new(move || budgets.iter().map(|budget| budget.waiting()).sum()));
        Server {
            host,
            cx,
            limits: Arc::new(limits),
            buffers: Striped::default(),
            meters: Meters::new(TABLE),
            sockets: Arc::default(),
            stopping: AtomicBool::new(false),
            stop: Arc::default(),
            ended: Notify::new(),
            next_id: AtomicU64::new(0),
            running: Mutex::default(),
            refusals: Mutex::default(),
        }
    }

    /// Returns whether connections must stop accepting requests.
    pub(crate) fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::SeqCst)
    }

    /// Signals listeners and connections to stop. No new request is accepted, and those in flight are completed.
    pub(crate) fn begin_stop(&self) {
        self.stopping.store(true, Ordering::SeqCst);
        self.stop.notify_waiters();
    }

    /// Waits until all connections have closed.
    pub(crate) async fn connections_ended(&self) {
        loop {
            let ended = self.ended.notified();
            if self.running.lock().is_empty() {
                return;
            }
            ended.await;
        }
    }

    /// Drops the connections that still run.
    pub(crate) fn abort_connections(&self) {
        for handle in self.running.lock().values().flatten() {
            handle.abort();
        }
    }

    /// Logs why the connection to `peer` ends. Messages about rejected clients are rate-limited.
    pub(crate) fn log_end(&self, end: &End, peer: SocketAddr) {
        if end.is_refusal() {
            self.meters.refused.add(1);
            let actor = Actor { from: Some(peer.ip().to_canonical()), ..Actor::default() };
            let audit = &self.cx.access.audit;
            if let End::Unauthenticated { user, .. } = end
                && !audit.record_failed_login(Actor { user: user.clone(), ..actor.clone() }, end.to_string())
            {
                return;
            }
            if let End::Handshake(_) = end {
                audit.record_failed_login(actor, end.to_string());
            }
            let noted = self.refusals.lock().note(self.host.clock.monotonic());
            match noted {
                None => return,
                Some(0) => {}
                Some(untold) => tracing::warn!(untold, "more clients were turned away than have lines in the log"),
            }
        }
        end.log(peer);
    }

    /// Spawns `connection` as a task that is tracked for shutdown.
    pub(crate) fn run(
        self: &Arc<Self>,
        kind: ListenerKind,
        account: Arc<WorkAccount>,
        connection: impl Future<Output = ()> + Send + 'static,
    ) {
        let id = self.next_id.fetch_add(1, Ordering::Relaxed);
        self.running.lock().insert(id, None);
        let running = Running { server: self.clone(), id };
        let task = async move {
            let _running = running;
            connection.await;
        };
        let handle = match kind {
            ListenerKind::Broker => self.host.tasks.spawn_client("connection", account, Box::pin(task)),
            ListenerKind::Controller => self.host.tasks.spawn_control("connection", Box::pin(task)),
        };
        if let Some(entry) = self.running.lock().get_mut(&id) {
            *entry = Some(handle);
        }
    }
}

/// Guard of a running connection, which signals the connection's end when dropped.
struct Running {
    server: Arc<Server>,
    id: u64,
}

impl Drop for Running {
    fn drop(&mut self) {
        self.server.running.lock().remove(&self.id);
        self.server.ended.notify_waiters();
    }
}
