//! Java's own key store format (JKS): keys under a password, chains, and trusted certificates.

use super::Content;
use crate::tls::encoding::fields;
use rustls::pki_types::CertificateDer;
use sha1::{Digest, Sha1};

/// Begins a store.
pub(super) const MAGIC: [u8; 4] = 0xFEED_FEED_u32.to_be_bytes();
/// Ends what the digest of a store is made of, besides password and content.
const SALT_OF_DIGEST: &[u8] = b"Mighty Aphrodite";
const DIGEST_BYTES: usize = 20;
const KEY_ENTRY: u32 = 1;
const TRUSTED_ENTRY: u32 = 2;

/// Reads a store. Without a password its digest is not checked, as in Java, and keys cannot be read.
pub(super) fn read(bytes: &[u8], password: Option<&str>, key_password: Option<&str>) -> Result<Content, String> {
    let damaged = || "the JKS store is damaged".to_owned();
    let (content, digest) = bytes.split_last_chunk::<DIGEST_BYTES>().ok_or_else(damaged)?;
    if let Some(password) = password {
        let expected = Sha1::new().chain_update(utf16(password)).chain_update(SALT_OF_DIGEST).chain_update(content);
        if expected.finalize()[..] != digest[..] {
            return Err("the password is wrong, or the JKS store was changed".to_owned());
        }
    }
    let mut cursor = Cursor(content);
    let layout = cursor.u32().filter(|_| content.starts_with(&MAGIC)).and_then(|_| cursor.u32()).ok_or_else(damaged)?;
    let count = cursor.u32().ok_or_else(damaged)?;
    let mut found = Content::default();
    for _ in 0..count {
        let kind = cursor.u32().ok_or_else(damaged)?;
        let _alias = cursor.text().ok_or_else(damaged)?;
        let _created = cursor.take(8).ok_or_else(damaged)?;
        match kind {
            KEY_ENTRY => {
                let length = cursor.u32().ok_or_else(damaged)?;
                let protected = cursor.take(length as usize).ok_or_else(damaged)?;
                let chain = cursor.u32().ok_or_else(damaged)?;
                let chain =
                    (0..chain).map(|_| cursor.certificate(layout)).collect::<Option<Vec<_>>>().ok_or_else(damaged)?;
                let password = key_password.or(password).ok_or_else(|| "ssl.keystore.password is missing".to_owned());
                found.trusted.extend(chain.first().cloned());
                found.own.push((chain, password.and_then(|password| unprotected(protected, password))));
            }
            TRUSTED_ENTRY => found.trusted.push(cursor.certificate(layout).ok_or_else(damaged)?),
            _ => return Err(format!("the JKS store has an entry of the unknown type {kind}")),
        }
    }
    Ok(found)
}

/// Decrypts a key: 20 bytes of salt, the key mixed with a chain of hashes, and a digest of the key.
fn unprotected(protected: &[u8], password: &str) -> Result<Vec<u8>, String> {
    let data =
        fields(protected).and_then(|fields| Some(fields.get(1)?.data)).ok_or("a key of the JKS store is damaged")?;
    let (salt, rest) = data.split_first_chunk::<DIGEST_BYTES>().ok_or("a key of the JKS store is damaged")?;
    let (mixed, digest) = rest.split_last_chunk::<DIGEST_BYTES>().ok_or("a key of the JKS store is damaged")?;
    let password = utf16(password);
    let mut key = Vec::with_capacity(mixed.len());
    let mut link = salt.to_vec();
    for piece in mixed.chunks(DIGEST_BYTES) {
        link = Sha1::new().chain_update(&password).chain_update(&link).finalize().to_vec();
        key.extend(piece.iter().zip(&link).map(|(one, other)| one ^ other));
    }
    if Sha1::new().chain_update(&password).chain_update(&key).finalize()[..] != digest[..] {
        return Err("the password of the key is wrong: give it in ssl.key.password".to_owned());
    }
    Ok(key)
}

fn utf16(password: &str) -> Vec<u8> {
    password.encode_utf16().flat_map(u16::to_be_bytes).collect()
}

struct Cursor<'a>(&'a [u8]);

impl<'a> Cursor<'a> {
    fn take(&mut self, count: usize) -> Option<&'a [u8]> {
        let (taken, rest) = self.0.split_at_checked(count)?;
        self.0 = rest;
        Some(taken)
    }

    fn u32(&mut self) -> Option<u32> {
        let (digits, rest) = self.0.split_first_chunk()?;
        self.0 = rest;
        Some(u32::from_be_bytes(*digits))
    }

    fn text(&mut self) -> Option<&'a [u8]> {
        let (length, rest) = self.0.split_first_chunk()?;
        self.0 = rest;
        self.take(usize::from(u16::from_be_bytes(*length)))
    }

    /// From the second layout on, the type of a certificate stands before it.
    fn certificate(&mut self, layout: u32) -> Option<CertificateDer<'static>> {
        if layout > 1 {
            self.text()?;
        }
        let length = self.u32()?;
        self.take(length as usize).map(|der| der.to_vec().into())
    }
}
