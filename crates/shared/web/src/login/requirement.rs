//! Which addresses demand a login.

use super::brokers::Entry;
use super::settings::LoginOptions;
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
pub(super) fn requirement(
    listener: &Origin,
    entry: Entry,
    options: &LoginOptions,
    can_check: bool,
) -> Result<LoginRequirement, String> {
    // A reverse proxy connects over loopback, so a configured restriction holds there too.
    let cause = if options.restricts() { "has ottla.console.editors" } else { "can be reached from other machines" };
    match entry {
        Entry::Sasl => Ok(LoginRequirement::Login),
        Entry::Open if is_loopback(&listener.host) && !options.restricts() => Ok(LoginRequirement::Nothing),
        Entry::Open if can_check => Ok(LoginRequirement::Login),
        Entry::Open => Err(format!(
            "{listener} {cause}, so it demands a login, but there is no way to log in. Do one of \
             these: listen on {}://localhost:{} without editors; give the brokers a SASL listener; name an identity provider in \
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
    use ottla_host::setting::Settings;

    fn rule(url: &str, entry: Entry, can_check: bool) -> Result<LoginRequirement, String> {
        requirement(&Origin::parse(url).unwrap(), entry, &LoginOptions::read(&[].into()).unwrap(), can_check)
    }

    #[test]
    fn identity_provider_or_named_editors_demand_a_login_on_loopback() {
        let with = |name: &str, value: &str, can_check| {
            let options = LoginOptions::read(&[(format!("ottla.console.{name}"), value.to_owned())].into()).unwrap();
            requirement(&Origin::parse("http://localhost:1").unwrap(), Entry::Open, &options, can_check)
        };
        assert_eq!(with("oidc.issuer", "https://id.example", true), Ok(LoginRequirement::Login));
        assert_eq!(with("editors", "dana", true), Ok(LoginRequirement::Login));
        assert!(with("editors", "dana", false).unwrap_err().contains("ottla.console.editors"));
        assert_eq!(with("editors", "*", true), Ok(LoginRequirement::Nothing));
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
