//! The console's cookies, and the address at which the browser sees the console.

use ottla_net::http::header::{COOKIE, HOST, HeaderValue};
use ottla_net::http::{Peer, Request, header_value};
use std::sync::Arc;
use std::time::Duration;

/// `ottla.console.base.path`. It is an extension of each request.
#[derive(Clone)]
pub(crate) struct BasePath(pub(crate) Arc<str>);

/// One cookie, as it is named for one request.
pub(crate) struct Cookie<'r> {
    request: &'r Request,
    name: String,
}

impl<'r> Cookie<'r> {
    /// Browsers share cookies among the ports of a host, so the name has the port. The prefix `__Host-` keeps other hosts of
    /// the domain from setting it, but browsers accept it only with `Path=/`.
    pub(super) fn of(request: &'r Request, purpose: &str, cluster: &str) -> Cookie<'r> {
        let port = header(request, HOST.as_str()).rsplit_once(':').and_then(|(_, port)| port.parse::<u16>().ok());
        let prefix = if path(request) == "/" { "__Host-" } else { "__Secure-" };
        let prefix = if is_encrypted(request) { prefix } else { "" };
        Cookie { request, name: format!("{prefix}ottla-{purpose}-{cluster}-{}", port.unwrap_or_default()) }
    }

    pub(crate) fn get(&self) -> Option<&'r str> {
        let headers = self.request.headers().get_all(COOKIE).iter();
        let mut pairs = headers.flat_map(|header| header.as_bytes().split(|byte| *byte == b';'));
        // Cookies of other programs on this host may have any bytes.
        pairs.find_map(|pair| std::str::from_utf8(pair).ok()?.trim().strip_prefix(&self.name)?.strip_prefix('='))
    }

    /// Returns the `Set-Cookie` for an escaped value. Without an age, the cookie ends with the browser.
    pub(crate) fn set(&self, value: &str, age_max: Option<Duration>) -> HeaderValue {
        let secure = if is_encrypted(self.request) { "; Secure" } else { "" };
        let age = age_max.map(|age| format!("; Max-Age={}", age.as_secs())).unwrap_or_default();
        // With Lax, a link in a chat opens its page. The check of Origin stops the forms of other sites.
        let text = format!("{}={value}; Path={}; HttpOnly; SameSite=Lax{secure}{age}", self.name, path(self.request));
        header_value(&text).expect("names of clusters and escaped values fit into a header")
    }
}

/// Returns the path of cookies. Other programs behind the same proxy must not receive them.
fn path(request: &Request) -> &str {
    request.extensions().get::<BasePath>().map(|base| &*base.0).filter(|base| !base.is_empty()).unwrap_or("/")
}

/// Returns the scheme, the host and the port that the browser has used.
pub(crate) fn site_of(request: &Request) -> String {
    format!("{}://{}", if is_encrypted(request) { "https" } else { "http" }, header(request, HOST.as_str()))
}

/// Returns whether the browser uses TLS, to the console or to a proxy. A sender who forges the header only harms themselves.
fn is_encrypted(request: &Request) -> bool {
    request.extensions().get::<Peer>().is_some_and(|peer| peer.is_encrypted)
        || header(request, "x-forwarded-proto").starts_with("https")
}

fn header<'r>(request: &'r Request, name: &str) -> &'r str {
    request.headers().get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}
