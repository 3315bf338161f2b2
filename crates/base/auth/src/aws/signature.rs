//! Signatures of version 4.

use super::keys::Keys;
use aws_lc_rs::{digest, hmac};
use ottla_host::WallClock;

/// When, where and for which service a signature holds.
pub struct Scope<'a> {
    /// The time of the request.
    pub now: WallClock,
    /// The region of the service.
    pub region: &'a str,
    /// The service's name in signatures, such as `sts`.
    pub service: &'a str,
}

impl Scope<'_> {
    /// Returns the value of `X-Amz-Date`.
    #[must_use]
    pub fn timestamp(&self) -> String {
        self.time("%Y%m%dT%H%M%SZ")
    }

    /// Returns the value of `X-Amz-Credential`.
    #[must_use]
    pub fn credential(&self, keys: &Keys) -> String {
        format!("{}/{}", keys.id, self.path())
    }

    /// Returns the signature of a canonical request, in hexadecimal digits.
    #[must_use]
    pub fn signature(&self, keys: &Keys, canonical_request: &str) -> String {
        let path = self.path();
        let signed = format!("AWS4-HMAC-SHA256\n{}\n{path}\n{}", self.timestamp(), sha256(canonical_request));
        let mut key = format!("AWS4{}", keys.secret).into_bytes();
        for part in path.split('/').chain([signed.as_str()]) {
            key = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &key), part.as_bytes()).as_ref().to_vec();
        }
        hex(&key)
    }

    fn path(&self) -> String {
        format!("{}/{}/{}/aws4_request", self.time("%Y%m%d"), self.region, self.service)
    }

    fn time(&self, format: &str) -> String {
        jiff::Timestamp::from_millisecond(self.now.0).unwrap_or_default().strftime(format).to_string()
    }
}

pub(super) fn sha256(text: &str) -> String {
    hex(digest::digest(&digest::SHA256, text.as_bytes()).as_ref())
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}
