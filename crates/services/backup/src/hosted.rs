//! A schema registry that keeps no topic in the cluster, and is reached by REST.

use crate::error::BackupError;
use ottla_host::Host;
use ottla_mirror::registry::Registry;
use ottla_mirror::settings::RegistryAccess;
use ottla_mirror::status::Trouble;
use std::collections::BTreeMap;
use std::fmt;

/// The settings of such a registry.
#[derive(Clone)]
pub struct HostedRegistry {
    prefix: &'static str,
    settings: BTreeMap<String, String>,
}

impl HostedRegistry {
    /// Returns None unless the settings have `url` after the prefix. An empty URL states that there is no registry.
    pub(crate) fn read(prefix: &'static str, given: &BTreeMap<String, String>) -> Option<HostedRegistry> {
        let mut settings = given.clone();
        settings.retain(|name, _| name.starts_with(prefix));
        settings.contains_key(&format!("{prefix}url")).then_some(HostedRegistry { prefix, settings })
    }

    /// Returns its client without a request, or None if its URL is empty.
    pub(crate) fn open(&self, host: &Host) -> Result<Option<Registry>, BackupError> {
        let get = |name: &str| self.settings.get(&format!("{}{name}", self.prefix)).filter(|it| !it.trim().is_empty());
        let Some(urls) = get("url") else { return Ok(None) };
        let access =
            RegistryAccess { urls: urls.clone(), login: get("basic.auth.user.info").cloned(), prefix: self.prefix };
        Registry::new(host, &self.settings, &access).map(Some).map_err(refused)
    }
}

/// The settings have a password.
impl fmt::Debug for HostedRegistry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.prefix)
    }
}

/// The remedy of a trouble names a mirror's settings, so only its cause is kept.
pub(crate) fn refused(trouble: Trouble) -> BackupError {
    let Trouble { mut cause, .. } = trouble;
    cause.truncate(cause.trim_end_matches('.').len());
    BackupError::Refused(cause)
}
