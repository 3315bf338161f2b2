//! Offsets of partitions, as the user of a request sees them.

use super::call::Call;
use crate::error::RestError;
use ottla_client::admin::LogOffsets;
use ottla_client::{At, TopicPartition};

/// Returns an offset of a partition. A time after the last record gives the end.
pub(crate) async fn offset_at(call: &Call, place: &TopicPartition, at: At) -> Result<i64, RestError> {
    for at in [at, At::Latest] {
        let mut found = Box::pin(call.admin().describe(LogOffsets::of([place.clone()], at))).await?;
        if let Some(position) = found.remove(place).transpose()?.flatten() {
            return Ok(position.offset);
        }
    }
    Err(RestError::no_partition())
}
