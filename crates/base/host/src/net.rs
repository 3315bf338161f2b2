//! Sockets that send bytes and file regions.

use crate::disk::File;
use crate::tasks::BoxFuture;
use bytes::BytesMut;
use std::io::{self, IoSlice};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::task::{Context, Poll};

/// Returns whether a name or address always stands for this machine. Other names can be pointed anywhere.
#[must_use]
pub fn is_loopback(host: &str) -> bool {
    host.eq_ignore_ascii_case("localhost") || host.parse().is_ok_and(|ip: IpAddr| ip.to_canonical().is_loopback())
}

/// The network of a node.
pub trait Net: Send + Sync {
    /// Returns the addresses of a host name with the given port, in the resolver's order. An IP address stands for itself.
    /// While the resolver fails or hangs, the name of a node's peer keeps its last addresses.
    fn resolve<'a>(&'a self, host: &'a str, port: u16) -> BoxFuture<'a, io::Result<Vec<SocketAddr>>>;

    /// Binds an address; port 0 picks a free one. As in Java, `0.0.0.0` and `::` both take connections of both families.
    /// `0.0.0.0` takes only IPv4 if the port cannot be had for IPv6.
    fn bind(&self, address: SocketAddr) -> io::Result<Box<dyn BoundPort>>;

    /// Binds an address and listens on it at once.
    fn listen(&self, address: SocketAddr, backlog: u32) -> io::Result<Box<dyn Listener>> {
        self.bind(address)?.listen(backlog)
    }

    /// Resolves a host name and connects to the first address that answers.
    fn connect<'a>(&'a self, host: &'a str, port: u16) -> BoxFuture<'a, io::Result<Box<dyn Stream>>>;
}

/// A socket that does not listen yet. Connections to it are refused, and no other socket can bind its address.
pub trait BoundPort: Send {
    /// Returns the bound address.
    fn local_addr(&self) -> io::Result<SocketAddr>;

    /// Starts to listen. Up to `backlog` connections wait in the kernel until they are accepted.
    fn listen(self: Box<Self>, backlog: u32) -> io::Result<Box<dyn Listener>>;
}

/// A listening socket.
pub trait Listener: Send {
    /// The address it listens on.
    fn local_addr(&self) -> io::Result<SocketAddr>;

    /// The next connection.
    fn poll_accept(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<Box<dyn Stream>>>;
}

/// A connection.
pub trait Stream: Send {
    /// Our end.
    fn local_addr(&self) -> io::Result<SocketAddr>;

    /// The other end.
    fn peer_addr(&self) -> io::Result<SocketAddr>;

    /// Appends what has arrived to `buffer`, as much as it has room for (at least once); 0 when the peer has closed.
    fn poll_read(&mut self, cx: &mut Context<'_>, buffer: &mut BytesMut) -> Poll<io::Result<usize>>;

    /// Returns the room that a buffer needs for `bytes` to arrive in it without a further copy.
    fn room_for(&self, bytes: usize) -> usize {
        bytes
    }

    /// Sends the parts in order; may take less than all.
    fn poll_write(&mut self, cx: &mut Context<'_>, parts: &[IoSlice<'_>]) -> Poll<io::Result<usize>>;

    /// Sends `len` bytes of `file` from `at`, from the page cache where the system can; may take less than all.
    /// 0 means that the file ended early.
    fn poll_send_file(&mut self, cx: &mut Context<'_>, file: &dyn File, at: u64, len: usize)
    -> Poll<io::Result<usize>>;

    /// Whether small packets wait until this is taken back, so that what is sent in pieces leaves together. Whoever takes it
    /// back then calls [`Stream::poll_flush`].
    fn hold_back(&mut self, hold: bool) {
        let _ = hold;
    }

    /// Returns the size of pieces from which holding them back costs more than it saves.
    fn held_piece_bytes_max(&self) -> usize {
        usize::MAX
    }

    /// Sends what the stream has kept in its own memory while it was held back.
    fn poll_flush(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let _ = cx;
        Poll::Ready(Ok(()))
    }

    /// Closes our direction.
    fn poll_close(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>>;
}

/// Listens on the address that [`bind_at`] binds.
///
/// # Errors
/// As [`bind_at`].
pub async fn listen_at(net: &dyn Net, host: &str, port: u16, backlog: u32) -> io::Result<Box<dyn Listener>> {
    bind_at(net, host, port).await?.listen(backlog)
}

/// Binds an address as Kafka reads it: a host name stands for its first IPv4 address, or its first address if it has
/// only IPv6 ones; an empty host stands for every address of both families.
///
/// # Errors
/// The name is unknown or that of another machine, or the port is taken.
pub async fn bind_at(net: &dyn Net, host: &str, port: u16) -> io::Result<Box<dyn BoundPort>> {
    if host.is_empty() {
        return match net.bind(SocketAddr::new(Ipv6Addr::UNSPECIFIED.into(), port)) {
            Err(error) if error.kind() != io::ErrorKind::AddrInUse => {
                // The machine has no IPv6.
                net.bind(SocketAddr::new(Ipv4Addr::UNSPECIFIED.into(), port))
            }
            both => both,
        };
    }
    let found = net.resolve(host, port).await.map_err(|error| unresolved(host, &error))?;
    let address = found.iter().find(|one| one.is_ipv4()).or(found.first());
    let address = *address.ok_or_else(|| unresolved(host, &"the resolver knows no address"))?;
    net.bind(address).map_err(|error| match error.kind() {
        kind @ io::ErrorKind::AddrNotAvailable => {
            io::Error::new(kind, format!("this machine has no interface with the address {}", address.ip()))
        }
        _ => error,
    })
}

/// Returns an error of the resolver with the host name in its text.
pub fn unresolved(host: &str, error: &dyn std::fmt::Display) -> io::Error {
    io::Error::new(io::ErrorKind::NotFound, format!("the host name {host} cannot be resolved: {error}"))
}
