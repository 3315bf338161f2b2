//! Keeps the pages of other sites out, and writes the CORS headers for those that may call.
//!
//! Without this, any page that a person opens could use the person's browser to reach a server on `localhost`: by a request
//! that needs no preflight, or by pointing its own domain at 127.0.0.1.

use crate::audit::{FORWARDED_FOR, address_of};
use crate::login::LoginRequirement;
use ottla_java::pattern::Pattern;
use ottla_net::http::header::{self, HeaderName};
use ottla_net::http::{Head, HeaderMap, Method, Peer, Request, header_value, host_of, serves_host};

const FETCH_SITE: &str = "sec-fetch-site";

/// The sites whose pages may call a server.
#[derive(Default)]
pub struct Sites {
    /// The origins beside the server's own.
    pub origins: Origins,
    /// `Access-Control-Allow-Methods`. If empty: GET, POST and HEAD.
    pub methods: String,
    /// `Access-Control-Allow-Headers`.
    pub headers: String,
    /// The configured and advertised names, beside those of this machine. Each may have a port; `*` stands for all.
    pub hosts: Vec<String>,
    /// The setting that a refusal recommends for a further name.
    pub hosts_setting: &'static str,
}

/// The other origins that may call.
#[derive(Default)]
pub enum Origins {
    /// None, and the server has pages for people: links may lead to them, and a change must come from one of them.
    #[default]
    OwnPages,
    /// These, with credentials, or all without credentials for `*`, as at Confluent's servers.
    Listed(Vec<String>),
    /// Those that match, without credentials, as at Kafka Connect.
    Matching(Vec<Pattern>),
}

/// Why a request counts as one of another site.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Foreign {
    /// Its `Host` may be a stranger's domain.
    #[error(
        "This address has no login, so it serves only localhost and the other names of its machine. If a reverse proxy or \
         a sidecar sends the name {name:.100}, add that name to {setting}."
    )]
    Host {
        /// The name.
        name: String,
        /// The setting that admits it.
        setting: &'static str,
    },
    /// Its origin is not listed.
    #[error("Pages of other sites may call only if access.control.allow.origin names them.")]
    Origin,
    /// It does not come from one of the server's pages.
    #[error("This request does not come from a page of the console. Open the page and try again.")]
    Page,
}

impl Sites {
    /// Checks the `Host` and the origin of a request. With a login any `Host` is safe, because a foreign domain gets no
    /// credentials from the browser.
    ///
    /// # Errors
    /// A page of another site may have caused the request.
    pub fn check(&self, head: &Head, requirement: LoginRequirement) -> Result<(), Foreign> {
        let text = |name: &str| head.headers.get(name).map(|value| String::from_utf8_lossy(value.as_bytes()));
        let is_local = head.extensions.get::<Peer>().is_none_or(|peer| peer.local.ip().to_canonical().is_loopback());
        if requirement == LoginRequirement::Nothing
            && is_local
            && let Some(host) = text("host").filter(|host| !serves_host(&self.hosts, host_of(host)))
        {
            return Err(Foreign::Host { name: host_of(&host).to_owned(), setting: self.hosts_setting });
        }
        let has_origin = head.headers.contains_key(header::ORIGIN);
        if is_same_origin(&head.headers) || self.allowed(&head.headers).is_some() {
            Ok(())
        } else if matches!(self.origins, Origins::OwnPages) {
            let is_link = !has_origin || text("sec-fetch-mode").is_some_and(|mode| mode == "navigate");
            (is_link && matches!(head.method, Method::GET | Method::HEAD)).then_some(()).ok_or(Foreign::Page)
        } else {
            // A browser sends no `Origin` for an image, and the GET of a consumer instance takes records.
            let is_embedded = text(FETCH_SITE).is_some_and(|site| site != "same-origin" && site != "none");
            if has_origin || is_embedded { Err(Foreign::Origin) } else { Ok(()) }
        }
    }

    /// Returns the headers that let an allowed page read the response.
    #[must_use]
    pub fn cors_headers(&self, head: &Head) -> HeaderMap {
        let mut headers = HeaderMap::new();
        let mut set = |name: HeaderName, text: &str| headers.extend(header_value(text).ok().map(|value| (name, value)));
        set(header::VARY, "Origin");
        if let Some(origin) = self.allowed(&head.headers) {
            let methods = if self.methods.is_empty() { "GET,POST,HEAD" } else { &self.methods };
            set(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin);
            set(header::ACCESS_CONTROL_ALLOW_METHODS, methods);
            set(header::ACCESS_CONTROL_ALLOW_HEADERS, &self.headers);
            if origin != "*" && matches!(self.origins, Origins::Listed(_)) {
                set(header::ACCESS_CONTROL_ALLOW_CREDENTIALS, "true");
            }
        }
        headers
    }

    /// Returns `Access-Control-Allow-Origin` if the settings allow the request's `Origin`.
    fn allowed<'a>(&self, headers: &'a HeaderMap) -> Option<&'a str> {
        let origin = headers.get(header::ORIGIN)?.to_str().ok()?;
        match &self.origins {
            Origins::OwnPages => None,
            Origins::Listed(listed) => [origin, "*"].into_iter().find(|one| listed.iter().any(|entry| entry == one)),
            Origins::Matching(patterns) => patterns.iter().any(|one| one.matches(origin) == Ok(true)).then_some(origin),
        }
    }
}

/// Returns whether a browser asks what its page may send. Such a request never has a login.
#[must_use]
pub fn is_preflight(head: &Head) -> bool {
    head.method == Method::OPTIONS && head.headers.contains_key(header::ORIGIN)
}

/// Returns an admitted request for another node, which has another origin. That node checks the login again.
#[must_use]
pub fn forwarded(request: &Request) -> Request {
    let mut request = request.clone();
    request.headers_mut().remove(header::ORIGIN);
    request.headers_mut().remove(FETCH_SITE);
    if let Some(client) = address_of(request.extensions()).and_then(|address| address.to_string().parse().ok()) {
        request.headers_mut().entry(FORWARDED_FOR).or_insert(client);
    }
    request
}

/// Returns whether `Origin` has the host and port of `Host`. The scheme may differ, because a proxy may end TLS.
fn is_same_origin(headers: &HeaderMap) -> bool {
    let text = |name| headers.get(name).and_then(|value| value.to_str().ok());
    let origin = text(header::ORIGIN).and_then(|one| one.strip_prefix("https://").or(one.strip_prefix("http://")));
    origin.zip(text(header::HOST)).is_some_and(|(origin, host)| !host.is_empty() && origin.eq_ignore_ascii_case(host))
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_net::http::request;

    /// Returns a POST to `a.example:8080`.
    fn from(origin: Option<&str>) -> Head {
        let mut head = request(Method::POST, "/", "").unwrap().into_parts().0;
        head.headers.insert(header::HOST, "a.example:8080".parse().unwrap());
        head.headers.extend(origin.map(|origin| (header::ORIGIN, origin.parse().unwrap())));
        head
    }

    #[test]
    fn change_of_a_page_needs_the_own_host_and_port_as_its_origin() {
        let check = |origin| Sites::default().check(&from(origin), LoginRequirement::Login);
        assert_eq!([Some("http://a.example:8080"), Some("https://A.example:8080")].map(check), [Ok(()), Ok(())]);
        for other in [None, Some("null"), Some("http://a.example"), Some("http://a.example:8080.b.example")] {
            assert_eq!(check(other), Err(Foreign::Page), "{other:?}");
        }
    }

    #[test]
    fn foreign_host_needs_a_setting_or_a_login_unless_it_has_come_over_the_network() {
        let is_served = |named: &str, local: &str, requirement| {
            let mut head = from(None);
            let local = local.parse().unwrap();
            head.extensions.insert(Peer { address: local, local, is_encrypted: false });
            let sites = Sites { origins: Origins::Listed(Vec::new()), hosts: vec![named.into()], ..Sites::default() };
            sites.check(&head, requirement).is_ok()
        };
        assert!(!is_served("b.example", "[::ffff:127.0.0.1]:1", LoginRequirement::Nothing));
        assert!(is_served("b.example", "127.0.0.1:1", LoginRequirement::Login));
        assert!(is_served("b.example", "192.0.2.1:1", LoginRequirement::Nothing));
        assert!(["A.example:80", "*"].iter().all(|named| is_served(named, "127.0.0.1:1", LoginRequirement::Nothing)));
    }

    #[test]
    fn only_an_origin_that_is_named_gets_credentials() {
        let has_credentials = |origins, origin| {
            let headers = Sites { origins, ..Sites::default() }.cors_headers(&from(Some(origin)));
            assert!(headers.contains_key(header::ACCESS_CONTROL_ALLOW_ORIGIN));
            headers.contains_key(header::ACCESS_CONTROL_ALLOW_CREDENTIALS)
        };
        let listed = || Origins::Listed(vec!["*".to_owned(), "http://ui".to_owned()]);
        assert!(has_credentials(listed(), "http://ui") && !has_credentials(listed(), "http://other"));
        assert!(!has_credentials(Origins::Matching(vec![Pattern::new(".*").unwrap()]), "http://other"));
    }
}
