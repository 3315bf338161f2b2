//! Checks the password of a SCRAM user where no listener has SASL. Only a broker has the credentials for that.

use ctutils::CtEq;
use ottla_wire::sasl::Secret;
use ottla_wire::sasl::scram::{Credential, ITERATIONS_MIN, ScramMechanism};
use std::sync::Arc;

/// The SCRAM users in the metadata of the broker that this process runs.
pub trait ScramUsers: Send + Sync {
    /// Returns the present credential of a user.
    fn credential(&self, mechanism: ScramMechanism, user: &str) -> Option<Credential>;

    /// Returns whether there is no user at all.
    fn is_empty(&self) -> bool;
}

/// A shared [`ScramUsers`].
pub type StoredUsers = Arc<dyn ScramUsers>;

/// The credential that a password has matched.
pub(super) struct Matched {
    users: StoredUsers,
    mechanism: ScramMechanism,
    credential: Credential,
}

impl Matched {
    /// Returns whether the user still has this credential.
    pub(super) fn holds(&self, name: &str) -> bool {
        self.users.credential(self.mechanism, name).as_ref() == Some(&self.credential)
    }
}

/// Returns the credential that the password matches. Both hashes are computed in any case, so an unknown name takes as long.
pub(super) fn check(users: &StoredUsers, name: &str, password: &Secret) -> Option<Matched> {
    let mut matched = None;
    for mechanism in ScramMechanism::ALL {
        let stored = users.credential(mechanism, name);
        let (salt, iterations) = stored.as_ref().map_or((&[][..], ITERATIONS_MIN), |one| (&one.salt, one.iterations));
        let given = std::hint::black_box(Credential::of_password(mechanism, password, salt, iterations));
        if let Some(credential) = stored.filter(|one| one.stored_key.as_slice().ct_eq(&given.stored_key).to_bool()) {
            matched = Some(Matched { users: users.clone(), mechanism, credential });
        }
    }
    matched
}
