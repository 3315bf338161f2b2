//! Limits how fast passwords can be guessed. Limits are per address, so a stranger cannot lock a user out from elsewhere.

use ottla_host::Monotonic;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

/// An allowance that fills up again.
struct Limit {
    /// Failures that may come at once.
    burst: u32,
    /// Time after which one failure is forgotten.
    each: Duration,
}

/// For one name from one address.
const OF_NAME: Limit = Limit { burst: 10, each: Duration::from_secs(6) };
/// For all names from one address, which may be that of a proxy.
const OF_ADDRESS: Limit = Limit { burst: 200, each: Duration::from_millis(300) };
const ENTRIES_MAX: usize = 4096;

/// For each address, and each name at an address, the time at which all its failures are forgotten.
#[derive(Default)]
pub(super) struct Attempts(BTreeMap<String, Monotonic>);

impl Attempts {
    /// Counts an attempt as failed. Returns false, without counting, if none is left.
    pub(super) fn begin(&mut self, peer: IpAddr, name: &str, now: Monotonic) -> bool {
        let due = keys(peer, name).map(|(key, limit)| {
            let forgotten = self.0.get(&key).map_or(now, |at| now.max(*at)) + limit.each;
            (key, forgotten, forgotten.since(now) <= limit.each * limit.burst)
        });
        if due.iter().any(|(_, _, is_left)| !is_left) {
            return false;
        }
        self.make_room(now);
        for (key, forgotten, _) in due {
            self.0.insert(key, forgotten);
        }
        true
    }

    /// Takes back an attempt that has not failed.
    pub(super) fn take_back(&mut self, peer: IpAddr, name: &str) {
        for (key, limit) in keys(peer, name) {
            if let Some(forgotten) = self.0.get_mut(&key) {
                forgotten.0 = forgotten.0.saturating_sub(limit.each.as_nanos() as u64);
            }
        }
    }

    /// Drops the entries with the fewest failures when the table is full.
    fn make_room(&mut self, now: Monotonic) {
        let mut horizon = now;
        while self.0.len() + 2 > ENTRIES_MAX {
            self.0.retain(|_, forgotten| *forgotten > horizon);
            horizon = horizon + OF_NAME.each;
        }
    }
}

fn keys(peer: IpAddr, name: &str) -> [(String, &'static Limit); 2] {
    let address = match peer.to_canonical() {
        IpAddr::V4(address) => address.to_string(),
        // One machine commonly has a whole /64.
        IpAddr::V6(address) => format!("{:x}", address.to_bits() >> 64),
    };
    [(format!("{address} {name}"), &OF_NAME), (address, &OF_ADDRESS)]
}

#[cfg(test)]
mod tests {
    use super::*;

    const HERE: IpAddr = IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);

    fn granted(attempts: &mut Attempts, peer: IpAddr, name: &str, second: u64) -> usize {
        (0..50).filter(|_| attempts.begin(peer, name, Monotonic(second * 1_000_000_000))).count()
    }

    #[test]
    fn name_gets_ten_failures_and_then_ten_a_minute() {
        let mut attempts = Attempts::default();
        assert_eq!([0, 5, 6, 36, 500].map(|second| granted(&mut attempts, HERE, "alice", second)), [10, 0, 1, 5, 10]);
        assert_eq!(granted(&mut attempts, HERE, "bob", 500), 10);
        assert_eq!(granted(&mut attempts, [127, 0, 0, 2].into(), "alice", 500), 10);
    }

    #[test]
    fn successes_are_not_counted_and_forgive_no_failure() {
        let mut attempts = Attempts::default();
        (0..4).for_each(|_| assert!(attempts.begin(HERE, "alice", Monotonic(0))));
        for _ in 0..1000 {
            assert!(attempts.begin(HERE, "alice", Monotonic(0)));
            attempts.take_back(HERE, "alice");
        }
        assert_eq!(granted(&mut attempts, HERE, "alice", 0), 6);
    }

    #[test]
    fn many_names_and_addresses_are_bounded_and_free_no_guessed_name() {
        let mut attempts = Attempts::default();
        assert_eq!((0..500).filter(|n| attempts.begin(HERE, &n.to_string(), Monotonic(0))).count(), 200);
        assert_eq!(granted(&mut attempts, [127, 0, 0, 2].into(), "alice", 0), 10);
        (0..5000_u32).for_each(|n| assert!(attempts.begin((0x7f10_0000 + n).to_be_bytes().into(), "a", Monotonic(0))));
        assert!(attempts.0.len() <= ENTRIES_MAX);
        assert_eq!(granted(&mut attempts, [127, 0, 0, 2].into(), "alice", 0), 0);
    }
}
