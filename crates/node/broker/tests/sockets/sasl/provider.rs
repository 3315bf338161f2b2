//! An identity provider of a test: it signs tokens, and has its keys at a port of this machine.

use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair};
use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use ottla_wire::sasl::Secret;
use ottla_wire::sasl::client::Login;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::sync::mpsc::{self, Receiver};
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// What a token says that counts.
pub(super) const CLAIMS: &str = r#"{"sub":"alice","aud":"kafka","iss":"me","iat":1,"exp":4102444800}"#;

fn encoded(bytes: &[u8]) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(bytes)
}

/// A key of an identity provider.
pub(super) struct Signer {
    id: &'static str,
    key: EcdsaKeyPair,
    chance: SystemRandom,
}

impl Signer {
    pub(super) fn new(id: &'static str) -> Signer {
        let chance = SystemRandom::new();
        let document = EcdsaKeyPair::generate_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, &chance).expect("a key");
        let key = EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, document.as_ref());
        Signer { id, key: key.expect("a key"), chance }
    }

    /// A key set with this key alone.
    pub(super) fn keys(&self) -> String {
        let point = self.key.public_key().as_ref();
        let (id, x, y) = (self.id, encoded(&point[1..33]), encoded(&point[33..]));
        format!(r#"{{"keys":[{{"kty":"EC","kid":"{id}","crv":"P-256","x":"{x}","y":"{y}"}}]}}"#)
    }

    pub(super) fn token(&self, claims: &str) -> Login {
        let header = format!(r#"{{"alg":"ES256","kid":"{}"}}"#, self.id);
        let signed = format!("{}.{}", encoded(header.as_bytes()), encoded(claims.as_bytes()));
        let signature = self.key.sign(&self.chance, signed.as_bytes()).expect("a signature");
        Login::Bearer(Secret::new(format!("{signed}.{}", encoded(signature.as_ref()))))
    }
}

/// An identity provider of this test, with its keys at a port of this machine.
pub(super) struct Provider {
    pub(super) url: String,
    /// What it answers with; None for an error.
    keys: Arc<Mutex<Option<String>>>,
    /// Has a message for each request.
    pub(super) asked: Receiver<()>,
}

impl Provider {
    #[expect(clippy::disallowed_methods, reason = "the provider is no part of the broker, and has a thread of its own")]
    pub(super) fn start(keys: Option<String>) -> Provider {
        let socket = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let url = format!("http://{}/keys", socket.local_addr().expect("an address"));
        let keys = Arc::new(Mutex::new(keys));
        let (shown, (telling, asked)) = (keys.clone(), mpsc::channel());
        std::thread::spawn(move || {
            for stream in socket.incoming() {
                let mut stream = BufReader::new(stream.expect("a connection"));
                let mut line = String::new();
                while stream.read_line(&mut line).expect("a request") > 2 {
                    line.clear();
                }
                let keys = shown.lock().expect("no test panics with it").clone();
                let (status, body) = keys.map_or(("503 Down", String::new()), |keys| ("200 OK", keys));
                let length = body.len();
                // The broker may have ended meanwhile, and so may the test.
                let _ = write!(stream.get_mut(), "HTTP/1.1 {status}\r\nContent-Length: {length}\r\n\r\n{body}");
                let _ = telling.send(());
            }
        });
        Provider { url, keys, asked }
    }

    pub(super) fn set(&self, keys: Option<String>) {
        *self.keys.lock().expect("no test panics with it") = keys;
    }

    /// Waits until it was asked so many times from now on.
    pub(super) fn wait(&self, times: usize) {
        while self.asked.try_recv().is_ok() {}
        (0..times).for_each(|_| self.asked.recv_timeout(Duration::from_secs(60)).expect("the broker asks"));
    }
}
