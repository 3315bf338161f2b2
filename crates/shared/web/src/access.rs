//! Who may call a server for programs: its sites, and the login that each request carries.

use crate::login::{ISSUER, LoginError, LoginRequirement, Logins, basic_login, is_same};
use crate::passwords::Passwords;
use crate::rights::{Caller, has_authorizer};
use crate::sites::{Foreign, Sites, is_preflight};
use ottla_auth::audit::Actor;
use ottla_client::Admin;
use ottla_host::Host;
use ottla_host::setting::{Kind, Setting};
use ottla_net::http::header::{AUTHORIZATION, RETRY_AFTER, WWW_AUTHENTICATE};
use ottla_net::http::{Head, Peer, Response, StatusCode, header_value};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// The setting that selects [`Credentials::kafka`].
pub const KAFKA_LOGINS: Setting = Setting::new("ottla.login.enable", Kind::Boolean, "false").doc(
    "Whether each request needs the login of a Kafka user, whose ACLs then hold. Logins have the console's settings \
     `ottla.console.login.*` and `ottla.console.oidc.*`.",
);
/// The setting with the password of [`NODE_USER`].
pub const NODE_SECRET: Setting = Setting::new("ottla.login.node.secret", Kind::Password, "").doc(
    "Password of the user `ottla-node`, which has all rights here and none at the brokers. It has at least 16 characters, \
     and is the same on all nodes.",
);
/// The name with which the cluster's own servers log in. They check the rights of their users themselves.
pub const NODE_USER: &str = "ottla-node";
/// Nothing limits the attempts at the nodes' secret, so it must be too long to guess.
const SECRET_CHARS_MIN: usize = 16;

/// The checks before the route of a request.
pub struct Access {
    /// The pages that may call.
    pub sites: Sites,
    /// The logins.
    pub credentials: Credentials,
    /// The realm of `WWW-Authenticate`.
    pub realm: String,
}

/// What a login is checked against.
pub enum Credentials {
    /// There is no login.
    None,
    /// A password file. Its users have all rights.
    File {
        /// Its content.
        passwords: Passwords,
        /// A user needs one of them; `*` stands for any.
        roles: Vec<String>,
    },
    /// The brokers. Users have the rights of their ACLs.
    Kafka {
        /// The ways to them.
        logins: Box<Logins>,
        /// The password of [`NODE_USER`], or an empty text without that user.
        secret: String,
    },
}

/// Why a request is not admitted.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Refusal {
    /// It comes from another site.
    #[error(transparent)]
    Foreign(#[from] Foreign),
    /// Its login is missing or wrong, or cannot be checked.
    #[error(transparent)]
    Login(#[from] LoginError),
    /// Its user lacks a role.
    #[error("User cannot access the resource")]
    Role,
}

impl Credentials {
    /// Returns the credentials of a server without a login.
    ///
    /// # Errors
    /// Its settings name an identity provider, so its operator expects a login.
    pub fn none(settings: &BTreeMap<String, String>) -> Result<Credentials, String> {
        if settings.get(ISSUER).is_some_and(|issuer| !issuer.trim().is_empty()) {
            return Err(format!("{ISSUER} is set, but no request would need a login; set {}=true", KAFKA_LOGINS.name));
        }
        Ok(Credentials::None)
    }

    /// Returns the logins of Kafka's users. `client` has the settings of the server's own client.
    ///
    /// # Errors
    /// A setting cannot be used, or the brokers take no passwords.
    pub fn kafka(
        host: &Host,
        client: &BTreeMap<String, String>,
        settings: &BTreeMap<String, String>,
    ) -> Result<Credentials, String> {
        let logins = Box::new(Logins::new(host, client, settings, None)?);
        if !logins.has_sasl() {
            return Err(format!(
                "{} needs a listener with SASL at the brokers. Name one in ottla.console.login.client.bootstrap.servers and \
                 ottla.console.login.client.security.protocol",
                KAFKA_LOGINS.name
            ));
        }
        let secret: String = NODE_SECRET.field(settings).map_err(|fault| fault.0)?;
        if (1..SECRET_CHARS_MIN).contains(&secret.len()) {
            return Err(format!("{} needs at least {SECRET_CHARS_MIN} characters", NODE_SECRET.name));
        }
        Ok(Credentials::Kafka { logins, secret })
    }

    /// Returns whether requests need a login.
    #[must_use]
    pub fn requirement(&self) -> LoginRequirement {
        if matches!(self, Credentials::None) { LoginRequirement::Nothing } else { LoginRequirement::Login }
    }
}

impl Access {
    /// Checks the site and the login of a request, and notes its caller for [`crate::Rights::of`].
    ///
    /// # Errors
    /// The request is not admitted.
    pub async fn admit(&self, head: &mut Head) -> Result<(), Refusal> {
        self.sites.check(head, self.credentials.requirement())?;
        if is_preflight(head) {
            return Ok(());
        }
        let caller = match &self.credentials {
            Credentials::None => Caller::Trusted,
            Credentials::File { passwords, roles } => {
                let own = passwords.roles(&head.headers).ok_or(LoginError::Missing)?;
                let has_role = roles.iter().any(|role| role == "*" || role == "**" || own.contains(role));
                has_role.then_some(Caller::Trusted).ok_or(Refusal::Role)?
            }
            Credentials::Kafka { secret, .. } if is_node(head, secret) => Caller::Trusted,
            Credentials::Kafka { logins, .. } => {
                let peer = head.extensions.get::<Peer>().map_or(Ipv4Addr::UNSPECIFIED.into(), |peer| peer.address.ip());
                Caller::User(Box::pin(logins.of_header(head.headers.get(AUTHORIZATION), peer)).await?)
            }
        };
        let actor = match &caller {
            Caller::User(user) => user.actor(),
            Caller::Trusted if matches!(self.credentials, Credentials::None) => {
                Actor { principal: "User:ANONYMOUS".to_owned(), ..Actor::default() }
            }
            Caller::Trusted => {
                Actor { user: basic_login(&head.headers).map(|(name, _)| name).unwrap_or_default(), ..Actor::default() }
            }
        };
        head.extensions.insert(actor);
        head.extensions.insert(caller);
        Ok(())
    }

    /// Like [`Access::admit`], for a path that the settings exempt from the login.
    ///
    /// # Errors
    /// The request comes from another site.
    pub fn admit_anybody(&self, head: &mut Head) -> Result<(), Refusal> {
        head.extensions.insert(Caller::Trusted);
        Ok(self.sites.check(head, self.credentials.requirement())?)
    }

    /// Like [`Access::admit`], for a route that only other nodes call, and that checks their signature itself.
    ///
    /// # Errors
    /// The request comes from another site, or lacks the nodes' secret where users log in at the brokers.
    pub fn admit_node(&self, head: &mut Head) -> Result<(), Refusal> {
        self.admit_anybody(head)?;
        match &self.credentials {
            Credentials::Kafka { secret, .. } if !is_node(head, secret) => {
                Err(LoginError::Refused(format!("Only nodes with the same {} may call this.", NODE_SECRET.name)).into())
            }
            Credentials::None | Credentials::File { .. } | Credentials::Kafka { .. } => Ok(()),
        }
    }

    /// Logs a warning if a server has no login although its cluster has ACLs.
    pub async fn warn_if_open(&self, admin: &Admin, server: &str) {
        if matches!(self.credentials, Credentials::None) && has_authorizer(admin).await.is_ok_and(|has| has) {
            tracing::warn!(
                "{server} has no login, so whoever reaches its port bypasses the ACLs of the cluster; set {}=true",
                KAFKA_LOGINS.name
            );
        }
    }
}

/// Adds the headers that the status of a refusal needs.
#[must_use]
pub fn challenge(realm: &str, mut response: Response) -> Response {
    let (name, value) = match response.status() {
        StatusCode::UNAUTHORIZED => (WWW_AUTHENTICATE, format!("Basic realm=\"{realm}\"")),
        StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE => (RETRY_AFTER, "1".to_owned()),
        _ => return response,
    };
    response.headers_mut().extend(header_value(&value).ok().map(|value| (name, value)));
    response
}

fn is_node(head: &Head, secret: &str) -> bool {
    let given = basic_login(&head.headers).filter(|(name, _)| name == NODE_USER && !secret.is_empty());
    given.is_some_and(|(_, password)| is_same(password.reveal().as_bytes(), secret.as_bytes()))
}

impl Refusal {
    /// Returns the status of the response.
    #[must_use]
    pub fn status(&self) -> StatusCode {
        match self {
            Refusal::Foreign(_) | Refusal::Role => StatusCode::FORBIDDEN,
            Refusal::Login(LoginError::Missing | LoginError::Refused(_)) => StatusCode::UNAUTHORIZED,
            Refusal::Login(LoginError::TooMany) => StatusCode::TOO_MANY_REQUESTS,
            Refusal::Login(LoginError::Unavailable(_)) => StatusCode::SERVICE_UNAVAILABLE,
        }
    }
}
