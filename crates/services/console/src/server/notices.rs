//! Notices on their way from an action to the next page. A link has only a random id, so that nobody can forge their text.

use crate::visit::Notice;
use ottla_host::Host;
use parking_lot::Mutex;
use std::collections::VecDeque;

/// Notices that are kept. A newer one replaces the oldest.
const NOTICES_MAX: usize = 256;

/// Each notice with its id and the name of its user.
#[derive(Default)]
pub(super) struct Notices(Mutex<VecDeque<(String, Option<String>, Notice)>>);

impl Notices {
    /// Keeps a notice, and returns the link that shows it on the page `to`.
    pub(super) fn keep(&self, host: &Host, user: Option<&str>, notice: Notice, to: &str) -> String {
        let id = format!("{:016x}", host.chance.below("console notice", u64::MAX));
        let link = format!("{to}{}notice={id}", if to.contains('?') { '&' } else { '?' });
        let mut notices = self.0.lock();
        notices.truncate(NOTICES_MAX - 1);
        notices.push_front((id, user.map(str::to_owned), notice));
        link
    }

    pub(super) fn find(&self, id: &str, user: Option<&str>) -> Option<Notice> {
        let notices = self.0.lock();
        notices
            .iter()
            .find(|(known, owner, _)| known == id && owner.as_deref() == user)
            .map(|(.., notice)| notice.clone())
    }
}
