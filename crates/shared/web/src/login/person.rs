//! Turns what an identity provider states about a caller into a name, a Kafka user and groups.

use super::settings::LoginOptions;
use super::user::LoginError;
use ottla_auth::identity::GroupClaim;
use serde_json::{Map, Value};
use std::collections::BTreeMap;

const GROUPS_CLAIM: &str = "ottla.console.oidc.groups.claim";

pub(super) type Claims = Map<String, Value>;

/// How claims become names.
pub(super) struct Naming {
    pub(super) user_claim: String,
    /// None if the setting is empty.
    group_claim: Option<GroupClaim>,
    /// Group and Kafka user.
    group_users: Vec<(String, String)>,
    /// Whether the settings rely on groups, so that a person whose groups are unknown is refused.
    needs_groups: bool,
}

/// What the provider states about one caller.
pub(super) struct CallerClaims {
    /// The verified token: the ID token of a browser, or a Bearer token.
    pub(super) token: Claims,
    /// The access token that has come with an ID token. It is empty unless that is a JWT.
    pub(super) access_token: Claims,
    /// UserInfo, which is empty if it was not needed, or why it cannot be read.
    pub(super) user_info: Result<Claims, LoginError>,
}

/// Somebody whom the provider has vouched for.
#[derive(PartialEq, Debug)]
pub(super) struct Person {
    pub(super) name: String,
    pub(super) kafka_user: String,
    /// The groups, or the refusal that is due if any rule depends on them.
    pub(super) groups: Result<Vec<String>, LoginError>,
}

impl Naming {
    pub(super) fn new(options: &LoginOptions, settings: &BTreeMap<String, String>) -> Result<Naming, String> {
        let mut group_users = Vec::new();
        for pair in &options.group_users {
            let parts = pair.rsplit_once(':').filter(|(group, user)| !group.is_empty() && !user.is_empty());
            let (group, user) =
                parts.ok_or_else(|| format!("ottla.console.oidc.group.users: {pair:?} is not group:user"))?;
            group_users.push((group.to_owned(), user.to_owned()));
        }
        let path = Some(options.groups_claim.trim()).filter(|path| !path.is_empty());
        let group_claim = path.map(GroupClaim::parse).transpose().map_err(|error| format!("{GROUPS_CLAIM} {error}"))?;
        let needs_groups = !group_users.is_empty() || settings.contains_key(GROUPS_CLAIM);
        Ok(Naming { user_claim: options.user_claim.clone(), group_claim, group_users, needs_groups })
    }

    /// Returns the name in one source of claims.
    pub(super) fn name<'c>(&self, claims: &'c Claims) -> Option<&'c str> {
        text(claims, &self.user_claim).filter(|name| !name.trim().is_empty())
    }

    /// Returns whether the tokens lack the name or the groups.
    pub(super) fn needs_user_info(&self, caller: &CallerClaims) -> bool {
        self.name(&caller.token).is_none() || self.lacks_groups(caller)
    }

    fn lacks_groups(&self, caller: &CallerClaims) -> bool {
        let is_settled =
            |claim: &GroupClaim| claim.is_settled_by(&caller.token) || claim.is_settled_by(&caller.access_token);
        !self.group_claim.as_ref().is_none_or(is_settled)
    }

    pub(super) fn person(&self, caller: &CallerClaims) -> Result<Person, LoginError> {
        let name = self.verified_name(caller)?;
        let groups = self.groups(caller);
        if let Err(error) = &groups {
            tracing::warn!(person = name, reason = %error, "the groups of a person are unknown");
            if self.needs_groups {
                return Err(error.clone());
            }
        }
        if self.group_users.is_empty() {
            return Ok(Person { kafka_user: name.clone(), name, groups });
        }
        match self.group_users.iter().find(|(group, _)| groups.as_ref().is_ok_and(|own| own.contains(group))) {
            Some((_, user)) => Ok(Person { name, kafka_user: user.clone(), groups }),
            None => Err(LoginError::Refused(format!("{name} is in none of the groups that may use this cluster."))),
        }
    }

    fn verified_name(&self, caller: &CallerClaims) -> Result<String, LoginError> {
        let source = match self.name(&caller.token) {
            Some(_) => &caller.token,
            None => caller.user_info.as_ref().map_err(LoginError::clone)?,
        };
        let name = self.name(source).ok_or_else(|| {
            LoginError::Refused(format!(
                "The identity provider states no {} for this login. Check ottla.console.oidc.user.claim and the scopes.",
                self.user_claim
            ))
        })?;
        let is_unverified =
            |claims: &Claims| claims.get("email_verified").is_some_and(|value| *value != true && *value != "true");
        if self.user_claim == "email" && (is_unverified(source) || is_unverified(&caller.token)) {
            return Err(LoginError::Refused(format!("The identity provider has not verified the address {name}.")));
        }
        Ok(name.to_owned())
    }

    /// Entra ID has the groups in the ID token, Keycloak in the access token, and Okta at UserInfo.
    fn groups(&self, caller: &CallerClaims) -> Result<Vec<String>, LoginError> {
        let Some(claim) = &self.group_claim else { return Ok(Vec::new()) };
        let mut sources = vec![&caller.token, &caller.access_token];
        if self.lacks_groups(caller) {
            sources.push(caller.user_info.as_ref().map_err(LoginError::clone)?);
        }
        claim.groups(&sources).map_err(|unknown| LoginError::Refused(unknown.to_string()))
    }
}

/// Returns whether an access token states that an application has got it for itself. No UserInfo exists for such a token.
pub(super) fn is_application_token(claims: &Claims) -> bool {
    let Some(subject) = text(claims, "sub") else { return true };
    // RFC 9068 makes the client the subject. Okta calls the client `cid`, and others call it `azp`.
    let is_own_subject = ["client_id", "cid", "azp"].iter().any(|name| text(claims, name) == Some(subject));
    // These are the marks of Auth0 and of Keycloak's service accounts.
    is_own_subject || text(claims, "gty") == Some("client-credentials") || claims.contains_key("clientHost")
}

pub(super) fn text<'c>(claims: &'c Claims, name: &str) -> Option<&'c str> {
    claims.get(name)?.as_str()
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_host::setting::Settings;

    /// Returns the Kafka user for a token and UserInfo. UserInfo that is no JSON cannot be read.
    fn kafka_user(setting: &str, token: &str, user_info: &str) -> Option<String> {
        let settings = ottla_host::properties::parse(&format!("ottla.console.oidc.{setting}")).unwrap();
        let naming = Naming::new(&LoginOptions::read(&settings).unwrap(), &settings).unwrap();
        let user_info = serde_json::from_str(user_info).map_err(|_| LoginError::Unavailable("down".to_owned()));
        let caller =
            CallerClaims { token: serde_json::from_str(token).unwrap(), access_token: Claims::new(), user_info };
        naming.person(&caller).ok().map(|person| person.kafka_user)
    }

    #[test]
    fn first_pair_with_a_group_of_the_person_names_the_kafka_user() {
        let user = |claims| kafka_user("group.users=ops:admin,urn:dev:reader", claims, "{}");
        assert_eq!(user(r#"{"sub":"a","groups":["urn:dev","ops"]}"#).as_deref(), Some("admin"));
        assert_eq!(user(r#"{"sub":"a","groups":"urn:dev"}"#).as_deref(), Some("reader"));
        assert_eq!(user(r#"{"sub":"admin","groups":["sales"]}"#), None);
        assert_eq!(user(r#"{"sub":"admin"}"#), None);
    }

    #[test]
    fn unverified_address_names_nobody() {
        let user = |token, user_info| kafka_user("user.claim=email", token, user_info);
        assert_eq!(user(r#"{"email":"a@b","email_verified":true}"#, "{}").as_deref(), Some("a@b"));
        assert_eq!(user(r#"{"email":"a@b","email_verified":false}"#, "{}"), None);
        assert_eq!(user(r#"{"email_verified":true}"#, r#"{"email":"a@b","email_verified":false}"#), None);
    }

    #[test]
    fn user_info_names_the_person_only_if_the_token_does_not() {
        let user = |token, user_info| kafka_user("user.claim=email", token, user_info);
        assert_eq!(user(r#"{"email":"a@b"}"#, r#"{"email":"c@d"}"#).as_deref(), Some("a@b"));
        assert_eq!(user(r#"{"email":""}"#, r#"{"email":"c@d"}"#).as_deref(), Some("c@d"));
        assert_eq!([user("{}", "{}"), user("{}", "down")], [None, None]);
    }

    #[test]
    fn tokens_of_applications_differ_from_those_of_people() {
        let is_application = |claims| is_application_token(&serde_json::from_str(claims).unwrap());
        for claims in [
            r#"{"client_id":"shop"}"#,
            r#"{"sub":"shop","client_id":"shop"}"#,
            r#"{"sub":"0oa1","cid":"0oa1"}"#,
            r#"{"sub":"shop@clients","azp":"shop","gty":"client-credentials"}"#,
            r#"{"sub":"7f3a","azp":"shop","clientHost":"192.0.2.1"}"#,
        ] {
            assert!(is_application(claims), "{claims}");
        }
        assert!(!is_application(r#"{"sub":"dana","client_id":"shop","cid":"shop","azp":"shop"}"#));
    }
}
