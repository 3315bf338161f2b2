//! How connections are secured: `security.protocol` and the settings of TLS and SASL.

mod bearer;
pub(super) mod iam;
mod kerberos;

pub use bearer::BearerToken;
pub(super) use bearer::NoToken;
pub(crate) use bearer::TokenCallback;
use bearer::Tokens;
use iam::Iam;
pub(super) use kerberos::Tickets;
use ottla_auth::jaas::JaasFile;
use ottla_host::Host;
use ottla_host::java::{JavaError, SystemProperties};
use ottla_net::tls::{ClientTls, Renewed, TlsError, TlsSettings};
use ottla_wire::sasl::client::Login;
use ottla_wire::sasl::jaas::{JaasError, LoginModule};
use ottla_wire::sasl::{ALLOWED_URLS, Mechanism, Secret};
use parking_lot::Mutex;
use std::fmt;
use std::sync::Arc;

/// Finds the text of a setting by Kafka's name; None where it was not given.
pub type Lookup<'a> = &'a dyn Fn(&str) -> Option<String>;

/// How a client secures its connections. The default is PLAINTEXT.
#[derive(Clone, Default)]
pub struct Security {
    /// The encryption by TLS.
    pub(super) tls: Option<Arc<Renewed<ClientTls>>>,
    /// The login by SASL.
    pub(super) login: Option<Credentials>,
}

/// What a client proves itself by.
#[derive(Clone)]
pub(super) enum Credentials {
    /// A name and a password of the settings.
    Given(Login),
    /// The login of a user, whose password is replaced by its derived keys after the first exchange. A leaf lock.
    OfUser(Arc<Mutex<Login>>),
    /// A token that is fetched when it is needed.
    Fetched(Arc<Tokens>),
    /// The tickets of Kerberos.
    Tickets(Arc<Tickets>),
    /// A signature with keys of AWS.
    Iam(Arc<Iam>),
}

impl Credentials {
    fn mechanism(&self) -> &'static str {
        match self {
            Credentials::Given(login) => login.mechanism().name(),
            Credentials::OfUser(login) => login.lock().mechanism().name(),
            Credentials::Fetched(_) => Mechanism::OauthBearer.name(),
            Credentials::Tickets(_) => Mechanism::Gssapi.name(),
            Credentials::Iam(iam) => iam.mechanism,
        }
    }
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Credentials::Given(login) => login.fmt(f),
            Credentials::OfUser(_) | Credentials::Fetched(_) | Credentials::Tickets(_) | Credentials::Iam(_) => {
                f.write_str(self.mechanism())
            }
        }
    }
}

impl fmt::Debug for Security {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let login = self.login.as_ref().map(Credentials::mechanism);
        write!(f, "{} {}", if self.tls.is_some() { "TLS" } else { "PLAINTEXT" }, login.unwrap_or_default())
    }
}

/// Why connections cannot be secured as the settings demand. No text has a password in it.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum SecurityError {
    /// The protocol is unknown.
    #[error("security.protocol={0} is not served: it takes PLAINTEXT, SSL, SASL_PLAINTEXT and SASL_SSL")]
    Protocol(String),
    /// The settings of TLS cannot be used.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// The mechanism is unknown or not spoken.
    #[error(
        "sasl.mechanism={0} is not served: it takes PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER, GSSAPI and AWS_MSK_IAM"
    )]
    Mechanism(String),
    /// The JAAS string cannot be read.
    #[error("sasl.jaas.config cannot be read: {0}")]
    Jaas(#[from] JaasError),
    /// The JAAS string is that of another mechanism.
    #[error("sasl.jaas.config names the class {class}, but {mechanism} takes {expected}")]
    Class {
        /// Class as given.
        class: String,
        /// Mechanism as given.
        mechanism: &'static str,
        /// Class of the mechanism.
        expected: &'static str,
    },
    /// There is no way to a token, to a ticket, or to the login in a JAAS file.
    #[error("{setting} {reason}")]
    Token {
        /// Name of the setting.
        setting: &'static str,
        /// What is wrong, and what to do.
        reason: String,
    },
    /// There is no user or no password.
    #[error(
        "{0} is missing: sasl.jaas.config or the section KafkaClient of a JAAS file has it, as in \
         org.apache.kafka.common.security.plain.PlainLoginModule required username=\"alice\" password=\"…\";"
    )]
    Missing(&'static str),
}

impl Security {
    /// Reads `security.protocol` and the settings that it needs.
    ///
    /// # Errors
    /// A value that this client cannot keep to.
    pub fn read(find: Lookup<'_>) -> Result<Security, SecurityError> {
        Security::read_but_login(find, &login)
    }

    /// Like [`Security::read`], with the login of a user in place of the `sasl.*` settings.
    pub(crate) fn read_for(find: Lookup<'_>, user: &Login) -> Result<Security, SecurityError> {
        Security::read_as(find, &Credentials::OfUser(Arc::new(Mutex::new(user.clone()))))
    }

    /// Like [`Security::read`], with the tokens of the program in place of the `sasl.*` settings.
    pub(crate) fn read_for_tokens(find: Lookup<'_>, fetch: TokenCallback) -> Result<Security, SecurityError> {
        Security::read_as(find, &Credentials::Fetched(Arc::new(Tokens::Callback { fetch, last: Default::default() })))
    }

    fn read_as(find: Lookup<'_>, credentials: &Credentials) -> Result<Security, SecurityError> {
        let security = Security::read_but_login(find, &|_| Ok(credentials.clone()))?;
        // Without SASL, the requests would be made as somebody else.
        let reason = "needs security.protocol=SASL_SSL or SASL_PLAINTEXT".to_owned();
        if security.login.is_some() { Ok(security) } else { Err(SecurityError::Token { setting: "the login", reason }) }
    }

    fn read_but_login(
        find: Lookup<'_>,
        login: &dyn Fn(Lookup<'_>) -> Result<Credentials, SecurityError>,
    ) -> Result<Security, SecurityError> {
        let given = |name: &str| find(name).map(|text| text.trim().to_owned()).filter(|text| !text.is_empty());
        let protocol = given("security.protocol").unwrap_or_else(|| "PLAINTEXT".to_owned()).to_uppercase();
        let (has_tls, has_sasl) = match protocol.as_str() {
            "PLAINTEXT" => (false, false),
            "SSL" => (true, false),
            "SASL_PLAINTEXT" => (false, true),
            "SASL_SSL" => (true, true),
            _ => return Err(SecurityError::Protocol(protocol)),
        };
        let tls = has_tls.then(|| TlsSettings::read(find)).transpose()?;
        let login = has_sasl.then(|| login(&given)).transpose()?;
        Ok(Security { tls: tls.map(|settings| Arc::new(Renewed::client(settings))), login })
    }

    /// Like [`Security::read`], with Java's system properties for the login and the allowed URLs if the settings lack them.
    /// Blocks while it reads a JAAS file.
    pub(crate) fn read_with(find: Lookup<'_>, java: &SystemProperties) -> Result<Security, SecurityError> {
        let login = login_of_file(find, java).map_err(|error| impossible_login(&error))?;
        let security = Security::read(&|name| match name {
            "sasl.jaas.config" if login.is_some() => login.clone(),
            ALLOWED_URLS => find(name).or_else(|| java.get(name).map(str::to_owned)),
            _ => find(name),
        })?;
        if matches!(security.login, Some(Credentials::Iam(_))) {
            java.check_login_module(iam::LOGIN_MODULE).map_err(|error| impossible_login(&error))?;
        }
        if matches!(security.login, Some(Credentials::Fetched(_))) {
            bearer::check_allowed(find, java)?;
        }
        Ok(security)
    }

    /// Takes other `ssl.*` settings for the new connections of this value and its clones. Does nothing without TLS. Blocks.
    ///
    /// # Errors
    /// A setting or a store cannot be used. The former ones stay.
    pub fn change_tls(&self, host: &Host, find: Lookup<'_>) -> Result<(), SecurityError> {
        if let Some(tls) = &self.tls {
            tls.change(host, TlsSettings::read(find)?)?;
        }
        Ok(())
    }

    /// Returns why changed files of certificates are not in use. Blocks.
    pub fn refused_renewal(&self, host: &Host) -> Option<TlsError> {
        self.tls.as_ref()?.refused_renewal(host)
    }

    /// Reads the certificates and the keytab that the settings name. Blocks.
    ///
    /// # Errors
    /// A file that cannot be used.
    pub fn check(&self, host: &Host) -> Result<(), SecurityError> {
        if let Some(Credentials::Tickets(tickets)) = &self.login {
            tickets.check(host).map_err(|reason| impossible_login(&reason))?;
        }
        self.tls.as_ref().map_or(Ok(()), |tls| tls.get(host).map(drop).map_err(SecurityError::Tls))
    }
}

fn impossible_login(reason: &dyn fmt::Display) -> SecurityError {
    SecurityError::Token { setting: "the login", reason: format!("is not possible: {reason}") }
}

/// Returns the section `KafkaClient` of the JAAS file as a JAAS string, if the settings need a login and have none.
fn login_of_file(find: Lookup<'_>, java: &SystemProperties) -> Result<Option<String>, JavaError> {
    let given = |name| find(name).unwrap_or_default().trim().to_owned();
    let has_sasl = given("security.protocol").to_uppercase().starts_with("SASL_");
    let named = given("sasl.mechanism");
    let mechanism = if named.is_empty() { Some(Mechanism::Gssapi) } else { Mechanism::of_name(&named) };
    let class = if named == iam::MECHANISM { Some(iam::LOGIN_MODULE) } else { mechanism.map(Mechanism::login_module) };
    let Some(class) = class.filter(|_| has_sasl) else { return Ok(None) };
    java.check_login_module(class)?;
    let without_jaas = if mechanism == Some(Mechanism::Gssapi) { "sasl.kerberos.keytab" } else { "sasl.username" };
    if !given("sasl.jaas.config").is_empty() || !given(without_jaas).is_empty() {
        return Ok(None);
    }
    Ok(JaasFile::named_by(java)?.and_then(|file| file.login("KafkaClient", class)))
}

fn login(given: Lookup<'_>) -> Result<Credentials, SecurityError> {
    if let Some(iam) = Iam::read(given)? {
        return Ok(Credentials::Iam(Arc::new(iam)));
    }
    let name = given("sasl.mechanism").unwrap_or_else(|| "GSSAPI".to_owned());
    let mechanism = Mechanism::of_name(&name).ok_or_else(|| SecurityError::Mechanism(name.clone()))?;
    let module = given("sasl.jaas.config").map(|text| LoginModule::parse(&text)).transpose()?;
    let expected = mechanism.login_module();
    if let Some(LoginModule { class, .. }) = module.as_ref().filter(|module| module.class != expected) {
        return Err(SecurityError::Class { class: class.clone(), mechanism: mechanism.name(), expected });
    }
    // librdkafka's settings have a user without a JAAS string.
    let part = |option: &str, setting: &'static str| {
        let of_module = module.as_ref().and_then(|module| module.option(option)).map(str::to_owned);
        of_module.or_else(|| given(setting)).ok_or(SecurityError::Missing(setting))
    };
    let credentials =
        || Ok::<_, SecurityError>((part("username", "sasl.username")?, part("password", "sasl.password")?));
    match mechanism {
        Mechanism::Plain => {
            let (user, password) = credentials()?;
            Ok(Credentials::Given(Login::Plain { user, password: Secret::new(password) }))
        }
        Mechanism::Scram(mechanism) => {
            let (user, password) = credentials()?;
            let option = module.as_ref().and_then(|module| module.option("tokenauth"));
            let is_token = option.is_some_and(|text| text.eq_ignore_ascii_case("true"));
            Ok(Credentials::Given(Login::Scram { mechanism, user, password: Secret::new(password), is_token }))
        }
        Mechanism::OauthBearer => Ok(Credentials::Fetched(Arc::new(Tokens::read(given, module.as_ref())?))),
        Mechanism::Gssapi => Ok(Credentials::Tickets(Arc::new(Tickets::read(given, module.as_ref())?))),
    }
}

#[cfg(test)]
mod tests {
    use super::{Security, SecurityError};

    const PLAIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";

    fn read(settings: &[(&str, &str)]) -> Result<String, SecurityError> {
        let find = |name: &str| {
            let found = settings.iter().find(|(known, _)| *known == name);
            found.map(|(_, value)| (*value).to_owned())
        };
        Security::read(&find).map(|security| format!("{:?}", security.login))
    }

    #[test]
    fn user_is_that_of_the_jaas_string_or_of_librdkafkas_settings() {
        let jaas = format!("{PLAIN} username=\"alice\" password=\"hunter2\";");
        let sasl = ("security.protocol", "SASL_PLAINTEXT");
        let plain = ("sasl.mechanism", "PLAIN");
        let expected = "Some(Plain { user: \"alice\", password: [hidden] })";
        assert_eq!(read(&[sasl, plain, ("sasl.jaas.config", &jaas)]).as_deref(), Ok(expected));
        let own = [sasl, plain, ("sasl.username", "alice"), ("sasl.password", "hunter2")];
        assert_eq!(read(&own).as_deref(), Ok(expected));
        assert_eq!(read(&[]).as_deref(), Ok("None"));
        assert_eq!(read(&[sasl]).as_deref(), Ok("Some(GSSAPI)"));
    }

    #[test]
    fn settings_cannot_widen_the_urls_that_the_process_allows() {
        let java = super::SystemProperties::parse(&format!("-D{}=file:///token", super::ALLOWED_URLS));
        let is_allowed = |url: &str| {
            let find = |name: &str| match name {
                "security.protocol" => Some("SASL_PLAINTEXT".to_owned()),
                "sasl.mechanism" => Some("OAUTHBEARER".to_owned()),
                "sasl.oauthbearer.token.endpoint.url" | super::ALLOWED_URLS => Some(url.to_owned()),
                _ => None,
            };
            Security::read_with(&find, &java).is_ok()
        };
        assert!(is_allowed("file:///token") && !is_allowed("file:///other"));
    }

    #[test]
    fn what_cannot_be_kept_to_is_refused() {
        let sasl = ("security.protocol", "SASL_PLAINTEXT");
        let scram = ("sasl.mechanism", "SCRAM-SHA-256");
        assert_eq!(read(&[("security.protocol", "TLS")]), Err(SecurityError::Protocol("TLS".to_owned())));
        assert_eq!(read(&[sasl, ("sasl.mechanism", "NTLM")]), Err(SecurityError::Mechanism("NTLM".to_owned())));
        assert_eq!(read(&[sasl, scram]), Err(SecurityError::Missing("sasl.username")));
        let jaas = ("sasl.jaas.config", "org.apache.kafka.common.security.plain.PlainLoginModule required;");
        assert!(matches!(read(&[sasl, scram, jaas]), Err(SecurityError::Class { .. })));
        let bearer = ("sasl.mechanism", "OAUTHBEARER");
        let url = ("sasl.oauthbearer.token.endpoint.url", "https://id.example/token");
        let refusal = |settings: &[(&str, &str)]| read(settings).unwrap_err().to_string();
        assert!(refusal(&[sasl, bearer]).starts_with("sasl.oauthbearer.token.endpoint.url is missing"));
        assert!(refusal(&[sasl, bearer, url]).contains("allowed.urls=https://id.example/token"));
        let allowed = ("org.apache.kafka.sasl.oauthbearer.allowed.urls", url.1);
        assert!(refusal(&[sasl, bearer, url, allowed]).contains("client.id is missing"));
    }
}
