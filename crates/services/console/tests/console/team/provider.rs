//! An OpenID Connect provider on loopback, whose tokens a test can spoil.

use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{ECDSA_P256_SHA256_FIXED_SIGNING as ES256, EcdsaKeyPair, KeyPair};
use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD as BASE64;
use ottla_net::http::{Handler, Origin, Query, Request, Response, Server, StatusCode, basic, escape, response};
use parking_lot::Mutex;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use std::sync::Arc;

pub(super) struct Provider {
    pub(super) url: String,
    description: Value,
    key: EcdsaKeyPair,
    /// For each code, the request for it and the claims that replace the right ones. A code counts once.
    codes: Mutex<Vec<Option<(Query, Value)>>>,
}

fn key() -> EcdsaKeyPair {
    let document = EcdsaKeyPair::generate_pkcs8(&ES256, &SystemRandom::new()).unwrap();
    EcdsaKeyPair::from_pkcs8(&ES256, document.as_ref()).unwrap()
}

impl Provider {
    pub(super) async fn start() -> Arc<Provider> {
        Provider::describing(json!({})).await
    }

    /// Starts a provider whose description has further or other fields.
    pub(super) async fn describing(description: Value) -> Arc<Provider> {
        let host = ottla_host::real::host_of_caller().unwrap();
        let socket = Origin::parse("http://127.0.0.1:0").unwrap().listen(&host).await.unwrap();
        let url = format!("http://{}", socket.local_addr().unwrap());
        let provider = Arc::new(Provider { url, description, key: key(), codes: Mutex::default() });
        tokio::spawn(Server::new(&host).serve(socket, provider.clone()));
        provider
    }

    /// Logs a person in at the page `url`, and returns the path to which the browser is sent back.
    pub(super) fn approve(&self, url: &str, claims: Value) -> String {
        let query = Query::parse(url.strip_prefix(&format!("{}/authorize?", self.url)));
        assert_eq!([query.get("response_type"), query.get("code_challenge_method")], [Some("code"), Some("S256")]);
        let path = query.get("redirect_uri").unwrap().splitn(4, '/').last().unwrap().to_owned();
        let (state, mut codes) = (escape(query.get("state").unwrap()), self.codes.lock());
        codes.push(Some((query, claims)));
        format!("/{path}?code={}&state={state}", codes.len() - 1)
    }

    /// Returns a token. With the claim `forged`, another key signs it.
    pub(super) fn token(&self, claims: &Value) -> String {
        let mut all = json!({"iss": self.url, "aud": "console", "iat": 1, "exp": 4_102_444_800_i64});
        all.as_object_mut().unwrap().extend(claims.as_object().unwrap().clone());
        let signed = format!("{}.{}", BASE64.encode(r#"{"alg":"ES256","kid":"1"}"#), BASE64.encode(all.to_string()));
        let other = claims.get("forged").map(|_| key());
        let signature = other.as_ref().unwrap_or(&self.key).sign(&SystemRandom::new(), signed.as_bytes()).unwrap();
        format!("{signed}.{}", BASE64.encode(signature))
    }

    fn redeem(&self, request: &Request) -> Option<Value> {
        let form = Query::parse(std::str::from_utf8(request.body()).ok());
        let (asked, mut claims) = self.codes.lock().get_mut(form.get("code")?.parse::<usize>().ok()?)?.take()?;
        let is_right = asked.get("code_challenge")? == BASE64.encode(Sha256::digest(form.get("code_verifier")?))
            && asked.get("redirect_uri") == form.get("redirect_uri")
            && request.headers().get("authorization") == Some(&basic("console", "s%2Bt"));
        claims.as_object_mut()?.entry("nonce").or_insert(asked.get("nonce")?.into());
        // The claims `access` and `info` have those of the access token and of UserInfo.
        let mut access = claims.get("access").cloned().unwrap_or(json!({}));
        access["info"] = claims.get("info").cloned().unwrap_or(json!({"sub": claims["sub"]}));
        is_right.then(|| json!({"id_token": self.token(&claims), "access_token": self.token(&access)}))
    }
}

/// Returns the claim `info` of the access token. A token without that claim is refused.
fn user_info(request: &Request) -> Option<Value> {
    let claims = request.headers().get("authorization")?.to_str().ok()?.split('.').nth(1)?;
    serde_json::from_slice::<Value>(&BASE64.decode(claims).ok()?).ok()?.get("info").cloned()
}

impl Handler for Provider {
    async fn respond(&self, request: Request) -> Response {
        let (url, point) = (&self.url, self.key.public_key().as_ref());
        let (x, y) = (BASE64.encode(&point[1..33]), BASE64.encode(&point[33..]));
        let body = match request.uri().path() {
            "/.well-known/openid-configuration" => {
                let mut all = json!({
                    "issuer": url, "authorization_endpoint": format!("{url}/authorize"),
                    "token_endpoint": format!("{url}/token"), "jwks_uri": format!("{url}/keys"),
                    "userinfo_endpoint": format!("{url}/info"),
                });
                all.as_object_mut().unwrap().extend(self.description.as_object().unwrap().clone());
                Some(all)
            }
            "/keys" => Some(json!({"keys": [{"kty": "EC", "kid": "1", "crv": "P-256", "x": x, "y": y}]})),
            "/info" if self.description.get("is_down").is_some() => {
                return response(StatusCode::BAD_GATEWAY, "text/plain", "down");
            }
            "/info" => user_info(&request),
            "/token" => self.redeem(&request),
            _ => None,
        };
        let status = if body.is_some() { StatusCode::OK } else { StatusCode::BAD_REQUEST };
        response(status, "application/json", body.unwrap_or(json!({"error": "invalid_grant"})).to_string())
    }
}
