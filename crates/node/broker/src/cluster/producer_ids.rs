//! Producer ids that this broker gives out, from blocks that no other broker has (KIP-98).

use super::channel::ActiveController;
use ottla_host::Host;
use ottla_messages::allocate_producer_ids::AllocateProducerIdsRequest;
use ottla_metadata::mirror::PRODUCER_ID_RANGE;
use ottla_wire::ErrorCode;
use ottla_wire::ids::{BrokerId, ProducerId};
use std::ops::Range;
use std::time::Duration;

/// Timeout for allocating a block. Clients retry after COORDINATOR_LOAD_IN_PROGRESS.
const ALLOCATE_MAX: Duration = Duration::from_secs(5);

/// The block in use.
#[derive(Default)]
pub(crate) struct ProducerIds {
    /// Ids that were not given out. Held while a new block is fetched, so that others wait for it.
    left: tokio::sync::Mutex<Range<i64>>,
}

impl ProducerIds {
    /// Returns an unused producer id. Fetches a new block when the current one is exhausted, or lies before the range that the
    /// cluster has moved to for its mirrors. `unallocated` is the first id that the controller has not given out.
    ///
    /// # Errors
    /// No producer id is currently available.
    pub(crate) async fn next(
        &self,
        host: &Host,
        controller: &ActiveController,
        (broker, epoch): (BrokerId, Option<i64>),
        unallocated: i64,
    ) -> Result<ProducerId, ErrorCode> {
        let mut left = self.left.lock().await;
        if let Some(id) = left.next().filter(|id| *id >= PRODUCER_ID_RANGE || unallocated < PRODUCER_ID_RANGE) {
            return Ok(ProducerId(id));
        }
        let broker_epoch = epoch.ok_or(ErrorCode::COORDINATOR_LOAD_IN_PROGRESS)?;
        let request = AllocateProducerIdsRequest { broker_id: broker.0, broker_epoch };
        let answer = controller.call(&request, host.clock.monotonic() + ALLOCATE_MAX).await;
        let answer = answer.map_err(|error| error.to_string()).and_then(|reply| {
            let response = reply.body().map_err(|error| error.to_string())?;
            match ErrorCode::from_code(response.error_code) {
                ErrorCode::NONE => {
                    Ok(response.producer_id_start..response.producer_id_start + i64::from(response.producer_id_len))
                }
                code => Err(code.to_string()),
            }
        });
        match answer {
            Ok(block) => *left = block,
            Err(error) => {
                tracing::warn!(error, "no block of producer ids: transactions and idempotent producers cannot begin");
                return Err(ErrorCode::COORDINATOR_LOAD_IN_PROGRESS);
            }
        }
        left.next().map(ProducerId).ok_or(ErrorCode::COORDINATOR_LOAD_IN_PROGRESS)
    }
}
