//! Kerberos without a KDC. `recorded/` has files of MIT Kerberos 1.20, and the tokens of its library and of Java 17, from a realm
//! that existed for one run. The tests issue all other tickets themselves.

mod files;
mod logins;
mod requests;

use super::files::{Cache, Keytab, Profile};
use super::{Moment, Principal};
use std::sync::atomic::{AtomicU64, Ordering};

/// When the tokens were recorded.
const NOW_S: i64 = 1_798_312_495;
const KEYTAB: &[u8] = include_bytes!("tests/recorded/services.keytab");
const CACHE: &[u8] = include_bytes!("tests/recorded/alice.cache");

fn keytab() -> Keytab {
    Keytab::parse(KEYTAB).unwrap()
}

fn cache() -> Cache {
    Cache::parse(CACHE).unwrap()
}

fn profile(text: &str) -> Profile {
    let mut profile = Profile::default();
    profile.add(text, &mut |_, _| Err("no files".to_owned())).unwrap();
    profile
}

/// Returns a principal of the recorded realm.
fn name(text: &str) -> Principal {
    Principal::parse(&format!("{text}@EXAMPLE.COM"))
}

/// Fills bytes with a number that no other call gets.
fn fill(bytes: &mut [u8]) {
    static NEXT: AtomicU64 = AtomicU64::new(1);
    let number = NEXT.fetch_add(1, Ordering::Relaxed).to_le_bytes();
    bytes.iter_mut().zip(number.iter().cycle()).for_each(|(byte, next)| *byte = *next);
}

fn at(seconds: i64) -> Moment<'static> {
    Moment { now_ms: seconds * 1000, fill: &fill }
}
