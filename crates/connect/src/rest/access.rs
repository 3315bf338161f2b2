//! Who may call the REST interface: passwords and web pages of other origins (CORS). Also the headers of all responses.

use super::call::empty;
use crate::herd::{Failing, Outcome};
use crate::options::WorkerSettings;
use ottla_host::Host;
use ottla_java::pattern::Pattern;
use ottla_net::http::header::{self, HeaderName, HeaderValue};
use ottla_net::http::{self, Head, HeaderMap, Method, Passwords, Response, StatusCode, login_section};
use ottla_wire::sasl::jaas::LoginModule;

const REQUEST_HEADERS: &str = "X-Requested-With,Content-Type,Accept,Origin,Authorization";

pub(crate) struct Access {
    passwords: Option<Passwords>,
    origins: Vec<Pattern>,
    methods: HeaderValue,
    headers: HeaderMap,
}

impl Access {
    pub(crate) fn read(host: &Host, settings: &WorkerSettings) -> Outcome<Access> {
        let pattern = |origin: &String| {
            let pattern = if origin == "*" { ".*" } else { origin };
            Pattern::new(pattern).failed_to("read access.control.allow.origin")
        };
        let methods = if settings.methods.is_empty() { "GET,POST,HEAD".to_owned() } else { settings.methods.join(",") };
        Ok(Access {
            passwords: (!settings.extensions.is_empty()).then(|| read_passwords(host)).transpose()?,
            origins: settings.origins.iter().map(pattern).collect::<Outcome<_>>()?,
            methods: methods.parse().failed_to("read access.control.allow.methods")?,
            headers: parse_headers(&settings.headers)
                .ok_or("each item must be 'set NAME: VALUE' or 'add NAME: VALUE', in double quotes if it has a comma")
                .failed_to("read response.http.headers.config")?,
        })
    }

    /// Returns the response to a request that lacks a valid password.
    pub(super) fn refusal(&self, head: &Head) -> Option<Response> {
        if self.passwords.as_ref()?.check(&head.headers).is_some() {
            return None;
        }
        let mut response = http::response(StatusCode::UNAUTHORIZED, "text/plain", "User cannot access the resource.");
        response
            .headers_mut()
            .insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Basic realm=\"KafkaConnect\""));
        Some(response)
    }

    /// Returns the response to a browser's preflight request, which never has a password.
    pub(super) fn preflight(&self, head: &Head) -> Option<Response> {
        self.allowed_origin(&head.headers).filter(|_| head.method == Method::OPTIONS)?;
        let mut response = empty(StatusCode::OK);
        response.headers_mut().insert(header::ACCESS_CONTROL_ALLOW_METHODS, self.methods.clone());
        response.headers_mut().insert(header::ACCESS_CONTROL_ALLOW_HEADERS, HeaderValue::from_static(REQUEST_HEADERS));
        Some(response)
    }

    pub(super) fn with_headers(&self, request: &HeaderMap, mut response: Response) -> Response {
        let headers = response.headers_mut();
        headers.extend(self.headers.clone());
        headers
            .extend(self.allowed_origin(request).map(|origin| (header::ACCESS_CONTROL_ALLOW_ORIGIN, origin.clone())));
        if !self.origins.is_empty() {
            headers.append(header::VARY, HeaderValue::from_static("Origin"));
        }
        response
    }

    fn allowed_origin<'a>(&self, request: &'a HeaderMap) -> Option<&'a HeaderValue> {
        let origin = request.get(header::ORIGIN)?;
        let text = origin.to_str().ok()?;
        self.origins.iter().any(|pattern| pattern.matches(text) == Ok(true)).then_some(origin)
    }
}

fn read_passwords(host: &Host) -> Outcome<Passwords> {
    let verb = "set up the basic authentication of rest.extension.classes";
    let section = login_section("KAFKA_OPTS", "KafkaConnect").failed_to(verb)?;
    let module = LoginModule::parse(&section).failed_to(verb)?;
    Passwords::open(&*host.disk, &module.class, module.option("file")).failed_to(verb)
}

/// Reads the rules of KIP-577.
fn parse_headers(rules: &str) -> Option<HeaderMap> {
    let (mut headers, mut is_quoted) = (HeaderMap::new(), false);
    let rules = rules.split(|letter| {
        is_quoted ^= letter == '"';
        letter == ',' && !is_quoted
    });
    for rule in rules.map(|rule| rule.trim().trim_matches('"').trim()).filter(|rule| !rule.is_empty()) {
        let (action, header) = rule.split_once(' ')?;
        let (name, value) = header.split_once(':')?;
        let (name, value): (HeaderName, _) = (name.trim().parse().ok()?, value.trim().parse().ok()?);
        match action.to_lowercase().as_str() {
            "set" => drop(headers.insert(name, value)),
            "add" => drop(headers.append(name, value)),
            _ => return None,
        }
    }
    Some(headers)
}
