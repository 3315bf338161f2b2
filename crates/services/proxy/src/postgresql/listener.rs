//! Opens the port, and bounds its connections.

use super::connection::PgConnection;
use super::startup::{Entrance, greet};
use crate::settings::{POSTGRES_LISTENER, RestConfig};
use crate::state::{Service, WorkerPresence};
use ottla_host::net::{Listener, Stream, is_loopback};
use ottla_host::reserves::Rank;
use ottla_host::tasks::TaskHandle;
use ottla_host::{Host, Tasks};
use ottla_net::http::Origin;
use ottla_net::tls::{Renewed, TlsSettings};
use ottla_sql::QueryGate;
use ottla_web::confluent::tls_setting;
use ottla_web::login::{LoginRequirement, StoredUsers};
use std::future::poll_fn;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// Statements that run at once. The panels of a dashboard arrive together, so further ones wait long.
const STATEMENTS_MAX: usize = 4;
/// Further statements whose clients take no rows for a while. They share the memory of all statements.
const STALLED_MAX: usize = 12;
const WAIT_MAX: Duration = Duration::from_secs(60);
/// The time for TLS and the login.
const LOGIN_MAX: Duration = Duration::from_secs(10);
/// Connections beyond the limit, which get an error or cancel a statement.
const SURPLUS_MAX: usize = 64;
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// A running listener for the clients of PostgreSQL. Dropping it closes its port and its connections.
pub struct PostgresListener {
    service: Arc<Service>,
    origin: Origin,
    task: Arc<dyn TaskHandle>,
}

impl PostgresListener {
    /// Opens the port of `ottla.postgresql.listener` without the listeners for HTTP. It waits for connections on `waiting`.
    ///
    /// # Errors
    /// The port or the certificate cannot be used, or a password would cross the network in the clear.
    pub async fn start(
        waiting: &dyn Tasks,
        host: &Host,
        config: &RestConfig,
        stored: Option<StoredUsers>,
    ) -> Result<PostgresListener, String> {
        let origin = config.postgres.as_ref().ok_or_else(|| format!("{POSTGRES_LISTENER} is not set"))?;
        PostgresListener::open(waiting, Arc::new(Service::new(host, config, stored)?), origin).await
    }

    pub(crate) async fn open(
        waiting: &dyn Tasks,
        service: Arc<Service>,
        origin: &Origin,
    ) -> Result<PostgresListener, String> {
        let unusable =
            |why: &dyn std::fmt::Display| format!("{POSTGRES_LISTENER}={}:{}: {why}", origin.host, origin.port);
        let entrance = entrance(service.clone(), origin).map_err(|why| unusable(&why))?;
        let socket = origin.listen(&service.host).await.map_err(|why| unusable(&why))?;
        let origin = Origin { port: socket.local_addr().map_err(|why| unusable(&why))?.port(), ..origin.clone() };
        let task = waiting.spawn("postgresql port", Box::pin(accept(Arc::new(entrance), socket)));
        Ok(PostgresListener { service, origin, task })
    }

    /// Returns the address as a client on this machine names it.
    #[must_use]
    pub fn url(&self) -> String {
        let host = match self.origin.host.as_str() {
            "" | "0.0.0.0" | "::" | "127.0.0.1" => "localhost".to_owned(),
            host if host.contains(':') => format!("[{host}]"),
            host => host.to_owned(),
        };
        format!("postgresql://{host}:{}/ottla", self.origin.port)
    }

    /// Like [`crate::RestProxy::set_own_worker`].
    ///
    /// # Errors
    /// The URL or a setting for it cannot be used.
    pub fn set_own_worker(&self, url: String, is_used: WorkerPresence) -> Result<(), String> {
        self.service.workers.name(&[url], &self.service.config.given, is_used)
    }
}

impl Drop for PostgresListener {
    fn drop(&mut self) {
        self.task.abort();
    }
}

fn entrance(service: Arc<Service>, origin: &Origin) -> Result<Entrance, String> {
    let given = &service.config.given;
    // It shares the certificate of the listeners for HTTPS.
    let setting = |name: &str| tls_setting(given, "https", name);
    let has_key =
        ["ssl.keystore.location", "ssl.keystore.key"].iter().any(|name| setting(name).is_some_and(|it| !it.is_empty()));
    let tls =
        has_key.then(|| TlsSettings::read(&setting).map(Renewed::server)).transpose().map_err(|why| why.to_string())?;
    tls.iter().try_for_each(|tls| tls.get(&service.host).map(drop)).map_err(|why| why.to_string())?;
    let requirement = service.requirement(origin).map_err(|why| {
        let anonymous = ". To admit everybody, set ottla.anonymous.enable=true, or in a node ottla.rest.ottla.anonymous.enable=true";
        if service.logins.is_unrestricted() { why + anonymous } else { why }
    })?;
    if requirement == LoginRequirement::Login && tls.is_none() && !is_loopback(&origin.host) {
        return Err(
            "passwords would cross the network in the clear; set ssl.keystore.location, or listen on localhost"
                .to_owned(),
        );
    }
    let needs_tls = setting("ssl.client.auth").is_some_and(|demand| demand == "required");
    let gate = QueryGate::with_spares("postgresql", STATEMENTS_MAX, STALLED_MAX, WAIT_MAX);
    Ok(Entrance { service, requirement, tls, needs_tls, gate, cancellers: Default::default() })
}

async fn accept(entrance: Arc<Entrance>, mut socket: Box<dyn Listener>) {
    let host = &entrance.service.host;
    let connections_max = entrance.service.config.options.connections_max;
    // Each connection holds a receiver, which counts it and reports the drop of the sender.
    let open = watch::Sender::new(());
    loop {
        let Ok(stream) = poll_fn(|task| socket.poll_accept(task)).await else {
            host.sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let seat = host.reserves.seat(Rank::Client, host.clock.monotonic());
        let Some(seat) = seat.filter(|_| open.receiver_count() < connections_max + SURPLUS_MAX) else { continue };
        let room = connections_max.saturating_sub(open.receiver_count());
        let mut port = open.subscribe();
        let connection = serve(entrance.clone(), stream, room);
        let until_closed = async move {
            tokio::select! {
                biased;
                _ = port.changed() => {}
                () = connection => {}
            }
            drop(seat);
        };
        host.tasks.spawn("postgresql connection", Box::pin(until_closed));
    }
}

/// `room` is the number of further connections that the port could take.
async fn serve(entrance: Arc<Entrance>, stream: Box<dyn Stream>, room: usize) {
    if let Some(Some(visitor)) = entrance.service.host.within(LOGIN_MAX, Box::pin(greet(&entrance, stream, room))).await
    {
        Box::pin(PgConnection::new(entrance.clone(), visitor).serve()).await;
    }
}
