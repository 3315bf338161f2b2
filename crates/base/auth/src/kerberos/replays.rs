//! The authenticators that a node has accepted, kept until the check of the clock refuses them anyway.

use sha2::{Digest, Sha256};
use std::collections::BTreeSet;

/// Allows 3,000 logins a second at the default clock skew, in about 50 MB.
const ENTRIES_MAX: usize = 1_000_000;

/// The replay cache of a node.
pub struct Replays {
    /// The time in each authenticator, and a hash of its encrypted bytes.
    seen: BTreeSet<(i64, [u8; 16])>,
    entries_max: usize,
    /// Entries up to this time may be gone. It refuses them if the clock is set back.
    forgotten_s: i64,
}

/// Why an authenticator is not recorded.
pub(super) enum NotNew {
    Seen,
    Full,
}

impl Default for Replays {
    fn default() -> Replays {
        Replays::holding(ENTRIES_MAX)
    }
}

impl Replays {
    pub(super) fn holding(entries_max: usize) -> Replays {
        Replays { seen: BTreeSet::new(), entries_max, forgotten_s: i64::MIN }
    }

    /// Records an authenticator that was made at `time_s`, and forgets those before `oldest_s`.
    pub(super) fn record(&mut self, encrypted: &[u8], time_s: i64, oldest_s: i64) -> Result<(), NotNew> {
        while let Some(&(first_s, _)) = self.seen.first().filter(|(first_s, _)| *first_s < oldest_s) {
            self.forgotten_s = first_s;
            self.seen.pop_first();
        }
        let hash = *Sha256::digest(encrypted).first_chunk().expect("SHA-256 has 32 bytes");
        if time_s <= self.forgotten_s || self.seen.contains(&(time_s, hash)) {
            return Err(NotNew::Seen);
        }
        if self.seen.len() >= self.entries_max {
            return Err(NotNew::Full);
        }
        self.seen.insert((time_s, hash));
        Ok(())
    }
}
