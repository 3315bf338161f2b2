//! Protects the records of one direction of TLS 1.3 in place (RFC 8446, sections 5.2 to 5.4).
//!
//! ```text
//! 23 3 3 length │ content  type  zeros… │ tag
//!    header     │       encrypted       │
//! ```

use aws_lc_rs::aead::{AES_128_GCM, AES_256_GCM, Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use rustls::{ConnectionTrafficSecrets, ContentType, Error, InvalidMessage, PeerMisbehaved};

/// Most content of a record.
pub(super) const RECORD_BYTES: usize = 16 << 10;
/// Bytes before the content of a record.
pub(super) const HEADER: usize = 5;
/// Bytes after the content of a record that we send: its type and the tag.
pub(super) const TRAILER: usize = 17;
/// Most bytes after the header of a record.
const ENCRYPTED_MAX: usize = RECORD_BYTES + 256;

/// A key, and the number of its next record. Each number is used once, so no nonce repeats.
pub(super) struct Key {
    cipher: LessSafeKey,
    iv: [u8; NONCE_LEN],
    sequence: u64,
}

/// An authentic record.
pub(super) struct Opened<'a> {
    pub(super) kind: ContentType,
    pub(super) content: &'a [u8],
}

/// Returns the size of the record that `bytes` begin with, if its header is there. A wrong header fails at once.
pub(super) fn record_size(bytes: &[u8]) -> Result<Option<usize>, Error> {
    let Some(&[kind, _, _, high, low]) = bytes.first_chunk::<HEADER>() else { return Ok(None) };
    if ContentType::from(kind) != ContentType::ApplicationData {
        return Err(InvalidMessage::InvalidContentType.into());
    }
    let length = usize::from(u16::from_be_bytes([high, low]));
    if length > ENCRYPTED_MAX {
        return Err(Error::PeerSentOversizedRecord);
    }
    Ok(Some(HEADER + length))
}

impl Key {
    /// Takes a key as rustls returns it, with the number of its next record.
    pub(super) fn new(extracted: (u64, ConnectionTrafficSecrets)) -> Result<Key, Error> {
        let (sequence, secrets) = extracted;
        let unknown = || Error::General("the handshake has chosen an unknown cipher".to_owned());
        let (key, iv) = match secrets {
            ConnectionTrafficSecrets::Aes128Gcm { key, iv } => (UnboundKey::new(&AES_128_GCM, key.as_ref()), iv),
            ConnectionTrafficSecrets::Aes256Gcm { key, iv } => (UnboundKey::new(&AES_256_GCM, key.as_ref()), iv),
            ConnectionTrafficSecrets::Chacha20Poly1305 { key, iv } => {
                (UnboundKey::new(&CHACHA20_POLY1305, key.as_ref()), iv)
            }
            _ => return Err(unknown()),
        };
        let cipher = LessSafeKey::new(key.map_err(|_| unknown())?);
        Ok(Key { cipher, iv: iv.as_ref().try_into().map_err(|_| unknown())?, sequence })
    }

    /// Returns how many records the key has protected.
    pub(super) fn used(&self) -> u64 {
        self.sequence
    }

    fn next_nonce(&mut self) -> Nonce {
        let mut nonce = self.iv;
        nonce[4..].iter_mut().zip(self.sequence.to_be_bytes()).for_each(|(byte, number)| *byte ^= number);
        self.sequence += 1;
        Nonce::assume_unique_for_key(nonce)
    }

    /// Makes a record of the content that lies between the room for [`HEADER`] and the room for [`TRAILER`].
    pub(super) fn seal(&mut self, kind: ContentType, record: &mut [u8]) -> Result<(), Error> {
        assert!(record.len() <= HEADER + RECORD_BYTES + TRAILER, "the caller splits data into records");
        let [high, low] = ((record.len() - HEADER) as u16).to_be_bytes();
        let header = [ContentType::ApplicationData.into(), 3, 3, high, low];
        let kind_at = record.len() - TRAILER;
        record[..HEADER].copy_from_slice(&header);
        record[kind_at] = kind.into();
        let nonce = self.next_nonce();
        let tag = self.cipher.seal_in_place_separate_tag(nonce, Aad::from(header), &mut record[HEADER..=kind_at]);
        record[kind_at + 1..].copy_from_slice(tag.map_err(|_| Error::EncryptError)?.as_ref());
        Ok(())
    }

    /// Decrypts the whole record from `at` to the end of `bytes`. Its content lands at the start of `bytes`.
    pub(super) fn open<'a>(&mut self, bytes: &'a mut [u8], at: usize) -> Result<Opened<'a>, Error> {
        let header: [u8; HEADER] = *bytes[at..].first_chunk().ok_or(Error::DecryptError)?;
        let nonce = self.next_nonce();
        let inner = self.cipher.open_within(nonce, Aad::from(header), bytes, at + HEADER..);
        let inner = inner.map_err(|_| Error::DecryptError)?;
        if inner.len() > RECORD_BYTES + 1 {
            return Err(Error::PeerSentOversizedRecord);
        }
        let kind_at = inner.iter().rposition(|byte| *byte != 0).ok_or(PeerMisbehaved::IllegalTlsInnerPlaintext)?;
        Ok(Opened { kind: inner[kind_at].into(), content: &inner[..kind_at] })
    }
}
