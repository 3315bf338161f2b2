//! Commands that may need an unused producer id.

use crate::api::context::RequestContext;
use crate::api::context::transactions::{Answer, Command, Producer};
use ottla_wire::ErrorCode;
use ottla_wire::ids::ProducerId;

/// Sends the command that `command` makes to the coordinator of a transactional id, and once more with a fresh producer id
/// if the coordinator needs one. Returns the producer that the client goes on with.
pub(crate) async fn producer_of(
    cx: &RequestContext,
    transactional_id: &str,
    command: impl Fn(Option<ProducerId>) -> Command,
) -> Result<Producer, ErrorCode> {
    let mut fresh = None;
    loop {
        let answer =
            cx.coordinators.transaction(transactional_id, command(fresh)).await.map_err(|fault| fault.code())?;
        match answer {
            Answer::Producer(producer) => return Ok(producer),
            Answer::NeedsProducerId if fresh.is_none() => fresh = Some(cx.cluster.producer_id().await?),
            _ => return Err(ErrorCode::UNKNOWN_SERVER_ERROR),
        }
    }
}
