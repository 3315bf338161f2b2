//! What `main` prints if it returns an error. That is the debug text of the error, which for these is the one for users.

use crate::{
    AcknowledgeError, CommitError, ConnectError, ConsumeError, DataError, ExactlyOnceError, RequestError, SendError,
    StartError, TableError, TransactionError,
};
use std::fmt;

macro_rules! shown_as_text {
    ($($error:ty),+) => {
        $(impl fmt::Debug for $error {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(self, f)
            }
        })+
    };
}
shown_as_text!(
    AcknowledgeError,
    CommitError,
    ConnectError,
    ConsumeError,
    DataError,
    ExactlyOnceError,
    RequestError,
    SendError,
    StartError,
    TableError,
    TransactionError
);

#[cfg(test)]
mod tests {
    use crate::{Client, Wait};

    #[test]
    fn an_error_that_main_returns_says_what_to_do() {
        let error =
            Client::config().set("bootstrap.servers", "nowhere:").connect().wait().err().expect("it has no port");
        assert_eq!(format!("{error:?}"), error.to_string());
        assert!(format!("{error:?}").contains("nowhere"), "{error:?}");
    }
}
