//! Encrypts the connection of MySQL's driver on its behalf.
//!
//! The driver's own TLS cannot be given a verifier. It refuses certificates that the JDBC drivers take: those of version
//! 1, self-signed ones, and those that name their host only as the common name. So the driver talks to a Unix socket of
//! this process, which it regards as secure, and the relay passes its bytes through TLS:
//!
//! ```text
//! driver              relay               server
//!   <-- greeting 0 ---  <-- greeting 0 ----
//!   --- login 1 ----->  --- TLS request 1 ->   handshake; the certificate is checked
//!                       === login 2 =======>
//!   <-- OK 2 ---------  <== OK 3 ===========   each command then counts from 0 again
//! ```

use crate::connection::{Endpoint, tcp};
use ottla_connector::{Done, background, host};
use std::io;
use std::path::PathBuf;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpStream, UnixListener, UnixStream};

/// The capability CLIENT_SSL, as a bit of the second byte of the flags.
const TLS_FLAG: u8 = 0x08;
/// The flags, the largest packet, the collation and a filler, with which a login begins.
const TLS_REQUEST_BYTES: usize = 32;
const LOGIN_PACKET_BYTES_MAX: usize = 1 << 20;
const BUFFER_BYTES: usize = 64 << 10;
const OK: u8 = 0;
const ERROR: u8 = 0xFF;
/// `caching_sha2_password` has accepted the password, and sends OK without waiting for the client.
const FAST_LOGIN: [u8; 2] = [1, 3];

/// A server that has sent its greeting.
pub(super) struct Greeted {
    server: TcpStream,
    greeting: Packet,
}

/// What the first packet of a server says.
#[derive(PartialEq, Eq, Debug)]
pub(super) enum Greeting {
    OffersTls,
    LacksTls,
    Refuses { code: u16, message: String },
}

/// The socket that the driver connects to.
pub(super) struct Relay {
    listener: UnixListener,
    pub(super) address: String,
    /// None for an abstract socket.
    file: Option<PathBuf>,
}

struct Packet {
    sequence: u8,
    payload: Vec<u8>,
}

impl Greeted {
    pub(super) async fn connect(endpoint: &Endpoint) -> Done<(Greeted, Greeting)> {
        let mut server = tcp::connect(endpoint).await?;
        let greeting = Packet::read(&mut server).await.map_err(|error| endpoint.unreachable(&error))?;
        let meaning = Greeting::read(&greeting.payload);
        let meaning = meaning.ok_or_else(|| endpoint.unreachable(&"the response is not MySQL's"))?;
        Ok((Greeted { server, greeting }, meaning))
    }
}

impl Greeting {
    fn read(payload: &[u8]) -> Option<Greeting> {
        /// The end of the version, the connection's id, a part of the nonce, a filler and the first byte of the flags.
        const BEFORE_FLAG: usize = 1 + 4 + 8 + 1 + 1;
        match payload {
            [ERROR, low, high, message @ ..] => Some(Greeting::Refuses {
                code: u16::from_le_bytes([*low, *high]),
                message: String::from_utf8_lossy(message).into_owned(),
            }),
            [10, rest @ ..] => {
                let flags = rest.get(rest.iter().position(|byte| *byte == 0)? + BEFORE_FLAG)?;
                Some(if flags & TLS_FLAG == 0 { Greeting::LacksTls } else { Greeting::OffersTls })
            }
            _ => None,
        }
    }
}

impl Relay {
    /// On Linux the socket is abstract, so that the worker needs no writable directory.
    pub(super) fn listen() -> io::Result<Relay> {
        let name = format!("ottla-{:x}", host().chance.below("mysql relay", 1 << 62));
        let file = (!cfg!(target_os = "linux")).then(|| std::env::temp_dir().join(&name));
        let address = file.as_ref().map_or_else(|| format!("\0{name}"), |file| file.display().to_string());
        Ok(Relay { listener: UnixListener::bind(&address)?, address, file })
    }

    /// Passes the login on, and then leaves the rest to a task that ends with either connection.
    pub(super) async fn run(self, endpoint: &Endpoint, Greeted { mut server, greeting }: Greeted) -> Done {
        let broken = |error: io::Error| endpoint.broken(&error);
        let config = endpoint.tls.config().await.map_err(|fault| endpoint.untrusted(&fault))?;
        let mut driver = self.accept().await.map_err(broken)?;
        greeting.write(&mut driver).await.map_err(broken)?;
        let mut login = Packet::read(&mut driver).await.map_err(broken)?;
        login.request_tls().map_err(broken)?.write(&mut server).await.map_err(broken)?;
        let mut server = tcp::encrypt(endpoint, config, server).await?;
        let last = authenticate(login, &mut driver, &mut server).await.map_err(broken)?;
        last.write(&mut driver).await.map_err(broken)?;
        background(async move {
            let (from_server, to_server) = tokio::io::split(server);
            let (from_driver, to_driver) = driver.split();
            // The driver reports the end of its connection.
            tokio::select! {
                biased;
                _ = pass(from_driver, to_server) => {}
                _ = pass(from_server, to_driver) => {}
            }
        });
        Ok(())
    }

    /// Other processes can connect too, but must not get a connection that has the client's certificate.
    async fn accept(self) -> io::Result<UnixStream> {
        loop {
            let (stream, _) = self.listener.accept().await?;
            if stream.peer_cred()?.pid() == Some(std::process::id().cast_signed()) {
                return Ok(stream);
            }
        }
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        self.file.iter().for_each(|file| drop(std::fs::remove_file(file)));
    }
}

/// Exchanges packets up to the server's OK or error, which it returns. The server's numbers are one ahead.
async fn authenticate(
    mut request: Packet,
    driver: &mut (impl AsyncRead + AsyncWrite + Unpin),
    server: &mut (impl AsyncRead + AsyncWrite + Unpin),
) -> io::Result<Packet> {
    loop {
        request.shifted(1).write(server).await?;
        let mut response = Packet::read(server).await?.shifted(-1);
        if response.payload == FAST_LOGIN {
            response.write(driver).await?;
            response = Packet::read(server).await?.shifted(-1);
        }
        if matches!(response.payload.first(), Some(&(OK | ERROR))) {
            return Ok(response);
        }
        response.write(driver).await?;
        request = Packet::read(driver).await?;
    }
}

async fn pass(mut from: impl AsyncRead + Unpin, mut to: impl AsyncWrite + Unpin) -> io::Result<()> {
    let mut buffer = Vec::with_capacity(BUFFER_BYTES);
    while from.read_buf(&mut buffer).await? > 0 {
        to.write_all(&buffer).await?;
        to.flush().await?;
        buffer.clear();
    }
    Ok(())
}

impl Packet {
    async fn read(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<Packet> {
        let head = stream.read_u32_le().await?;
        let length = head as usize & 0xFF_FFFF;
        if length > LOGIN_PACKET_BYTES_MAX {
            return Err(io::Error::other("the response is not MySQL's"));
        }
        let mut payload = vec![0; length];
        stream.read_exact(&mut payload).await?;
        Ok(Packet { sequence: (head >> 24) as u8, payload })
    }

    async fn write(&self, stream: &mut (impl AsyncWrite + Unpin)) -> io::Result<()> {
        let head = self.payload.len() as u32 | u32::from(self.sequence) << 24;
        stream.write_all(&[&head.to_le_bytes(), self.payload.as_slice()].concat()).await?;
        stream.flush().await
    }

    fn shifted(self, step: i8) -> Packet {
        Packet { sequence: self.sequence.wrapping_add_signed(step), ..self }
    }

    /// Marks this login as encrypted, and returns its start, which has no secret and asks for TLS.
    fn request_tls(&mut self) -> io::Result<Packet> {
        let start = self.payload.first_chunk_mut::<TLS_REQUEST_BYTES>().ok_or(io::ErrorKind::UnexpectedEof)?;
        start[1] |= TLS_FLAG;
        Ok(Packet { sequence: self.sequence, payload: start.to_vec() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;

    #[test]
    fn greeting_offers_tls_by_its_flag() {
        let greeting = |flags: u8| [b"\x0a8.4.0\0".as_slice(), &[1; 4], &[2; 8], &[0, 0xFF, flags]].concat();
        assert_eq!(Greeting::read(&greeting(0xFF)), Some(Greeting::OffersTls));
        assert_eq!(Greeting::read(&greeting(0xF7)), Some(Greeting::LacksTls));
        assert_eq!(Greeting::read(b"\xff\x10\x04full"), Some(Greeting::Refuses { code: 1040, message: "full".into() }));
        assert_eq!(Greeting::read(b"\x0a8.4.0\0"), None);
    }

    #[test]
    fn only_the_start_of_a_login_is_sent_before_tls() {
        let mut login = Packet { sequence: 1, payload: [[0; 32].as_slice(), b"user\0secret"].concat() };
        let request = login.request_tls().unwrap();
        assert_eq!((request.sequence, request.payload.as_slice()), (1, &login.payload[..32]));
        assert_eq!(login.payload[1], TLS_FLAG);
    }

    #[test]
    fn numbers_of_the_login_are_shifted_in_both_directions() {
        let from_server = b"\x01\0\0\x03\xfe\x02\0\0\x05\x01\x03\x01\0\0\x06\0";
        let mut server = tokio::io::join(from_server.as_slice(), Vec::new());
        let mut driver = tokio::io::join(b"\x01\0\0\x03p".as_slice(), Vec::new());
        let login = Packet { sequence: 1, payload: b"l".into() };
        let last = authenticate(login, &mut driver, &mut server).now_or_never().unwrap().unwrap();
        assert_eq!(server.writer(), b"\x01\0\0\x02l\x01\0\0\x04p");
        assert_eq!(driver.writer(), b"\x01\0\0\x02\xfe\x02\0\0\x04\x01\x03");
        assert_eq!((last.sequence, last.payload), (5, vec![OK]));
    }
}
