//! What a handler returns: a page, another address, a file, or a problem.

use crate::cluster::ViewError;
use crate::parts::{PageAddress, export, table};
use bytes::Bytes;
use maud::Html;
use ottla_client::{ConnectError, RequestError};
use ottla_net::http::{Response, StatusCode};
use ottla_wire::ErrorCode;

/// The result of a handler.
pub(crate) type Outcome = Result<Answer, Problem>;

/// What the browser gets.
pub(crate) enum Answer {
    Page(Page),
    /// A redirection. The page there shows the notice.
    Go {
        to: String,
        notice: Option<Notice>,
    },
    Download {
        name: String,
        bytes: Bytes,
    },
    /// A response to which the server adds only the security headers.
    Raw(Response),
}

/// The content of a page, without the layout around it.
pub(crate) struct Page {
    pub(crate) title: String,
    pub(crate) body: Html,
    pub(crate) status: StatusCode,
    /// Whether the script leaves it as it is.
    pub(crate) is_still: bool,
    /// Whether it has no navigation.
    pub(crate) is_bare: bool,
    /// The path of its section, if its own path does not begin with that.
    pub(crate) section: Option<&'static str>,
}

/// What an action has done.
#[derive(Clone)]
pub(crate) struct Notice {
    pub(crate) sentence: String,
    /// The shell command that does the same, or empty.
    pub(crate) command: String,
}

/// Why a request has failed, in a sentence for the person.
#[derive(Clone, Debug)]
pub(crate) struct Problem {
    pub(crate) status: StatusCode,
    pub(crate) text: String,
}

impl Answer {
    pub(crate) fn go(to: impl Into<String>) -> Answer {
        Answer::Go { to: to.into(), notice: None }
    }

    /// Leads to a page that states what was done, and the command that does the same.
    pub(crate) fn done(to: impl Into<String>, sentence: impl Into<String>, command: impl Into<String>) -> Answer {
        Answer::Go { to: to.into(), notice: Some(Notice { sentence: sentence.into(), command: command.into() }) }
    }

    pub(crate) fn download(name: impl Into<String>, bytes: impl Into<Bytes>) -> Answer {
        Answer::Download { name: name.into(), bytes: bytes.into() }
    }

    /// Returns the list of a page as a file if the request asks for that.
    pub(crate) fn or_its_list(self, place: &PageAddress) -> Answer {
        let Answer::Page(page) = &self else { return self };
        let csv = table::is_download(place).then(|| export::list_as_csv(page.body.clone())).flatten();
        csv.map(|csv| Answer::download(format!("{}.csv", page.title), csv)).unwrap_or(self)
    }
}

impl Page {
    /// Returns a page that the script keeps current.
    pub(crate) fn new(title: impl Into<String>, body: Html) -> Page {
        Page { title: title.into(), body, status: StatusCode::OK, is_still: false, is_bare: false, section: None }
    }

    pub(crate) fn still(self) -> Page {
        Page { is_still: true, ..self }
    }

    pub(crate) fn bare(self) -> Page {
        Page { is_bare: true, is_still: true, ..self }
    }

    pub(crate) fn status(self, status: StatusCode) -> Page {
        Page { status, ..self }
    }

    pub(crate) fn section(self, path: &'static str) -> Page {
        Page { section: Some(path), ..self }
    }
}

impl From<Page> for Answer {
    fn from(page: Page) -> Answer {
        Answer::Page(page)
    }
}

impl Problem {
    /// The input is wrong.
    pub(crate) fn bad(text: impl Into<String>) -> Problem {
        Problem { status: StatusCode::BAD_REQUEST, text: text.into() }
    }

    pub(crate) fn forbidden(text: impl Into<String>) -> Problem {
        Problem { status: StatusCode::FORBIDDEN, text: text.into() }
    }

    pub(crate) fn missing(text: impl Into<String>) -> Problem {
        Problem { status: StatusCode::NOT_FOUND, text: text.into() }
    }

    /// A server that the console needs does not respond.
    pub(crate) fn unavailable(text: impl Into<String>) -> Problem {
        Problem { status: StatusCode::SERVICE_UNAVAILABLE, text: text.into() }
    }
}

impl From<RequestError> for Problem {
    fn from(error: RequestError) -> Problem {
        let text = super::refusal::explain(&error);
        match error.code() {
            Some(
                ErrorCode::TOPIC_AUTHORIZATION_FAILED
                | ErrorCode::GROUP_AUTHORIZATION_FAILED
                | ErrorCode::CLUSTER_AUTHORIZATION_FAILED
                | ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED
                | ErrorCode::DELEGATION_TOKEN_AUTHORIZATION_FAILED,
            ) => Problem::forbidden(text),
            Some(
                ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
                | ErrorCode::GROUP_ID_NOT_FOUND
                | ErrorCode::TRANSACTIONAL_ID_NOT_FOUND,
            ) => Problem::missing(text),
            Some(ErrorCode::BROKER_NOT_AVAILABLE) => Problem::unavailable(text),
            Some(code) if !code.retriable() => Problem::bad(text),
            Some(_) | None => Problem::unavailable(text),
        }
    }
}

impl From<ViewError> for Problem {
    fn from(error: ViewError) -> Problem {
        match error {
            ViewError::Survey(text) => Problem::unavailable(text),
            ViewError::Names(error) => error.into(),
        }
    }
}

impl From<ConnectError> for Problem {
    fn from(error: ConnectError) -> Problem {
        if let ConnectError::Cluster(error) = error { error.into() } else { Problem::unavailable(error.to_string()) }
    }
}
