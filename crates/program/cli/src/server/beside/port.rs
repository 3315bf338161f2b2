//! A port that is open before its server runs. Clients wait in its queue, so they never see that the server starts late.

use ottla_host::net::{BoundPort, Listener, Net, Stream};
use ottla_host::{BoxFuture, Host};
use parking_lot::Mutex;
use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::task::{Context, Poll};

/// A listening socket that outlives the servers that use it.
#[derive(Clone)]
pub(super) struct HeldPort {
    address: SocketAddr,
    /// A leaf lock.
    state: Arc<Mutex<State>>,
}

enum State {
    Open {
        socket: Box<dyn Listener>,
        /// The connection that has started the server, until that accepts it.
        first: Option<Box<dyn Stream>>,
    },
    Closed,
}

/// A network in which a server that binds one of these ports gets the held socket. Once such a port is closed, connections
/// to it fail, because any process may have it then.
struct WithPorts {
    net: Arc<dyn Net>,
    ports: Vec<HeldPort>,
}

impl HeldPort {
    pub(super) fn new(socket: Box<dyn Listener>) -> io::Result<HeldPort> {
        Ok(HeldPort { address: socket.local_addr()?, state: Arc::new(Mutex::new(State::Open { socket, first: None })) })
    }

    pub(super) fn number(&self) -> u16 {
        self.address.port()
    }

    /// Waits for a connection, and keeps it for the server.
    pub(super) async fn first_connection(&self) -> io::Result<()> {
        let mut port = self.clone();
        let stream = poll_fn(|task| port.poll_accept(task)).await?;
        if let State::Open { first, .. } = &mut *self.state.lock() {
            *first = Some(stream);
        }
        Ok(())
    }

    /// Ends the connection for which a server could not start.
    pub(super) fn drop_first_connection(&self) {
        if let State::Open { first, .. } = &mut *self.state.lock() {
            *first = None;
        }
    }

    /// Frees the port at once, whatever tasks still refer to it.
    pub(super) fn close(&self) {
        *self.state.lock() = State::Closed;
    }

    pub(super) fn is_closed(&self) -> bool {
        matches!(*self.state.lock(), State::Closed)
    }
}

/// Returns a host whose network knows these ports.
pub(super) fn with_ports(host: &Host, ports: impl IntoIterator<Item = HeldPort>) -> Host {
    Host { net: Arc::new(WithPorts { net: host.net.clone(), ports: ports.into_iter().collect() }), ..host.clone() }
}

impl Listener for HeldPort {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(self.address)
    }

    fn poll_accept(&mut self, task: &mut Context<'_>) -> Poll<io::Result<Box<dyn Stream>>> {
        match &mut *self.state.lock() {
            State::Open { socket, first } => {
                first.take().map_or_else(|| socket.poll_accept(task), |it| Poll::Ready(Ok(it)))
            }
            State::Closed => Poll::Pending,
        }
    }
}

impl BoundPort for HeldPort {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(self.address)
    }

    fn listen(self: Box<Self>, _: u32) -> io::Result<Box<dyn Listener>> {
        Ok(self)
    }
}

impl Net for WithPorts {
    fn resolve<'a>(&'a self, host: &'a str, port: u16) -> BoxFuture<'a, io::Result<Vec<SocketAddr>>> {
        self.net.resolve(host, port)
    }

    fn bind(&self, address: SocketAddr) -> io::Result<Box<dyn BoundPort>> {
        match self.ports.iter().find(|port| port.address == address) {
            Some(port) => Ok(Box::new(port.clone())),
            None => self.net.bind(address),
        }
    }

    fn connect<'a>(&'a self, host: &'a str, port: u16) -> BoxFuture<'a, io::Result<Box<dyn Stream>>> {
        let address = host.parse().ok().map(|ip| SocketAddr::new(ip, port));
        if self.ports.iter().any(|held| Some(held.address) == address && held.is_closed()) {
            let text = "the port was given to another process";
            return Box::pin(std::future::ready(Err(io::Error::new(io::ErrorKind::ConnectionRefused, text))));
        }
        self.net.connect(host, port)
    }
}
