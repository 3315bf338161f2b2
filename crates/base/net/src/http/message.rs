//! Requests and responses with whole bodies.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use hyper::header::{CONTENT_TYPE, HeaderValue};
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

/// Returns the `Authorization` header of basic authentication.
#[must_use]
pub fn basic(name: &str, password: &str) -> HeaderValue {
    let text = format!("Basic {}", BASE64_STANDARD.encode(format!("{name}:{password}")));
    let mut value = HeaderValue::try_from(text).expect("base64 has only letters that a header may have");
    value.set_sensitive(true);
    value
}
