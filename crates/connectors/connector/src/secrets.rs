//! Keeps credentials out of the texts of servers, which may repeat a request in their errors.

use crate::context::Context;
use hyper::header::HeaderValue;
use ottla_host::secrets::HIDDEN;
use ottla_net::http::{basic, escape};

/// A shorter secret is not looked for, because the gaps would spell it.
const SECRET_BYTES_MIN: usize = 4;
/// A part of a URL of this length may be the token of a webhook.
const URL_TOKEN_BYTES_MIN: usize = 16;
/// Secrets are looked for in this many bytes, of which the excerpt is the begin.
const SEARCHED_BYTES_MAX: usize = 64 << 10;
const EXCERPT_CHARS_MAX: usize = 1000;

/// The longest secret comes first, so that no rest of it stays.
#[derive(Clone, Default)]
pub struct Secrets(Vec<String>);

impl Secrets {
    /// Adds a secret as it is, and as a URL and JSON spell it.
    pub fn add(&mut self, secret: &str) {
        if secret.len() >= SECRET_BYTES_MIN {
            let quoted = serde_json::Value::from(secret).to_string();
            self.0.extend([secret.to_owned(), escape(secret), quoted[1..quoted.len() - 1].to_owned()]);
            self.0.sort_by_key(|secret| std::cmp::Reverse(secret.len()));
            self.0.dedup();
        }
    }

    /// Adds a password, and the header of HTTP basic authentication that contains it.
    pub fn add_login(&mut self, user: &str, password: &str) {
        self.add(password);
        self.add_header(&basic(user, password));
    }

    /// Adds the value, and its last word, which follows a scheme such as `Bearer`.
    pub fn add_header(&mut self, value: &HeaderValue) {
        let text = String::from_utf8_lossy(value.as_bytes());
        self.add(&text);
        self.add(text.rsplit(' ').next().unwrap_or_default());
    }

    /// Adds the long segments of a path, and the values of its query.
    pub fn add_target(&mut self, target: &str) {
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        path.split('/').filter(|part| part.len() >= URL_TOKEN_BYTES_MIN).for_each(|part| self.add(part));
        let values = query.split('&').filter_map(|pair| pair.split_once('='));
        values.filter(|(_, value)| !matches!(*value, "true" | "false")).for_each(|(_, value)| self.add(value));
    }

    /// Returns the begin of a server's text on one line, without secrets.
    pub fn excerpt(&self, text: &[u8]) -> String {
        let text = String::from_utf8_lossy(&text[..text.len().min(SEARCHED_BYTES_MAX)]).into_owned();
        let text = Context::current().hide(&self.0.iter().fold(text, |text, secret| text.replace(secret, HIDDEN)));
        text.trim()
            .chars()
            .take(EXCERPT_CHARS_MAX)
            .map(|letter| if letter.is_control() { ' ' } else { letter })
            .collect()
    }
}
