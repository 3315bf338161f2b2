//! TCP sockets of tokio without delay, with `sendfile` for regions of files.

use super::control;
use super::crew::Crews;
use super::names::{Fallback, NAMES};
use super::platform;
use super::runtime::inside;
use crate::disk::File;
use crate::net::{BoundPort, Listener, Net, Stream};
use crate::tasks::BoxFuture;
use bytes::BytesMut;
use std::io::{self, IoSlice};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::os::fd::{AsFd, BorrowedFd};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncReadExt, AsyncWrite, Interest};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::runtime::{Handle, Id};

/// Room made for a read when the caller's buffer has none.
const READ_ROOM: usize = 16 * 1024;
/// Bytes copied at once from a file that has no descriptor.
const COPY_MAX: usize = 64 * 1024;
/// Larger pieces fill their packets anyway. `TCP_CORK` adds a tenth to the CPU of their replication.
const CORKED_PIECE_MAX: usize = 96 << 10;

/// The network of the machine.
#[derive(Debug)]
pub(super) struct RealNet {
    runtime: Handle,
    shards: Option<Arc<Crews>>,
}

impl RealNet {
    pub(super) fn new(runtime: Handle, shards: Option<Arc<Crews>>) -> RealNet {
        RealNet { runtime, shards }
    }
}

impl Net for RealNet {
    fn resolve<'a>(&'a self, host: &'a str, port: u16) -> BoxFuture<'a, io::Result<Vec<SocketAddr>>> {
        let lookup = async move { Ok(NAMES.resolve(host, port).await?.addresses) };
        Box::pin(inside(control::runtime_or(&self.runtime), lookup))
    }

    fn bind(&self, mut address: SocketAddr) -> io::Result<Box<dyn BoundPort>> {
        let both =
            (address.ip() == Ipv4Addr::UNSPECIFIED).then(|| bound((Ipv6Addr::UNSPECIFIED, address.port()).into()));
        // The machine may have no IPv6, or another socket may have the port on an IPv6 address.
        let socket = both.and_then(Result::ok).map_or_else(|| bound(address), Ok)?;
        address.set_port(socket.local_addr()?.port());
        Ok(Box::new(RealPort { socket, address, runtime: self.runtime.clone(), shards: self.shards.clone() }))
    }

    fn connect<'a>(&'a self, host: &'a str, port: u16) -> BoxFuture<'a, io::Result<Box<dyn Stream>>> {
        let connecting = async move {
            let (stream, fallback) = NAMES.connect(host, port).await?;
            let peer = canonical(stream.peer_addr()?);
            stream.set_nodelay(true)?;
            Ok(Box::new(RealStream { stream, peer, fallback: fallback.map(Box::new), shards: None, shard: None })
                as Box<dyn Stream>)
        };
        Box::pin(inside(control::runtime_or(&self.runtime), connecting))
    }
}

fn bound(address: SocketAddr) -> io::Result<TcpSocket> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    if address.is_ipv6() {
        // The system's default is a sysctl (net.ipv6.bindv6only); only the unspecified address can serve both families.
        rustix::net::sockopt::set_ipv6_v6only(&socket, !address.ip().is_unspecified())?;
    }
    // Sockets with SO_REUSEADDR may share an address until one listens. So the option is set only for a moment, and only
    // if connections of a former process linger. The second attempt also fails if the port is really taken.
    if socket.bind(address).is_err() {
        socket.set_reuseaddr(true)?;
        socket.bind(address)?;
        socket.set_reuseaddr(false)?;
    }
    Ok(socket)
}

/// Returns an IPv4 address as such if it came in by a socket of both families.
fn canonical(address: SocketAddr) -> SocketAddr {
    match address.ip().to_canonical() {
        IpAddr::V4(ip) => SocketAddr::new(ip.into(), address.port()),
        IpAddr::V6(_) => address,
    }
}

struct RealPort {
    socket: TcpSocket,
    /// The requested IP address, with the port that the socket has.
    address: SocketAddr,
    runtime: Handle,
    shards: Option<Arc<Crews>>,
}

impl BoundPort for RealPort {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(self.address)
    }

    fn listen(self: Box<Self>, backlog: u32) -> io::Result<Box<dyn Listener>> {
        let RealPort { socket, address, runtime, shards } = *self;
        let _inside = runtime.enter();
        // Linux checks for lingering connections again. Accepted connections inherit the option, which the next process needs.
        socket.set_reuseaddr(true)?;
        Ok(Box::new(RealListener { listener: socket.listen(backlog)?, address, shards, has_moved: false }))
    }
}

struct RealListener {
    listener: TcpListener,
    address: SocketAddr,
    shards: Option<Arc<Crews>>,
    /// Whether the socket is in the epoll instance of the control threads.
    has_moved: bool,
}

impl Listener for RealListener {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(self.address)
    }

    fn poll_accept(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<Box<dyn Stream>>> {
        if !self.has_moved && control::is_calling() {
            self.listener = TcpListener::from_std(self.listener.as_fd().try_clone_to_owned()?.into())?;
            self.has_moved = true;
        }
        let (stream, peer) = ready!(self.listener.poll_accept(cx))?;
        stream.set_nodelay(true)?;
        // Kafka's brokers set it too: the kernel notices peers that vanished without closing.
        rustix::net::sockopt::set_socket_keepalive(&stream, true)?;
        Poll::Ready(Ok(Box::new(RealStream {
            stream,
            peer: canonical(peer),
            fallback: None,
            shards: self.shards.clone(),
            shard: None,
        })))
    }
}

struct RealStream {
    stream: TcpStream,
    peer: SocketAddr,
    /// Set while `peer` is only a remembered address of its name.
    fallback: Option<Box<Fallback>>,
    /// The shards that an accepted socket moves between.
    shards: Option<Arc<Crews>>,
    /// The shard that has used it last.
    shard: Option<Id>,
}

impl Stream for RealStream {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(canonical(self.stream.local_addr()?))
    }

    fn peer_addr(&self) -> io::Result<SocketAddr> {
        Ok(self.peer)
    }

    fn poll_read(&mut self, cx: &mut Context<'_>, buffer: &mut BytesMut) -> Poll<io::Result<usize>> {
        self.move_to_shard(cx);
        if buffer.len() == buffer.capacity() {
            buffer.reserve(READ_ROOM);
        }
        // The future holds nothing between polls, so that a fresh one each time loses nothing.
        pin!(self.stream.read_buf(buffer)).poll(cx)
    }

    fn poll_write(&mut self, cx: &mut Context<'_>, parts: &[IoSlice<'_>]) -> Poll<io::Result<usize>> {
        self.move_to_shard(cx);
        if let Some(fallback) = &self.fallback
            && fallback.is_confirmed(self.peer.ip())?
        {
            self.fallback = None;
        }
        Pin::new(&mut self.stream).poll_write_vectored(cx, parts)
    }

    fn poll_send_file(
        &mut self,
        cx: &mut Context<'_>,
        file: &dyn File,
        at: u64,
        len: usize,
    ) -> Poll<io::Result<usize>> {
        self.move_to_shard(cx);
        let Some(descriptor) = file.descriptor() else { return self.poll_copy(cx, file, at, len) };
        match ready!(self.poll_sendfile(cx, descriptor, at, len)) {
            Err(error) if error.kind() == io::ErrorKind::Unsupported => self.poll_copy(cx, file, at, len),
            sent => Poll::Ready(sent),
        }
    }

    fn hold_back(&mut self, hold: bool) {
        platform::cork(self.stream.as_fd(), hold);
    }

    fn held_piece_bytes_max(&self) -> usize {
        CORKED_PIECE_MAX
    }

    fn poll_close(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

impl RealStream {
    /// Moves the socket to the epoll instance of the caller's shard. Epoll reports a socket that is ready when it is added, so
    /// no event is lost.
    fn move_to_shard(&mut self, cx: &Context<'_>) {
        let Some(shard) = self.shards.as_deref().and_then(Crews::current) else { return };
        if self.shard.replace(shard.id()) == Some(shard.id()) {
            return;
        }
        // The task may wait for the other direction too. It registers that wait again in its next turn.
        cx.waker().wake_by_ref();
        // With a duplicate, the connection survives a failure: the former epoll instance goes on serving it.
        match self.stream.as_fd().try_clone_to_owned().and_then(|socket| TcpStream::from_std(socket.into())) {
            Ok(moved) => self.stream = moved,
            Err(error) => tracing::debug!(peer = %self.peer, %error, "cannot move a socket to its shard"),
        }
    }

    fn poll_sendfile(
        &mut self,
        cx: &mut Context<'_>,
        file: BorrowedFd<'_>,
        at: u64,
        len: usize,
    ) -> Poll<io::Result<usize>> {
        loop {
            ready!(self.stream.poll_write_ready(cx))?;
            let send = || platform::send_file(self.stream.as_fd(), file, at, len);
            match self.stream.try_io(Interest::WRITABLE, send) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                done => return Poll::Ready(done),
            }
        }
    }

    fn poll_copy(&mut self, cx: &mut Context<'_>, file: &dyn File, at: u64, len: usize) -> Poll<io::Result<usize>> {
        ready!(self.stream.poll_write_ready(cx))?;
        let mut bytes = vec![0; len.min(COPY_MAX)];
        let read = file.read_at(&mut bytes, at)?;
        if read == 0 {
            return Poll::Ready(Ok(0));
        }
        self.poll_write(cx, &[IoSlice::new(&bytes[..read])])
    }
}
