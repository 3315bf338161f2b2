//! Server side of OAUTHBEARER: validates an identity provider's tokens and extracts their subject (KIP-255, KIP-768).

mod filter;
mod strimzi;

use super::error::SecurityError;
use crate::cluster::Cluster;
use ottla_auth::identity::{self, Expected, GroupClaim, KeySet, Pace, Provider, Signature};
use ottla_auth::sasl::server::Bearer;
use ottla_net::http::HttpEndpoint;
use ottla_wire::sasl::jaas::LoginModule;
use ottla_wire::sasl::{ALLOWED_URLS, Secret};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// Checks tokens by the keys of `sasl.oauthbearer.jwks.endpoint.url`; older releases have it in the package `secured`.
const VALIDATORS: [&str; 2] = [
    "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
    "org.apache.kafka.common.security.oauthbearer.secured.OAuthBearerValidatorCallbackHandler",
];
/// Accepts unsigned tokens. For testing only.
const UNSECURED: &str =
    "org.apache.kafka.common.security.oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler";
const REQUIRED_SCOPE: &str = "unsecuredValidatorRequiredScope";
/// Setting with the location of a provider's keys.
const URL: &str = "sasl.oauthbearer.jwks.endpoint.url";
/// Longest reason in the log. A reason repeats values that the client has chosen.
const REASON_CHARS_MAX: usize = 500;
/// Maximum size of a key set file.
const KEYS_BYTES_MAX: u64 = 1 << 20;

/// Validates the tokens of one listener.
#[derive(Debug)]
pub(super) struct Validator {
    expected: Expected,
    keys: Keys,
    /// The further rules of Strimzi's handler, if the settings name that.
    strimzi: Option<strimzi::Rules>,
}

/// Source of the keys that verify tokens.
#[derive(Debug)]
enum Keys {
    /// Nowhere: tokens are not signed.
    None,
    /// In a file, which is read at each login.
    File(PathBuf),
    /// At a URL of the provider.
    Provider(Arc<Provider>),
}

impl Validator {
    /// Reads the settings of a listener. `setting` returns the value that a setting has for OAUTHBEARER there, and `name` its whole
    /// name.
    pub(super) fn read(
        setting: &dyn Fn(&'static str) -> Option<String>,
        name: &dyn Fn(&str) -> String,
        module: Option<&LoginModule>,
    ) -> Result<Validator, SecurityError> {
        const HANDLER: &str = "sasl.server.callback.handler.class";
        let Some(class) = setting(HANDLER).filter(|class| !class.trim().is_empty()) else {
            let reason = format!(
                "is missing: set it to {} to check the tokens of an identity provider. Without it, Kafka accepts unsigned \
                 tokens, which anybody can make. To allow that in a test, set it to {UNSECURED}",
                VALIDATORS[0]
            );
            return Err(SecurityError::Bearer { setting: name(HANDLER), reason });
        };
        if class == UNSECURED {
            if module.and_then(|module| module.option(REQUIRED_SCOPE)).is_some_and(|scope| !scope.trim().is_empty()) {
                let reason = format!("has {REQUIRED_SCOPE}, but scopes are not checked: remove that option");
                return Err(SecurityError::Bearer { setting: name("sasl.jaas.config"), reason });
            }
            return Ok(Validator { expected: unsecured(module), keys: Keys::None, strimzi: None });
        }
        if class == strimzi::HANDLER {
            return strimzi::validator(module)
                .map_err(|reason| SecurityError::Bearer { setting: name("sasl.jaas.config"), reason });
        }
        if !VALIDATORS.contains(&class.as_str()) {
            return Err(SecurityError::Class { setting: name(HANDLER), class, expected: VALIDATORS[0] });
        }
        let wrong =
            |setting: &str, reason: &str| SecurityError::Bearer { setting: name(setting), reason: reason.to_owned() };
        let audiences = setting("sasl.oauthbearer.expected.audience").unwrap_or_default();
        let audiences: Vec<String> =
            audiences.split(',').map(str::trim).filter(|one| !one.is_empty()).map(str::to_owned).collect();
        let is_set = |name: &'static str| setting(name).is_some_and(|text| text.eq_ignore_ascii_case("true"));
        if audiences.is_empty() && !is_set("sasl.oauthbearer.allow.unverified.audience") {
            return Err(wrong(
                "sasl.oauthbearer.expected.audience",
                "is missing: without it, tokens that the provider made for other services would count here. To allow that, set \
                 sasl.oauthbearer.allow.unverified.audience=true",
            ));
        }
        let issuer = setting("sasl.oauthbearer.expected.issuer");
        if issuer.is_none() && !is_set("sasl.oauthbearer.allow.unverified.issuer") {
            return Err(wrong(
                "sasl.oauthbearer.expected.issuer",
                "is missing: it names the provider whose tokens count. To allow any, set \
                 sasl.oauthbearer.allow.unverified.issuer=true",
            ));
        }
        let keys = Keys::read(setting, name, module)?;
        let skew = setting("sasl.oauthbearer.clock.skew.seconds").and_then(|text| text.parse::<i64>().ok());
        Ok(Validator {
            expected: Expected {
                signature: Signature::Needed,
                audiences,
                issuer,
                skew_ms: skew.unwrap_or(0).saturating_mul(1000),
                subject: setting("sasl.oauthbearer.sub.claim.name").unwrap_or_else(|| "sub".to_owned()),
            },
            keys,
            strimzi: None,
        })
    }

    /// Validates a token and returns its bearer.
    ///
    /// # Errors
    /// Why the token is invalid, for the log.
    pub(super) fn check(&self, cluster: &Cluster, token: &Secret) -> Result<Bearer, String> {
        let keys = match &self.keys {
            Keys::None => Arc::default(),
            Keys::File(file) => {
                let bytes = cluster.host.disk.read(file, KEYS_BYTES_MAX).map_err(|error| error.to_string());
                let bytes = bytes.and_then(|bytes| bytes.ok_or_else(|| "there is no such file".to_owned()));
                let keys = bytes.and_then(|bytes| KeySet::parse(&bytes));
                Arc::new(keys.map_err(|error| format!("the keys in {} cannot be read: {error}", file.display()))?)
            }
            Keys::Provider(provider) => provider.keys()?,
        };
        let now = cluster.host.clock.wall();
        let checked = match &self.strimzi {
            Some(rules) => {
                identity::verify(token.reveal(), &keys, &self.expected, now).and_then(|token| rules.bearer(&token))
            }
            None => identity::check(token.reveal(), &keys, &self.expected, now),
        };
        if let (Err(_), Keys::Provider(provider)) = (&checked, &self.keys)
            && identity::key_id(token.reveal()).is_some_and(|id| !keys.has(&id))
        {
            provider.look_for_new(cluster.host.clock.monotonic());
        }
        checked.map_err(|reason| reason.chars().take(REASON_CHARS_MAX).collect())
    }

    /// Returns the provider whose keys have to be fetched.
    pub(super) fn provider(&self) -> Option<&Arc<Provider>> {
        match &self.keys {
            Keys::Provider(provider) => Some(provider),
            Keys::None | Keys::File(_) => None,
        }
    }
}

impl Keys {
    fn read(
        setting: &dyn Fn(&'static str) -> Option<String>,
        name: &dyn Fn(&str) -> String,
        module: Option<&LoginModule>,
    ) -> Result<Keys, SecurityError> {
        let wrong =
            |setting: &str, reason: &str| SecurityError::Bearer { setting: name(setting), reason: reason.to_owned() };
        let url = setting(URL).unwrap_or_default();
        if let Some(file) = url.strip_prefix("file://").filter(|file| file.starts_with('/')) {
            return Ok(Keys::File(file.into()));
        }
        if !url.starts_with("http") {
            return Err(wrong(
                URL,
                "has to name the provider's keys: a file, as in file:///etc/kafka/jwks.json, or a URL with https://",
            ));
        }
        if !setting(ALLOWED_URLS).unwrap_or_default().split(',').any(|allowed| allowed.trim() == url) {
            let reason = format!(
                "names a URL that is not allowed: add {url} to {ALLOWED_URLS} in server.properties, or have KAFKA_OPTS \
                 contain -D{ALLOWED_URLS}={url}"
            );
            return Err(wrong(URL, &reason));
        }
        // As in Kafka, the JAAS options configure the certificates trusted for the provider.
        let endpoint = HttpEndpoint::new(&url, &|name| module?.option(name).map(str::to_owned));
        let endpoint = endpoint.map_err(|error| wrong(URL, &format!("cannot be used: {error}")))?;
        let time = |name: &'static str| {
            let ms = setting(name).and_then(|text| text.parse().ok()).filter(|ms| *ms > 0);
            ms.map(Duration::from_millis).ok_or_else(|| wrong(name, "has to be a positive number"))
        };
        let pace = Pace {
            refresh: time("sasl.oauthbearer.jwks.endpoint.refresh.ms")?,
            retry: time("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms")?,
            retry_max: time("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms")?,
        };
        Ok(Keys::Provider(Arc::new(Provider::new(url, endpoint, pace))))
    }
}

/// Returns where the tokens of a listener have their groups. The parameters are those of [`Validator::read`].
pub(super) fn group_claim(
    setting: &dyn Fn(&'static str) -> Option<String>,
    name: &dyn Fn(&str) -> String,
    module: Option<&LoginModule>,
) -> Result<Option<GroupClaim>, SecurityError> {
    const CLAIM: &str = "ottla.groups.claim";
    match setting(CLAIM) {
        Some(path) => GroupClaim::parse(&path)
            .map(Some)
            .map_err(|error| SecurityError::Bearer { setting: CLAIM.to_owned(), reason: error.to_string() }),
        None => strimzi::group_claim(module)
            .map_err(|reason| SecurityError::Bearer { setting: name("sasl.jaas.config"), reason }),
    }
}

/// Returns Kafka's requirements for unsigned tokens, with their JAAS options.
fn unsecured(module: Option<&LoginModule>) -> Expected {
    let option = |name| module.and_then(|module| module.option(name));
    let skew_ms = option("unsecuredValidatorAllowableClockSkewMs").and_then(|text| text.parse().ok());
    Expected {
        signature: Signature::Absent,
        audiences: Vec::new(),
        issuer: None,
        skew_ms: skew_ms.unwrap_or(0),
        subject: option("unsecuredValidatorPrincipalClaimName").unwrap_or("sub").to_owned(),
    }
}
