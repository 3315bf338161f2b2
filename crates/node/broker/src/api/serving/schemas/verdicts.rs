//! What the registry has said about claims, and when it has to be asked.
//!
//! A producer does not repeat a refused record. So a refusal never comes from a lookup that began before the request arrived:
//! the schema may have been registered in between.

use super::claims::Claim;
use ottla_host::Monotonic;
use ottla_schema::client::ClientError;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

const ACCEPTED_MAX: usize = 100_000;
/// A node of the registry may lag behind the one that has registered a schema. Its first refusal is confirmed after this time.
const LAG_MAX: Duration = Duration::from_millis(500);
/// The time for which a registry that has failed is not asked.
const OUTAGE_PAUSE: Duration = Duration::from_secs(1);
/// The time for which refusals and outages are remembered. The pace of lookups bounds their number.
const KEPT: Duration = Duration::from_secs(60);

/// Why a batch is not stored.
#[derive(PartialEq, Eq, Debug)]
pub(crate) enum Objection {
    /// The claim is false.
    Invalid { claim: Claim, reason: String },
    /// Nothing is known about the claim, so the producer should retry.
    Postponed(String),
}

/// The next step for a request with a claim.
#[derive(PartialEq, Eq, Debug)]
pub(super) enum Step {
    Decided(Result<(), Objection>),
    WaitUntil(Monotonic),
    Ask,
}

#[derive(Default)]
pub(super) struct Verdicts {
    accepted: BTreeMap<Claim, Accepted>,
    refused: BTreeMap<Claim, Refused>,
    outage: Option<Outage>,
}

struct Accepted {
    topic: Arc<str>,
    /// Whether a batch has relied on it since the last renewal.
    is_used: bool,
}

struct Refused {
    reason: String,
    first_asked: Monotonic,
    last_asked: Monotonic,
}

struct Outage {
    reason: String,
    at: Monotonic,
}

/// One lookup at the registry.
pub(super) struct Lookup {
    pub(super) claim: Claim,
    pub(super) topic: Arc<str>,
    pub(super) asked: Monotonic,
    pub(super) result: Result<(), ClientError>,
}

impl Verdicts {
    pub(super) fn accepts(&mut self, claim: &Claim) -> bool {
        let Some(accepted) = self.accepted.get_mut(claim) else { return false };
        accepted.is_used = true;
        true
    }

    pub(super) fn step(&mut self, claim: &Claim, arrived: Monotonic, now: Monotonic) -> Step {
        let invalid =
            |reason: &str| Step::Decided(Err(Objection::Invalid { claim: *claim, reason: reason.to_owned() }));
        if claim.id.is_none() {
            return invalid("it does not begin with a schema id; write it with a serializer for the schema registry");
        }
        if self.accepts(claim) {
            return Step::Decided(Ok(()));
        }
        if let Some(refused) = self.refused.get(claim) {
            let due = arrived.max(refused.first_asked + LAG_MAX);
            if refused.last_asked >= due {
                return invalid(&refused.reason);
            } else if now < due {
                return Step::WaitUntil(due);
            }
        }
        match self.outage.as_ref().filter(|outage| now.since(outage.at) < OUTAGE_PAUSE) {
            Some(outage) => Step::Decided(Err(Objection::Postponed(outage.reason.clone()))),
            None => Step::Ask,
        }
    }

    /// An outage takes no accepted claim away.
    pub(super) fn note(&mut self, lookup: Lookup, now: Monotonic) {
        let Lookup { claim, topic, asked, result } = lookup;
        self.outage = None;
        match result {
            Ok(()) => {
                self.refused.remove(&claim);
                if self.accepted.len() >= ACCEPTED_MAX {
                    self.accepted.pop_first();
                }
                self.accepted.insert(claim, Accepted { topic, is_used: false });
            }
            Err(ClientError::Refused(reason)) => {
                self.accepted.remove(&claim);
                let first_asked = self.refused.get(&claim).map_or(asked, |earlier| earlier.first_asked);
                self.refused.insert(claim, Refused { reason, first_asked, last_asked: asked });
            }
            Err(error @ ClientError::Unavailable(_)) => {
                self.outage = Some(Outage { reason: error.to_string(), at: now })
            }
        }
    }

    /// Returns why the last lookup has failed, if it has.
    pub(super) fn outage(&self) -> Option<&str> {
        self.outage.as_ref().map(|outage| outage.reason.as_str())
    }

    /// Forgets old failures. Returns the claims in use with their topics, whose schemas may have been deleted since.
    pub(super) fn begin_renewal(&mut self, now: Monotonic) -> BTreeMap<Claim, Arc<str>> {
        self.refused.retain(|_, refused| now.since(refused.last_asked) < KEPT);
        self.outage.take_if(|outage| now.since(outage.at) >= KEPT);
        let used = self.accepted.iter().filter(|(_, accepted)| accepted.is_used);
        used.map(|(claim, accepted)| (*claim, accepted.topic.clone())).collect()
    }
}
