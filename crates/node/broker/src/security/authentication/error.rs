//! Errors in a listener's security settings.

use ottla_host::java::JavaError;
use ottla_net::tls::TlsError;
use ottla_wire::sasl::jaas::JaasError;

/// Why a listener with TLS or SASL cannot be served.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum SecurityError {
    /// The file of groups is unusable.
    #[error("{0}")]
    Groups(String),
    /// The TLS settings are unusable.
    #[error("listener {listener} cannot be encrypted: {error}")]
    Tls {
        /// Name of the listener.
        listener: String,
        /// The cause.
        error: TlsError,
    },
    /// The principal mapping rules are invalid.
    #[error("ssl.principal.mapping.rules of listener {listener} cannot be used: {reason}")]
    Names {
        /// Name of the listener.
        listener: String,
        /// The cause.
        reason: String,
    },
    /// A mechanism that is not served.
    #[error(
        "listener {listener} has the SASL mechanism {mechanism} enabled, which this release does not serve: give it \
         SCRAM-SHA-512, SCRAM-SHA-256, PLAIN, OAUTHBEARER or GSSAPI in listener.name.{}.sasl.enabled.mechanisms", listener.to_ascii_lowercase()
    )]
    Mechanism {
        /// Name of the listener.
        listener: String,
        /// Name of the mechanism.
        mechanism: String,
    },
    /// A Java system property cannot be applied.
    #[error(transparent)]
    Java(JavaError),
    /// No mechanism.
    #[error("listener {0} has a protocol with SASL and no mechanism in sasl.enabled.mechanisms")]
    NoMechanism(
        /// Name of the listener.
        String,
    ),
    /// PLAIN without a JAAS string has no users.
    #[error(
        "{0} is missing: it names the users of PLAIN, as in user_alice=\"alice's password\". The section KafkaServer of a JAAS \
         file can have them instead"
    )]
    NoUsers(
        /// Name of the setting.
        String,
    ),
    /// GSSAPI without a JAAS string has no keys.
    #[error(
        "{0} is missing: it names the keytab and the principal of GSSAPI (Kerberos), which is the default of \
         sasl.enabled.mechanisms. The section KafkaServer of a JAAS file can have them instead"
    )]
    NoKeytab(
        /// Name of the setting.
        String,
    ),
    /// Tickets of Kerberos could not be checked.
    #[error("{setting} {reason}")]
    Kerberos {
        /// Name of the setting.
        setting: String,
        /// What is wrong, and what to do.
        reason: String,
    },
    /// A JAAS string that cannot be read.
    #[error("{setting} cannot be read: {error}")]
    Jaas {
        /// Name of the setting.
        setting: String,
        /// The cause.
        error: JaasError,
    },
    /// Tokens of identity providers could not be checked as they should be.
    #[error("{setting} {reason}")]
    Bearer {
        /// Name of the setting.
        setting: String,
        /// What is wrong, and what to do.
        reason: String,
    },
    /// A Java class that does not exist here.
    #[error("{setting} names the class {class}, which this program does not have; it takes {expected}")]
    Class {
        /// Name of the setting.
        setting: String,
        /// Name of the class.
        class: String,
        /// The allowed values.
        expected: &'static str,
    },
}
