//! Why a writer cannot go on with its next record.

use crate::client::{CallError, Reply, Secrets, Server};
use ottla_connector::host;
use std::time::Duration;

#[derive(Clone)]
pub(crate) enum Setback {
    /// The cause may pass. The records are sent again after a pause of at least `after`.
    Later { why: String, after: Duration },
    /// A person must act.
    Stuck(String),
}

impl Setback {
    pub(crate) fn later(why: String) -> Setback {
        Setback::Later { why, after: Duration::ZERO }
    }

    /// Appends a sentence.
    pub(crate) fn and(mut self, more: &str) -> Setback {
        let (Setback::Later { why, .. } | Setback::Stuck(why)) = &mut self;
        *why = format!("{why}. {more}");
        self
    }

    pub(crate) fn of_call(server: &Server, error: &CallError) -> Setback {
        Setback::later(format!("{server} {error}"))
    }

    /// Returns the pause that a response demands.
    pub(crate) fn busy(server: &Server, reply: &Reply, secrets: &Secrets) -> Setback {
        Setback::Later { why: describe(server, reply, secrets), after: reply.retry_after(host().clock.wall()) }
    }

    /// Returns a pause if the cause of a response may pass. Otherwise `remedy` names the settings to check.
    pub(crate) fn of_reply(server: &Server, reply: &Reply, secrets: &Secrets, remedy: &str) -> Setback {
        if reply.is_passing() {
            return Setback::busy(server, reply, secrets);
        }
        let redirection = if reply.status.is_redirection() { " Redirections are not followed." } else { "" };
        Setback::Stuck(format!("{}.{redirection} {remedy}", describe(server, reply, secrets)))
    }
}

/// Returns the status and the begin of the body.
pub(crate) fn describe(server: &Server, reply: &Reply, secrets: &Secrets) -> String {
    let excerpt = secrets.excerpt(&reply.body);
    let colon = if excerpt.is_empty() { "" } else { ": " };
    format!("{server} responds with status {}{colon}{excerpt}", reply.status.as_u16())
}
