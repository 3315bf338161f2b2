//! The options of Java's `Krb5LoginModule`.

use super::principal::Principal;
use ottla_wire::sasl::jaas::LoginModule;

/// Options that are read here.
const HONOURED: [&str; 8] =
    ["principal", "useKeyTab", "keyTab", "useTicketCache", "ticketCache", "isInitiator", "serviceName", "useFirstPass"];
/// Options that change nothing: keys are always kept, tickets renewed and `krb5.conf` read again, and there is no password to
/// prompt for or to pass on. Java ignores `client`, which many guides have.
const HARMLESS: [&str; 9] = [
    "storeKey",
    "renewTGT",
    "refreshKrb5Config",
    "doNotPrompt",
    "tryFirstPass",
    "storePass",
    "clearPass",
    "debug",
    "client",
];

/// Where a login has its keys and tickets from.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct LoginOptions {
    /// `principal`; None if it is absent or `*`.
    pub principal: Option<Principal>,
    /// `useKeyTab`.
    pub uses_keytab: bool,
    /// `keyTab`; None for the default.
    pub keytab: Option<String>,
    /// `useTicketCache`.
    pub uses_cache: bool,
    /// `ticketCache`; None for the default.
    pub cache: Option<String>,
    /// `isInitiator=false`: the login only accepts others.
    pub only_accepts: bool,
    /// `serviceName`, which Kafka adds to Java's options.
    pub service_name: Option<String>,
    /// Names of options that Java does not know either, for a warning.
    pub unknown: Vec<String>,
}

/// Why the options cannot be followed. Each text continues the name of the setting.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum OptionError {
    /// Java would prompt for a password, or take one from another module.
    #[error(
        "needs a password for Kerberos, which is not supported: set useKeyTab=true with keyTab and principal, or run kinit and set \
         useTicketCache=true. Neither works with useFirstPass=true"
    )]
    Password,
    /// Java would prompt for the name.
    #[error(
        "has useKeyTab=true without a principal: add one that `klist -k` shows, as in principal=\"app@EXAMPLE.COM\""
    )]
    NoPrincipal,
    /// An option needs the ticket cache.
    #[error("has ticketCache without useTicketCache=true: add the one or remove the other")]
    CacheUnused,
}

impl LoginOptions {
    /// Reads the options of a login module.
    ///
    /// # Errors
    /// They need a prompt, or contradict each other.
    pub fn read(module: &LoginModule) -> Result<LoginOptions, OptionError> {
        let text = |name| module.option(name).filter(|text| !text.is_empty());
        let is = |name, value: &str| text(name).is_some_and(|text| text.eq_ignore_ascii_case(value));
        let is_unknown = |name: &&String| !HONOURED.iter().chain(&HARMLESS).any(|known| known == name);
        let options = LoginOptions {
            principal: text("principal").filter(|name| *name != "*").map(Principal::parse),
            uses_keytab: is("useKeyTab", "true"),
            keytab: text("keyTab").map(str::to_owned),
            uses_cache: is("useTicketCache", "true"),
            cache: text("ticketCache").map(str::to_owned),
            only_accepts: is("isInitiator", "false"),
            service_name: text("serviceName").map(str::to_owned),
            unknown: module.options.keys().filter(is_unknown).cloned().collect(),
        };
        if is("useFirstPass", "true") || !(options.uses_keytab || options.uses_cache) {
            Err(OptionError::Password)
        } else if !options.uses_cache && text("principal").is_none() {
            Err(OptionError::NoPrincipal)
        } else if !options.uses_cache && options.cache.is_some() {
            Err(OptionError::CacheUnused)
        } else {
            Ok(options)
        }
    }
}
