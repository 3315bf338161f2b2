//! A blocking connection for frames, in plaintext or with TLS, that copies as little as possible.
//!
//! rustls does the handshake. Records are then sealed and opened in place with its keys and its cipher, ring's AES-256-GCM,
//! because rustls copies each record at least once more. The floor and the load both use this connection.

mod reader;
pub(crate) mod tls;
mod writer;

use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use crate::failure::{Doing, Result};
pub(crate) use reader::Reader;
use tls::{Keys, Tls};
pub(crate) use writer::{Writer, send_file};

/// A client gives up on a server that is silent for so long.
pub(crate) const ANSWER_WITHIN: Duration = Duration::from_secs(60);

/// Both directions of a connection.
pub(crate) struct Link {
    pub(crate) reader: Reader,
    pub(crate) writer: Writer,
}

impl Link {
    /// Connects to a server.
    pub(crate) fn connect(address: SocketAddr, tls: Option<&Tls>) -> Result<Link> {
        let socket = TcpStream::connect(address).doing(&format!("connect to {address}"))?;
        socket.set_nodelay(true).doing("set TCP_NODELAY")?;
        socket.set_read_timeout(Some(ANSWER_WITHIN)).doing("set a read timeout")?;
        socket.set_write_timeout(Some(ANSWER_WITHIN)).doing("set a write timeout")?;
        let keys = tls.map(|tls| tls.connect(&socket, address.ip())).transpose()?;
        Link::new(socket, keys)
    }

    /// Takes the connection of a client.
    pub(crate) fn accept(socket: TcpStream, tls: Option<&Tls>) -> Result<Link> {
        let keys = tls.map(|tls| tls.accept(&socket)).transpose()?;
        Link::new(socket, keys)
    }

    fn new(socket: TcpStream, keys: Option<Keys>) -> Result<Link> {
        let (opening, sealing) = keys.map(|keys| (keys.opening, keys.sealing)).unzip();
        Ok(Link { reader: Reader::new(&socket, opening)?, writer: Writer::new(socket, sealing) })
    }
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::{Link, Tls, tls};
    use crate::protocol::frame::noise;

    #[test]
    fn frames_of_all_sizes_arrive_whole_with_and_without_tls() {
        let folder = crate::scratch_folder(None).unwrap();
        tls::write_stores(folder.path()).unwrap();
        let secure = Tls::open(folder.path()).unwrap();
        let sizes = [0, 1, 16_380, 16_381, 70_000, 3, 3, 1_300_000, 200_000, 200_000, 200_000, 5];
        let frames = sizes.map(|size| noise(size, size as u64 + 1));
        for tls in [None, Some(&secure)] {
            let listener = TcpListener::bind("127.0.0.1:0").unwrap();
            std::thread::scope(|scope| {
                scope.spawn(|| {
                    let mut link = Link::connect(listener.local_addr().unwrap(), tls).unwrap();
                    for frame in &frames {
                        link.writer.send(&[&(frame.len() as u32).to_be_bytes(), frame]).unwrap();
                    }
                });
                let mut link = Link::accept(listener.accept().unwrap().0, tls).unwrap();
                frames.iter().for_each(|frame| assert!(link.reader.next_frame().unwrap() == Some(frame)));
                assert!(link.reader.next_frame().unwrap().is_none());
            });
        }
    }
}
