//! Logs a problem of the store once, and its end.

use ottla_host::Monotonic;
use ottla_objects::StoreError;
use std::time::Duration;

/// A store that fails now and then causes at most one warning in this time.
const QUIET: Duration = Duration::from_secs(60);
/// A refusal is over when it has not recurred for this long and another kind of request succeeds.
const REFUSAL_LASTS: Duration = Duration::from_secs(150);

/// A kind of request. A policy may allow one kind and deny another.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Access {
    Read,
    Write,
    Delete,
    /// The request that a start sends.
    Check,
}

/// What to log.
#[derive(PartialEq, Eq, Debug)]
pub(super) enum News {
    Refused(String),
    Unavailable(String),
    Recovered,
}

/// The present problem of the store.
#[derive(Default)]
pub(super) struct Health {
    trouble: Option<Trouble>,
    warned: Option<Monotonic>,
}

struct Trouble {
    text: String,
    /// The kind of request that was last refused, and when. None if the store is only unavailable.
    refused: Option<(Access, Monotonic)>,
    is_logged: bool,
}

impl Health {
    pub(super) fn trouble(&self) -> Option<String> {
        self.trouble.as_ref().map(|trouble| trouble.text.clone())
    }

    /// Takes in the result of a request.
    pub(super) fn note(&mut self, now: Monotonic, access: Access, error: Option<&StoreError>) -> Option<News> {
        match error {
            None | Some(StoreError::Missing | StoreError::Exists) => self.succeeded(now, access),
            Some(StoreError::Refused(remedy)) => {
                let trouble = Trouble { text: remedy.clone(), refused: Some((access, now)), is_logged: true };
                let is_known = self.trouble.replace(trouble).is_some_and(|before| before.text == *remedy);
                (!is_known).then(|| News::Refused(remedy.clone()))
            }
            Some(error @ (StoreError::Busy | StoreError::Failed(_))) => self.failed(now, error.to_string()),
        }
    }

    fn succeeded(&mut self, now: Monotonic, access: Access) -> Option<News> {
        let ends = |(refused, at): (Access, Monotonic)| {
            [access, Access::Check].contains(&refused) || now.since(at) > REFUSAL_LASTS
        };
        let ended = self.trouble.take_if(|trouble| trouble.refused.is_none_or(ends))?;
        ended.is_logged.then_some(News::Recovered)
    }

    fn failed(&mut self, now: Monotonic, text: String) -> Option<News> {
        let was_logged = self.trouble.as_ref().is_some_and(|trouble| trouble.is_logged && trouble.refused.is_none());
        let is_due = !was_logged && self.warned.is_none_or(|at| now.since(at) >= QUIET);
        self.trouble = Some(Trouble { text: text.clone(), refused: None, is_logged: was_logged || is_due });
        if is_due {
            self.warned = Some(now);
        }
        is_due.then_some(News::Unavailable(text))
    }
}

#[cfg(test)]
mod tests {
    use super::{Access, Duration, Health, Monotonic, News, StoreError};

    fn at(seconds: u64) -> Monotonic {
        Monotonic(0) + Duration::from_secs(seconds)
    }

    #[test]
    fn refusal_is_logged_once_although_other_requests_succeed() {
        let mut health = Health::default();
        let denied = StoreError::Refused("allow it".into());
        assert_eq!(health.note(at(0), Access::Delete, Some(&denied)), Some(News::Refused("allow it".into())));
        assert_eq!(health.note(at(1), Access::Write, None), None);
        assert_eq!(health.note(at(60), Access::Delete, Some(&denied)), None);
        assert_eq!(health.note(at(120), Access::Delete, None), Some(News::Recovered));
        assert_eq!(health.trouble(), None);
    }

    #[test]
    fn flapping_store_warns_once_a_minute() {
        let mut health = Health::default();
        let results = (0..120)
            .map(|second| health.note(at(second), Access::Read, (second % 2 == 0).then_some(&StoreError::Busy)));
        assert_eq!(results.flatten().filter(|news| *news != News::Recovered).count(), 2);
    }
}
