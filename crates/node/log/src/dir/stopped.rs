//! `.ottla-stopped`: the broker epoch and the high watermarks of a clean stop.
//!
//! A backup of a running broker has no clean-shutdown marker. If it is copied over the directory, a later marker stays and
//! vouches for the older logs and checkpoints. This file exists only as long as the marker, so it stays too, and shows the loss.

use super::{CHECKPOINT_BYTES_MAX, HIGH_WATERMARK, LogDir, checkpoint};
use ottla_host::Disk;
use std::io;
use std::path::Path;

/// Name of the file in a log directory. Apache Kafka ignores it.
const STOPPED: &str = ".ottla-stopped";

impl LogDir {
    /// Copies the checkpoint of the high watermarks. Call it just before [`LogDir::mark_clean`].
    pub fn note_stop(&self, broker_epoch: i64) -> io::Result<()> {
        if self.is_offline() || broker_epoch < 0 {
            return Ok(());
        }
        let checkpoint = self.disk().read(&self.path.join(HIGH_WATERMARK), CHECKPOINT_BYTES_MAX)?;
        let bytes = [format!("{broker_epoch}\n").into_bytes(), checkpoint.unwrap_or_default()].concat();
        self.disk().replace(&self.path.join(STOPPED), &bytes, false)
    }
}

/// Puts the checkpoint of the stop in `broker_epoch` back if another one has replaced it, and removes the file. The loss then
/// stays visible if this process ends before it has registered.
pub(super) fn restore(disk: &dyn Disk, dir: &Path, broker_epoch: Option<i64>) -> io::Result<()> {
    let path = dir.join(STOPPED);
    let Some(bytes) = disk.read(&path, CHECKPOINT_BYTES_MAX)? else { return Ok(()) };
    let text = String::from_utf8_lossy(&bytes);
    let watermarks = dir.join(HIGH_WATERMARK);
    if let Some(copy) = broker_epoch.and_then(|epoch| text.strip_prefix(&format!("{epoch}\n")))
        && checkpoint::read_offsets(copy).is_ok_and(|offsets| !offsets.is_empty())
        && disk.read(&watermarks, CHECKPOINT_BYTES_MAX)?.as_deref() != Some(copy.as_bytes())
    {
        disk.replace(&watermarks, copy.as_bytes(), true)?;
    }
    disk.remove_file(&path)
}
