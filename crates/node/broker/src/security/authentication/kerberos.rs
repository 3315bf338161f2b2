//! A listener's side of GSSAPI: its keytab, which is read again when it changes, and the rules that turn principals into users.

mod rules;

use super::error::SecurityError;
use ottla_auth::kerberos::files::{Keytab, Profile};
use ottla_auth::kerberos::{Acceptor, Principal, Replays, Service};
use ottla_auth::kerberos_files::{keytab_path, read_keytab, read_options, read_profile, with_moment};
use ottla_auth::sasl::server::Ticketed;
use ottla_host::Host;
use ottla_host::disk::Stat;
use ottla_wire::sasl::jaas::LoginModule;
use parking_lot::Mutex;
use rules::Rules;
use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;

/// Setting with the rules for names.
pub(super) const RULES: &str = "sasl.kerberos.principal.to.local.rules";

/// The replay cache that all listeners of a node share, because they may share a principal. A leaf lock.
pub(super) type SharedReplays = Arc<Mutex<Replays>>;

/// The service that a listener is to Kerberos.
pub(super) struct Kerberos {
    /// None for every principal of the keytab.
    principal: Option<Principal>,
    path: PathBuf,
    profile: Profile,
    rules: Rules,
    /// A leaf lock.
    keys: Mutex<Keys>,
    replays: SharedReplays,
}

/// The last keytab that could be used.
struct Keys {
    keytab: Arc<Keytab>,
    /// The file at the last look.
    file: Option<Stat>,
    /// That file could not be used. It is tried again, because a corrected owner or mode is no change of `file`.
    has_failed: bool,
}

impl Kerberos {
    /// Reads the files that the JAAS string `setting` names.
    pub(super) fn read(
        host: &Host,
        setting: &str,
        module: Option<&LoginModule>,
        rules: &str,
        replays: SharedReplays,
    ) -> Result<Kerberos, SecurityError> {
        let wrong = |reason: String| SecurityError::Kerberos { setting: setting.to_owned(), reason };
        let unusable = |reason: String| wrong(format!("cannot be used: {reason}"));
        let module = module.ok_or_else(|| SecurityError::NoKeytab(setting.to_owned()))?;
        let options = read_options(module).map_err(|error| wrong(error.to_string()))?;
        if !options.uses_keytab {
            return Err(wrong(
                "needs useKeyTab=true, because a broker checks tickets with the keys of its keytab".to_owned(),
            ));
        }
        let profile = read_profile(&*host.disk).map_err(unusable)?;
        let path = keytab_path(&options, &profile);
        // Before the keytab is read, so that the next look finds a change in between.
        let file = host.disk.stat(&path).ok().flatten();
        let (keytab, own) = read_keytab(&*host.disk, &path, options.principal.as_ref(), &profile).map_err(unusable)?;
        let rules = Rules::parse(rules, profile.default_realm().unwrap_or(&own.realm)).map_err(|reason| {
            SecurityError::Kerberos { setting: RULES.to_owned(), reason: format!("cannot be used: {reason}") }
        })?;
        let keys = Mutex::new(Keys { keytab: Arc::new(keytab), file, has_failed: false });
        Ok(Kerberos { principal: options.principal.map(|_| own), path, profile, rules, keys, replays })
    }

    /// Checks the first token of a client.
    ///
    /// # Errors
    /// Why the client is refused, for the log.
    pub(super) fn accept(&self, host: &Host, token: &[u8]) -> Result<Ticketed, String> {
        let keytab = self.keytab(host);
        let service = Service { principal: self.principal.as_ref(), keytab: &keytab, profile: &self.profile };
        let begun = with_moment(host, |moment| Acceptor::begin(token, service, || self.replays.lock(), moment));
        let (acceptor, challenge) = begun.map_err(|refusal| refusal.to_string())?;
        Ok(Ticketed { user: self.rules.user(acceptor.client())?, acceptor, challenge })
    }

    /// Returns the keytab. Each login looks at the file, because a KDC issues tickets for a new key as soon as it is exported.
    fn keytab(&self, host: &Host) -> Arc<Keytab> {
        let mut keys = self.keys.lock();
        let file = host.disk.stat(&self.path).ok().flatten();
        let has_changed = std::mem::replace(&mut keys.file, file) != file;
        if has_changed || keys.has_failed {
            let read = read_keytab(&*host.disk, &self.path, self.principal.as_ref(), &self.profile);
            keys.has_failed = read.is_err();
            match read {
                Ok((keytab, _)) => {
                    tracing::info!(path = %self.path.display(), "the keytab has changed and holds for new logins");
                    keys.keytab = Arc::new(keytab);
                }
                Err(error) if has_changed => {
                    tracing::error!(%error, "the changed keytab cannot be used: the former keys stay")
                }
                Err(_) => {}
            }
        }
        keys.keytab.clone()
    }
}

impl fmt::Debug for Kerberos {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Kerberos with {}", self.path.display())
    }
}
