//! A cluster in one line: `kafkas://user:password@a:9092,b:9092/?client.id=x`, where `kafkas` is TLS.

use super::settings::Given;

/// Why a URL cannot be used.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum UrlError {
    /// It begins with something else.
    #[error("a URL of a cluster begins with kafka:// or, for TLS, kafkas://")]
    Scheme,
    /// There is no broker in it.
    #[error("a URL of a cluster names its brokers: kafka://host:9092,host:9092")]
    NoBroker,
    /// A user without password.
    #[error("a user in a URL has a password: kafkas://user:password@host:9092")]
    NoPassword,
    /// A part behind `?` that is no setting.
    #[error("{0:?} in a URL is not of the form setting=value")]
    NoPair(String),
    /// A `%` without two hexadecimal digits behind it, or bytes that are no text.
    #[error("a % in a URL is followed by two hexadecimal digits of UTF-8 text; write %25 for the sign itself")]
    Escape,
}

/// Reads a URL as settings.
pub(super) fn parse(url: &str) -> Result<Given, UrlError> {
    let (is_tls, rest) = match url.trim().split_once("://") {
        Some(("kafka", rest)) => (false, rest),
        Some(("kafkas", rest)) => (true, rest),
        Some(_) | None => return Err(UrlError::Scheme),
    };
    let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
    let place = rest.split_once('/').map_or(rest, |(place, _)| place);
    // A password may contain a raw @, a host cannot.
    let (user, brokers) = place.rsplit_once('@').map_or((None, place), |(user, brokers)| (Some(user), brokers));
    if brokers.is_empty() {
        return Err(UrlError::NoBroker);
    }
    let mut given = Given::default();
    given.set("bootstrap.servers", brokers);
    let protocol = match (is_tls, user.is_some()) {
        (false, false) => "PLAINTEXT",
        (true, false) => "SSL",
        (false, true) => "SASL_PLAINTEXT",
        (true, true) => "SASL_SSL",
    };
    given.set("security.protocol", protocol);
    if let Some(user) = user {
        let (name, password) = user.split_once(':').ok_or(UrlError::NoPassword)?;
        given.set("sasl.username", unescape(name)?);
        given.set("sasl.password", unescape(password)?);
    }
    for pair in query.split('&').filter(|pair| !pair.is_empty()) {
        let (name, value) = pair.split_once('=').ok_or_else(|| UrlError::NoPair(pair.to_owned()))?;
        given.set(&unescape(name)?, unescape(value)?);
    }
    Ok(given)
}

/// Replaces `%41` by the byte that it stands for.
fn unescape(text: &str) -> Result<String, UrlError> {
    ottla_net::http::unescape(text).and_then(|bytes| String::from_utf8(bytes).ok()).ok_or(UrlError::Escape)
}

#[cfg(test)]
mod tests {
    use super::{Given, UrlError, parse};

    fn given(pairs: &[(&str, &str)]) -> Given {
        let mut given = Given::default();
        pairs.iter().for_each(|(name, value)| given.set(name, value));
        given
    }

    #[test]
    fn url_names_brokers_user_and_settings() {
        let plain = given(&[("bootstrap.servers", "a:9092,b:9092"), ("security.protocol", "PLAINTEXT")]);
        assert_eq!(parse("kafka://a:9092,b:9092"), Ok(plain.clone()));
        assert_eq!(parse("kafka://a:9092,b:9092/"), Ok(plain));
        let secured = [
            ("bootstrap.servers", "a:9092"),
            ("security.protocol", "SASL_SSL"),
            ("sasl.username", "me"),
            ("sasl.password", "p@/s"),
            ("client.id", "x y"),
        ];
        assert_eq!(parse("kafkas://me:p%40%2Fs@a:9092/?client.id=x%20y"), Ok(given(&secured)));
    }

    #[test]
    fn url_that_cannot_be_read_names_the_right_form() {
        for (url, error) in [
            ("localhost:9092", UrlError::Scheme),
            ("http://a", UrlError::Scheme),
            ("kafka://", UrlError::NoBroker),
            ("kafka://me@a", UrlError::NoPassword),
            ("kafka://a/?acks", UrlError::NoPair("acks".to_owned())),
            ("kafka://a/?acks=%4", UrlError::Escape),
            ("kafka://a/?acks=%ff", UrlError::Escape),
        ] {
            assert_eq!(parse(url), Err(error), "{url}");
        }
    }
}
