//! Claims: a claim shows that no transaction of its producer has ended since the claim was made.
//!
//! Offsets may only be written while their partition belongs to the ongoing transaction (KIP-890), which the transaction
//! coordinator knows. Between its answer and the commit the transaction may end, and nobody would ever end what is written
//! then. So a request makes a claim first, asks the transaction coordinator next, and commits last. A marker of the
//! producer in between ends the claim, and the commit is refused.

use ottla_host::Monotonic;
use ottla_wire::ids::ProducerId;
use std::collections::BTreeMap;

/// Limit of stored claims. A new claim evicts the oldest, whose request must be retried.
const CLAIMS_MAX: usize = 10_000;

/// A claim of one producer. Its claims are unique, even across a reload of the machine.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Claim(u64);

/// Claims of producers whose transactions have not ended since.
#[derive(Clone, PartialEq, Debug, Default)]
pub(in crate::group) struct Claims {
    by_producer: BTreeMap<ProducerId, Claim>,
    /// The same, oldest first.
    by_age: BTreeMap<Claim, ProducerId>,
}

impl Claims {
    /// Returns the claim of a producer, or a new one that [`Claims::put`] makes valid.
    pub(in crate::group) fn claim(&self, producer: ProducerId, now: Monotonic) -> Claim {
        let after_last = self.by_age.last_key_value().map_or(0, |(last, _)| last.0 + 1);
        self.by_producer.get(&producer).copied().unwrap_or(Claim(after_last.max(now.0)))
    }

    /// Makes a claim valid.
    pub(in crate::group) fn put(&mut self, producer: ProducerId, claim: Claim) {
        if self.by_producer.insert(producer, claim) == Some(claim) {
            return;
        }
        self.by_age.insert(claim, producer);
        if self.by_age.len() > CLAIMS_MAX
            && let Some((_, oldest)) = self.by_age.pop_first()
        {
            self.by_producer.remove(&oldest);
        }
    }

    /// Returns whether no transaction of the producer has ended since the claim was made.
    pub(in crate::group) fn holds(&self, producer: ProducerId, claim: Claim) -> bool {
        self.by_producer.get(&producer) == Some(&claim)
    }

    /// Ends the claim of a producer, whose transaction has ended.
    pub(in crate::group) fn end(&mut self, producer: ProducerId) {
        if let Some(claim) = self.by_producer.remove(&producer) {
            self.by_age.remove(&claim);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{CLAIMS_MAX, Claims};
    use ottla_host::Monotonic;
    use ottla_wire::ids::ProducerId;

    #[test]
    fn claim_ends_with_the_transaction_and_never_comes_back() {
        let (producer, mut claims) = (ProducerId(7), Claims::default());
        let first = claims.claim(producer, Monotonic(5));
        claims.put(producer, first);
        assert_eq!(claims.claim(producer, Monotonic(9)), first, "a transaction has one claim");
        assert!(claims.holds(producer, first));
        claims.end(producer);
        assert!(!claims.holds(producer, first));
        let second = claims.claim(producer, Monotonic(9));
        claims.put(producer, second);
        assert!(!claims.holds(producer, first) && claims.holds(producer, second));
    }

    #[test]
    fn oldest_claim_ends_when_there_are_too_many() {
        let mut claims = Claims::default();
        for id in 0..=CLAIMS_MAX as i64 {
            let claim = claims.claim(ProducerId(id), Monotonic(0));
            claims.put(ProducerId(id), claim);
        }
        assert_eq!((claims.by_producer.len(), claims.by_age.len()), (CLAIMS_MAX, CLAIMS_MAX));
        assert!(!claims.by_producer.contains_key(&ProducerId(0)));
    }
}
