//! Turns a password or a provider's token into a client that speaks for that Kafka user. All servers share
//! this, and the rule that says which addresses demand a login.

mod attempts;
mod brokers;
mod headers;
mod mechanisms;
mod person;
mod provider;
mod requirement;
mod secrets;
mod settings;
mod stored;
mod user;

pub(crate) use headers::basic_login;
pub use requirement::LoginRequirement;
pub(crate) use secrets::is_same;
pub use secrets::{Key, random_text};
pub(crate) use settings::ISSUER;
pub use settings::{LoginOptions, is_free_setting};
pub use stored::{ScramUsers, StoredUsers};
pub use user::{LoginError, User};

use attempts::Attempts;
use brokers::{Brokers, Entry};
use headers::Cache;
use ottla_host::BoxFuture;
use ottla_host::Host;
use ottla_host::setting::Settings;
use ottla_net::http::Origin;
use ottla_net::http::header::HeaderValue;
use ottla_wire::sasl::Secret;
use ottla_wire::sasl::client::Login;
use parking_lot::Mutex;
use person::Person;
use provider::Provider;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use user::Proof;

/// The wait after a refused login, as `connection.failed.authentication.delay.ms` on brokers.
const FAILURE_DELAY: Duration = Duration::from_millis(100);
/// Longer names and passwords are refused unchecked.
const TEXT_BYTES_MAX: usize = 1024;
/// The same text for an unknown user and a wrong password, so that names cannot be guessed.
const WRONG: &str = "The name or the password is wrong.";
/// The name of whoever has logged in by the link.
const LINK_USER: &str = "link";

/// The ways to log in to one cluster.
pub struct Logins {
    host: Host,
    options: LoginOptions,
    brokers: Brokers,
    stored: Option<StoredUsers>,
    provider: Option<Provider>,
    /// The token of the login link.
    link: Option<String>,
    key: Key,
    /// A leaf lock.
    attempts: Mutex<Attempts>,
    cache: Cache,
}

impl Logins {
    /// Reads the settings of logins. `client` has the settings of the server's own client. Connects to nothing.
    ///
    /// # Errors
    /// A setting cannot be used.
    pub fn new(
        host: &Host,
        client: &BTreeMap<String, String>,
        settings: &BTreeMap<String, String>,
        stored: Option<StoredUsers>,
    ) -> Result<Logins, String> {
        let options = LoginOptions::read(settings).map_err(|fault| fault.0)?;
        Ok(Logins {
            host: host.clone(),
            brokers: Brokers::new(host, client, settings, &options.mechanisms)?,
            stored,
            provider: Provider::new(&options, settings)?,
            link: None,
            key: Key::new(host),
            attempts: Mutex::default(),
            cache: Cache::default(),
            options,
        })
    }

    /// Applies the rule for addresses.
    ///
    /// # Errors
    /// The address demands a login, and there is no way to log in. The text names the remedies.
    pub fn requirement(&self, listener: &Origin) -> Result<LoginRequirement, String> {
        requirement::requirement(listener, self.brokers.entry, &self.options, self.can_check())
    }

    /// Returns whether the brokers need no login, and no setting says who may get in or make changes.
    pub fn is_unrestricted(&self) -> bool {
        self.brokers.entry == Entry::Open && !self.options.restricts()
    }

    /// Returns whether people can be checked without the brokers' SASL.
    fn can_check(&self) -> bool {
        self.stored.as_ref().is_some_and(|users| !users.is_empty()) || self.provider.is_some() || self.link.is_some()
    }

    /// Adds a login by a link with a random token, if one of `listeners` demands a login and there is no other way to log in.
    /// Its user is as anonymous to the brokers as any other client of theirs.
    #[must_use]
    pub fn with_link_for(mut self, listeners: &[Origin]) -> Logins {
        if self.brokers.entry == Entry::Open && listeners.iter().any(|listener| self.requirement(listener).is_err()) {
            self.link = Some(random_text(&self.host));
        }
        self
    }

    /// Returns the token of the login link, if there is one.
    pub fn link_token(&self) -> Option<&str> {
        self.link.as_deref()
    }

    /// Logs in with the token of the link. It has 256 random bits, so attempts need no limit.
    pub async fn of_link(&self, token: &str) -> Result<Arc<User>, LoginError> {
        if !self.link_token().is_some_and(|own| is_same(token.as_bytes(), own.as_bytes())) {
            let text = "This token is not valid. Each start of the console prints a new link.";
            return Err(LoginError::Refused(text.to_owned()));
        }
        let user = User::new(&self.host, LINK_USER, self.brokers.anonymous().await?, Proof::None);
        Ok(Arc::new(User { may_change: self.options.editors.is_empty() || self.is_editor(&user), ..user }))
    }

    /// Returns whether the brokers check the logins, and so know each user.
    pub(crate) fn has_sasl(&self) -> bool {
        self.brokers.entry == Entry::Sasl
    }

    /// Returns the user of an address that demands no login.
    pub async fn anonymous(&self) -> Result<Arc<User>, LoginError> {
        let client = self.brokers.anonymous().await?;
        Ok(Arc::new(User { may_change: true, ..User::new(&self.host, "", client, Proof::None) }))
    }

    /// Logs in with the name and the password of a Kafka user.
    pub async fn of_password(&self, name: &str, password: Secret, peer: IpAddr) -> Result<Arc<User>, LoginError> {
        let is_usable = |text: &str| (1..=TEXT_BYTES_MAX).contains(&text.len()) && !text.contains('\0');
        if !is_usable(name) || !is_usable(password.reveal()) {
            return Err(LoginError::Refused(WRONG.to_owned()));
        }
        self.attempt(peer, name, Box::pin(self.check_password(name, password))).await
    }

    /// Logs in with an `Authorization` header. Requests with the same header share one client.
    pub fn of_header<'a>(
        &'a self,
        authorization: Option<&'a HeaderValue>,
        peer: IpAddr,
    ) -> BoxFuture<'a, Result<Arc<User>, LoginError>> {
        Box::pin(async move {
            let header = authorization.and_then(|value| value.to_str().ok()).ok_or(LoginError::Missing)?;
            let slot = self.cache.slot(self.key.derive("header", header), self.host.clock.monotonic());
            // Requests that arrive together wait here for one login.
            let mut cached = slot.lock().await;
            if let Some(user) = cached.take()
                && self.holds(&user).await
            {
                return Ok(cached.insert(user).clone());
            }
            let user = match headers::parse(header).ok_or(LoginError::Missing)? {
                headers::Given::Basic(name, password) => self.of_password(&name, password, peer).await?,
                headers::Given::Bearer(token) => {
                    let name = self.key.derive("token", token.reveal());
                    self.attempt(peer, &name, Box::pin(self.check_bearer(token))).await?
                }
            };
            *cached = Some(user.clone());
            self.cache.trim();
            Ok(user)
        })
    }

    /// Returns whether the credential of a user is still good. Brokers that are down end no login.
    pub async fn holds(&self, user: &User) -> bool {
        Box::pin(user.holds(self.options.check_interval)).await
    }

    /// Runs a check, if the peer has an attempt left. The attempt counts from its begin, so parallel ones gain nothing.
    async fn attempt(
        &self,
        peer: IpAddr,
        name: &str,
        check: BoxFuture<'_, Result<User, LoginError>>,
    ) -> Result<Arc<User>, LoginError> {
        if !self.attempts.lock().begin(peer, name, self.host.clock.monotonic()) {
            return Err(LoginError::TooMany);
        }
        let checked = check.await;
        if matches!(checked, Err(LoginError::Refused(_))) {
            self.host.sleep(FAILURE_DELAY).await;
        } else {
            self.attempts.lock().take_back(peer, name);
        }
        let mut user = checked?;
        user.may_change = self.is_editor(&user);
        Ok(Arc::new(user))
    }

    fn is_editor(&self, user: &User) -> bool {
        let editors = &self.options.editors;
        let is_left_to_acls = editors.is_empty() && self.brokers.entry == Entry::Sasl;
        let names_user = |editor: &String| match editor.strip_prefix("Group:") {
            Some(group) => user.groups.iter().any(|own| own == group),
            None => editor == "*" || *editor == user.name,
        };
        is_left_to_acls || editors.iter().any(names_user)
    }

    async fn check_password(&self, name: &str, password: Secret) -> Result<User, LoginError> {
        let wrong = || LoginError::Refused(WRONG.to_owned());
        if self.brokers.entry == Entry::Sasl {
            let client = self.brokers.with_password(name, &password).await?.ok_or_else(wrong)?;
            return Ok(User::new(&self.host, name, client, Proof::Login).speaking_for(name));
        }
        let proof = self.stored.as_ref().and_then(|users| stored::check(users, name, &password)).ok_or_else(wrong)?;
        Ok(User::new(&self.host, name, self.brokers.anonymous().await?, Proof::Stored(proof)))
    }

    /// Checks an access token at the provider's keys. Without a provider, the brokers check it by OAUTHBEARER.
    async fn check_bearer(&self, token: Secret) -> Result<User, LoginError> {
        if let Some(provider) = &self.provider {
            let (person, ends) = provider.of_access_token(&self.host, &token).await?;
            return Ok(self.of_person(&person, Some(ends)).await?.until(ends));
        }
        let refused = || LoginError::Refused("The brokers do not accept this token.".to_owned());
        let (name, ends) =
            provider::bearer_of(&token).filter(|_| self.brokers.entry == Entry::Sasl).ok_or_else(refused)?;
        let client = self.brokers.connect(Login::Bearer(token)).await?.ok_or_else(refused)?;
        Ok(User::new(&self.host, &name, client, Proof::Login).speaking_for(&name).until(ends))
    }

    /// Returns the user of a person whom the provider has vouched for.
    fn of_person<'a>(
        &'a self,
        person: &'a Person,
        ends: Option<ottla_host::WallClock>,
    ) -> BoxFuture<'a, Result<User, LoginError>> {
        Box::pin(async move {
            if let Err(refusal) = &person.groups
                && self.brokers.entry == Entry::Sasl
                && self.brokers.denies_a_group().await?
            {
                return Err(refusal.clone());
            }
            let groups = person.groups.as_deref().unwrap_or_default();
            let user =
                |client, proof| User { groups: groups.to_vec(), ..User::new(&self.host, &person.name, client, proof) };
            if self.brokers.entry != Entry::Sasl {
                return Ok(user(self.brokers.anonymous().await?, Proof::None));
            }
            let life_max_ms = i64::try_from(self.options.session_max.as_millis()).unwrap_or(i64::MAX);
            let left_ms = ends.map_or(life_max_ms, |ends| ends.0.saturating_sub(self.host.clock.wall().0));
            // A period below zero would stand for the brokers' maximum.
            let (client, token) =
                self.brokers.with_token(&person.kafka_user, groups, left_ms.max(60_000).min(life_max_ms)).await?;
            Ok(user(client, Proof::Token(token)).speaking_for(&person.kafka_user))
        })
    }
}

/// What the login page and the sessions need.
impl Logins {
    /// Returns the settings of the logins.
    pub fn options(&self) -> &LoginOptions {
        &self.options
    }

    /// Returns whether users can log in with a name and a password.
    pub fn takes_passwords(&self) -> bool {
        match self.brokers.entry {
            Entry::Sasl => self.options.has_password_form,
            Entry::Open | Entry::Certificates => {
                self.options.has_password_form && self.stored.is_some() && self.link.is_none()
            }
        }
    }

    /// Returns the host of the identity provider, if there is one.
    pub fn provider_name(&self) -> Option<&str> {
        self.provider.as_ref().map(Provider::name)
    }

    /// Returns a setting of the clients by which users reach the brokers.
    pub fn client_setting(&self, name: &str) -> Option<&str> {
        self.brokers.user_setting(name)
    }

    /// Returns whether the server's own client is as anonymous as a user without a login.
    pub fn is_own_anonymous(&self) -> bool {
        self.brokers.is_own_anonymous()
    }

    /// Returns the provider's page on which a person logs in. `seed` is a secret that only the person's browser has.
    pub async fn begin_at_provider(&self, seed: &str, redirect: &str) -> Result<String, LoginError> {
        let provider = self.provider.as_ref().ok_or(LoginError::Missing)?;
        Box::pin(provider.begin(&self.host, &provider::Flow::of(&self.key, seed, redirect))).await
    }

    /// Logs in with the `state` and the `code` that the provider has sent the browser back with.
    pub async fn of_code(
        &self,
        (seed, redirect): (&str, &str),
        (state, code): (&str, &str),
        peer: IpAddr,
    ) -> Result<Arc<User>, LoginError> {
        let provider = self.provider.as_ref().ok_or(LoginError::Missing)?;
        let flow = provider::Flow::of(&self.key, seed, redirect);
        let check = async { self.of_person(&provider.finish(&self.host, &flow, state, code).await?, None).await };
        self.attempt(peer, &self.key.derive("seed", seed), Box::pin(check)).await
    }
}
