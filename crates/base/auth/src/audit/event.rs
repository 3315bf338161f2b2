//! An event of the audit, and its line in the log.

use ottla_host::WallClock;
use std::fmt;
use std::net::IpAddr;

/// The longest texts that a request can put into an event.
const NAME_BYTES_MAX: usize = 300;
const REASON_BYTES_MAX: usize = 1_000;
/// A longer [`Event::detail`] is cut.
pub const DETAIL_BYTES_MAX: usize = 4_000;

/// Something that was done or refused. Equal events are repeats of each other.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct Event {
    /// The server that got the request, such as `broker` or `registry`.
    pub service: &'static str,
    /// The name of the API or the route. It has no text of the client.
    pub action: String,
    /// The kind of the action.
    pub activity: Activity,
    /// The sender of the request.
    pub actor: Actor,
    /// The name of the cluster, if the server has several.
    pub cluster: String,
    /// What the request is about, the main object first.
    pub objects: Vec<Object>,
    /// The values of the request, without secrets.
    pub detail: String,
    /// The named numbers of a summary.
    pub figures: Vec<(&'static str, u64)>,
    /// The result.
    pub outcome: Outcome,
}

/// The kind of an action.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub enum Activity {
    /// It creates its object.
    Create,
    /// It changes nothing.
    Read,
    /// It changes its object.
    Update,
    /// It deletes its object, or a part of it.
    Delete,
    /// It begins a session.
    Login,
    /// It ends a session.
    Logout,
    /// It is about the audit itself.
    #[default]
    Other,
}

/// The sender of a request. An empty text is unknown.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct Actor {
    /// The name at the login. A failed login has only claimed it.
    pub user: String,
    /// The principal whose rights hold, such as `User:alice`.
    pub principal: String,
    /// The address of the connection.
    pub from: Option<IpAddr>,
    /// The `client.id`.
    pub client: String,
}

/// A topic, a group or another thing with a name.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Object {
    /// One word, such as `topic`.
    pub kind: String,
    /// The name as the request has it.
    pub name: String,
}

/// The result of a request, with the reason.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub enum Outcome {
    /// It has succeeded.
    #[default]
    Done,
    /// It has succeeded for some parts of its object.
    Partly(String),
    /// A login or a right is missing.
    Denied(String),
    /// It has failed for another reason.
    Failed(String),
    /// It may have taken effect, as after a timeout.
    Unknown(String),
}

/// How often an event has happened, and when.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Tally {
    pub(super) count: u64,
    pub(super) first: WallClock,
    pub(super) last: WallClock,
}

impl Tally {
    pub(super) fn once(now: WallClock) -> Tally {
        Tally { count: 1, first: now, last: now }
    }
}

impl Object {
    /// Returns the object of this kind and name.
    pub fn new(kind: &str, name: impl fmt::Display) -> Object {
        Object { kind: kind.to_owned(), name: name.to_string() }
    }
}

impl Outcome {
    /// Returns its word, such as `denied`.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Outcome::Done => "done",
            Outcome::Partly(_) => "partly",
            Outcome::Denied(_) => "denied",
            Outcome::Failed(_) => "failed",
            Outcome::Unknown(_) => "unknown",
        }
    }

    /// Returns None for a success.
    #[must_use]
    pub fn reason(&self) -> Option<&str> {
        match self {
            Outcome::Done => None,
            Outcome::Partly(text) | Outcome::Denied(text) | Outcome::Failed(text) | Outcome::Unknown(text) => {
                Some(text)
            }
        }
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())?;
        self.reason().map_or(Ok(()), |reason| write!(f, ": {reason}"))
    }
}

impl Event {
    /// Returns the event with texts of a bounded length.
    #[must_use]
    pub fn shortened(mut self) -> Event {
        let Actor { user, principal, client, .. } = &mut self.actor;
        for name in self.objects.iter_mut().map(|object| &mut object.name).chain([user, principal, client]) {
            shorten(name, NAME_BYTES_MAX);
        }
        shorten(&mut self.detail, DETAIL_BYTES_MAX);
        match &mut self.outcome {
            Outcome::Done => {}
            Outcome::Partly(text) | Outcome::Denied(text) | Outcome::Failed(text) | Outcome::Unknown(text) => {
                shorten(text, REASON_BYTES_MAX);
            }
        }
        self
    }

    /// Returns the names of its objects, separated by spaces.
    #[must_use]
    pub fn names(&self) -> String {
        Vec::from_iter(self.objects.iter().map(|object| object.name.as_str())).join(" ")
    }

    /// Writes the line. Each text of a client is a field, which the log quotes and escapes.
    pub(super) fn log(&self, repeats: Option<u64>) {
        let names = self.names();
        tracing::info!(
            target: "audit",
            user = known(&self.actor.user),
            principal = known(&self.actor.principal),
            from = self.actor.from.map(tracing::field::display),
            client = known(&self.actor.client),
            cluster = known(&self.cluster),
            kind = self.objects.first().map(|object| object.kind.as_str()),
            names = known(&names),
            detail = known(&self.detail),
            result = self.outcome.to_string(),
            repeats,
            "audit of {}: {}",
            self.service,
            self.action
        );
    }
}

/// Returns None for an empty text.
pub(super) fn known(text: &str) -> Option<&str> {
    (!text.is_empty()).then_some(text)
}

fn shorten(text: &mut String, bytes_max: usize) {
    const MARK: &str = "…";
    if text.len() > bytes_max {
        let end = (0..=bytes_max - MARK.len()).rfind(|at| text.is_char_boundary(*at)).unwrap_or(0);
        *text = [&text[..end], MARK].concat();
    }
}
