//! The bytes of a row in the cache. A short row has no allocation, which saves each lookup a cache miss.

use std::ops::Deref;

/// With its length and the tag, such a row takes 40 bytes.
const SHORT_BYTES_MAX: usize = 38;

pub(super) enum CachedBytes {
    Short(u8, [u8; SHORT_BYTES_MAX]),
    Long(Box<[u8]>),
}

impl CachedBytes {
    pub(super) fn of(start: &[u8], rest: &[u8]) -> CachedBytes {
        let length = start.len() + rest.len();
        if length > SHORT_BYTES_MAX {
            return CachedBytes::Long([start, rest].concat().into());
        }
        let mut bytes = [0; SHORT_BYTES_MAX];
        bytes[..start.len()].copy_from_slice(start);
        bytes[start.len()..length].copy_from_slice(rest);
        CachedBytes::Short(length as u8, bytes)
    }

    /// Keeps so many first bytes, and replaces the others.
    pub(super) fn replace_from(&mut self, kept: usize, rest: &[u8]) {
        let wanted = kept + rest.len();
        match self {
            CachedBytes::Short(length, bytes) if wanted <= SHORT_BYTES_MAX => {
                bytes[kept..wanted].copy_from_slice(rest);
                *length = wanted as u8;
            }
            CachedBytes::Long(bytes) if wanted == bytes.len() => bytes[kept..].copy_from_slice(rest),
            CachedBytes::Short(..) | CachedBytes::Long(_) => *self = CachedBytes::of(&self[..kept], rest),
        }
    }

    pub(super) fn allocated(&self) -> usize {
        match self {
            CachedBytes::Short(..) => 0,
            CachedBytes::Long(bytes) => bytes.len(),
        }
    }
}

impl Deref for CachedBytes {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        match self {
            CachedBytes::Short(length, bytes) => &bytes[..usize::from(*length)],
            CachedBytes::Long(bytes) => bytes,
        }
    }
}
