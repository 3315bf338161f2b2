//! A relay that counts round trips without a clock. It holds all responses until each request has one and every thread of
//! the client sleeps. A client that is slow or preempted does not sleep, so its requests count the same at any speed.

use std::collections::VecDeque;
use std::io::{ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::process::Child;
use std::time::{Duration, Instant};

/// The pause after a pass in which nothing has moved. It only spares the processor.
const PAUSE: Duration = Duration::from_millis(1);
const FETCH: i16 = 1;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Protocol {
    Kafka,
    Http,
}

/// The relays to some servers. They move bytes only during [`Lockstep::count`].
#[derive(Default)]
pub(super) struct Lockstep {
    relays: Vec<Relay>,
    links: Vec<RelayedConnection>,
}

struct Relay {
    listener: TcpListener,
    server: SocketAddr,
    protocol: Protocol,
}

struct RelayedConnection {
    client: MessageStream,
    server: MessageStream,
    /// For each request without a response, whether the server responds without waiting for records.
    open: VecDeque<bool>,
    held: Vec<u8>,
    is_counted: bool,
}

/// A socket that never blocks a read.
struct MessageStream {
    socket: TcpStream,
    protocol: Protocol,
    arrived: Vec<u8>,
    is_closed: bool,
}

impl Lockstep {
    /// Returns the address of a relay to a server on 127.0.0.1. A broker's responses name the relay in place of the broker.
    pub(super) fn relay(&mut self, server: SocketAddr, protocol: Protocol) -> SocketAddr {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        listener.set_nonblocking(true).unwrap();
        let own = listener.local_addr().unwrap();
        self.relays.push(Relay { listener, server, protocol });
        own
    }

    /// Serves a client until it `is_done`, and returns its round trips.
    pub(super) fn count(&mut self, client: &mut Child, mut is_done: impl FnMut(&mut Child) -> bool) -> usize {
        let begun = Instant::now();
        let mut round_trips = 0;
        loop {
            self.pass();
            let is_waiting = self.is_served() && is_asleep(client.id());
            if is_done(client) {
                return round_trips;
            }
            // This pass sees all that the client has sent before its sleep.
            if is_waiting && !self.pass() {
                round_trips += 1;
                self.links.iter_mut().for_each(|link| link.client.send(&std::mem::take(&mut link.held)));
            }
            assert!(begun.elapsed() < crate::PATIENCE, "the client hangs after {round_trips} round trips");
            std::thread::sleep(PAUSE);
        }
    }

    /// Forwards the responses of the connections that are open now at once, without counting them.
    pub(super) fn exempt_open_connections(&mut self) {
        self.links.iter_mut().for_each(|link| link.is_counted = false);
    }

    /// Returns whether responses are held, and only long polls lack theirs.
    fn is_served(&self) -> bool {
        self.links.iter().all(|link| !link.open.contains(&true)) && self.links.iter().any(|link| !link.held.is_empty())
    }

    /// Forwards the requests and takes the responses that have arrived. Returns whether there was a request.
    fn pass(&mut self) -> bool {
        for Relay { listener, server, protocol } in &self.relays {
            while let Ok((client, _)) = listener.accept() {
                let client = MessageStream::new(client, *protocol);
                let server = MessageStream::new(TcpStream::connect(server).unwrap(), *protocol);
                self.links.push(RelayedConnection {
                    client,
                    server,
                    open: VecDeque::new(),
                    held: Vec::new(),
                    is_counted: true,
                });
            }
        }
        let requests: usize = self.links.iter_mut().map(RelayedConnection::pass).sum();
        self.links.retain(|link| !link.client.is_closed && (!link.server.is_closed || !link.held.is_empty()));
        requests > 0
    }
}

impl RelayedConnection {
    /// Returns the number of new requests.
    fn pass(&mut self) -> usize {
        let requests = self.client.receive();
        for request in &requests {
            self.open.push_back(self.client.protocol == Protocol::Http || !is_long_poll(request));
            self.server.send(request);
        }
        for mut response in self.server.receive() {
            let broker = advertised(self.server.socket.peer_addr().unwrap());
            replace_all(&mut response, &broker, &advertised(self.client.socket.local_addr().unwrap()));
            self.open.pop_front();
            self.held.extend(response);
        }
        if !self.is_counted {
            self.client.send(&std::mem::take(&mut self.held));
        }
        if self.server.is_closed || !self.is_counted {
            self.open.clear();
        }
        requests.len()
    }
}

impl MessageStream {
    fn new(socket: TcpStream, protocol: Protocol) -> MessageStream {
        socket.set_nodelay(true).unwrap();
        socket.set_nonblocking(true).unwrap();
        MessageStream { socket, protocol, arrived: Vec::new(), is_closed: false }
    }

    /// Returns the whole messages that have arrived.
    fn receive(&mut self) -> Vec<Vec<u8>> {
        let read = self.socket.read_to_end(&mut self.arrived);
        self.is_closed = !read.is_err_and(|error| error.kind() == ErrorKind::WouldBlock);
        let mut messages = Vec::new();
        while let Some(size) = message_size(&self.arrived, self.protocol).filter(|size| *size <= self.arrived.len()) {
            let rest = self.arrived.split_off(size);
            messages.push(std::mem::replace(&mut self.arrived, rest));
        }
        messages
    }

    /// A peer that has ended takes no more bytes.
    fn send(&mut self, bytes: &[u8]) {
        self.socket.set_nonblocking(false).unwrap();
        drop(self.socket.write_all(bytes));
        self.socket.set_nonblocking(true).unwrap();
    }
}

/// Returns whether all threads of a process have slept at one moment: each sleeps in two scans, and has not run in between.
fn is_asleep(process: u32) -> bool {
    let scan = || -> Option<Vec<String>> {
        let mut lines = Vec::new();
        for thread in std::fs::read_dir(format!("/proc/{process}/task")).ok()? {
            let status = std::fs::read_to_string(thread.ok()?.path().join("status")).ok()?;
            let switches = status.split_once("State:\tS")?.1.split_once("voluntary_ctxt_switches")?.1;
            lines.push(switches.to_owned());
        }
        Some(lines)
    };
    scan().is_some_and(|first| Some(first) == scan())
}

fn message_size(bytes: &[u8], protocol: Protocol) -> Option<usize> {
    if protocol == Protocol::Kafka {
        return Some(4 + u32::from_be_bytes(*bytes.first_chunk()?) as usize);
    }
    let head_size = bytes.windows(4).position(|end| end == b"\r\n\r\n")? + 4;
    let head = String::from_utf8_lossy(&bytes[..head_size]).to_lowercase();
    let body_size = head.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    Some(head_size + body_size.unwrap_or(0))
}

/// Returns whether a request is a fetch that the broker may hold until records arrive.
fn is_long_poll(request: &[u8]) -> bool {
    let short = |at: usize| i16::from_be_bytes([request[at], request[at + 1]]);
    let version = short(6);
    // The client id, the tags of the header and the replica id precede `max_wait_ms`.
    let wait_at =
        14 + usize::try_from(short(12)).unwrap_or(0) + usize::from(version >= 12) + 4 * usize::from(version < 15);
    short(4) == FETCH && request[wait_at..wait_at + 4] != [0; 4]
}

/// Returns a host and a port as every response of Kafka has them.
fn advertised(address: SocketAddr) -> Vec<u8> {
    [address.ip().to_string().as_bytes(), &u32::from(address.port()).to_be_bytes()].concat()
}

fn replace_all(bytes: &mut [u8], old: &[u8], new: &[u8]) {
    for at in 0..bytes.len() {
        if bytes[at] == old[0] && bytes[at..].starts_with(old) {
            bytes[at..at + old.len()].copy_from_slice(new);
        }
    }
}
