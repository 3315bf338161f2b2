//! The file that holds the metadata of remote segments, so that a restart reads only the end of the topic.
//!
//! It is only a cache. If it is missing, damaged or of another topic, the topic is read from its start.

use super::work::Work;
use crate::storage::threads::on_thread;
use ottla_metadata::internal::REMOTE_LOG_METADATA;
use ottla_tier::shard::{Checkpoint, Shard};
use ottla_wire::Uuid;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

const FILE: &str = "ottla-remote-log-metadata";
const THREAD: &str = "tier-checkpoint";
const BYTES_MAX: u64 = 1 << 30;
/// Multiple of `remote.log.manager.task.interval.ms` after which a changed state is written.
const INTERVALS: u32 = 10;

fn path(work: &Work) -> Option<PathBuf> {
    work.storage.dirs().iter().find(|dir| !dir.is_offline()).map(|dir| dir.path().join(FILE))
}

/// Returns the stored shards of the metadata topic with this id.
pub(super) async fn read(work: &Work, topic_id: Uuid) -> Option<Vec<Shard>> {
    let path = path(work)?;
    let disk = work.host.disk.clone();
    let read = move || Checkpoint::decode(&disk.read(&path, BYTES_MAX).ok()??);
    let checkpoint = on_thread(&work.host, THREAD, read).await?;
    (checkpoint.topic_id == topic_id && checkpoint.shards.len() == work.tier.logs.shards().len())
        .then_some(checkpoint.shards)
}

pub(super) async fn keep_writing(work: Arc<Work>) {
    let logs = &work.tier.logs;
    let mut written = Vec::new();
    loop {
        work.host.sleep(work.setting(|config| config.task_interval).saturating_mul(INTERVALS)).await;
        let positions: Vec<_> = logs.shards().map(|shard| logs.position(shard)).collect();
        if positions == written {
            continue;
        }
        let checkpoint = work.followed.lock().map(|topic_id| Checkpoint { topic_id, shards: logs.snapshot() });
        if let Some(checkpoint) = checkpoint
            && let Err(error) = write(&work, checkpoint).await
        {
            tracing::warn!(%error, "{FILE} cannot be written, so the next start reads more of {REMOTE_LOG_METADATA}");
        }
        written = positions;
    }
}

async fn write(work: &Work, checkpoint: Checkpoint) -> io::Result<()> {
    let Some(path) = path(work) else { return Ok(()) };
    let disk = work.host.disk.clone();
    let write = move || disk.replace(&path, &checkpoint.encode().map_err(io::Error::other)?, false);
    on_thread(&work.host, THREAD, write).await
}
