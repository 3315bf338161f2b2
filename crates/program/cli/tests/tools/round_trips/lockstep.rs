//! A relay that counts round trips. It holds all responses until each request has one and the client has stopped sending.
//! So requests that do not wait for each other count once, unless the client pauses between them for a whole silence.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The silence after which the responses are released, unless a count has another.
pub(super) const QUIET: Duration = Duration::from_millis(3);
/// The further silence while a request has no response, because a broker may hold a fetch.
const QUIET_WHILE_HELD: Duration = Duration::from_millis(100);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Protocol {
    Kafka,
    Http,
}

/// The relays of one test, with their common count.
#[derive(Clone)]
pub(super) struct Lockstep(Arc<Mutex<Traffic>>);

struct Traffic {
    round_trips: usize,
    quiet: Duration,
    last_activity: Instant,
    /// The requests without a response, by the port of their connection to the server.
    open: BTreeMap<u16, usize>,
    held: Vec<(Arc<TcpStream>, Vec<u8>)>,
}

impl Lockstep {
    pub(super) fn start() -> Lockstep {
        let traffic = Traffic {
            round_trips: 0,
            quiet: QUIET,
            last_activity: Instant::now(),
            open: BTreeMap::new(),
            held: Vec::new(),
        };
        let traffic = Arc::new(Mutex::new(traffic));
        let weak = Arc::downgrade(&traffic);
        std::thread::spawn(move || {
            while let Some(traffic) = weak.upgrade() {
                let due = traffic.lock().take_due();
                due.iter().for_each(|(client, bytes)| send(client, bytes));
                std::thread::sleep(QUIET / 3);
            }
        });
        Lockstep(traffic)
    }

    /// Returns the round trips during `work`, of which each ends with a silence of `quiet`.
    pub(super) fn count(&self, quiet: Duration, work: impl FnOnce()) -> usize {
        self.0.lock().quiet = quiet;
        let before = self.0.lock().round_trips;
        work();
        self.0.lock().round_trips - before
    }

    /// Returns the address of a relay to a server on 127.0.0.1. A broker's responses name the relay in place of the broker.
    pub(super) fn relay(&self, server: SocketAddr, protocol: Protocol) -> SocketAddr {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let own = listener.local_addr().unwrap();
        let lockstep = self.clone();
        std::thread::spawn(move || {
            for client in listener.incoming().map_while(Result::ok) {
                let Ok(server) = TcpStream::connect(server) else { return };
                lockstep.connect(Arc::new(client), Arc::new(server), protocol);
            }
        });
        own
    }

    fn connect(&self, client: Arc<TcpStream>, server: Arc<TcpStream>, protocol: Protocol) {
        [&client, &server].iter().for_each(|stream| stream.set_nodelay(true).unwrap());
        let id = server.local_addr().unwrap().port();
        let (traffic, from, to) = (self.0.clone(), client.clone(), server.clone());
        std::thread::spawn(move || {
            while let Some(request) = receive(&from, protocol) {
                let mut traffic = traffic.lock();
                traffic.last_activity = Instant::now();
                // The pieces of HTTP are no whole messages, and a connection has one request at a time.
                let open = traffic.open.entry(id).or_default();
                *open = if protocol == Protocol::Kafka { *open + 1 } else { 1 };
                drop(traffic);
                send(&to, &request);
            }
            traffic.lock().open.remove(&id);
            drop(to.shutdown(Shutdown::Both));
        });
        let traffic = self.0.clone();
        let (broker, relay) = (advertised(server.peer_addr().unwrap()), advertised(client.local_addr().unwrap()));
        std::thread::spawn(move || {
            while let Some(mut response) = receive(&server, protocol) {
                replace_all(&mut response, &broker, &relay);
                let mut traffic = traffic.lock();
                traffic.last_activity = Instant::now();
                traffic.open.entry(id).and_modify(|open| *open = open.saturating_sub(1));
                traffic.held.push((client.clone(), response));
            }
        });
    }
}

impl Traffic {
    fn take_due(&mut self) -> Vec<(Arc<TcpStream>, Vec<u8>)> {
        let quiet = if self.open.values().all(|open| *open == 0) { self.quiet } else { self.quiet + QUIET_WHILE_HELD };
        if self.held.is_empty() || self.last_activity.elapsed() < quiet {
            return Vec::new();
        }
        self.round_trips += 1;
        std::mem::take(&mut self.held)
    }
}

fn receive(mut stream: &TcpStream, protocol: Protocol) -> Option<Vec<u8>> {
    if protocol == Protocol::Http {
        let mut piece = vec![0; 64 << 10];
        let count = stream.read(&mut piece).ok().filter(|count| *count > 0)?;
        return Some(piece[..count].to_vec());
    }
    let mut length = [0; 4];
    stream.read_exact(&mut length).ok()?;
    let mut frame = length.to_vec();
    stream.take(u32::from_be_bytes(length).into()).read_to_end(&mut frame).ok()?;
    Some(frame)
}

/// A client that has ended takes no more responses.
fn send(mut stream: &TcpStream, bytes: &[u8]) {
    drop(stream.write_all(bytes));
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
