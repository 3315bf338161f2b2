//! The credentials of SASL as settings, requests and metadata records carry them. `ottla-auth` has the exchanges.

pub mod client;
pub mod jaas;
pub mod scram;
pub mod token;

use ctutils::CtEq;
use scram::ScramMechanism;
use std::fmt;

/// Setting with the URLs that may be named for OAUTHBEARER, letter by letter. Kafka has it as a property of its virtual machine.
pub const ALLOWED_URLS: &str = "org.apache.kafka.sasl.oauthbearer.allowed.urls";

/// A SASL mechanism that is served here.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Mechanism {
    /// User and password as they are (RFC 4616).
    Plain,
    /// A proof that both ends know the password (RFC 5802, RFC 7677).
    Scram(ScramMechanism),
    /// A signed token of an identity provider (RFC 7628).
    OauthBearer,
    /// A ticket of Kerberos (RFC 4752).
    Gssapi,
}

impl Mechanism {
    /// All of them.
    pub const ALL: [Mechanism; 5] = [
        Mechanism::Plain,
        Mechanism::Scram(ScramMechanism::Sha256),
        Mechanism::Scram(ScramMechanism::Sha512),
        Mechanism::OauthBearer,
        Mechanism::Gssapi,
    ];

    /// Name on the wire and in `sasl.enabled.mechanisms`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Mechanism::Plain => "PLAIN",
            Mechanism::Scram(mechanism) => mechanism.name(),
            Mechanism::OauthBearer => "OAUTHBEARER",
            Mechanism::Gssapi => "GSSAPI",
        }
    }

    /// Java class that Kafka's JAAS strings name for it.
    #[must_use]
    pub fn login_module(self) -> &'static str {
        match self {
            Mechanism::Plain => "org.apache.kafka.common.security.plain.PlainLoginModule",
            Mechanism::Scram(_) => "org.apache.kafka.common.security.scram.ScramLoginModule",
            Mechanism::OauthBearer => "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule",
            Mechanism::Gssapi => "com.sun.security.auth.module.Krb5LoginModule",
        }
    }

    /// The mechanism of this name.
    #[must_use]
    pub fn of_name(name: &str) -> Option<Mechanism> {
        Mechanism::ALL.into_iter().find(|mechanism| mechanism.name() == name)
    }
}

/// A text that is never printed.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct Secret(String);

impl Secret {
    /// Keeps `text` out of logs and errors.
    #[must_use]
    pub fn new(text: impl Into<String>) -> Secret {
        Secret(text.into())
    }

    /// The text, for the one place that needs it.
    #[must_use]
    pub fn reveal(&self) -> &str {
        &self.0
    }

    /// Whether both are the same, in a time that does not tell how much of them is.
    #[must_use]
    pub fn matches(&self, other: &Secret) -> bool {
        self.0.as_bytes().ct_eq(other.0.as_bytes()).to_bool()
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[hidden]")
    }
}
