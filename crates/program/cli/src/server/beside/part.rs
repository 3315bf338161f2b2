//! A server of a quick start. Until its first connection it is one socket, without threads or topics. It gives its usual
//! port to a separate process that needs it.

use super::port::{HeldPort, with_ports};
use crate::server::outages;
use crate::server::service::{self, EMBEDDED_THREADS, RESTART_PAUSE, Service};
use ottla_broker::Broker;
use ottla_console::{Neighbour, Presence};
use ottla_host::Host;
use ottla_host::real::Runtime;
use ottla_net::http::{HttpEndpoint, Origin};
use ottla_web::{PortOffer, PortRequest};
use std::future::pending;
use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::pin::{Pin, pin};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// Connections that may wait while the server starts.
const BACKLOG: u32 = 1024;
/// Longest time for a worker to list its connectors, while another process waits for its port.
const LISTING_MAX: Duration = Duration::from_secs(5);

/// The port of one server.
pub(super) struct Part {
    pub(super) port: HeldPort,
    /// Where the other servers of this process reach it. `localhost` could also be a stranger's `::1`.
    pub(super) origin: Origin,
    /// None if the user has named the port, or if it is any free one.
    offer: Option<PortOffer>,
    /// Is set if the server is a Connect worker.
    worker: Option<Worker>,
    /// The connectors that the worker had when its port was requested.
    connectors: Arc<OnceLock<Vec<String>>>,
}

/// What it takes to list the connectors of a worker.
struct Worker {
    host: Host,
    presence: Neighbour,
}

/// When a server starts.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Due {
    Now,
    AtFirstConnection,
}

/// Why a server has stopped.
enum End<T> {
    Stopped(T),
    Requested(PortRequest),
}

impl Part {
    /// Holds a port of loopback that the user has not named. Port 0 is any free one.
    pub(super) fn unasked(host: &Host, port: u16) -> io::Result<Part> {
        // Clients of `localhost` try `::1` first, and would reach the process that listens there.
        if let Err(error) = host.net.bind(SocketAddr::new(Ipv6Addr::LOCALHOST.into(), port))
            && error.kind() == io::ErrorKind::AddrInUse
        {
            return Err(error);
        }
        let held = HeldPort::new(host.net.listen(SocketAddr::new(Ipv4Addr::LOCALHOST.into(), port), BACKLOG)?)?;
        let origin = Origin { is_encrypted: false, host: Ipv4Addr::LOCALHOST.to_string(), port: held.number() };
        let offer = (port != 0).then(|| PortOffer::new(port)).transpose()?;
        Ok(Part { port: held, origin, offer, worker: None, connectors: Arc::default() })
    }

    /// Holds the port that the user has named.
    pub(super) async fn named(host: &Host, origin: Origin) -> io::Result<Part> {
        let port = HeldPort::new(origin.listen(host).await?)?;
        Ok(Part {
            origin: Origin { port: port.number(), ..origin },
            port,
            offer: None,
            worker: None,
            connectors: Arc::default(),
        })
    }

    /// Returns what the console needs to know about the server, whose state is in `topic`.
    pub(super) fn neighbour(&self, broker: &Broker, topic: String) -> Neighbour {
        let port = self.port.clone();
        let connectors = self.connectors.clone();
        let metadata = broker.metadata();
        Arc::new(move || match (port.is_closed(), metadata.load().topic(&topic)) {
            (true, _) => Presence::Gone { connectors: connectors.get().cloned() },
            (false, Some(_)) => Presence::Used,
            (false, None) => Presence::Unused,
        })
    }

    /// Declares that the server is a worker with its connectors in `topic`. They are named if it gives its port away.
    pub(super) fn of_worker(self, host: &Host, broker: &Broker, topic: String) -> Part {
        Part { worker: Some(Worker { host: host.clone(), presence: self.neighbour(broker, topic) }), ..self }
    }

    /// Runs the server from when it is due until `stop` ends. None of its faults ends the broker.
    pub(super) async fn serve<S: Service, T>(self, config: &S::Config, due: Due, stop: impl Future<Output = T>) -> T {
        let mut stop = pin!(stop);
        let end = self.run::<S, _>(config, due, self.until_end(stop.as_mut())).await;
        self.finish::<S, T>(end, stop).await
    }

    /// Like [`Part::serve`], for a server that has the port already.
    pub(super) async fn keep<S: Service, T>(self, server: S, stop: impl Future<Output = T>) -> T {
        let mut stop = pin!(stop);
        let end = self.until_end(stop.as_mut()).await;
        Box::pin(server.stop()).await;
        self.finish::<S, T>(end, stop).await
    }

    async fn until_end<T>(&self, stop: impl Future<Output = T>) -> End<T> {
        let request = async {
            let Some(offer) = &self.offer else { return pending().await };
            loop {
                match offer.request().await {
                    Ok(request) => return request,
                    Err(_) => tokio::time::sleep(RESTART_PAUSE).await,
                }
            }
        };
        tokio::select! {
            biased;
            result = stop => End::Stopped(result),
            request = request => {
                if let Some(names) = Box::pin(self.list_connectors()).await {
                    self.connectors.get_or_init(|| names);
                }
                End::Requested(request)
            }
        }
    }

    /// Returns None if the server is no worker, or does not list them.
    async fn list_connectors(&self) -> Option<Vec<String>> {
        let Worker { host, presence } = self.worker.as_ref()?;
        if presence() == Presence::Unused {
            return Some(Vec::new());
        }
        let endpoint = HttpEndpoint::new(&format!("{}/connectors", self.origin), &|_| None).ok()?;
        let body = host.within(LISTING_MAX, Box::pin(endpoint.get(host))).await?.ok()?;
        let mut names: Vec<String> = serde_json::from_slice(&body).ok()?;
        names.sort();
        Some(names)
    }

    async fn run<S: Service, T>(&self, config: &S::Config, due: Due, end: impl Future<Output = T>) -> T {
        let mut end = pin!(end);
        loop {
            let wanted = async { if due == Due::Now { Ok(()) } else { self.port.first_connection().await } };
            let wanted = tokio::select! {
                biased;
                end = &mut end => return end,
                wanted = wanted => wanted,
            };
            let error = match wanted.and_then(|()| Runtime::start(EMBEDDED_THREADS)) {
                Ok(runtime) => {
                    let host = with_ports(&runtime.host(), [self.port.clone()]);
                    let served = Box::pin(service::serve::<S, _>(host, config, &mut end)).await;
                    runtime.abandon();
                    match served {
                        Ok(end) => return end,
                        Err(error) => error.to_string(),
                    }
                }
                Err(error) => error.to_string(),
            };
            self.port.drop_first_connection();
            if let Some(end) = service::pause_after::<S, _>(error, &mut end).await {
                return end;
            }
        }
    }

    /// Frees the port. The server has stopped and left its group by now, so its successor never meets it.
    async fn finish<S: Service, T>(self, end: End<T>, stop: Pin<&mut impl Future<Output = T>>) -> T {
        self.port.close();
        outages::end(S::TITLE);
        drop(self.offer);
        match end {
            End::Stopped(result) => result,
            End::Requested(request) => {
                drop(request);
                let stopped = match self.connectors.get() {
                    Some(names) if !names.is_empty() => format!("; these connectors do not run until then: {names:?}"),
                    None if self.worker.is_some() => "; its connectors do not run until then".to_owned(),
                    Some(_) | None => String::new(),
                };
                tracing::warn!(
                    "the built-in {} has given port {} to another process, and is off until the next start{stopped}",
                    S::TITLE,
                    self.origin.port
                );
                stop.await
            }
        }
    }
}
