//! How far a start has come, for probes that must respond before the broker serves.

use crate::net::http::Shown;
use crate::storage::Storage;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

/// Follows one call of [`Broker::start_watched`](super::Broker::start_watched).
#[derive(Clone, Default)]
pub struct StartProgress(Arc<OnceLock<Watched>>);

struct Watched {
    storage: Arc<Storage>,
    shown: Arc<Shown>,
}

/// What a node is doing.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Stage {
    /// It reads its metadata log, and no listener is open.
    Loading,
    /// Its controller listens, if it has one. It waits for the quorum, or it stops.
    Waiting,
    /// It has yet to open the logs in these directories.
    Recovering(Vec<PathBuf>),
    /// It serves all of its partitions.
    Running,
}

impl StartProgress {
    pub(super) fn follow(&self, storage: &Arc<Storage>, shown: &Arc<Shown>) {
        self.0.get_or_init(|| Watched { storage: storage.clone(), shown: shown.clone() });
    }

    /// Returns what the node is doing now.
    #[must_use]
    pub fn stage(&self) -> Stage {
        let Some(Watched { storage, shown }) = self.0.get() else { return Stage::Loading };
        if shown.is_ready() {
            return Stage::Running;
        }
        let logs = storage.logs_to_open();
        if logs.is_empty() { Stage::Waiting } else { Stage::Recovering(logs) }
    }
}
