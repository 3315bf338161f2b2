//! The file `ottla.groups.file`, which is read again when it changes.

use crate::security::audit::Audit;
use arc_swap::ArcSwap;
use ottla_auth::audit::{Activity, DETAIL_BYTES_MAX, Event, Object};
use ottla_host::Host;
use ottla_metadata::acl::Members;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

const FILE_BYTES_MAX: u64 = 8 << 20;
const READ_INTERVAL: Duration = Duration::from_secs(1);

/// The content of the file, or why it cannot be read.
type Content = Result<Vec<u8>, String>;

pub(crate) struct GroupsFile {
    host: Host,
    path: PathBuf,
    pub(super) members: ArcSwap<Members>,
    /// Lock order: a leaf.
    readings: Mutex<Readings>,
}

#[derive(Default)]
struct Readings {
    latest: Option<Content>,
    /// Whether the latest content was applied or refused.
    is_decided: bool,
    refusal: Option<String>,
}

impl GroupsFile {
    pub(super) fn new(host: &Host, path: &str) -> GroupsFile {
        GroupsFile { host: host.clone(), path: path.into(), members: ArcSwap::default(), readings: Mutex::default() }
    }

    /// Reads the file at the start.
    pub(crate) fn load(&self) -> Result<(), String> {
        let content = self.read();
        self.apply(&content)?;
        *self.readings.lock() = Readings { latest: Some(content), is_decided: true, refusal: None };
        Ok(())
    }

    /// Returns why the present content is not used.
    pub(crate) fn refusal(&self) -> Option<String> {
        self.readings.lock().refusal.clone()
    }

    /// Applies changes until it is aborted. The reads have their own thread, so a hanging mount blocks no request.
    pub(crate) async fn follow(self: Arc<Self>, audit: Arc<Audit>) {
        loop {
            self.host.sleep(READ_INTERVAL).await;
            let file = self.clone();
            let audit = audit.clone();
            self.host.tasks.offload("groups-file", Box::new(move || file.reload(&audit))).await;
        }
    }

    /// Applies a content at its second reading, because a program may still be writing the file at the first.
    fn reload(&self, audit: &Audit) {
        let content = self.read();
        let mut readings = self.readings.lock();
        if readings.latest.as_ref() != Some(&content) {
            readings.latest = Some(content);
            readings.is_decided = false;
        } else if !readings.is_decided {
            readings.is_decided = true;
            match self.apply(&content) {
                Ok(before) => {
                    self.record(audit, &before);
                    readings.refusal = None;
                }
                Err(reason) => {
                    tracing::error!("{reason}; the former members keep their rights until you correct it");
                    readings.refusal = Some(reason);
                }
            }
        }
    }

    fn record(&self, audit: &Audit, before: &Members) {
        for detail in changes(before, &self.members.load()) {
            let objects = vec![Object::new("file", self.path.display())];
            let event = audit.event("change groups", Activity::Update, audit.this_node());
            audit.trail.record(Event { objects, detail, ..event });
        }
    }

    fn read(&self) -> Content {
        let bytes = self.host.disk.read(&self.path, FILE_BYTES_MAX).map_err(|error| error.to_string())?;
        bytes.ok_or_else(|| "there is no such file".to_owned())
    }

    /// Returns the members that were in force before.
    fn apply(&self, content: &Content) -> Result<Arc<Members>, String> {
        let unusable = |reason: &dyn std::fmt::Display| {
            format!("ottla.groups.file={} cannot be used: {reason}", self.path.display())
        };
        let bytes = content.as_ref().map_err(|reason| unusable(reason))?;
        let text = ottla_host::text::decode(bytes).map_err(|error| unusable(&error))?;
        let text = ottla_host::text::unix_lines(&text);
        // A full disk or a failed generator leaves such a file, which would lift all denials.
        if text.trim().is_empty() {
            return Err(unusable(&"it is empty; for no groups, write a line with #"));
        }
        let members = Members::parse(&text).map_err(|fault| unusable(&fault))?;
        Ok(self.members.swap(Arc::new(members)))
    }
}

/// Names each member who has joined or left a group, in as many details as that takes.
fn changes(before: &Members, after: &Members) -> Vec<String> {
    let [before, after] = [before, after].map(|members| BTreeSet::from_iter(members.pairs()));
    let joined = after.difference(&before).map(|pair| ('+', pair));
    let mut details: Vec<String> = Vec::new();
    for (sign, (group, member)) in joined.chain(before.difference(&after).map(|pair| ('-', pair))) {
        let change = format!("{sign}{}={member}", group.as_str().strip_prefix("Group:").unwrap_or_default());
        match details.last_mut().filter(|detail| detail.len() + change.len() < DETAIL_BYTES_MAX) {
            Some(detail) => detail.extend([" ", &change]),
            None => details.push(change),
        }
    }
    details
}

#[cfg(test)]
mod tests {
    use super::{DETAIL_BYTES_MAX, Members, changes};

    #[test]
    fn change_of_a_large_group_names_each_member_who_has_joined_or_left() {
        let staff: String = (0..1000).map(|number| format!("User:person-{number};")).collect();
        let group = |members: &str| Members::parse(&format!("staff={members}")).unwrap();
        let swapped = changes(&group(&format!("{staff}User:bob")), &group(&format!("{staff}User:zoe")));
        assert_eq!(swapped, ["+staff=User:zoe -staff=User:bob"]);
        let all = changes(&group(""), &group(&staff));
        assert!(all.iter().all(|detail| detail.len() <= DETAIL_BYTES_MAX));
        assert_eq!(all.concat().matches('+').count(), 1000);
    }
}
