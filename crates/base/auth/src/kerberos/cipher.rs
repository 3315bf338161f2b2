//! Keys, and AES with SHA-1 (RFC 3961, RFC 3962) or SHA-2 (RFC 8009) as Kerberos combines them.

use aes::cipher::{BlockCipherDecrypt, BlockCipherEncrypt};
use aes::{Aes128, Aes256};
use ctutils::CtEq;
use hmac::{Hmac, KeyInit, Mac};
use sha1::Sha1;
use sha2::{Sha256, Sha384};
use std::fmt;

const BLOCK: usize = 16;
/// The purposes for which a key is derived.
const FOR_CHECKSUM: u8 = 0x99;
const FOR_ENCRYPTION: u8 = 0xaa;
const FOR_INTEGRITY: u8 = 0x55;

/// Fills bytes with random bits.
pub(super) type Fill<'a> = &'a dyn Fn(&mut [u8]);

/// A supported encryption type.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Cipher {
    /// `aes128-cts-hmac-sha1-96`.
    Aes128Sha1 = 17,
    /// `aes256-cts-hmac-sha1-96`.
    Aes256Sha1 = 18,
    /// `aes128-cts-hmac-sha256-128`.
    Aes128Sha256 = 19,
    /// `aes256-cts-hmac-sha384-192`.
    Aes256Sha384 = 20,
}

impl Cipher {
    /// All of them, in the order in which a client prefers them. Every KDC and JVM has the first two.
    pub const ALL: [Cipher; 4] = [Cipher::Aes256Sha1, Cipher::Aes128Sha1, Cipher::Aes256Sha384, Cipher::Aes128Sha256];

    pub(super) fn of_number(number: i64) -> Option<Cipher> {
        Cipher::ALL.into_iter().find(|cipher| cipher.number() == number)
    }

    pub(super) fn number(self) -> i64 {
        self as i64
    }

    /// Returns the name that `klist -e` shows for an encryption type, also for one that is not supported.
    pub(super) fn name_of(number: i64) -> String {
        let name = match number {
            1 => "des-cbc-crc",
            3 => "des-cbc-md5",
            16 => "des3-cbc-sha1",
            17 => "aes128-cts-hmac-sha1-96",
            18 => "aes256-cts-hmac-sha1-96",
            19 => "aes128-cts-hmac-sha256-128",
            20 => "aes256-cts-hmac-sha384-192",
            23 => "arcfour-hmac (RC4)",
            25 => "camellia128-cts-cmac",
            26 => "camellia256-cts-cmac",
            _ => return format!("encryption type {number}"),
        };
        name.to_owned()
    }

    pub(super) fn checksum_type(self) -> i64 {
        match self {
            Cipher::Aes128Sha1 => 15,
            Cipher::Aes256Sha1 => 16,
            Cipher::Aes128Sha256 => 19,
            Cipher::Aes256Sha384 => 20,
        }
    }

    pub(super) fn checksum_bytes(self) -> usize {
        match self {
            Cipher::Aes128Sha1 | Cipher::Aes256Sha1 => 12,
            Cipher::Aes128Sha256 => 16,
            Cipher::Aes256Sha384 => 24,
        }
    }

    fn key_bytes(self) -> usize {
        match self {
            Cipher::Aes128Sha1 | Cipher::Aes128Sha256 => 16,
            Cipher::Aes256Sha1 | Cipher::Aes256Sha384 => 32,
        }
    }

    fn has_sha1(self) -> bool {
        matches!(self, Cipher::Aes128Sha1 | Cipher::Aes256Sha1)
    }

    fn hmac(self, key: &[u8], parts: &[&[u8]], bytes: usize) -> Vec<u8> {
        fn of<M: Mac + KeyInit>(key: &[u8], parts: &[&[u8]]) -> Vec<u8> {
            let mut mac = M::new_from_slice(key).expect("HMAC takes a key of any length");
            parts.iter().for_each(|part| mac.update(part));
            mac.finalize().into_bytes().to_vec()
        }
        let mut mac = match self {
            Cipher::Aes128Sha1 | Cipher::Aes256Sha1 => of::<Hmac<Sha1>>(key, parts),
            Cipher::Aes128Sha256 => of::<Hmac<Sha256>>(key, parts),
            Cipher::Aes256Sha384 => of::<Hmac<Sha384>>(key, parts),
        };
        mac.truncate(bytes);
        mac
    }
}

/// A secret key. It is never printed, and is compared in constant time.
#[derive(Clone)]
pub struct Key {
    cipher: Cipher,
    /// Has the length that the cipher demands.
    bytes: Vec<u8>,
}

impl Key {
    /// Returns None if the encryption type is not supported or takes keys of another length.
    pub(super) fn new(number: i64, bytes: &[u8]) -> Option<Key> {
        let cipher = Cipher::of_number(number).filter(|cipher| cipher.key_bytes() == bytes.len())?;
        Some(Key { cipher, bytes: bytes.to_vec() })
    }

    pub(super) fn random(cipher: Cipher, fill: Fill<'_>) -> Key {
        let mut bytes = vec![0; cipher.key_bytes()];
        fill(&mut bytes);
        Key { cipher, bytes }
    }

    pub(super) fn cipher(&self) -> Cipher {
        self.cipher
    }

    pub(super) fn reveal(&self) -> &[u8] {
        &self.bytes
    }

    /// Encrypts and signs. `usage` is the number that the RFCs give to each kind of message.
    pub(super) fn encrypt(&self, usage: u32, plain: &[u8], fill: Fill<'_>) -> Vec<u8> {
        let mut confounded = vec![0; BLOCK];
        fill(&mut confounded);
        confounded.extend(plain);
        let mut encrypted = Aes::new(&self.derive(usage, FOR_ENCRYPTION)).encrypt_stealing(&confounded);
        encrypted.extend(self.integrity(usage, if self.cipher.has_sha1() { &confounded } else { &encrypted }));
        encrypted
    }

    /// Returns None if the message was changed, or encrypted by another key or for another usage.
    pub(super) fn decrypt(&self, usage: u32, message: &[u8]) -> Option<Vec<u8>> {
        let length = message.len().checked_sub(self.cipher.checksum_bytes()).filter(|length| *length >= BLOCK)?;
        let (encrypted, sent) = message.split_at(length);
        let is_signed = |text: &[u8]| self.integrity(usage, text).as_slice().ct_eq(sent).to_bool();
        let decrypted = || Aes::new(&self.derive(usage, FOR_ENCRYPTION)).decrypt_stealing(encrypted);
        // RFC 8009 signs the encrypted text, so a forged message is never decrypted.
        let confounded = if self.cipher.has_sha1() {
            Some(decrypted()).filter(|plain| is_signed(plain))
        } else {
            is_signed(encrypted).then(decrypted)
        };
        Some(confounded?.split_off(BLOCK))
    }

    pub(super) fn checksum(&self, usage: u32, parts: &[&[u8]]) -> Vec<u8> {
        self.cipher.hmac(&self.derive(usage, FOR_CHECKSUM), parts, self.cipher.checksum_bytes())
    }

    pub(super) fn verifies(&self, usage: u32, parts: &[&[u8]], sent: &[u8]) -> bool {
        self.checksum(usage, parts).as_slice().ct_eq(sent).to_bool()
    }

    /// Returns the signature of a message. SHA-1 signs the plain text; SHA-2 signs the zero IV and the encrypted text.
    fn integrity(&self, usage: u32, text: &[u8]) -> Vec<u8> {
        let signed: &[&[u8]] = if self.cipher.has_sha1() { &[text] } else { &[&[0; BLOCK], text] };
        self.cipher.hmac(&self.derive(usage, FOR_INTEGRITY), signed, self.cipher.checksum_bytes())
    }

    fn derive(&self, usage: u32, purpose: u8) -> Vec<u8> {
        let label = u64::from(usage) << 8 | u64::from(purpose);
        if self.cipher.has_sha1() {
            let aes = Aes::new(&self.bytes);
            let blocks = std::iter::successors(Some(folded(label)), |block| Some(aes.encrypt(*block)));
            return blocks.skip(1).flat_map(u128::to_be_bytes).take(self.bytes.len()).collect();
        }
        let bytes = if purpose == FOR_ENCRYPTION { self.bytes.len() } else { self.cipher.checksum_bytes() };
        let bits = (bytes as u32 * 8).to_be_bytes();
        self.cipher.hmac(&self.bytes, &[&[0, 0, 0, 1], &label.to_be_bytes()[3..], &[0], &bits], bytes)
    }
}

impl PartialEq for Key {
    fn eq(&self, other: &Key) -> bool {
        self.cipher == other.cipher && self.bytes.as_slice().ct_eq(other.bytes.as_slice()).to_bool()
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "[hidden {:?}]", self.cipher)
    }
}

/// Stretches a label of 40 bits to a block (n-fold): 16 copies, each rotated 13 bits further, are added in ones' complement.
fn folded(label: u64) -> u128 {
    let rotated = |bits: u64| (label >> bits | label << (40 - bits)).to_be_bytes().into_iter().skip(3);
    let copies: Vec<u8> = (0..16).flat_map(|copy| rotated(copy * 13 % 40)).collect();
    copies.chunks(BLOCK).map(block).fold(0, |sum: u128, next| {
        let (sum, carry) = sum.overflowing_add(next);
        sum + u128::from(carry)
    })
}

/// Returns up to 16 bytes as a block, padded with zeros.
fn block(bytes: &[u8]) -> u128 {
    let mut padded = [0; BLOCK];
    padded[..bytes.len()].copy_from_slice(bytes);
    u128::from_be_bytes(padded)
}

enum Aes {
    Short(Box<Aes128>),
    Long(Box<Aes256>),
}

impl Aes {
    fn new(key: &[u8]) -> Aes {
        match Aes128::new_from_slice(key) {
            Ok(aes) => Aes::Short(Box::new(aes)),
            Err(_) => Aes::Long(Box::new(Aes256::new_from_slice(key).expect("a key has 16 or 32 bytes"))),
        }
    }

    fn encrypt(&self, block: u128) -> u128 {
        let mut block = aes::Block::from(block.to_be_bytes());
        match self {
            Aes::Short(aes) => aes.encrypt_block(&mut block),
            Aes::Long(aes) => aes.encrypt_block(&mut block),
        }
        u128::from_be_bytes(block.into())
    }

    fn decrypt(&self, block: u128) -> u128 {
        let mut block = aes::Block::from(block.to_be_bytes());
        match self {
            Aes::Short(aes) => aes.decrypt_block(&mut block),
            Aes::Long(aes) => aes.decrypt_block(&mut block),
        }
        u128::from_be_bytes(block.into())
    }

    /// Encrypts at least one block by CBC with ciphertext stealing: the last two blocks change places, and the padding is cut.
    fn encrypt_stealing(&self, plain: &[u8]) -> Vec<u8> {
        let mut blocks: Vec<u128> = Vec::new();
        for next in plain.chunks(BLOCK).map(block) {
            blocks.push(self.encrypt(next ^ blocks.last().unwrap_or(&0)));
        }
        if let [.., before, last] = &mut blocks[..] {
            std::mem::swap(before, last);
        }
        blocks.into_iter().flat_map(u128::to_be_bytes).take(plain.len()).collect()
    }

    fn decrypt_stealing(&self, encrypted: &[u8]) -> Vec<u8> {
        let mut blocks: Vec<u128> = encrypted.chunks(BLOCK).map(block).collect();
        let cut_bits = (blocks.len() * BLOCK - encrypted.len()) * 8;
        if let [.., before, last] = &mut blocks[..] {
            // The padding was zero, so the bytes that were cut reappear when the other block is decrypted.
            *last |= self.decrypt(*before) & ((1 << cut_bits) - 1);
            std::mem::swap(before, last);
        }
        let chained = blocks.iter().zip([&0].into_iter().chain(&blocks));
        chained.flat_map(|(next, before)| (self.decrypt(*next) ^ before).to_be_bytes()).take(encrypted.len()).collect()
    }
}

#[cfg(test)]
mod tests;
