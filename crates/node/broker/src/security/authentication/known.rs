//! The users that a broker knows: those of its settings and those of the metadata.

use super::settings::SaslSettings;
use crate::cluster::Cluster;
use crate::security::random_id::fresh_uuid_text;
use ottla_auth::identity::{groups, unchecked_claims};
use ottla_auth::sasl::server::{Bearer, Delegated, Directory, Ticketed};
use ottla_messages::records::metadata::DelegationTokenRecord;
use ottla_metadata::acl::{Asker, Membership, Operation, Principal, Resource, Verdict};
use ottla_metadata::controller::has_expired;
use ottla_wire::sasl::Secret;
use ottla_wire::sasl::scram::{Credential, ScramMechanism};
use parking_lot::Mutex;
use std::net::Ipv4Addr;
use std::sync::OnceLock;

/// The users that can log in at a listener.
pub(super) struct Known<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) settings: &'a SaslSettings,
    /// Receives the reason why an OAuth token is refused.
    pub(super) refused_token: &'a OnceLock<String>,
    pub(super) candidate: &'a Mutex<Candidate>,
}

/// What an exchange has learnt of its client. It counts only when the exchange succeeds.
#[derive(Default)]
pub(super) struct Candidate {
    /// Empty unless such a user exists, because people also type their password as the name.
    pub(super) user: String,
    pub(super) groups: Vec<Membership>,
}

impl Known<'_> {
    fn check_bearer(&self, token: &Secret) -> Result<Bearer, String> {
        let validator = self.settings.bearer.as_ref().ok_or("no identity provider is configured")?;
        let bearer = validator.check(self.cluster, token)?;
        if let Some(claim) = &self.settings.groups_claim {
            let claims = unchecked_claims(token.reveal()).ok_or("it is no JWT, so its groups are unknown")?;
            let names = claim.groups(&[&claims]).map_err(|unknown| unknown.to_string())?;
            self.candidate.lock().groups = names.iter().map(|name| Membership::of(name)).collect();
        }
        Ok(bearer)
    }

    /// Returns the groups that a delegation token carries. Any requester can name any group there, so a group is proven
    /// only while the requester has CreateTokens on it.
    fn groups_of(&self, token: &DelegationTokenRecord<'_>) -> Vec<Membership> {
        let Some(authorizer) = &self.cluster.config.authorizer else { return Vec::new() };
        let image = self.cluster.image();
        let requester = Principal::parse(&token.requester).unwrap_or(Principal::ANONYMOUS);
        let asker = Asker { principal: &requester, host: Ipv4Addr::UNSPECIFIED.into(), groups: &[] };
        let membership = |name| {
            let group = Membership::of(name).group;
            let verdict =
                authorizer.decide(image.acls(), &asker, Operation::CreateTokens, Resource::User(group.as_str()));
            Membership { is_proven: matches!(verdict, Verdict::SuperUser | Verdict::Allowed(_)), group }
        };
        token.renewers.iter().filter_map(|renewer| groups::of_renewer(renewer)).map(membership).collect()
    }
}

impl Directory for Known<'_> {
    fn has_password(&self, user: &str, password: &Secret) -> bool {
        let Some(known) = self.settings.users.get(user) else { return false };
        user.clone_into(&mut self.candidate.lock().user);
        known.matches(password)
    }

    fn credential(&self, mechanism: ScramMechanism, user: &str) -> Option<Credential> {
        self.cluster
            .image()
            .scram_credential(mechanism, user)
            .inspect(|_| user.clone_into(&mut self.candidate.lock().user))
    }

    fn token(&self, mechanism: ScramMechanism, id: &str) -> Option<Delegated> {
        let key = self.cluster.config.tokens.key.as_ref()?;
        let image = self.cluster.image();
        let token = image.token(id).filter(|token| !has_expired(token, self.cluster.host.clock.wall()))?;
        self.candidate.lock().groups = self.groups_of(token);
        Some(Delegated {
            credential: key.credential(mechanism, id, fresh_uuid_text(&self.cluster.host).as_bytes()),
            owner: Principal::parse(&token.owner)?.name().to_owned(),
            expires_ms: token.expiration_timestamp.min(token.max_timestamp),
        })
    }

    fn bearer(&self, token: &Secret) -> Result<Bearer, String> {
        self.check_bearer(token).inspect_err(|reason| drop(self.refused_token.set(reason.clone())))
    }

    fn ticket(&self, token: &[u8]) -> Result<Ticketed, String> {
        self.settings.kerberos.as_ref().ok_or("no keytab is configured")?.accept(&self.cluster.host, token)
    }
}
