//! The order in which a login tries the SASL mechanisms. Brokers audit each attempt that they refuse, so the right one must be first.

use ottla_wire::sasl::Mechanism;
use ottla_wire::sasl::scram::ScramMechanism;
use parking_lot::Mutex;
use std::collections::BTreeSet;

/// The configured mechanisms, and what logins have shown about them.
pub(super) struct MechanismOrder {
    configured: Vec<Mechanism>,
    /// Those that the listener is known to offer. A leaf lock.
    offered: Mutex<BTreeSet<Mechanism>>,
}

impl MechanismOrder {
    /// `own` is the mechanism with which the server itself logs in.
    pub(super) fn new(configured: &[String], own: Option<&str>) -> MechanismOrder {
        MechanismOrder {
            configured: configured.iter().filter_map(|name| Mechanism::of_name(name)).collect(),
            offered: Mutex::new(own.and_then(Mechanism::of_name).into_iter().collect()),
        }
    }

    pub(super) fn has_choice(&self) -> bool {
        self.configured.len() > 1
    }

    pub(super) fn note_success(&self, mechanism: Mechanism) {
        self.offered.lock().insert(mechanism);
    }

    /// Returns all mechanisms, so a wrong password takes as long for every name. `stored` has those of the user's SCRAM
    /// credentials. If they are unknown, the configured order holds, so that no SCRAM user's password is sent by PLAIN.
    pub(super) fn for_password(&self, stored: Option<&[ScramMechanism]>) -> Vec<Mechanism> {
        let mut all = self.configured.clone();
        if let Some(stored) = stored {
            let offered = self.offered.lock();
            all.sort_by_key(|mechanism| match mechanism {
                Mechanism::Scram(scram) if stored.contains(scram) => u8::from(!offered.contains(mechanism)),
                Mechanism::Plain => 2,
                Mechanism::Scram(_) | Mechanism::OauthBearer | Mechanism::Gssapi => 3,
            });
        }
        all
    }

    /// A delegation token is valid with each SCRAM mechanism that the listener offers.
    pub(super) fn for_token(&self) -> Vec<Mechanism> {
        self.for_password(Some(&ScramMechanism::ALL))
    }
}

#[cfg(test)]
mod tests {
    use super::Mechanism::{Plain, Scram};
    use super::MechanismOrder;
    use super::ScramMechanism::{Sha256, Sha512};

    #[test]
    fn mechanism_that_can_succeed_comes_first() {
        let order = MechanismOrder::new(&["SCRAM-SHA-512", "SCRAM-SHA-256", "PLAIN"].map(String::from), Some("PLAIN"));
        assert_eq!(order.for_password(None), [Scram(Sha512), Scram(Sha256), Plain]);
        assert_eq!(order.for_password(Some(&[])), [Plain, Scram(Sha512), Scram(Sha256)]);
        assert_eq!(order.for_password(Some(&[Sha256])), [Scram(Sha256), Plain, Scram(Sha512)]);
        order.note_success(Scram(Sha256));
        assert_eq!(order.for_token()[0], Scram(Sha256));
    }
}
