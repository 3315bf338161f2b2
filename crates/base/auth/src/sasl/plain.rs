//! PLAIN: `[AUTHZID] NUL USER NUL PASSWORD` (RFC 4616).

use ottla_wire::sasl::Secret;

/// The one message of a client.
pub(super) struct Message {
    /// Whom the client wants to speak for; empty for the user.
    pub(super) authorization_id: String,
    pub(super) user: String,
    pub(super) password: Secret,
}

impl Message {
    /// Reads a message, or returns how many parts it has instead of three.
    pub(super) fn parse(bytes: &[u8]) -> Result<Message, usize> {
        let text = String::from_utf8_lossy(bytes);
        let mut parts = text.split('\0');
        match (parts.next(), parts.next(), parts.next(), parts.next()) {
            (Some(authorization_id), Some(user), Some(password), None) => Ok(Message {
                authorization_id: authorization_id.to_owned(),
                user: user.to_owned(),
                password: Secret::new(password),
            }),
            // Kafka counts no further than four.
            _ => Err(text.split('\0').take(4).count()),
        }
    }
}

/// The message of a client.
pub(super) fn message(user: &str, password: &Secret) -> Vec<u8> {
    ["", user, password.reveal()].join("\0").into_bytes()
}
