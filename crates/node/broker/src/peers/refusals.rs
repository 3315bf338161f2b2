//! The warning of a node that another node has refused for lack of a right.

use ottla_host::Monotonic;
use ottla_wire::ids::BrokerId;
use ottla_wire::sasl::jaas::LoginModule;
use parking_lot::Mutex;
use std::time::Duration;

/// Time between two warnings about one listener.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);
const ANONYMOUS: &str = "User:ANONYMOUS";

/// The refusals that this node gets on one listener.
pub(crate) struct PeerRefusals {
    /// No response names the principal, so it is derived from this node's own login.
    principal: String,
    /// Lock order: a leaf.
    warned_at: Mutex<Option<Monotonic>>,
}

impl PeerRefusals {
    /// `setting` returns the client settings of this node's connections to the listener.
    pub(super) fn new(setting: &dyn Fn(&str) -> Option<String>) -> PeerRefusals {
        PeerRefusals { principal: principal(setting), warned_at: Mutex::default() }
    }

    /// Returns what the operator does about a refusal.
    pub(crate) fn remedy(&self) -> String {
        let caveat = if self.principal == ANONYMOUS {
            "That also frees every client without a login from the ACLs, so better give the nodes a login"
        } else {
            "A refusing node logs the principal too"
        };
        format!("add {} to super.users of all nodes. {caveat}", self.principal)
    }

    /// Logs that `peer` has denied a request, unless a recent warning has the same remedy.
    pub(crate) fn warn(&self, now: Monotonic, peer: BrokerId, request: &str) {
        let mut warned_at = self.warned_at.lock();
        if warned_at.is_none_or(|at| now.since(at) >= WARNING_INTERVAL) {
            *warned_at = Some(now);
            tracing::warn!("node {peer} does not authorize {request} for this node: {}", self.remedy());
        }
    }
}

/// Returns the principal of a login, or describes it if the rules of the other node derive it.
fn principal(setting: &dyn Fn(&str) -> Option<String>) -> String {
    let protocol = setting("security.protocol").unwrap_or_default();
    if protocol == "SSL" && setting("ssl.client.auth").is_none_or(|demand| demand.trim() != "none") {
        return "the principal of this node's certificate (User:SUBJECT, after ssl.principal.mapping.rules)".to_owned();
    }
    if !protocol.starts_with("SASL") {
        return ANONYMOUS.to_owned();
    }
    let module = setting("sasl.jaas.config").and_then(|text| LoginModule::parse(&text).ok());
    let option = |name| module.as_ref().and_then(|module| module.option(name));
    match (option("username"), option("principal")) {
        (Some(user), _) => format!("User:{user}"),
        (None, Some(name)) => format!("the principal of {name} (after sasl.kerberos.principal.to.local.rules)"),
        (None, None) => "the principal of this node's SASL login".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::PeerRefusals;

    fn remedy(settings: &[(&str, &str)]) -> String {
        let find = |name: &str| settings.iter().find(|(key, _)| *key == name).map(|(_, value)| (*value).to_owned());
        PeerRefusals::new(&find).remedy()
    }

    #[test]
    fn remedy_names_the_principal_of_the_login_and_no_password() {
        let protocol = |name| ("security.protocol", name);
        assert!(remedy(&[protocol("PLAINTEXT")]).starts_with("add User:ANONYMOUS to super.users"));
        assert!(remedy(&[protocol("SSL"), ("ssl.client.auth", "none")]).contains("User:ANONYMOUS"));
        assert!(remedy(&[protocol("SSL"), ("ssl.client.auth", "required")]).contains("certificate"));
        let login = ("sasl.jaas.config", r#"a.PlainLoginModule required username="node" password="secret";"#);
        let text = remedy(&[protocol("SASL_SSL"), login]);
        assert!(text.starts_with("add User:node to super.users") && !text.contains("secret"), "{text}");
    }
}
