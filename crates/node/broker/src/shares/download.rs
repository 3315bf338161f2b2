//! Downloads remote records for a share partition in a task, so that no fetch waits for them while others are at hand.

use super::reader::{Downloaded, reading};
use super::waiting::Waiting;
use crate::tier::fetch::{Remote, RemoteFault, RemoteReader};
use bytes::Bytes;
use ottla_host::Host;
use ottla_replica::{Partition, ReadLimit};
use ottla_wire::ids::Offset;
use parking_lot::Mutex;
use std::sync::Arc;

/// The one download of a share partition. Lock order: a leaf.
#[derive(Default)]
pub(super) struct Download(Mutex<State>);

#[derive(Default)]
enum State {
    #[default]
    Idle,
    Running,
    Done(Downloaded),
}

/// What a download reads, and whom it wakes.
pub(super) struct Wanted {
    pub(super) partition: Arc<Partition>,
    pub(super) from: Offset,
    pub(super) upto: ReadLimit,
    pub(super) waiting: Arc<Waiting>,
}

impl Download {
    /// Takes the outcome of the last download, if it has ended.
    pub(super) fn take(&self) -> Option<Downloaded> {
        let mut state = self.0.lock();
        match std::mem::take(&mut *state) {
            State::Done(downloaded) => return Some(downloaded),
            other @ (State::Idle | State::Running) => *state = other,
        }
        None
    }

    /// Begins a download unless one is running. Either way, a waiting fetch is woken when it ends.
    pub(super) fn begin(self: &Arc<Self>, host: &Host, reader: &Arc<RemoteReader>, wanted: Wanted) {
        if !matches!(std::mem::replace(&mut *self.0.lock(), State::Running), State::Running) {
            host.tasks.spawn("share download", Box::pin(self.clone().run(host.clone(), reader.clone(), wanted)));
        }
    }

    async fn run(self: Arc<Self>, host: Host, reader: Arc<RemoteReader>, wanted: Wanted) {
        let mut outcome = reader.read_with_aborted(&wanted.partition, reading(wanted.from, wanted.upto)).await;
        let state = match &mut outcome {
            Err(RemoteFault::Later | RemoteFault::NotLoaded) => {
                host.sleep(reader.settings().fetch_wait_max).await;
                State::Idle
            }
            Ok(Remote::Records(records)) => {
                // The group may never fetch again, so it must not hold memory that other readers share.
                records.bytes = Bytes::copy_from_slice(&records.bytes);
                State::Done(Downloaded { from: wanted.from, outcome })
            }
            Ok(Remote::Passed(_)) | Err(RemoteFault::OutOfRange | RemoteFault::Unreadable) => {
                State::Done(Downloaded { from: wanted.from, outcome })
            }
        };
        *self.0.lock() = state;
        wanted.waiting.announce();
    }
}
