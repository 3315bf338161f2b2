//! The settings of who may call: logins, and the web pages that CORS admits.

use super::RegistryError;
use crate::rest::RestError;
use ottla_host::Host;
use ottla_host::setting::{Kind, Setting, Valid};
use ottla_net::http::{Head, Method, header};
use ottla_web::{ALLOWED_HOSTS, Access, Credentials, KAFKA_LOGINS, NODE_SECRET, Origins, Passwords, Sites};
use std::collections::BTreeMap;

ottla_host::settings! { #[derive(Clone)] pub(super) struct AccessSettings {
    method: String = Setting::new("authentication.method", Kind::String, "NONE").valid(Valid::OneOf(&["NONE", "BASIC"])).doc("`BASIC` requires a login from the password file of `authentication.realm`; `NONE` does not."),
    realm: String = Setting::new("authentication.realm", Kind::String, "").doc("Section of the JAAS file that names the password file."),
    roles: Vec<String> = Setting::new("authentication.roles", Kind::List, "*").doc("Roles that are admitted; `*` admits every user."),
    open_paths: Vec<String> = Setting::new("authentication.skip.paths", Kind::List, "").doc("Paths without authentication, such as `/` or `/schemas/*`."),
    has_kafka_logins: bool = KAFKA_LOGINS,
    pub(super) has_audit_topic: bool = ottla_web::audit::AUDIT_TOPIC,
    _secret: String = NODE_SECRET,
    hosts: Vec<String> = ALLOWED_HOSTS,
    origins: Vec<String> = Setting::new("access.control.allow.origin", Kind::List, "").doc("Origins that may make cross-origin requests, or `*`."),
    methods: String = Setting::new("access.control.allow.methods", Kind::String, "GET,POST,HEAD").doc("HTTP methods that are allowed in cross-origin requests."),
    headers: String = Setting::new("access.control.allow.headers", Kind::String, "X-Requested-With,Content-Type,Accept,Origin")
        .doc("HTTP headers that are allowed in cross-origin requests."),
    ;
    Setting::new("csrf.prevention.enable", Kind::Boolean, "false").refused("there are no CSRF tokens; remove the setting"),
} }

/// Bodies that a web page of any origin can send without a preflight request.
const FORM_TYPES: [&str; 3] = ["application/x-www-form-urlencoded", "multipart/form-data", "text/plain"];

impl AccessSettings {
    /// Returns the logins. `client` has the settings of the node's Kafka client, and `given` all of its own.
    pub(super) fn credentials(
        &self,
        host: &Host,
        client: &BTreeMap<String, String>,
        given: &BTreeMap<String, String>,
    ) -> Result<Credentials, RegistryError> {
        let credentials = match (self.method == "BASIC", self.has_kafka_logins) {
            (false, false) => Credentials::none(given),
            (false, true) => Credentials::kafka(host, client, given),
            (true, false) => Passwords::open(&*host.disk, "SCHEMA_REGISTRY_OPTS", &self.realm)
                .map(|passwords| Credentials::File { passwords, roles: self.roles.clone() })
                .map_err(|error| format!("authentication.realm={}: {error}", self.realm)),
            (true, true) => Err(format!("authentication.method=BASIC needs {}=false", KAFKA_LOGINS.name)),
        };
        credentials.map_err(RegistryError::Setting)
    }

    /// Returns the checks of a node that is also known by `names`.
    pub(super) fn access(&self, credentials: Credentials, names: impl Iterator<Item = String>) -> Access {
        let sites = Sites {
            origins: Origins::Listed(self.origins.clone()),
            methods: self.methods.clone(),
            headers: self.headers.clone(),
            hosts: self.hosts.iter().cloned().chain(names).collect(),
            hosts_setting: "ottla.allowed.hosts (inside a broker: schema.registry.ottla.allowed.hosts)",
        };
        let realm = if self.has_kafka_logins { "Kafka" } else { &self.realm };
        Access { sites, credentials, realm: realm.to_owned() }
    }

    /// Checks all that the head of a request shows.
    pub(super) async fn admit(&self, access: &Access, head: &mut Head) -> Result<(), RestError> {
        let path = head.uri.path();
        let covers = |open: &String| open.strip_suffix('*').map_or(open == path, |start| path.starts_with(start));
        // OPTIONS reaches no route.
        if head.method == Method::OPTIONS || self.open_paths.iter().any(covers) {
            access.admit_anybody(head)?;
        } else {
            access.admit(head).await?;
        }
        let kind = head.headers.get(header::CONTENT_TYPE).and_then(|kind| kind.to_str().ok()).unwrap_or_default();
        let has_body = head.method == Method::POST || head.method == Method::PUT;
        if has_body && FORM_TYPES.iter().any(|form| kind.to_ascii_lowercase().starts_with(form)) {
            return Err(RestError::MediaType);
        }
        Ok(())
    }
}
