//! The other end of a connection in memory. rustls shakes hands for it, and then it seals records by itself.

use crate::certificates::NODE;
use aws_lc_rs::aead::{AES_128_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use aws_lc_rs::hmac;
use bytes::BytesMut;
use ottla_host::disk::File;
use ottla_host::net::Stream;
use ottla_host::real::RealDisk;
use ottla_net::tls::{ClientTls, ServerTls, TlsSettings, TlsStream};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConnection, Connection, KeyLog, ServerConfig, ServerConnection};
use std::collections::{BTreeMap, VecDeque};
use std::io::{self, IoSlice, Read, Write};
use std::net::SocketAddr;
use std::sync::{Arc, LazyLock, Mutex, MutexGuard};
use std::task::{Context, Poll, Waker};

const VALID: &str = "the fixed key and settings are valid";
const TAG_BYTES: usize = 16;

static SERVER: LazyLock<ServerTls> = LazyLock::new(|| ServerTls::open(&RealDisk::new(), &settings()).expect(VALID));
static CLIENT: LazyLock<ClientTls> = LazyLock::new(|| ClientTls::open(&RealDisk::new(), &settings()).expect(VALID));

pub(super) struct Peer {
    socket: Socket,
    secret: Vec<u8>,
    sequence: u64,
}

#[derive(Clone, Default, Debug)]
struct Socket(Arc<Mutex<Wire>>);

#[derive(Default, Debug)]
struct Wire {
    from_peer: VecDeque<u8>,
    to_peer: VecDeque<u8>,
    read_bytes_max: Option<usize>,
    secrets: BTreeMap<String, Vec<u8>>,
}

pub(super) fn task() -> Context<'static> {
    Context::from_waker(Waker::noop())
}

fn settings() -> TlsSettings {
    let find = |name: &str| match name {
        "ssl.keystore.key" | "ssl.keystore.certificate.chain" | "ssl.truststore.certificates" => Some(NODE.to_owned()),
        "ssl.cipher.suites" => Some("TLS_AES_128_GCM_SHA256".to_owned()),
        _ => None,
    };
    TlsSettings::read(&find).expect(VALID)
}

impl Peer {
    /// Returns our server's stream, and its client.
    pub(super) fn client() -> (TlsStream, Peer) {
        let socket = Socket::default();
        let mut config = CLIENT.config();
        config.key_log = Arc::new(socket.clone());
        config.resumption = rustls::client::Resumption::disabled();
        let peer = ClientConnection::new(config.into(), "localhost".try_into().expect(VALID)).expect(VALID);
        socket.shake_hands(SERVER.accept(Box::new(socket.clone())), peer.into(), "CLIENT_TRAFFIC_SECRET_0")
    }

    /// Returns our client's stream, and its server.
    pub(super) fn server() -> (TlsStream, Peer) {
        let socket = Socket::default();
        let chain = vec![CertificateDer::from_pem_slice(NODE.as_bytes()).expect(VALID)];
        let key = PrivateKeyDer::from_pem_slice(NODE.as_bytes()).expect(VALID);
        let builder = ServerConfig::builder_with_provider(CLIENT.config().crypto_provider().clone());
        let builder = builder.with_safe_default_protocol_versions().expect(VALID).with_no_client_auth();
        let mut config = builder.with_single_cert(chain, key).expect(VALID);
        config.key_log = Arc::new(socket.clone());
        config.send_tls13_tickets = 0;
        let peer = ServerConnection::new(config.into()).expect(VALID);
        socket.shake_hands(
            CLIENT.connect(Box::new(socket.clone()), "localhost"),
            peer.into(),
            "SERVER_TRAFFIC_SECRET_0",
        )
    }

    pub(super) fn limit_reads(&self, bytes: usize) {
        self.socket.wire().read_bytes_max = Some(bytes);
    }

    pub(super) fn send_raw(&self, bytes: &[u8]) {
        self.socket.wire().from_peer.extend(bytes);
    }

    pub(super) fn send_sealed(&mut self, mut inner: Vec<u8>) {
        let [high, low] = ((inner.len() + TAG_BYTES) as u16).to_be_bytes();
        let header = [super::APPLICATION_DATA, 3, 3, high, low];
        let mut nonce = self.derive::<12>("tls13 iv");
        nonce[4..].iter_mut().zip(self.sequence.to_be_bytes()).for_each(|(byte, number)| *byte ^= number);
        self.sequence += 1;
        let key = LessSafeKey::new(UnboundKey::new(&AES_128_GCM, &self.derive::<16>("tls13 key")).expect(VALID));
        key.seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::from(header), &mut inner).expect(VALID);
        self.send_raw(&header);
        self.send_raw(&inner);
    }

    pub(super) fn update_key(&mut self) {
        self.secret = self.derive::<32>("tls13 traffic upd").to_vec();
        self.sequence = 0;
    }

    /// HKDF-Expand-Label of RFC 8446, section 7.1, for at most one block.
    fn derive<const BYTES: usize>(&self, label: &str) -> [u8; BYTES] {
        let info = [&[0, BYTES as u8, label.len() as u8], label.as_bytes(), &[0, 1]].concat();
        let block = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &self.secret), &info);
        *block.as_ref().first_chunk().expect("a block has 32 bytes")
    }
}

impl Socket {
    fn wire(&self) -> MutexGuard<'_, Wire> {
        self.0.lock().expect("nothing panics under this lock")
    }

    fn shake_hands(
        &self,
        ours: impl Future<Output = io::Result<TlsStream>>,
        mut peer: Connection,
        label: &str,
    ) -> (TlsStream, Peer) {
        let mut ours = Box::pin(ours);
        for _ in 0..10 {
            if let Poll::Ready(stream) = ours.as_mut().poll(&mut task()) {
                let secret = self.wire().secrets[label].clone();
                return (stream.expect(VALID), Peer { socket: self.clone(), secret, sequence: 0 });
            }
            while !self.wire().to_peer.is_empty() {
                peer.read_tls(&mut self.wire().to_peer).expect(VALID);
                peer.process_new_packets().expect(VALID);
            }
            peer.write_tls(&mut self.wire().from_peer).expect(VALID);
        }
        panic!("the handshake does not end");
    }
}

impl KeyLog for Socket {
    fn log(&self, label: &str, _: &[u8], secret: &[u8]) {
        self.wire().secrets.insert(label.to_owned(), secret.to_vec());
    }
}

impl Stream for Socket {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn peer_addr(&self) -> io::Result<SocketAddr> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn poll_read(&mut self, _: &mut Context<'_>, buffer: &mut BytesMut) -> Poll<io::Result<usize>> {
        let mut wire = self.wire();
        let mut bytes = vec![0; wire.read_bytes_max.unwrap_or(usize::MAX).min(buffer.capacity() - buffer.len())];
        let count = wire.from_peer.read(&mut bytes)?;
        buffer.extend_from_slice(&bytes[..count]);
        if count == 0 { Poll::Pending } else { Poll::Ready(Ok(count)) }
    }

    fn poll_write(&mut self, _: &mut Context<'_>, parts: &[IoSlice<'_>]) -> Poll<io::Result<usize>> {
        Poll::Ready(self.wire().to_peer.write_vectored(parts))
    }

    fn poll_send_file(&mut self, _: &mut Context<'_>, _: &dyn File, _: u64, _: usize) -> Poll<io::Result<usize>> {
        Poll::Ready(Err(io::ErrorKind::Unsupported.into()))
    }

    fn poll_close(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}
