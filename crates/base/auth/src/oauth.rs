//! The request for a token of OAuth 2 (RFC 6749), and its response. Callers send it with their own proxy and certificates.

use ottla_net::http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, HeaderValue};
use ottla_net::http::{HeaderMap, Method, Request, basic, escape, request};
use ottla_wire::sasl::Secret;
use serde_json::Value;
use std::time::Duration;

/// The usual field of a response with the token.
pub const ACCESS_TOKEN: &str = "access_token";

/// A request for a token. The default one has no field, for providers that name the grant in their own way.
#[derive(Default)]
#[must_use]
pub struct TokenRequest {
    fields: Vec<String>,
    headers: HeaderMap,
}

/// A token that a provider has issued.
pub struct IssuedToken {
    /// The token.
    pub token: Secret,
    /// None if the provider does not state it.
    pub lifetime: Option<Duration>,
}

impl TokenRequest {
    /// Begins the request of a program for itself.
    pub fn client_credentials() -> TokenRequest {
        TokenRequest::default().field("grant_type", "client_credentials")
    }

    /// Begins the request for a person who has logged in at the provider.
    pub fn authorization_code(code: &str) -> TokenRequest {
        TokenRequest::default().field("grant_type", "authorization_code").field("code", code)
    }

    /// Adds a field to the form, unless its value is empty.
    pub fn field(mut self, name: &str, value: &str) -> TokenRequest {
        if !value.is_empty() {
            self.fields.push(format!("{}={}", escape(name), escape(value)));
        }
        self
    }

    /// Adds headers, which replace the usual ones.
    pub fn headers(mut self, headers: HeaderMap) -> TokenRequest {
        self.headers.extend(headers);
        self
    }

    /// Proves the client by basic authentication.
    pub fn login(mut self, id: &str, secret: &str) -> TokenRequest {
        self.headers.insert(AUTHORIZATION, basic(id, secret));
        self
    }

    /// Returns the request to a path with its query, or None if `target` has characters that must be escaped.
    #[must_use]
    pub fn post(&self, target: &str) -> Option<Request> {
        let mut request = request(Method::POST, target, self.fields.join("&"))?;
        let headers = request.headers_mut();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/x-www-form-urlencoded"));
        headers.insert(ACCEPT, HeaderValue::from_static("application/json"));
        headers.extend(self.headers.clone());
        Some(request)
    }
}

impl IssuedToken {
    /// Reads the token in a field of a response. There is no error text, because that could repeat a token.
    #[must_use]
    pub fn read(body: &[u8], field: &str) -> Option<IssuedToken> {
        let fields: Value = serde_json::from_slice(body).ok()?;
        let token = fields[field].as_str().filter(|token| !token.is_empty())?;
        let seconds = fields["expires_in"].as_u64().or_else(|| fields["expires_in"].as_str()?.parse().ok());
        let seconds = seconds.filter(|seconds| *seconds > 0).map(|seconds| seconds.min(u32::MAX.into()));
        Some(IssuedToken { token: Secret::new(token), lifetime: seconds.map(Duration::from_secs) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn form_is_escaped_and_has_no_empty_field() {
        let form = TokenRequest::client_credentials().field("scope", "a b&c").field("client_id", "");
        let request = form.login("me", "secret").post("/token").unwrap();
        assert_eq!(request.body(), "grant_type=client_credentials&scope=a%20b%26c");
        assert_eq!(request.headers()[AUTHORIZATION], "Basic bWU6c2VjcmV0");
    }

    #[test]
    fn lifetime_is_a_number_or_a_text_and_has_a_limit() {
        let seconds = |given: &str| {
            let body = format!(r#"{{"access_token":"t","expires_in":{given}}}"#);
            IssuedToken::read(body.as_bytes(), ACCESS_TOKEN).unwrap().lifetime.map(|time| time.as_secs())
        };
        assert_eq!(
            ["7", "\"7\"", "0", "18446744073709551615"].map(seconds),
            [Some(7), Some(7), None, Some(4_294_967_295)]
        );
        assert!(IssuedToken::read(b"[]", ACCESS_TOKEN).is_none());
    }
}
