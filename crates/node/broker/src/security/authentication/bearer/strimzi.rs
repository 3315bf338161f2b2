//! Strimzi's handler for OAUTHBEARER, which has its options in the JAAS line. Signed tokens are checked; an option that
//! demands anything else stops the start.

use super::filter::{ClaimPath, Filter};
use super::{Keys, Validator};
use ottla_auth::identity::{Expected, GroupClaim, Pace, Provider, Signature, Verified};
use ottla_auth::sasl::server::Bearer;
use ottla_host::java::SystemProperties;
use ottla_net::http::HttpEndpoint;
use ottla_wire::sasl::jaas::LoginModule;
use serde_json::Value;
use std::sync::Arc;
use std::time::Duration;

pub(super) const HANDLER: &str = "io.strimzi.kafka.oauth.server.JaasServerOauthValidatorCallbackHandler";

/// Options whose work is not built in, each with a remedy.
const REFUSED: [(&str, &str); 3] = [
    ("oauth.introspection.endpoint.uri", "use signed tokens with oauth.jwks.endpoint.uri"),
    ("oauth.server.bearer.token", "let the provider publish its keys without a login"),
    ("oauth.server.bearer.token.location", "let the provider publish its keys without a login"),
];

/// What the handler demands of a verified token, and how it names the user.
#[derive(Debug)]
pub(super) struct Rules {
    checks_type: bool,
    /// The audience that a token must name.
    audience: Option<String>,
    filter: Option<Filter>,
    /// The first of these that the token has names the user.
    names: Vec<NameClaim>,
}

#[derive(Debug)]
struct NameClaim {
    path: ClaimPath,
    prefix: String,
}

struct Options<'a> {
    module: Option<&'a LoginModule>,
    java: SystemProperties,
}

/// Reads the options. An error continues a sentence that begins with the name of the JAAS setting.
pub(super) fn validator(module: Option<&LoginModule>) -> Result<Validator, String> {
    let options = Options { module, java: SystemProperties::of_environment() };
    if let Some((name, remedy)) = REFUSED.iter().find(|(name, _)| options.text(name).is_some()) {
        return Err(format!("has {name}, which is not supported: {remedy}"));
    }
    let issuer = options.text("oauth.valid.issuer.uri");
    if issuer.is_none() && options.flag("oauth.check.issuer")? != Some(false) {
        return Err("needs oauth.valid.issuer.uri, or oauth.check.issuer=false".to_owned());
    }
    let expected =
        Expected { signature: Signature::Needed, audiences: Vec::new(), issuer, skew_ms: 0, subject: "sub".to_owned() };
    Ok(Validator { expected, keys: Keys::Provider(Arc::new(options.provider()?)), strimzi: Some(options.rules()?) })
}

/// Reads `oauth.groups.claim`. An error continues a sentence that begins with the name of the JAAS setting.
pub(super) fn group_claim(module: Option<&LoginModule>) -> Result<Option<GroupClaim>, String> {
    let options = Options { module, java: SystemProperties::of_environment() };
    let Some(path) = options.text("oauth.groups.claim") else { return Ok(None) };
    let claim = GroupClaim::parse(&path).map_err(|error| format!("has an oauth.groups.claim that {error}"))?;
    let delimiter = options.raw("oauth.groups.claim.delimiter").filter(|delimiter| !delimiter.is_empty());
    Ok(Some(claim.delimited_by(delimiter.as_deref().unwrap_or(","))))
}

impl Options<'_> {
    /// As in Strimzi, system properties and the environment override the JAAS line.
    fn raw(&self, name: &str) -> Option<String> {
        let variable = || std::env::var(name.to_uppercase().replace('.', "_")).or_else(|_| std::env::var(name)).ok();
        self.java
            .get(name)
            .map(str::to_owned)
            .or_else(variable)
            .or_else(|| self.module?.option(name).map(str::to_owned))
    }

    fn text(&self, name: &str) -> Option<String> {
        self.raw(name).filter(|text| !text.trim().is_empty())
    }

    fn flag(&self, name: &str) -> Result<Option<bool>, String> {
        match self.text(name).map(|text| text.to_lowercase()).as_deref() {
            None => Ok(None),
            Some("true" | "yes" | "y" | "1") => Ok(Some(true)),
            Some("false" | "no" | "n" | "0") => Ok(Some(false)),
            Some(_) => Err(format!("needs true or false for {name}")),
        }
    }

    fn provider(&self) -> Result<Provider, String> {
        let url = self.text("oauth.jwks.endpoint.uri").ok_or("needs oauth.jwks.endpoint.uri")?;
        let has_pem = self.text("oauth.ssl.truststore.certificates").is_some();
        let tls = |name: &str| match name {
            "ssl.truststore.type" if has_pem => Some("PEM".to_owned()),
            _ => self.raw(&format!("oauth.{name}")),
        };
        let endpoint = HttpEndpoint::new(&url, &tls)
            .map_err(|error| format!("has an unusable oauth.jwks.endpoint.uri: {error}"))?;
        let seconds = self.text("oauth.jwks.refresh.seconds").map_or(Some(300), |text| text.parse::<u32>().ok());
        let seconds = seconds.filter(|seconds| *seconds > 0).ok_or("needs a positive oauth.jwks.refresh.seconds")?;
        let refresh = Duration::from_secs(seconds.into());
        Ok(Provider::new(
            url,
            endpoint,
            Pace { refresh, retry: Duration::from_secs(1), retry_max: Duration::from_secs(10) },
        ))
    }

    fn rules(&self) -> Result<Rules, String> {
        let filter = self.text("oauth.custom.claim.check").map(|text| Filter::parse(&text)).transpose();
        let filter = filter.map_err(|error| format!("has an oauth.custom.claim.check that {error}"))?;
        let names = match (self.name_claim("oauth.username")?, self.name_claim("oauth.fallback.username")?) {
            (None, None) => vec![NameClaim { path: ClaimPath::named("sub"), prefix: String::new() }],
            (None, Some(_)) => return Err("needs oauth.username.claim for oauth.fallback.username.claim".to_owned()),
            (Some(first), fallback) => [first].into_iter().chain(fallback).collect(),
        };
        let by_older_name = self.flag("oauth.validation.skip.type.check")?.map(|skips| !skips);
        let checks_type = self.flag("oauth.check.access.token.type")?.or(by_older_name).unwrap_or(true);
        let client_id = || self.text("oauth.client.id").ok_or("needs oauth.client.id for oauth.check.audience");
        let audience = (self.flag("oauth.check.audience")? == Some(true)).then(client_id).transpose()?;
        Ok(Rules { checks_type, audience, filter, names })
    }

    fn name_claim(&self, stem: &str) -> Result<Option<NameClaim>, String> {
        let prefix = self.text(&format!("{stem}.prefix"));
        let Some(claim) = self.text(&format!("{stem}.claim")) else {
            return prefix.map_or(Ok(None), |_| Err(format!("needs {stem}.claim for {stem}.prefix")));
        };
        let claim = claim.trim();
        let is_path = claim.starts_with('[') || self.flag("oauth.force.jsonpath.username.extraction")? == Some(true);
        let path = if is_path { ClaimPath::parse(claim) } else { Ok(ClaimPath::named(claim)) };
        let path = path.map_err(|error| format!("has an {stem}.claim that {error}"))?;
        Ok(Some(NameClaim { path, prefix: prefix.unwrap_or_default() }))
    }
}

impl Rules {
    /// Returns the bearer of a token, or why it is refused.
    pub(super) fn bearer(&self, Verified { claims, expires_ms }: &Verified) -> Result<Bearer, String> {
        let kind = claims.get("typ").or_else(|| claims.get("token_type"));
        if self.checks_type && kind.and_then(Value::as_str) != Some("Bearer") {
            return Err("its claim typ is not Bearer; oauth.check.access.token.type=false allows that".to_owned());
        }
        if let Some(own) = &self.audience
            && !names_audience(claims.get("aud"), own)
        {
            return Err(format!("its claim aud lacks {own:?}, which oauth.check.audience demands"));
        }
        if self.filter.as_ref().is_some_and(|filter| !filter.accepts(claims)) {
            return Err("it fails oauth.custom.claim.check".to_owned());
        }
        let user = self.names.iter().find_map(|NameClaim { path, prefix }| match path.find(claims)? {
            Value::String(name) if !name.trim().is_empty() => Some(format!("{prefix}{name}")),
            Value::Number(number) => Some(format!("{prefix}{number}")),
            _ => None,
        });
        Ok(Bearer { user: user.ok_or("it has no user name; check oauth.username.claim")?, expires_ms: *expires_ms })
    }
}

/// Strimzi takes a list, or one text with spaces between the audiences.
fn names_audience(claim: Option<&Value>, own: &str) -> bool {
    match claim {
        Some(Value::String(text)) => text.split(' ').any(|audience| audience == own),
        Some(Value::Array(audiences)) => audiences.iter().any(|audience| audience == own),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::{LoginModule, Verified, group_claim, validator};

    fn user(options: &str, claims: &str) -> Result<String, String> {
        let line =
            format!(r#"M required oauth.jwks.endpoint.uri="http://id.example" oauth.valid.issuer.uri="id" {options};"#);
        let rules = validator(Some(&LoginModule::parse(&line).unwrap()))?.strimzi.unwrap();
        Ok(rules.bearer(&Verified { claims: serde_json::from_str(claims).unwrap(), expires_ms: 1 })?.user)
    }

    #[test]
    fn user_is_named_by_the_first_claim_that_the_token_has() {
        let options = r#"oauth.username.claim="['a.b'].c" oauth.fallback.username.claim="x.y" oauth.fallback.username.prefix="app-""#;
        assert_eq!(user(options, r#"{"typ":"Bearer","a.b":{"c":"ada"},"x.y":"shop"}"#).unwrap(), "ada");
        assert_eq!(user(options, r#"{"typ":"Bearer","x.y":"shop"}"#).unwrap(), "app-shop");
        assert!(user(options, r#"{"typ":"Bearer","sub":"ada"}"#).is_err());
    }

    #[test]
    fn audience_is_in_a_list_or_between_spaces() {
        let is_admitted = |aud| {
            let claims = format!(r#"{{"typ":"Bearer","sub":"ada","aud":{aud}}}"#);
            user("oauth.check.audience=true oauth.client.id=kafka", &claims).is_ok()
        };
        assert_eq!(
            [r#"["a","kafka"]"#, r#""a kafka""#, r#""kafka2""#, "null"].map(is_admitted),
            [true, true, false, false]
        );
    }

    #[test]
    fn groups_in_one_text_are_split_at_the_delimiter() {
        let claims = serde_json::from_str(r#"{"teams":"a,b c"}"#).unwrap();
        let groups = |option| {
            let module = LoginModule::parse(&format!(r#"M required oauth.groups.claim="$.teams" {option};"#)).unwrap();
            group_claim(Some(&module)).unwrap().unwrap().groups(&[&claims]).unwrap()
        };
        assert_eq!([groups(""), groups(r#"oauth.groups.claim.delimiter=" ""#)], [["a", "b c"], ["a,b", "c"]]);
    }

    #[test]
    fn no_check_is_skipped() {
        let claims = r#"{"typ":"Bearer","sub":"ada"}"#;
        assert_eq!(user("", claims).unwrap(), "ada");
        assert!(user("", r#"{"typ":"Refresh","sub":"ada"}"#).is_err());
        for (name, value) in [
            ("oauth.introspection.endpoint.uri", "http://id.example"),
            ("oauth.check.audience", "true"),
            ("oauth.check.audience", "sure"),
            ("oauth.username.prefix", "a"),
            ("oauth.custom.claim.check", "@.sub == 'bob'"),
            ("oauth.custom.claim.check", "@.sub.length() == 3"),
        ] {
            assert!(user(&format!("{name}=\"{value}\""), claims).unwrap_err().contains(name), "{name}={value}");
        }
    }
}
