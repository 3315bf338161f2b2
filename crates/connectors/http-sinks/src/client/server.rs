//! The URLs of settings.

use hyper::http::uri::{Authority, PathAndQuery};
use ottla_connector::{Done, Fault};
use std::fmt;

/// Scheme, host and port. Messages show only this part of a URL, because the path of a webhook is its secret.
#[derive(Clone)]
pub(crate) struct Server {
    pub(crate) is_encrypted: bool,
    pub(super) authority: Authority,
}

pub(crate) struct Url {
    pub(crate) server: Server,
    /// Path and query as they are written. It begins with a slash.
    pub(crate) target: String,
}

impl Url {
    /// Checks the server, but not the target, which may have placeholders.
    pub(crate) fn split(setting: &str, url: &str) -> Done<Url> {
        let wrong = |why: &str| Fault::Stuck(format!("{setting} {why}"));
        let (is_encrypted, rest) = match url.split_once("://") {
            Some((scheme, rest)) if scheme.eq_ignore_ascii_case("https") => (true, rest),
            Some((scheme, rest)) if scheme.eq_ignore_ascii_case("http") => (false, rest),
            Some(_) | None => return Err(wrong("must begin with http:// or https://")),
        };
        let rest = rest.split('#').next().unwrap_or_default();
        let (authority, target) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
        if authority.contains('@') {
            return Err(wrong("must not have a user or a password; move them to the settings for the login"));
        }
        if authority.contains("${") {
            return Err(wrong("must not have a placeholder in its host, because records would choose the server"));
        }
        let is_whole = |it: &Authority| !it.host().is_empty() && (it.port_u16().is_some() || it.host() == authority);
        let authority = authority.parse().ok().filter(is_whole).ok_or_else(|| wrong("has no valid host and port"))?;
        let target = if target.starts_with('/') { target.to_owned() } else { format!("/{target}") };
        Ok(Url { server: Server { is_encrypted, authority }, target })
    }

    pub(crate) fn parse(setting: &str, url: &str) -> Done<Url> {
        let url = Url::split(setting, url)?;
        Url::check_target(setting, &url.target)?;
        Ok(url)
    }

    pub(crate) fn check_target(setting: &str, target: &str) -> Done {
        let wrong =
            |_| Fault::Stuck(format!("{setting} has a character that must be escaped, such as %20 for a space"));
        target.parse::<PathAndQuery>().map(drop).map_err(wrong)
    }
}

impl fmt::Display for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}", if self.is_encrypted { "https" } else { "http" }, self.authority)
    }
}
