//! The file `ottla.groups.file`, which is read again when it changes.

use crate::security::audit::Audit;
use arc_swap::ArcSwap;
use ottla_auth::audit::{Activity, Event, Object};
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
    /// The text that is in force.
    applied: String,
}

impl GroupsFile {
    pub(super) fn new(host: &Host, path: &str) -> GroupsFile {
        GroupsFile { host: host.clone(), path: path.into(), members: ArcSwap::default(), readings: Mutex::default() }
    }

    /// Reads the file at the start.
    pub(crate) fn load(&self) -> Result<(), String> {
        let content = self.read();
        let applied = self.apply(&content)?;
        *self.readings.lock() = Readings { latest: Some(content), is_decided: true, refusal: None, applied };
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
                Ok(text) => {
                    self.record(audit, &readings.applied, &text);
                    readings.applied = text;
                    readings.refusal = None;
                }
                Err(reason) => {
                    tracing::error!("{reason}; the former members keep their rights until you correct it");
                    readings.refusal = Some(reason);
                }
            }
        }
    }

    /// Records the lines that differ.
    fn record(&self, audit: &Audit, before: &str, after: &str) {
        let [before, after] = [before, after].map(|text| BTreeSet::from_iter(text.lines()));
        let added = after.difference(&before).map(|line| format!("+{line}"));
        let removed = before.difference(&after).map(|line| format!("-{line}"));
        let detail = Vec::from_iter(added.chain(removed)).join(" ");
        let objects = vec![Object::new("file", self.path.display())];
        audit.trail.record(Event {
            objects,
            detail,
            ..audit.event("change groups", Activity::Update, audit.this_node())
        });
    }

    fn read(&self) -> Content {
        let bytes = self.host.disk.read(&self.path, FILE_BYTES_MAX).map_err(|error| error.to_string())?;
        bytes.ok_or_else(|| "there is no such file".to_owned())
    }

    /// Returns the text that is now in force.
    fn apply(&self, content: &Content) -> Result<String, String> {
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
        self.members.store(Arc::new(members));
        Ok(text)
    }
}
