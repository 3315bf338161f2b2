//! The login of the brokers at the schema registry and at Connect, for settings that ask for it with `SASL_INHERIT`.

use crate::connection::Properties;
use crate::output;
use ottla_net::http::Origin;
use ottla_wire::sasl::jaas::LoginModule;

const INHERIT: &str = "SASL_INHERIT";

/// The names of the settings for one of these servers.
pub(crate) struct ServerSettings {
    /// Begins `url` and `ssl.*`.
    prefix: &'static str,
    source: &'static str,
    login: &'static str,
}

pub(crate) const OF_REGISTRY: ServerSettings = ServerSettings {
    prefix: "schema.registry.",
    source: "basic.auth.credentials.source",
    login: "basic.auth.user.info",
};
pub(crate) const OF_CONNECT: ServerSettings = ServerSettings {
    prefix: "connect.",
    source: "connect.basic.auth.credentials.source",
    login: "connect.basic.auth.user.info",
};

impl ServerSettings {
    /// Sets the URLs of the command line. They inherit the login only if the settings name their hosts already, as those of
    /// this server or of Connect.
    pub(crate) fn redirect(&self, settings: &mut Properties, urls: &str) {
        let named = [self, &OF_CONNECT].into_iter().filter_map(|server| settings.get(&server.url()));
        let hosts: Vec<String> = named.flat_map(|urls| urls.split(',')).filter_map(https_host).collect();
        let is_named = |url| https_host(url).is_some_and(|host| hosts.contains(&host));
        if self.inherits(settings) && !urls.split(',').all(is_named) {
            settings.remove(self.source);
            self.note_withheld(settings);
        }
        settings.insert(self.url(), urls.to_owned());
    }

    /// Returns the settings with the brokers' user, password and trust store, as far as the server has none of its own.
    pub(crate) fn resolved(&self, given: &Properties) -> Properties {
        let mut settings = given.clone();
        if !self.inherits(given) {
            return settings;
        }
        settings.remove(self.source);
        // Unlike SCRAM, HTTP sends the password itself.
        if !given.get(&self.url()).is_some_and(|urls| urls.split(',').all(|url| https_host(url).is_some())) {
            self.note_withheld(given);
            return settings;
        }
        if let Some(login) = sasl_login(given).filter(|_| !self.has_own_login(given)) {
            settings.insert(self.login.to_owned(), login);
        }
        let is_trust = |name: &str| name.starts_with("ssl.truststore.") || name.starts_with("ssl.ca.");
        if !given.keys().filter_map(|name| name.strip_prefix(self.prefix)).any(is_trust) {
            let trust = given.iter().filter(|(name, _)| is_trust(name));
            settings.extend(trust.map(|(name, value)| (format!("{}{name}", self.prefix), value.clone())));
        }
        settings
    }

    fn url(&self) -> String {
        format!("{}url", self.prefix)
    }

    fn inherits(&self, settings: &Properties) -> bool {
        settings.get(self.source).is_some_and(|source| source.trim() == INHERIT)
    }

    fn has_own_login(&self, settings: &Properties) -> bool {
        let is_login = |name: &&String| name.ends_with("auth.user.info") || name.ends_with("auth.token");
        settings
            .keys()
            .filter(is_login)
            .any(|name| name.starts_with(OF_CONNECT.prefix) == (self.prefix == OF_CONNECT.prefix))
    }

    fn note_withheld(&self, settings: &Properties) {
        if !self.has_own_login(settings) {
            output::note(format_args!(
                "The brokers' login is not sent: it goes only to an https:// server that the file names in {}.",
                self.url()
            ));
        }
    }
}

/// Returns None also for a URL that has a login of its own.
fn https_host(url: &str) -> Option<String> {
    let authority = url.trim().strip_prefix("https://")?.split('/').next().filter(|_| !url.contains('@'))?;
    let origin =
        [authority, &format!("{authority}:443")].into_iter().find_map(|it| Origin::parse(&format!("https://{it}")))?;
    Some(origin.host.to_ascii_lowercase())
}

fn sasl_login(settings: &Properties) -> Option<String> {
    let module = settings.get("sasl.jaas.config").and_then(|text| LoginModule::parse(text).ok());
    let part = |name: &str| match &module {
        Some(module) => module.option(name),
        None => settings.get(&format!("sasl.{name}")).map(String::as_str),
    };
    Some(format!("{}:{}", part("username")?, part("password")?))
}

#[cfg(test)]
mod tests {
    use super::OF_REGISTRY;

    fn login(more: &str, urls: &str) -> Option<String> {
        let file = format!("sasl.username=ann\nsasl.password=secret\nconnect.url=https://one:8083,https://two\n{more}");
        let mut settings = ottla_host::properties::parse(&file).unwrap();
        OF_REGISTRY.redirect(&mut settings, urls);
        OF_REGISTRY.resolved(&settings).remove("basic.auth.user.info")
    }

    #[test]
    fn login_goes_only_on_request_and_by_https_to_hosts_of_the_file() {
        let asks = "basic.auth.credentials.source=SASL_INHERIT";
        assert_eq!(login(asks, "https://ONE:8081,https://two:8081/contexts/hr").unwrap(), "ann:secret");
        assert_eq!(login(&format!("{asks}\nbasic.auth.user.info=bob:own"), "https://one:8081").unwrap(), "bob:own");
        assert_eq!(login("", "https://one:8081"), None);
        for urls in ["http://one:8081", "https://three:8081", "https://one:8081,https://three", "https://one:1/@three"]
        {
            assert_eq!(login(asks, urls), None, "{urls}");
        }
    }
}
