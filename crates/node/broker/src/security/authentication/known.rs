//! The users that a broker knows: those of its settings and those of the metadata.

use super::settings::SaslSettings;
use crate::cluster::Cluster;
use crate::security::random_id::fresh_uuid_text;
use ottla_auth::sasl::server::{Bearer, Delegated, Directory, Ticketed};
use ottla_metadata::acl::Principal;
use ottla_metadata::controller::has_expired;
use ottla_wire::sasl::Secret;
use ottla_wire::sasl::scram::{Credential, ScramMechanism};
use std::sync::OnceLock;

/// The users that can log in at a listener.
pub(super) struct Known<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) settings: &'a SaslSettings,
    /// Receives the reason why an OAuth token is refused.
    pub(super) refused_token: &'a OnceLock<String>,
}

impl Directory for Known<'_> {
    fn has_password(&self, user: &str, password: &Secret) -> bool {
        self.settings.users.get(user).is_some_and(|known| known.matches(password))
    }

    fn credential(&self, mechanism: ScramMechanism, user: &str) -> Option<Credential> {
        self.cluster.image().scram_credential(mechanism, user)
    }

    fn token(&self, mechanism: ScramMechanism, id: &str) -> Option<Delegated> {
        let key = self.cluster.config.tokens.key.as_ref()?;
        let image = self.cluster.image();
        let token = image.token(id).filter(|token| !has_expired(token, self.cluster.host.clock.wall()))?;
        Some(Delegated {
            credential: key.credential(mechanism, id, fresh_uuid_text(&self.cluster.host).as_bytes()),
            owner: Principal::parse(&token.owner)?.name().to_owned(),
            expires_ms: token.expiration_timestamp.min(token.max_timestamp),
        })
    }

    fn bearer(&self, token: &Secret) -> Result<Bearer, String> {
        let validator = self.settings.bearer.as_ref().ok_or("no identity provider is configured")?;
        validator.check(self.cluster, token).inspect_err(|reason| drop(self.refused_token.set(reason.clone())))
    }

    fn ticket(&self, token: &[u8]) -> Result<Ticketed, String> {
        self.settings.kerberos.as_ref().ok_or("no keytab is configured")?.accept(&self.cluster.host, token)
    }
}
