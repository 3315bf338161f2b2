//! Certificates for a run, the handshake of TLS 1.3, and the protection of records (RFC 8446, section 5).

use std::io::Read;
use std::net::{IpAddr, TcpStream};
use std::path::Path;
use std::sync::Arc;

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, Connection, ConnectionTrafficSecrets, RootCertStore, ServerConfig};

use crate::failure::{Doing, Failure, Result, said};

/// The file with the key and the certificate of all nodes.
pub(crate) const KEY_STORE: &str = "node.pem";
/// The file with the certificate of the authority.
pub(crate) const TRUST_STORE: &str = "authority.pem";
/// Bytes before the content of a record.
pub(super) const HEADER: usize = 5;
/// Bytes after the content of a record: its type and the tag.
pub(super) const TRAILER: usize = 17;
/// Most content of a record.
pub(super) const CONTENT_MAX: usize = 16 << 10;

const ALERT: u8 = 21;
const HANDSHAKE: u8 = 22;
const APPLICATION_DATA: u8 = 23;
const NEW_SESSION_TICKET: u8 = 4;

/// Makes an authority and a certificate for 127.0.0.1, and writes both stores into `folder`.
pub(crate) fn write_stores(folder: &Path) -> Result<()> {
    let mut authority = CertificateParams::default();
    authority.distinguished_name.push(DnType::CommonName, "ottla-bench");
    authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let authority_key = KeyPair::generate().map_err(said)?;
    let trusted = authority.self_signed(&authority_key).map_err(said)?;
    let key = KeyPair::generate().map_err(said)?;
    let node = CertificateParams::new(["127.0.0.1", "localhost"].map(str::to_owned)).map_err(said)?;
    let certificate = node.signed_by(&key, &Issuer::new(authority, authority_key)).map_err(said)?;
    std::fs::write(folder.join(TRUST_STORE), trusted.pem()).doing("write the trust store")?;
    std::fs::write(folder.join(KEY_STORE), key.serialize_pem() + &certificate.pem()).doing("write the key store")
}

/// The settings of both ends of a connection.
#[derive(Clone, Debug)]
pub(crate) struct Tls {
    client: Arc<ClientConfig>,
    server: Arc<ServerConfig>,
}

impl Tls {
    /// Reads the stores in `folder`. The only cipher is AES-256-GCM, which Java, OpenSSL and rustls all prefer.
    pub(crate) fn open(folder: &Path) -> Result<Tls> {
        let cipher_suites = vec![rustls::crypto::aws_lc_rs::cipher_suite::TLS13_AES_256_GCM_SHA384];
        let provider = Arc::new(CryptoProvider { cipher_suites, ..rustls::crypto::aws_lc_rs::default_provider() });
        let versions = [&rustls::version::TLS13];
        let mut roots = RootCertStore::empty();
        roots.add(CertificateDer::from_pem_file(folder.join(TRUST_STORE)).map_err(said)?).map_err(said)?;
        let client = ClientConfig::builder_with_provider(Arc::clone(&provider)).with_protocol_versions(&versions);
        let mut client = client.map_err(said)?.with_root_certificates(roots).with_no_client_auth();
        client.enable_secret_extraction = true;
        let chain = vec![CertificateDer::from_pem_file(folder.join(KEY_STORE)).map_err(said)?];
        let key = PrivateKeyDer::from_pem_file(folder.join(KEY_STORE)).map_err(said)?;
        let server = ServerConfig::builder_with_provider(provider).with_protocol_versions(&versions);
        let mut server = server.map_err(said)?.with_no_client_auth().with_single_cert(chain, key).map_err(said)?;
        server.enable_secret_extraction = true;
        server.send_tls13_tickets = 0;
        Ok(Tls { client: Arc::new(client), server: Arc::new(server) })
    }

    pub(super) fn connect(&self, socket: &TcpStream, host: IpAddr) -> Result<Keys> {
        handshake(rustls::ClientConnection::new(Arc::clone(&self.client), host.into()).map_err(said)?.into(), socket)
    }

    pub(super) fn accept(&self, socket: &TcpStream) -> Result<Keys> {
        handshake(rustls::ServerConnection::new(Arc::clone(&self.server)).map_err(said)?.into(), socket)
    }
}

/// The keys of both directions.
pub(super) struct Keys {
    pub(super) opening: Key,
    pub(super) sealing: Key,
}

/// Gives rustls one record at a time, so that it holds no bytes from after the handshake.
fn handshake(mut connection: Connection, mut socket: &TcpStream) -> Result<Keys> {
    loop {
        while connection.wants_write() {
            connection.write_tls(&mut socket).doing("send the TLS handshake")?;
        }
        if !connection.is_handshaking() {
            let secrets = connection.dangerous_extract_secrets().map_err(said)?;
            return Ok(Keys { opening: Key::new(secrets.rx)?, sealing: Key::new(secrets.tx)? });
        }
        let mut record = vec![0; HEADER];
        socket.read_exact(&mut record).doing("read the TLS handshake")?;
        record.resize(record_size(&record).unwrap_or(HEADER), 0);
        socket.read_exact(&mut record[HEADER..]).doing("read the TLS handshake")?;
        let mut rest = record.as_slice();
        while !rest.is_empty() {
            connection.read_tls(&mut rest).doing("read the TLS handshake")?;
            connection.process_new_packets().map_err(said)?;
        }
    }
}

/// Returns the size of the record that `bytes` begin with, once its header is there.
pub(super) fn record_size(bytes: &[u8]) -> Option<usize> {
    let [.., high, low] = *bytes.first_chunk::<HEADER>()?;
    Some(HEADER + usize::from(u16::from_be_bytes([high, low])))
}

/// The key of one direction, and the number of its next record.
pub(super) struct Key {
    cipher: LessSafeKey,
    iv: [u8; NONCE_LEN],
    sequence: u64,
}

impl Key {
    fn new((sequence, secrets): (u64, ConnectionTrafficSecrets)) -> Result<Key> {
        let ConnectionTrafficSecrets::Aes256Gcm { key, iv } = secrets else {
            return Err(said("the TLS handshake chose a cipher other than AES-256-GCM"));
        };
        let cipher = LessSafeKey::new(UnboundKey::new(&AES_256_GCM, key.as_ref()).map_err(said)?);
        Ok(Key { cipher, iv: iv.as_ref().try_into().map_err(said)?, sequence })
    }

    fn next_nonce(&mut self) -> Nonce {
        let mut nonce = self.iv;
        nonce[4..].iter_mut().zip(self.sequence.to_be_bytes()).for_each(|(byte, number)| *byte ^= number);
        self.sequence += 1;
        Nonce::assume_unique_for_key(nonce)
    }

    /// Encrypts the content that lies between the room for the header and the room for the trailer.
    pub(super) fn seal(&mut self, record: &mut [u8]) -> Result<()> {
        let [high, low] = ((record.len() - HEADER) as u16).to_be_bytes();
        let header = [APPLICATION_DATA, 3, 3, high, low];
        let type_at = record.len() - TRAILER;
        record[..HEADER].copy_from_slice(&header);
        record[type_at] = APPLICATION_DATA;
        let nonce = self.next_nonce();
        let tag = self.cipher.seal_in_place_separate_tag(nonce, Aad::from(header), &mut record[HEADER..=type_at]);
        record[type_at + 1..].copy_from_slice(tag.map_err(said)?.as_ref());
        Ok(())
    }

    /// Decrypts the record in `bytes[at..]` to the front of `bytes`, and returns the length of its application data.
    pub(super) fn open(&mut self, bytes: &mut [u8], at: usize) -> Result<usize> {
        let header: [u8; HEADER] = bytes[at..at + HEADER].try_into().map_err(said)?;
        let nonce = self.next_nonce();
        let opened = self.cipher.open_within(nonce, Aad::from(header), bytes, at + HEADER..);
        let opened = opened.map_err(|_| said("a TLS record cannot be decrypted"))?;
        let length = opened.iter().rposition(|byte| *byte != 0).ok_or_else(|| said("a TLS record has no type"))?;
        match (opened[length], opened[0]) {
            (APPLICATION_DATA, _) => Ok(length),
            (HANDSHAKE, NEW_SESSION_TICKET) => Ok(0),
            (ALERT, _) => Err(said("the peer ended the TLS session")),
            (kind, first) => Err(Failure::Said(format!("a TLS record of type {kind} ({first}) is not supported"))),
        }
    }
}
