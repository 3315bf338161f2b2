//! Which addresses demand a login.

use super::brokers::Entry;
use ottla_host::net::is_loopback;
use ottla_net::http::Origin;

/// What a listener demands of its visitors.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LoginRequirement {
    /// Nothing, because all who reach it can reach the brokers without a login too.
    Nothing,
    /// A login.
    Login,
}

/// The rule for addresses. `can_check` is whether people can be checked without the brokers' SASL.
pub(super) fn requirement(listener: &Origin, entry: Entry, can_check: bool) -> Result<LoginRequirement, String> {
    match entry {
        Entry::Sasl => Ok(LoginRequirement::Login),
        Entry::Open if is_loopback(&listener.host) => Ok(LoginRequirement::Nothing),
        Entry::Open if can_check => Ok(LoginRequirement::Login),
        Entry::Open => Err(format!(
            "{listener} can be reached from other machines, so it demands a login, but there is no way to log in. Do one of \
             these: listen on {}://localhost:{}; give the brokers a SASL listener; name an identity provider in \
             ottla.console.oidc.issuer; or, inside a broker, first create a user with `ottla configs --alter --entity-type \
             users --entity-name NAME --add-config 'SCRAM-SHA-512=[password=…]'`",
            listener.scheme(),
            listener.port
        )),
        Entry::Certificates => Err(format!(
            "{listener} demands a login, but the brokers know clients only by their certificates. Give the brokers a \
             SASL_SSL listener with SCRAM-SHA-512. Outside of a broker, name it in \
             ottla.console.login.client.bootstrap.servers and ottla.console.login.client.security.protocol"
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rule(url: &str, entry: Entry, can_check: bool) -> Result<LoginRequirement, String> {
        requirement(&Origin::parse(url).unwrap(), entry, can_check)
    }

    #[test]
    fn only_loopback_of_an_open_cluster_needs_no_login() {
        for url in ["http://localhost:1", "https://127.0.0.1:1", "http://127.9.9.9:1", "http://[::1]:1"] {
            assert_eq!(rule(url, Entry::Open, false), Ok(LoginRequirement::Nothing), "{url}");
            assert_eq!(rule(url, Entry::Sasl, false), Ok(LoginRequirement::Login), "{url}");
            assert!(rule(url, Entry::Certificates, true).unwrap_err().contains("SASL_SSL listener"));
        }
        for url in
            ["http://:1", "http://0.0.0.0:1", "http://[::]:1", "https://192.0.2.1:1", "http://localhost.example:1"]
        {
            assert_eq!(rule(url, Entry::Open, true), Ok(LoginRequirement::Login), "{url}");
            assert_eq!(rule(url, Entry::Sasl, false), Ok(LoginRequirement::Login), "{url}");
            assert!(rule(url, Entry::Open, false).unwrap_err().contains("ottla.console.oidc.issuer"), "{url}");
        }
    }
}
