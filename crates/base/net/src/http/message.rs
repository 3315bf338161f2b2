//! Requests and responses with whole bodies.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use hyper::header::{CONTENT_TYPE, HeaderValue, InvalidHeaderValue};
use hyper::{Method, StatusCode};

/// A request with its whole body.
pub type Request = hyper::Request<Bytes>;
/// A response with its whole body.
pub type Response = hyper::Response<Bytes>;
/// Method, URI and headers of a request.
pub type Head = hyper::http::request::Parts;

/// Returns a request for a path with its query, or None if `target` has characters that must be escaped.
pub fn request(method: Method, target: &str, body: impl Into<Bytes>) -> Option<Request> {
    hyper::Request::builder().method(method).uri(target).body(body.into()).ok()
}

/// Returns a response with a `Content-Type`.
pub fn response(status: StatusCode, content_type: &'static str, body: impl Into<Bytes>) -> Response {
    let mut response = Response::new(body.into());
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    response
}

/// Returns a response without a body.
#[must_use]
pub fn empty(status: StatusCode) -> Response {
    let mut response = Response::default();
    *response.status_mut() = status;
    response
}

/// Returns a text as the value of a header. Only control characters are refused.
///
/// `HeaderValue::from_str`, `parse` and `try_from` also refuse letters outside of ASCII, which settings and names may have.
pub fn header_value(text: &str) -> Result<HeaderValue, InvalidHeaderValue> {
    HeaderValue::from_bytes(text.as_bytes())
}

/// Returns the `Authorization` header for a bearer token.
pub fn bearer(token: &str) -> Result<HeaderValue, InvalidHeaderValue> {
    let mut value = header_value(&format!("Bearer {token}"))?;
    value.set_sensitive(true);
    Ok(value)
}

/// Returns the `Authorization` header of basic authentication.
#[must_use]
pub fn basic(name: &str, password: &str) -> HeaderValue {
    let text = format!("Basic {}", BASE64_STANDARD.encode(format!("{name}:{password}")));
    let mut value = HeaderValue::try_from(text).expect("base64 has only letters that a header may have");
    value.set_sensitive(true);
    value
}

#[cfg(test)]
mod tests {
    use super::{bearer, header_value};

    #[test]
    fn header_takes_letters_outside_of_ascii_and_refuses_a_line_break() {
        assert_eq!(header_value("Zoë").unwrap().as_bytes(), "Zoë".as_bytes());
        assert_eq!(bearer("Zoë").unwrap().as_bytes(), "Bearer Zoë".as_bytes());
        assert!(header_value("a\r\nb: c").is_err() && bearer("a\r\nb: c").is_err());
    }

    #[test]
    fn bearer_token_stays_out_of_debug_output() {
        assert!(!format!("{:?}", bearer("secret").unwrap()).contains("secret"));
    }
}
