//! OAUTHBEARER: `n,[a=AUTHZID],^Aauth=Bearer TOKEN^A[NAME=VALUE^A…]^A` (RFC 7628).

use super::scram::read_authorization_id;
use ottla_wire::sasl::Secret;

/// Ends each part of a message. Alone it is the client's answer to an error.
pub(super) const SEPARATOR: char = '\u{1}';

/// The first message of a client.
pub(super) struct Message {
    /// Whom the client wants to speak for; empty for the token's subject.
    pub(super) authorization_id: String,
    pub(super) token: Secret,
}

impl Message {
    pub(super) fn parse(bytes: &[u8]) -> Option<Message> {
        let text = std::str::from_utf8(bytes).ok()?;
        let (authorization_id, pairs) = text.strip_prefix("n,")?.split_once(',')?;
        let authorization_id = read_authorization_id(authorization_id)?;
        let pairs = pairs.strip_prefix(SEPARATOR)?.strip_suffix(SEPARATOR)?;
        let mut token = None;
        for pair in pairs.split_terminator(SEPARATOR) {
            let (name, value) = pair.split_once('=').filter(|(name, value)| is_pair(name, value))?;
            if name == "auth" {
                let (scheme, credentials) = value.split_once(' ')?;
                let credentials = credentials.trim_start_matches(' ');
                token = scheme.eq_ignore_ascii_case("bearer").then_some(credentials);
            }
        }
        let token = token.filter(|token| is_token(token))?;
        Some(Message { authorization_id, token: Secret::new(token) })
    }
}

/// The first message of a client.
pub(super) fn message(token: &Secret) -> Vec<u8> {
    format!("n,,{SEPARATOR}auth=Bearer {}{SEPARATOR}{SEPARATOR}", token.reveal()).into_bytes()
}

fn is_pair(name: &str, value: &str) -> bool {
    let is_printable = |byte: u8| byte.is_ascii_graphic() || matches!(byte, b' ' | b'\t' | b'\r' | b'\n');
    let is_name = !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphabetic());
    is_name && !value.is_empty() && value.bytes().all(is_printable)
}

fn is_token(token: &str) -> bool {
    let bare = token.trim_end_matches('=');
    !bare.is_empty() && bare.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_~+/.".contains(&byte))
}
