//! `Authorization` headers, and the users of those that were seen lately.

use super::user::User;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use ottla_host::Monotonic;
use ottla_net::http::HeaderMap;
use ottla_net::http::header::AUTHORIZATION;
use ottla_wire::sasl::Secret;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Each user has connections to the brokers.
const USERS_MAX: usize = 256;
const IDLE_MAX: Duration = Duration::from_secs(600);

/// What a header proves its sender by.
#[derive(PartialEq, Debug)]
pub(super) enum Given {
    Basic(String, Secret),
    Bearer(Secret),
}

pub(super) fn parse(header: &str) -> Option<Given> {
    let (scheme, rest) = header.trim().split_once(' ')?;
    if scheme.eq_ignore_ascii_case("bearer") {
        return Some(Given::Bearer(Secret::new(rest.trim())));
    }
    let pair = BASE64_STANDARD.decode(rest.trim()).ok().filter(|_| scheme.eq_ignore_ascii_case("basic"))?;
    let (name, password) = std::str::from_utf8(&pair).ok()?.split_once(':')?;
    Some(Given::Basic(name.to_owned(), Secret::new(password)))
}

/// Returns the name and the password of a request with basic authentication.
pub(crate) fn basic_login(headers: &HeaderMap) -> Option<(String, Secret)> {
    match parse(headers.get(AUTHORIZATION)?.to_str().ok()?)? {
        Given::Basic(name, password) => Some((name, password)),
        Given::Bearer(_) => None,
    }
}

/// The user of one header; None before its login and after a refusal. The request that logs in holds the lock.
type Slot = Arc<tokio::sync::Mutex<Option<Arc<User>>>>;

/// Slots with the time of their last use, by a keyed hash of the header. A leaf lock.
#[derive(Default)]
pub(super) struct Cache(Mutex<BTreeMap<String, (Slot, Monotonic)>>);

impl Cache {
    /// Returns the slot of a header. A new header first drops the slots that are idle or empty, but never that of a user.
    pub(super) fn slot(&self, hash: String, now: Monotonic) -> Slot {
        let mut slots = self.0.lock();
        if !slots.contains_key(&hash) {
            let has_user = |slot: &Slot| slot.try_lock().is_ok_and(|user| user.is_some());
            slots.retain(|_, (slot, used)| {
                Arc::strong_count(slot) > 1 || (has_user(slot) && now.since(*used) < IDLE_MAX)
            });
        }
        let (slot, used) = slots.entry(hash).or_default();
        *used = now;
        slot.clone()
    }

    /// Drops the user who was idle for longest, if there are too many.
    pub(super) fn trim(&self) {
        let mut slots = self.0.lock();
        if slots.len() > USERS_MAX
            && let Some(oldest) = slots.iter().min_by_key(|(_, (_, used))| *used).map(|(hash, _)| hash.clone())
        {
            slots.remove(&oldest);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn password_may_have_colons_and_other_schemes_are_no_login() {
        let basic = format!("basic {}", BASE64_STANDARD.encode("alice:a:b"));
        assert_eq!(parse(&basic), Some(Given::Basic("alice".to_owned(), Secret::new("a:b"))));
        assert_eq!(parse("Bearer  a.b.c"), Some(Given::Bearer(Secret::new("a.b.c"))));
        for header in ["", "Basic", "Basic !", "Basic YQ==", "Basic /zph", "Digest YTpi"] {
            assert_eq!(parse(header), None, "{header}");
        }
    }

    #[test]
    fn refused_headers_leave_no_slots_behind() {
        let cache = Cache::default();
        let waiting = cache.slot("waiting".to_owned(), Monotonic(0));
        (0..1000).for_each(|n| drop(cache.slot(n.to_string(), Monotonic(0))));
        assert_eq!(cache.0.lock().len(), 2);
        assert!(Arc::ptr_eq(&waiting, &cache.slot("waiting".to_owned(), Monotonic(0))));
    }
}
