//! Delayed requests, recognized by their connection.
//!
//! A client never reuses a connection that it has abandoned, and retries on a newer connection. So a request on an
//! older connection than the last one is late. If another request follows on that older connection, the client uses
//! both and is served.

/// The connections that brought a producer's last requests of one kind.
#[derive(Clone, Copy, PartialEq, Debug, Default)]
pub(crate) struct Line {
    /// The connection in use; 0 before the first request.
    pub(crate) current: u64,
    /// An earlier connection whose request was refused as late; 0 if there is none.
    refused: u64,
}

impl Line {
    /// Returns whether a request is late and must not change anything.
    pub(crate) fn is_late(self, connection: u64) -> bool {
        connection < self.current && connection != self.refused
    }

    /// Remembers the connection of a request, late or not.
    pub(crate) fn note(&mut self, connection: u64) {
        if self.is_late(connection) {
            self.refused = connection;
        } else {
            *self = Line { current: connection, refused: 0 };
        }
    }
}
