//! The settings of logins and sessions.

use ottla_host::setting::{Kind, Setting, Valid};
use std::time::Duration;

pub(crate) const ISSUER: &str = "ottla.console.oidc.issuer";
/// Begins the client settings by which users reach the brokers.
pub(super) const CLIENT_PREFIX: &str = "ottla.console.login.client.";
/// Begins the settings by which the provider's certificate is trusted.
pub(super) const PROVIDER_TLS_PREFIX: &str = "ottla.console.oidc.ssl.";

ottla_host::settings! {
    /// The checked settings.
    pub struct LoginOptions {
        pub(super) editors: Vec<String> = Setting::new("ottla.console.editors", Kind::List, "").doc(
            "Users who may make changes after logging in, `Group:NAME` for a group at the identity provider, or `*` for all. With names, loopback demands a login too. If empty, ACLs decide on a cluster with SASL, and no user may make changes on a cluster without SASL."),
        pub(super) mechanisms: Vec<String> =
            Setting::new("ottla.console.login.mechanisms", Kind::List, "SCRAM-SHA-512,SCRAM-SHA-256,PLAIN")
                .valid(Valid::Several(&["SCRAM-SHA-512", "SCRAM-SHA-256", "PLAIN"]))
                .doc("The SASL mechanisms with which a password is tried at the brokers. Those for which the user has SCRAM credentials come first, and then PLAIN. If the server may not describe the cluster, they are tried in this order."),
        pub(super) has_password_form: bool = Setting::new("ottla.console.login.form", Kind::Boolean, "true")
            .doc("Whether the login page takes a name and a password. With `false`, people log in at the identity provider."),
        pub(super) check_interval: Duration = Setting::new("ottla.console.login.check.interval.ms", Kind::Long, "60000")
            .valid(Valid::AtLeast(0))
            .doc("Time after which a password or token that is in use is checked again."),
        /// The time after which an unused session ends.
        pub session_idle: Duration = Setting::new("ottla.console.session.idle.ms", Kind::Long, "1800000")
            .valid(Valid::AtLeast(1))
            .doc("A session ends if it is not used for this time. Automatic page refreshes do not count as use."),
        /// The time after which every session ends.
        pub session_max: Duration = Setting::new("ottla.console.session.max.ms", Kind::Long, "43200000")
            .valid(Valid::AtLeast(1))
            .doc("Maximum lifetime of a session."),
        pub(super) issuer: String = Setting::new(ISSUER, Kind::String, "")
            .doc("URL of an OpenID Connect provider, as its tokens name it in `iss`. With it, loopback demands a login too."),
        pub(super) client_id: String = Setting::new("ottla.console.oidc.client.id", Kind::String, "")
            .doc("Client id under which the console is registered at the OpenID Connect provider."),
        pub(super) client_secret: Option<String> = Setting::new("ottla.console.oidc.client.secret", Kind::Password, "")
            .null()
            .doc("Client secret at the OpenID Connect provider. Leave it unset for a public client."),
        pub(super) scopes: Vec<String> = Setting::new("ottla.console.oidc.scopes", Kind::List, "openid,profile,email")
            .doc("Scopes that the console requests from the OpenID Connect provider."),
        pub(super) user_claim: String = Setting::new("ottla.console.oidc.user.claim", Kind::String, "sub")
            .valid(Valid::NotEmpty)
            .doc("The claim that names the person and the Kafka user. Choose one that people cannot change themselves."),
        pub(super) groups_claim: String = Setting::new("ottla.console.oidc.groups.claim", Kind::String, "groups")
            .doc("The claim that lists a person's groups, such as `roles` or `realm_access.roles`. It is looked for in the ID token, the access token and UserInfo."),
        pub(super) reads_user_info: bool = Setting::new("ottla.console.oidc.userinfo.enable", Kind::Boolean, "true")
            .doc("Whether a name or groups that the tokens lack are read from the provider's UserInfo. With `false`, a token without the claim for groups has no groups."),
        pub(super) group_users: Vec<String> = Setting::new("ottla.console.oidc.group.users", Kind::List, "").doc(
            "Pairs `group:user`. The first pair with a group of the person names the Kafka user, and people without such a \
             group are refused."),
        pub(super) audiences: Vec<String> = Setting::new("ottla.console.oidc.audiences", Kind::List, "")
            .doc("Accepted audiences of Bearer tokens. Defaults to `ottla.console.oidc.client.id`."),
    }
}

impl LoginOptions {
    /// Returns whether the settings say who may get in or make changes.
    pub(super) fn restricts(&self) -> bool {
        !self.issuer.is_empty() || !(self.editors.is_empty() || self.editors.iter().any(|editor| editor == "*"))
    }
}

/// Returns whether a name is that of a client or TLS setting behind one of our prefixes. Those have no row here.
pub fn is_free_setting(name: &str) -> bool {
    name.starts_with(CLIENT_PREFIX) || name.starts_with(PROVIDER_TLS_PREFIX)
}
