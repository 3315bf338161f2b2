//! The JDBC URLs of pgjdbc, Connector/J and MariaDB's driver.

use super::tls::SYSTEM;
use super::{Demands, Dialect, Endpoint, Identity, Names, SslMode, Store, Tls, is_host};
use ottla_connector::{Done, Fault, Properties};
use ottla_host::CollectTree;
use std::time::Duration;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const MISPLACED: &str = "has a login or a password in the wrong place. Begin the parameters with ? and separate them \
    with &, escape / ? and @ in a value with %, or use connection.password";

/// A database as `connection.url` and the other `connection.*` settings describe it.
#[derive(Clone)]
pub(crate) struct Url {
    pub(crate) dialect: Dialect,
    pub(crate) endpoint: Endpoint,
    /// The statements that begin each session of MySQL, or each transaction of PostgreSQL.
    pub(crate) setup: Vec<String>,
    /// The names and values of PostgreSQL's settings for each transaction.
    pub(super) settings: Vec<(String, String)>,
}

/// The parameters by their names in lower case.
struct Parameters(Properties);

const OTHER_DATABASE: &str = "must begin with jdbc:postgresql:, jdbc:mysql: or jdbc:mariadb: for the built-in connector. For another \
                              database, such as SQL Server or Oracle, put the Java connector with its JDBC driver into the worker's \
                              plugin.path, and set connector.runtime=java";

impl Url {
    /// No error repeats the URL, because it may hold a password.
    pub(crate) fn read(config: &Properties, application: &str) -> Done<Url> {
        let url = config.get("connection.url").map_or("", |url| url.trim());
        let (url, query) = url.split_once('?').unwrap_or((url, ""));
        let (dialect, rest) = match url.strip_prefix("jdbc:").and_then(|rest| rest.split_once(':')) {
            Some(("postgresql", rest)) => (Dialect::Postgres, rest),
            Some(("mysql" | "mariadb", rest)) => (Dialect::MySql, rest),
            _ => return Err(wrong(OTHER_DATABASE)),
        };
        let (authority, database) = match rest.strip_prefix("//") {
            Some(rest) => rest.split_once('/').unwrap_or((rest, "")),
            None if dialect == Dialect::Postgres => ("", rest),
            None => return Err(wrong("must have the form jdbc:mysql://host:port/database")),
        };
        if has_misplaced_password(authority, database, query) {
            return Err(wrong(MISPLACED));
        }
        let (login, address) = authority.rsplit_once('@').unwrap_or(("", authority));
        let parameters = Parameters::new(config, login, query);
        let (host, port) = host_and_port(address, dialect)?;
        let user = parameters.any(&["user", "username"]).ok_or_else(|| Fault::stuck("connection.user is missing"))?;
        let database =
            if database.is_empty() && dialect == Dialect::Postgres { user.clone() } else { decoded(database) };
        let endpoint = Endpoint {
            host,
            port,
            user,
            password: parameters.any(&["password"]).unwrap_or_default(),
            database,
            tls: parameters.tls(url.starts_with("jdbc:mariadb:"))?,
            demands: Demands::read("connection.url", |name| parameters.any(&[name]))?,
            connect_timeout: parameters.timeout(dialect),
            application: parameters.any(&["applicationname"]).unwrap_or_else(|| application.to_owned()),
            names: Names::JDBC,
        };
        Ok(Url { dialect, endpoint, setup: parameters.setup(dialect), settings: parameters.settings() })
    }
}

/// Returns whether a wrong separator has moved a password into a part that errors repeat, ours or the server's.
fn has_misplaced_password(authority: &str, database: &str, query: &str) -> bool {
    let names_password = |text: &str| ["password=", "pwd="].iter().any(|word| text.to_lowercase().contains(word));
    let is_in_parameter = |pair: &str| {
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        let is_free =
            ["options", "sessionvariables", "password"].iter().any(|free| name.to_lowercase().ends_with(free));
        name.contains('@') || (!is_free && names_password(value))
    };
    let has_login = database.contains('@') && database.contains([':', '/']);
    names_password(authority) || names_password(database) || has_login || query.split('&').any(is_in_parameter)
}

/// Splits PostgreSQL's `options` at spaces. A backslash takes the next character as it is.
fn words(options: &str) -> Vec<String> {
    let mut words = Vec::new();
    let mut word = String::new();
    let mut characters = options.chars();
    while let Some(character) = characters.next() {
        match character {
            '\\' => word.extend(characters.next()),
            space if space.is_ascii_whitespace() => words.push(std::mem::take(&mut word)),
            other => word.push(other),
        }
    }
    words.push(word);
    words
}

/// Splits MySQL's `sessionVariables` at each semicolon outside of quotes, which the drivers take for a comma.
fn variables(text: &str) -> impl Iterator<Item = &str> {
    let mut quote = None;
    let mut is_escaped = false;
    let is_separator = move |character| {
        match (std::mem::take(&mut is_escaped), quote, character) {
            (false, Some(_), '\\') => is_escaped = true,
            (false, None, '\'' | '"') => quote = Some(character),
            (false, Some(open), _) if open == character => quote = None,
            _ => {}
        }
        quote.is_none() && character == ';'
    };
    text.split(is_separator).filter(|part| !part.trim().is_empty())
}

fn wrong(why: &str) -> Fault {
    Fault::Stuck(format!("connection.url {why}"))
}

fn host_and_port(address: &str, dialect: Dialect) -> Done<(String, u16)> {
    if address.contains([',', '(']) {
        return Err(wrong("must name one host. Use a DNS name or a proxy that leads to the primary"));
    }
    let (host, port) = match address.rsplit_once(':').filter(|_| !address.ends_with(']')) {
        Some((host, port)) => (host, port.parse().map_err(|_| wrong("has a port that is no number up to 65535"))?),
        None => (address, if dialect == Dialect::Postgres { 5432 } else { 3306 }),
    };
    let host = if host.is_empty() { "localhost" } else { host.trim_matches(['[', ']']) };
    if is_host(host) { Ok((host.to_owned(), port)) } else { Err(wrong("has a host that is no name and no address")) }
}

/// Decodes as Java's `URLDecoder` does, but keeps a `%` that begins no escape.
fn decoded(text: &str) -> String {
    percent_encoding::percent_decode_str(&text.replace('+', " ")).decode_utf8_lossy().into_owned()
}

impl Parameters {
    /// The URL wins over the settings, as in the drivers of PostgreSQL and MariaDB.
    fn new(config: &Properties, login: &str, query: &str) -> Parameters {
        let settings =
            config.iter().filter_map(|(name, value)| Some((name.strip_prefix("connection.")?, value.clone())));
        let (user, password) = login.split_once(':').unwrap_or((login, ""));
        let pairs = query.split('&').map(|pair| pair.split_once('=').unwrap_or((pair, "true")));
        let of_url = [("user", user), ("password", password)].into_iter().chain(pairs);
        let all = settings.chain(of_url.map(|(name, value)| (name, decoded(value))));
        Parameters(
            all.filter(|(_, value)| !value.is_empty()).map(|(name, value)| (name.to_lowercase(), value)).collect_tree(),
        )
    }

    fn any(&self, names: &[&str]) -> Option<String> {
        names.iter().find_map(|name| self.0.get(*name).cloned())
    }

    fn flag(&self, name: &str) -> Option<bool> {
        self.0.get(name).map(|text| ["true", "yes", "1"].contains(&text.to_lowercase().as_str()))
    }

    fn timeout(&self, dialect: Dialect) -> Duration {
        let unit = if dialect == Dialect::Postgres { Duration::from_secs } else { Duration::from_millis };
        let given = self.any(&["connecttimeout"]).and_then(|text| text.parse::<u32>().ok());
        given.filter(|number| *number > 0).map_or(CONNECT_TIMEOUT, |number| unit(number.into()))
    }

    fn tls(&self, is_mariadb: bool) -> Done<Tls> {
        let store = |paths: &[&str], passwords: &[&str]| {
            let path = self.any(paths)?;
            Some(Store { path: path.strip_prefix("file:").unwrap_or(&path).into(), password: self.any(passwords) })
        };
        let trust = store(
            &["sslrootcert", "trustcertificatekeystoreurl", "truststore", "serversslcert"],
            &["trustcertificatekeystorepassword", "truststorepassword"],
        );
        let trusts_system = self.any(&["sslfactory"]).is_some_and(|class| class.ends_with("DefaultJavaSSLFactory"));
        let trust = trust.or_else(|| trusts_system.then(|| Store { path: SYSTEM.into(), password: None }));
        let keys = store(
            &["clientcertificatekeystoreurl", "keystore"],
            &["clientcertificatekeystorepassword", "keystorepassword"],
        );
        let files = self.any(&["sslkey"]).map(|key| Identity::Files {
            certificate: self.any(&["sslcert"]).unwrap_or_else(|| key.clone()).into(),
            key: key.into(),
            password: self.any(&["sslpassword"]),
        });
        let mode = match self.ssl_mode(is_mariadb)? {
            SslMode::VerifyFull if is_mariadb && self.flag("disablesslhostnameverification") == Some(true) => {
                SslMode::VerifyCa
            }
            mode => mode,
        };
        let requires_binding = self.any(&["channelbinding"]).is_some_and(|level| level.eq_ignore_ascii_case("require"));
        Ok(Tls { mode, trust, identity: files.or(keys.map(Identity::Store)), requires_binding })
    }

    fn ssl_mode(&self, is_mariadb: bool) -> Done<SslMode> {
        if let Some(name) = self.any(&["sslmode"]) {
            return SslMode::named(&name).ok_or_else(|| {
                wrong("has an unknown sslmode. Use disable, allow, prefer, require, verify-ca or verify-full")
            });
        }
        let is_set = |name| self.flag(name) == Some(true);
        let checks_nothing = is_set("trustservercertificate")
            || self.any(&["sslfactory"]).is_some_and(|class| class.ends_with("NonValidatingFactory"));
        Ok(if is_set("ssl") || (is_mariadb && is_set("usessl")) {
            if checks_nothing { SslMode::Require } else { SslMode::VerifyFull }
        } else if self.flag("usessl") == Some(false) {
            SslMode::Disable
        } else if is_set("verifyservercertificate") {
            SslMode::VerifyCa
        } else if is_set("requiressl") {
            SslMode::Require
        } else {
            SslMode::Prefer
        })
    }

    fn setup(&self, dialect: Dialect) -> Vec<String> {
        if dialect == Dialect::MySql {
            // Connector/J also makes the session strict, so that no value is cut off silently.
            // The key 0 and the zero timestamp are values of a source like any other.
            let strict = "autocommit = 1, sql_mode = CONCAT_WS(',', NULLIF(REPLACE(@@sql_mode, 'NO_ZERO_DATE', 'STRICT_TRANS_TABLES'), ''), \
                'STRICT_TRANS_TABLES', 'NO_AUTO_VALUE_ON_ZERO')";
            let given = self.any(&["sessionvariables"]).unwrap_or_default();
            let all = [strict].into_iter().chain(variables(&given));
            return all.map(|variables| format!("SET {variables}")).collect();
        }
        // A default for new transactions comes too late for the transaction that sets it.
        let own = |(name, value): (String, String)| {
            let property = name.strip_prefix("default_transaction_")?;
            let is_known = ["isolation", "read_only", "deferrable"].contains(&property);
            is_known.then(|| format!("SET LOCAL transaction_{property} = {}", dialect.literal(&value)))
        };
        self.settings().into_iter().filter_map(own).collect()
    }

    /// Returns the settings in `options`, which are `-c name=value` or `--name=value`, and that of `currentSchema`.
    fn settings(&self) -> Vec<(String, String)> {
        let words = words(&self.any(&["options"]).unwrap_or_default());
        let setting = |(name, value): (&str, &str)| {
            (name.trim_start_matches("-c").trim_start_matches('-').replace('-', "_").to_lowercase(), value.to_owned())
        };
        let schema = self.any(&["currentschema"]).map(|schema| ("search_path".to_owned(), schema));
        words.iter().filter_map(|word| word.split_once('=')).map(setting).chain(schema).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(url: &str) -> Done<Url> {
        let config = [("connection.url", url), ("connection.user", "u"), ("connection.password", "p")];
        Url::read(&config.map(|(name, value)| (name.to_owned(), value.to_owned())).into(), "test")
    }

    #[test]
    fn urls_of_the_three_drivers_are_read() {
        for (url, expected) in [
            ("jdbc:postgresql://db/shop", "u:p@db:5432/shop Prefer"),
            ("jdbc:postgresql:shop?ssl=true", "u:p@localhost:5432/shop VerifyFull"),
            ("jdbc:postgresql://[::1]:6/?user=a&password=b%26%c&sslmode=verify-ca", "a:b&%c@::1:6/a VerifyCa"),
            ("jdbc:mysql://a:b@db/shop?useSSL=false", "a:b@db:3306/shop Disable"),
            ("jdbc:mysql://db:1?sslMode=VERIFY_IDENTITY", "u:p@db:1/ VerifyFull"),
            ("jdbc:mariadb://db/shop?useSsl=true&trustServerCertificate", "u:p@db:3306/shop Require"),
            ("jdbc:mariadb://db/shop?sslMode=true&disableSslHostnameVerification", "u:p@db:3306/shop VerifyCa"),
            ("jdbc:postgresql://db:1/a@b?user=c@d&password=pwd=/@", "c@d:pwd=/@@db:1/a@b Prefer"),
        ] {
            let at = read(url).unwrap().endpoint;
            assert_eq!(format!("{}:{}@{at}/{} {:?}", at.user, at.password, at.database, at.tls.mode), expected);
        }
    }

    #[test]
    fn options_are_split_as_the_server_splits_them() {
        let url = read(r"jdbc:postgresql:shop?options=-c search_path=a,\ b --lock-timeout=1s -cjit=off").unwrap();
        let settings: Vec<String> = url.settings.iter().map(|(name, value)| format!("{name}={value}")).collect();
        assert_eq!(settings, ["search_path=a, b", "lock_timeout=1s", "jit=off"]);
    }

    #[test]
    fn semicolon_outside_of_quotes_separates_session_variables() {
        let url = read(r"jdbc:mysql://db?sessionVariables=a=0;b='x\';y',c=1;").unwrap();
        assert_eq!(url.setup[1..], ["SET a=0", r"SET b='x\';y',c=1"]);
    }

    #[test]
    fn password_behind_a_wrong_separator_reaches_no_server_and_no_error() {
        for rest in [
            "//db/shop;password=secret",
            "//db/shop&Password=secret",
            "//db;password=secret",
            "//db/shop?user=a;password=secret",
            "//db/shop?sslmode=require?password=secret",
            "//db/shop?sslrootcert=/a,password=secret",
            "//a:1/secret@db/shop",
            "//a:1?secret@db/shop",
            "a:secret@db/shop",
        ] {
            let text = read(&format!("jdbc:postgresql:{rest}")).err().unwrap().to_string();
            assert!(text.starts_with("connection.url ") && !text.contains("secret"), "{text}");
        }
    }

    #[test]
    fn url_in_place_of_a_host_is_not_shown() {
        let endpoint = Endpoint { host: "mysql://a:secret@db".into(), ..read("jdbc:mysql://db").unwrap().endpoint };
        assert_eq!(endpoint.to_string(), "[no host name]:3306");
    }

    #[test]
    fn wrong_url_is_named_without_its_password() {
        for url in
            ["jdbc:oracle:thin:@db", "jdbc:mysql://a,b/shop", "jdbc:mysql://db:x/shop", "jdbc:mysql:loadbalance://db"]
        {
            let text = read(&format!("{url}?password=secret")).err().unwrap().to_string();
            assert!(text.starts_with("connection.url ") && !text.contains("secret"), "{text}");
        }
    }
}
