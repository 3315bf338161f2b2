//! Registers a controller's endpoints and supported features, so that every node can report them to clients (KIP-919).

use super::channel::ActiveController;
use ottla_host::{Backoff, Host};
use ottla_messages::controller_registration::{ControllerRegistrationRequest, Feature, Listener};
use ottla_metadata::features::FEATURES;
use ottla_metadata::image::NodeEndpoint;
use ottla_wire::ids::BrokerId;
use ottla_wire::{ErrorCode, Uuid};
use std::time::Duration;

/// Time that the active controller has for a response.
const ANSWER_MAX: Duration = Duration::from_secs(5);
/// Initial and maximum backoff after an attempt without success, as in Kafka.
const PAUSE: Backoff = Backoff::up_to(Duration::from_millis(100), Duration::from_secs(120));

/// Registers the controller of this process with the active one; tries until that has succeeded.
pub(crate) async fn introduce(host: Host, node: BrokerId, controller: ActiveController, endpoints: Vec<NodeEndpoint>) {
    let mut incarnation = [0; 16];
    host.chance.fill("controller incarnation", &mut incarnation);
    let listener = |one: &NodeEndpoint| Listener {
        name: one.listener.clone().into(),
        host: one.host.clone().into(),
        port: one.port,
        security_protocol: one.security_protocol,
    };
    // A controller keeps the records of features that the broker role does not serve.
    let features = FEATURES.iter().map(|feature| Feature {
        name: feature.name.into(),
        min_supported_version: feature.min,
        max_supported_version: feature.max,
    });
    let request = ControllerRegistrationRequest {
        controller_id: node.0,
        incarnation_id: Uuid::from_chance(incarnation),
        zk_migration_ready: false,
        listeners: endpoints.iter().map(listener).collect(),
        features: features.collect(),
    };
    let mut pauses = PAUSE.pauses();
    loop {
        let answer = controller.call(&request, host.clock.monotonic() + ANSWER_MAX).await;
        let outcome = answer.map_err(|error| error.to_string()).and_then(|reply| {
            let response = reply.body().map_err(|error| error.to_string())?;
            match ErrorCode::from_code(response.error_code) {
                ErrorCode::NONE => Ok(()),
                code => Err(code.to_string()),
            }
        });
        match outcome {
            Ok(()) => return,
            Err(error) => tracing::debug!(error, "this controller is not registered yet"),
        }
        host.sleep(pauses.next_pause()).await;
    }
}
