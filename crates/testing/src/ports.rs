//! Ports of 127.0.0.1 that stay free for one test, before a server starts on them and after it has stopped.

use std::hash::{BuildHasher, RandomState};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::ops::Range;

/// Below the ports that Linux and macOS choose for connections and for listeners on port 0.
const PORTS: Range<u16> = 20_000..32_000;

/// Consecutive TCP ports. Other reservations skip them, also in other processes, because their UDP ports are bound.
#[derive(Debug)]
pub struct ReservedPorts {
    first: u16,
    _locks: Vec<UdpSocket>,
}

impl ReservedPorts {
    /// Reserves ports until it is dropped.
    ///
    /// # Panics
    /// If no ports are free.
    #[must_use]
    pub fn new(count: u16) -> ReservedPorts {
        let lock = |port: u16| {
            let lock = UdpSocket::bind((Ipv4Addr::LOCALHOST, port)).ok()?;
            TcpListener::bind((Ipv4Addr::LOCALHOST, port)).ok().map(|_| lock)
        };
        let reserve = |first: u16| {
            Some(ReservedPorts { first, _locks: (first..first + count).map(lock).collect::<Option<_>>()? })
        };
        // The clients of an ended test may still try its ports, so each search begins elsewhere.
        let start = PORTS.start + (RandomState::new().hash_one(0) % 10_000) as u16;
        (start..PORTS.end - count).find_map(reserve).expect("some ports are free")
    }

    /// Returns the address of the port at an index, counted from 0.
    #[must_use]
    pub fn address(&self, index: u16) -> SocketAddr {
        (Ipv4Addr::LOCALHOST, self.first + index).into()
    }
}
