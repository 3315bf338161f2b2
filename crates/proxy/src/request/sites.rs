//! Keeps the pages of other sites out. Without this, any web page could write to a proxy on `localhost`.

use crate::error::{FORBIDDEN, RestError};
use crate::settings::Options;
use ottla_net::http::HeaderMap;
use ottla_net::http::header::{self, HeaderName};
use ottla_web::login::{Demand, is_loopback_host, is_same_origin};

const METHODS: &str = "GET,POST,HEAD";
const HEADERS: &str = "X-Requested-With,Content-Type,Accept,Origin,Authorization,Last-Event-ID";

/// Refuses a request that a browser makes for another site, and a foreign `Host` where no login is needed.
pub(crate) fn admit(options: &Options, demand: Demand, headers: &HeaderMap) -> Result<(), RestError> {
    // The owner of a domain can point it at 127.0.0.1. Its pages then count as the same site.
    let is_foreign = headers.get(header::HOST).is_some_and(|host| !host.to_str().is_ok_and(is_loopback_host));
    if demand == Demand::Nothing && is_foreign {
        return Err(RestError::new(
            FORBIDDEN,
            "This listener has no login, so it serves only requests whose Host is localhost or a loopback address.",
        ));
    }
    // A browser sends no `Origin` for an image, and the GET of a consumer instance takes records.
    let is_of_other_site = if headers.contains_key(header::ORIGIN) {
        !is_same_origin(headers)
    } else {
        headers.get("sec-fetch-site").is_some_and(|site| site != "same-origin" && site != "none")
    };
    if is_of_other_site && allowed_origin(options, headers).is_none() {
        return Err(RestError::new(
            FORBIDDEN,
            "Pages of other sites may call only if access.control.allow.origin names them.",
        ));
    }
    Ok(())
}

/// Adds the headers that let an allowed page read the response.
pub(crate) fn add_cors_headers(options: &Options, request: &HeaderMap, response: &mut HeaderMap) {
    let mut set = |name: HeaderName, text: &str, default: &str| {
        if let Ok(value) = (if text.is_empty() { default } else { text }).parse() {
            response.insert(name, value);
        }
    };
    set(header::VARY, "Origin", "");
    if let Some(origin) = allowed_origin(options, request) {
        set(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin, "");
        set(header::ACCESS_CONTROL_ALLOW_METHODS, &options.methods, METHODS);
        set(header::ACCESS_CONTROL_ALLOW_HEADERS, &options.headers, HEADERS);
        if origin != "*" {
            set(header::ACCESS_CONTROL_ALLOW_CREDENTIALS, "true", "");
        }
    }
}

/// Returns the entry of `access.control.allow.origin` that covers the request's `Origin`.
fn allowed_origin<'a>(options: &'a Options, headers: &HeaderMap) -> Option<&'a str> {
    let origin = headers.get(header::ORIGIN)?;
    options.origins.iter().map(String::as_str).find(|allowed| *allowed == "*" || origin == allowed)
}
