//! The file `ottla.groups.file`, which is read again when it changes.

use arc_swap::ArcSwap;
use ottla_host::Host;
use ottla_metadata::acl::Members;
use parking_lot::Mutex;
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
    pub(crate) async fn follow(self: Arc<Self>) {
        loop {
            self.host.sleep(READ_INTERVAL).await;
            let file = self.clone();
            self.host.tasks.offload("groups-file", Box::new(move || file.reload())).await;
        }
    }

    /// Applies a content at its second reading, because a program may still be writing the file at the first.
    fn reload(&self) {
        let content = self.read();
        let mut readings = self.readings.lock();
        if readings.latest.as_ref() != Some(&content) {
            readings.latest = Some(content);
            readings.is_decided = false;
        } else if !readings.is_decided {
            readings.is_decided = true;
            readings.refusal = self.apply(&content).err();
            match &readings.refusal {
                None => tracing::info!(file = %self.path.display(), "the changed ottla.groups.file is in force"),
                Some(reason) => tracing::error!("{reason}; the former members keep their rights until you correct it"),
            }
        }
    }

    fn read(&self) -> Content {
        let bytes = self.host.disk.read(&self.path, FILE_BYTES_MAX).map_err(|error| error.to_string())?;
        bytes.ok_or_else(|| "there is no such file".to_owned())
    }

    fn apply(&self, content: &Content) -> Result<(), String> {
        let unusable = |reason: &dyn std::fmt::Display| {
            format!("ottla.groups.file={} cannot be used: {reason}", self.path.display())
        };
        let bytes = content.as_ref().map_err(|reason| unusable(reason))?;
        let text = ottla_host::text::decode(bytes).map_err(|error| unusable(&error))?;
        let members = Members::parse(&ottla_host::text::unix_lines(&text)).map_err(|fault| unusable(&fault))?;
        self.members.store(Arc::new(members));
        Ok(())
    }
}
