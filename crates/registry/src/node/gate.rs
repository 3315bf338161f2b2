//! Who may call: basic authentication with roles, and the web pages that CORS admits.

use super::RegistryError;
use crate::rest::RestError;
use ottla_host::Host;
use ottla_host::setting::{Kind, Setting, Valid};
use ottla_net::http::header::{self, HeaderName};
use ottla_net::http::{Head, HeaderMap, Method, Passwords, Response, StatusCode, login_section};
use ottla_wire::sasl::jaas::LoginModule;

ottla_host::settings! { #[derive(Clone)] pub(super) struct GateSettings {
    method: String = Setting::new("authentication.method", Kind::String, "NONE").valid(Valid::OneOf(&["NONE", "BASIC"])).doc("`NONE` or `BASIC`."),
    realm: String = Setting::new("authentication.realm", Kind::String, "").doc("Section of the JAAS file that names the password file."),
    roles: Vec<String> = Setting::new("authentication.roles", Kind::List, "*").doc("Roles that are admitted; `*` admits every user."),
    open_paths: Vec<String> = Setting::new("authentication.skip.paths", Kind::List, "").doc("Paths without authentication, such as `/` or `/schemas/*`."),
    origins: Vec<String> = Setting::new("access.control.allow.origin", Kind::List, "").doc("Origins of web pages that may call, or `*`."),
    methods: String = Setting::new("access.control.allow.methods", Kind::String, "GET,POST,HEAD").doc("Methods that those pages may use."),
    headers: String = Setting::new("access.control.allow.headers", Kind::String, "X-Requested-With,Content-Type,Accept,Origin")
        .doc("Headers that those pages may send."),
    ;
    Setting::new("csrf.prevention.enable", Kind::Boolean, "false").refused("there are no CSRF tokens; remove the setting"),
} }

/// Bodies that a web page of any origin can send without a preflight request.
const FORM_TYPES: [&str; 3] = ["application/x-www-form-urlencoded", "multipart/form-data", "text/plain"];

pub(super) struct Gate {
    settings: GateSettings,
    /// None without authentication.
    passwords: Option<Passwords>,
}

impl Gate {
    pub(super) fn open(settings: &GateSettings, host: &Host) -> Result<Gate, RegistryError> {
        let passwords = (settings.method == "BASIC").then(|| passwords(host, &settings.realm)).transpose();
        let unusable = |error| RegistryError::Setting(format!("authentication.realm={}: {error}", settings.realm));
        Ok(Gate { settings: settings.clone(), passwords: passwords.map_err(unusable)? })
    }

    pub(super) fn admit(&self, head: &Head) -> Result<(), RestError> {
        self.authenticate(head)?;
        let kind = head.headers.get(header::CONTENT_TYPE).and_then(|kind| kind.to_str().ok()).unwrap_or_default();
        let has_body = head.method == Method::POST || head.method == Method::PUT;
        if has_body && FORM_TYPES.iter().any(|form| kind.to_ascii_lowercase().starts_with(form)) {
            return Err(RestError::MediaType);
        }
        Ok(())
    }

    fn authenticate(&self, head: &Head) -> Result<(), RestError> {
        let Some(passwords) = &self.passwords else { return Ok(()) };
        let path = head.uri.path();
        let covers = |open: &String| open.strip_suffix('*').map_or(open == path, |start| path.starts_with(start));
        // Browsers send no credentials with a preflight request, which reaches no route.
        if head.method == Method::OPTIONS || self.settings.open_paths.iter().any(covers) {
            return Ok(());
        }
        let user = passwords.check(&head.headers).ok_or(RestError::Unauthorized)?;
        let has_role = self.settings.roles.iter().any(|role| role == "*" || role == "**" || user.roles.contains(role));
        if has_role { Ok(()) } else { Err(RestError::Forbidden) }
    }

    /// Adds the challenge and the CORS headers to a response.
    pub(super) fn finish(&self, request: &HeaderMap, mut response: Response) -> Response {
        let GateSettings { realm, origins, methods, headers, .. } = &self.settings;
        let status = response.status();
        let mut set = |name: HeaderName, text: &str| {
            if let Ok(value) = text.parse() {
                response.headers_mut().insert(name, value);
            }
        };
        if status == StatusCode::UNAUTHORIZED {
            set(header::WWW_AUTHENTICATE, &format!("Basic realm=\"{realm}\""));
        }
        if let Some(origin) = request.get(header::ORIGIN)
            && let Some(allowed) =
                origins.iter().find(|allowed| *allowed == "*" || allowed.as_bytes() == origin.as_bytes())
        {
            set(header::ACCESS_CONTROL_ALLOW_ORIGIN, allowed);
            set(header::ACCESS_CONTROL_ALLOW_METHODS, methods);
            set(header::ACCESS_CONTROL_ALLOW_HEADERS, headers);
            set(header::ACCESS_CONTROL_ALLOW_CREDENTIALS, "true");
            set(header::VARY, "Origin");
        }
        response
    }
}

fn passwords(host: &Host, realm: &str) -> Result<Passwords, Box<dyn std::error::Error>> {
    let module = LoginModule::parse(&login_section("SCHEMA_REGISTRY_OPTS", realm)?)?;
    Ok(Passwords::open(&*host.disk, &module.class, module.option("file"))?)
}
