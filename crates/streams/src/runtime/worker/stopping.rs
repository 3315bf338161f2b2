//! How an instance that has failed stops all others.

use super::{Monotonic, Shared, TICK, joining};
use crate::runtime::StreamsError;
use crate::runtime::group::Instance;
use ottla_client::Closing;
use std::time::Duration;

/// The others commit and leave the group in this time.
const OTHERS_STOP_WITHIN: Duration = Duration::from_secs(60);

/// Joins the group once more, and says there that the application has to stop. The coordinator of a streams group tells it to all
/// members. In a classic group the leader does, with the next assignments, and this one stays until the others have left, so that none misses it.
pub(in crate::runtime) async fn stop_all(shared: &Shared, worker: usize) -> Result<(), StreamsError> {
    let now = || -> Monotonic { shared.host.clock.monotonic() };
    let until = now() + OTHERS_STOP_WITHIN;
    let said = Instance { is_stopping: true, ..Instance::default() };
    let mut consumer = joining::join_as(shared, worker, said).await?;
    let is_told = || shared.hosts.is_stopping() && !shared.hosts.has_others(&shared.process);
    while !is_told() && now() < until {
        drop(consumer.next_event_within(TICK).await?);
    }
    consumer.at_close(Closing::Leave);
    Ok(consumer.close().await?)
}
