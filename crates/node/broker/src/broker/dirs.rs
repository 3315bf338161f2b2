//! Opens the log directories at startup. As in Kafka, a failed directory is skipped if another one works.

use super::StartError;
use ottla_host::Host;
use ottla_log::LogDir;
use ottla_log::dir::DirError;
use ottla_log::journal::SECTION_BYTES;
use ottla_metadata::BrokerConfig;
use std::path::Path;
use std::sync::Arc;

/// Open files of a directory that has only the metadata log.
const METADATA_FILES_MAX: usize = 16;

/// The directories that work.
pub(super) struct Opened {
    /// The online directories of `log.dirs`, in the configured order.
    pub(super) dirs: Vec<Arc<LogDir>>,
    /// Whether one of `log.dirs` does not work.
    pub(super) has_failed: bool,
    /// The one with the metadata log. A node without it does not start.
    pub(super) metadata: Arc<LogDir>,
}

/// Opens every directory. Startup fails if another process uses a directory, or if its `meta.properties` is wrong. It
/// also fails if all directories fail, or the one with the metadata log.
pub(super) fn open(host: &Host, config: &BrokerConfig) -> Result<Opened, StartError> {
    let mut dirs = Vec::with_capacity(config.log_dirs.len());
    let mut last_failure = None;
    for path in &config.log_dirs {
        match open_one(host, config, path) {
            Ok(dir) => dirs.push(dir),
            Err(error @ DirError::Io { .. }) => {
                tracing::error!(dir = path, %error, "log directory offline: it cannot be used");
                last_failure = Some(error);
            }
            Err(error @ (DirError::Locked(_) | DirError::Meta { .. })) => return Err(error.into()),
        }
    }
    let has_failed = last_failure.is_some();
    if let Some(error) = last_failure.filter(|_| dirs.is_empty()) {
        return Err(error.into());
    }
    let wanted = Path::new(&config.metadata_log_dir);
    let metadata = match dirs.iter().find(|dir| dir.path() == wanted) {
        Some(dir) => dir.clone(),
        None => LogDir::open(host, wanted, METADATA_FILES_MAX)?,
    };
    Ok(Opened { dirs, has_failed, metadata })
}

fn open_one(host: &Host, config: &BrokerConfig, path: &str) -> Result<Arc<LogDir>, DirError> {
    let dir =
        LogDir::open(host, Path::new(path), host.reserves.descriptors().log_files / config.log_dirs.len().max(1))?;
    if config.durable_acks {
        let io = |error| DirError::Io { path: dir.path().to_owned(), error };
        dir.start_journal(SECTION_BYTES).map_err(io)?;
    }
    Ok(dir)
}
