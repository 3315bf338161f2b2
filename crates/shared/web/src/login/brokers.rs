//! Connects to the brokers as a user.

use super::mechanisms::MechanismOrder;
use super::secrets::random_text;
use super::settings::CLIENT_PREFIX;
use super::user::{LoginError, OwnedToken};
use ottla_auth::identity::groups::as_renewer;
use ottla_client::admin::{AclFilter, Authorized, NewToken, Operation, Token, Users};
use ottla_client::{Client, Config, ConnectError, RequestError};
use ottla_host::Host;
use ottla_wire::ErrorCode;
use ottla_wire::sasl::client::Login;
use ottla_wire::sasl::scram::ScramMechanism;
use ottla_wire::sasl::{Mechanism, Secret};
use std::collections::BTreeMap;
use std::fmt::Display;
use std::time::Duration;
use tokio::sync::OnceCell;

/// Longest wait for one step of a login.
const STEP_MAX: Duration = Duration::from_secs(20);
/// Longest wait for the list of a user's SCRAM credentials, without which a login still works.
const LOOKUP_MAX: Duration = Duration::from_secs(3);
/// Pauses between the logins with a new token, which reaches the brokers a moment after the controller has made it.
const TOKEN_PAUSES_MS: [u64; 7] = [0, 50, 100, 250, 500, 1000, 3000];
/// A client with one of these settings has a certificate.
const CERTIFICATE: [&str; 4] =
    ["ssl.keystore.location", "ssl.keystore.key", "ssl.certificate.location", "ssl.certificate.pem"];

type Settings = BTreeMap<String, String>;

/// How the listener that users connect to knows its clients.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Entry {
    /// Not at all.
    Open,
    Sasl,
    /// By their certificates alone, which the console cannot show for a user.
    Certificates,
}

/// The brokers of one cluster, as the server and as its users reach them.
pub(super) struct Brokers {
    host: Host,
    pub(super) entry: Entry,
    mechanisms: MechanismOrder,
    own_settings: Settings,
    /// They have no `sasl.*`, so a user's client cannot fall back to the server's login.
    user_settings: Settings,
    own: OnceCell<Client>,
    /// Whom the brokers take the own client for.
    own_principal: OnceCell<String>,
    anonymous: OnceCell<Client>,
}

impl Brokers {
    pub(super) fn new(
        host: &Host,
        own: &Settings,
        settings: &Settings,
        mechanisms: &[String],
    ) -> Result<Brokers, String> {
        let mut user_settings = own.clone();
        for (name, value) in settings {
            if let Some(name) = name.strip_prefix(CLIENT_PREFIX) {
                user_settings.insert(name.to_owned(), value.clone());
            }
        }
        // An empty value removes a setting, but for this one it means that host names are not checked.
        let counts = |name: &str, value: &str| !value.is_empty() || name == "ssl.endpoint.identification.algorithm";
        user_settings.retain(|name, value| !name.starts_with("sasl.") && counts(name, value.trim()));
        Ok(Brokers {
            host: host.clone(),
            entry: entry(&user_settings)?,
            mechanisms: MechanismOrder::new(mechanisms, own.get("sasl.mechanism").map(String::as_str)),
            own_settings: own.clone(),
            user_settings,
            own: OnceCell::new(),
            own_principal: OnceCell::new(),
            anonymous: OnceCell::new(),
        })
    }

    pub(super) fn user_setting(&self, name: &str) -> Option<&str> {
        self.user_settings.get(name).map(String::as_str)
    }

    pub(super) fn is_own_anonymous(&self) -> bool {
        entry(&self.own_settings) == Ok(Entry::Open) && self.entry == Entry::Open
    }

    /// Returns the client that all users of a cluster without SASL share.
    pub(super) async fn anonymous(&self) -> Result<Client, LoginError> {
        if self.entry != Entry::Open {
            return Err(LoginError::Missing);
        }
        self.shared(&self.anonymous, &self.user_settings).await
    }

    /// Tries a password with each mechanism. Returns None if all refuse it.
    pub(super) async fn with_password(&self, user: &str, password: &Secret) -> Result<Option<Client>, LoginError> {
        let stored = self.host.within(LOOKUP_MAX, Box::pin(self.scram_mechanisms(user))).await.flatten();
        for mechanism in self.mechanisms.for_password(stored.as_deref()) {
            let (user, password) = (user.to_owned(), password.clone());
            let login = match mechanism {
                Mechanism::Scram(mechanism) => Login::Scram { mechanism, user, password, is_token: false },
                Mechanism::Plain => Login::Plain { user, password },
                Mechanism::OauthBearer | Mechanism::Gssapi => continue,
            };
            if let Some(client) = self.connect(login).await? {
                self.mechanisms.note_success(mechanism);
                return Ok(Some(client));
            }
        }
        Ok(None)
    }

    /// Returns the mechanisms for which a user has SCRAM credentials. Returns None if that is unknown or decides nothing.
    async fn scram_mechanisms(&self, user: &str) -> Option<Vec<ScramMechanism>> {
        if !self.mechanisms.has_choice() {
            return None;
        }
        let admin = self.own.get_or_try_init(|| self.config(&self.own_settings).connect()).await.ok()?.admin();
        // Without this right, the request for the credentials would itself be audited as a denial.
        admin.describe(Authorized::cluster()).await.ok().filter(|rights| rights.allows(Operation::Describe))?;
        match admin.list(Users::all().named(user)).await.ok()?.remove(user)? {
            Ok(credentials) => Some(credentials.iter().filter_map(|credential| credential.mechanism).collect()),
            Err(error) => (error.code() == Some(ErrorCode::RESOURCE_NOT_FOUND)).then(Vec::new),
        }
    }

    /// Returns whether an ACL denies something to a group. Returns false with a warning if the server's own
    /// user may not read ACLs, because a server whose settings name no groups does not need that right.
    pub(super) async fn denies_a_group(&self) -> Result<bool, LoginError> {
        let admin = self.shared(&self.own, &self.own_settings).await?.admin();
        match self.step(Box::pin(admin.list(AclFilter::all().allowing(false)))).await? {
            Ok(denials) => Ok(denials.iter().any(|acl| acl.principal.starts_with("Group:"))),
            Err(error) if error.code() == Some(ErrorCode::SECURITY_DISABLED) => Ok(false),
            Err(error) if error.code() == Some(ErrorCode::CLUSTER_AUTHORIZATION_FAILED) => {
                tracing::warn!(
                    "a person gets in without groups, and this server may not read whether an ACL denies a group. To \
                     refuse such people, set ottla.console.oidc.groups.claim"
                );
                Ok(false)
            }
            Err(error) => Err(unreachable(&error)),
        }
    }

    /// Creates a delegation token that `user` owns (KIP-373) and that carries `groups`, and logs in with it.
    pub(super) async fn with_token(
        &self,
        user: &str,
        groups: &[String],
        life_ms: i64,
    ) -> Result<(Client, OwnedToken), LoginError> {
        let owner = format!("User:{user}");
        // Only its owner and its renewers may end a token. A token of our own is the only way to learn our principal.
        let learn = || async { Ok(self.create(NewToken::living(life_ms), &owner).await?.0.owner) };
        let renewer = self.own_principal.get_or_try_init(learn).await?;
        let nonce = random_text(&self.host);
        let wanted = NewToken::living(life_ms).owner(&owner).renewer(renewer);
        let wanted = groups.iter().fold(wanted, |wanted, group| wanted.renewer(as_renewer(group, &nonce)));
        let (token, owned) = self.create(wanted, &owner).await?;
        if token.owner != owner {
            // Such a token would give the user the rights of the server.
            return Err(LoginError::Unavailable(
                "The brokers make tokens for other users only from Kafka 3.3 on.".into(),
            ));
        }
        for pause_ms in TOKEN_PAUSES_MS {
            self.host.sleep(Duration::from_millis(pause_ms)).await;
            for mechanism in self.mechanisms.for_token() {
                let Mechanism::Scram(mechanism) = mechanism else { continue };
                let login =
                    Login::Scram { mechanism, user: token.id.clone(), password: token.hmac.password(), is_token: true };
                if let Some(client) = self.connect(login).await? {
                    self.mechanisms.note_success(Mechanism::Scram(mechanism));
                    return Ok((client, owned));
                }
            }
        }
        let text = "The brokers refuse the delegation token of this login. Their listener needs SCRAM in sasl.enabled.mechanisms.";
        Err(LoginError::Unavailable(text.to_owned()))
    }

    async fn create(&self, wanted: NewToken, for_whom: &str) -> Result<(Token, OwnedToken), LoginError> {
        let renewer = self.shared(&self.own, &self.own_settings).await?;
        let created = self.step(Box::pin(renewer.admin().create(wanted))).await?;
        let token = created.map_err(|error| no_token(for_whom, &error))?;
        let hmac = token.hmac.clone();
        Ok((token, OwnedToken { host: self.host.clone(), renewer, hmac }))
    }

    /// Returns a client with this login, or None if the brokers refuse it.
    pub(super) async fn connect(&self, login: Login) -> Result<Option<Client>, LoginError> {
        match self.step(Box::pin(self.config(&self.user_settings).login(login).connect())).await? {
            Ok(client) => Ok(Some(client)),
            Err(ConnectError::Cluster(error)) if error.is_login_refused() => Ok(None),
            Err(error) => Err(unreachable(&error)),
        }
    }

    async fn shared(&self, cell: &OnceCell<Client>, settings: &Settings) -> Result<Client, LoginError> {
        let connected = self.step(Box::pin(cell.get_or_try_init(|| self.config(settings).connect()))).await?;
        connected.cloned().map_err(|error| unreachable(&error))
    }

    fn config(&self, settings: &Settings) -> Config {
        let config = Client::config().host(self.host.clone()).connect_timeout(Duration::ZERO);
        config.set_all(settings.iter())
    }

    async fn step<T>(&self, work: ottla_host::BoxFuture<'_, T>) -> Result<T, LoginError> {
        self.host.within(STEP_MAX, work).await.ok_or_else(|| unreachable(&"they have not answered in time"))
    }
}

fn entry(settings: &Settings) -> Result<Entry, String> {
    let has = |name: &&str| settings.get(*name).is_some_and(|value| !value.trim().is_empty());
    let protocol = settings.get("security.protocol").map_or("PLAINTEXT".to_owned(), |text| text.trim().to_uppercase());
    match protocol.as_str() {
        "SASL_SSL" | "SASL_PLAINTEXT" => Ok(Entry::Sasl),
        "SSL" if CERTIFICATE.iter().any(has) => Ok(Entry::Certificates),
        "SSL" | "PLAINTEXT" => Ok(Entry::Open),
        _ => Err(format!("security.protocol={protocol} is none of PLAINTEXT, SSL, SASL_PLAINTEXT and SASL_SSL")),
    }
}

/// Logs the cause, which names addresses that a stranger need not learn.
fn unreachable(error: &dyn Display) -> LoginError {
    tracing::warn!(%error, "a login cannot be checked, because the brokers cannot be reached");
    LoginError::Unavailable("The brokers cannot be reached. The log of this server has the cause.".to_owned())
}

fn no_token(owner: &str, error: &RequestError) -> LoginError {
    let remedy = match error.code() {
        Some(ErrorCode::DELEGATION_TOKEN_AUTH_DISABLED) => "set delegation.token.secret.key on all nodes",
        Some(ErrorCode::DELEGATION_TOKEN_AUTHORIZATION_FAILED) => {
            "allow the console's own user CreateTokens on that user"
        }
        Some(ErrorCode::DELEGATION_TOKEN_REQUEST_NOT_ALLOWED) => {
            "give the console an own login by SASL or by a certificate"
        }
        Some(_) => "see the log of the brokers",
        None => return unreachable(error),
    };
    LoginError::Unavailable(format!("The brokers make no delegation token for {owner}: {remedy}. They say: {error}"))
}
