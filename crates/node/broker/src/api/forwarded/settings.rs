//! AlterConfigs and IncrementalAlterConfigs after this broker has served them: only the resources that it has left to the
//! controller are forwarded. The controller lacks the broker's file and certificates, so it would store a refused value.

use bytes::Bytes;
use ottla_messages::alter_configs::{AlterConfigsRequest, AlterConfigsResponse};
use ottla_messages::api::ApiKey;
use ottla_messages::frame::{Head, read_response};
use ottla_messages::incremental_alter_configs::{IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse};
use ottla_wire::frame::PREFIX;
use ottla_wire::{Encoder, ErrorCode};
use std::collections::BTreeMap;

/// Returns `request` without the resources that the response `own` decides; None if a frame is malformed. Frames have no
/// length in front.
pub(super) fn remaining(request: &[u8], own: &[u8]) -> Option<Bytes> {
    let (head, mut request) = Head::read(request).ok()?;
    let (_, mut own) = read_response(own, head.api, head.version).ok()?;
    let mut out = Encoder::new();
    macro_rules! write_as {
        ($request:ident, $response:ident) => {{
            let mut request = $request::decode(&mut request, head.version).ok()?;
            // The handlers respond in the order of the request.
            let mut own = $response::decode(&mut own, head.version).ok()?.responses.into_iter();
            request
                .resources
                .retain(|_| own.next().is_some_and(|one| one.error_code == ErrorCode::NOT_CONTROLLER.code()));
            head.write(&mut out, |out, version| request.encode(out, version)).ok()?;
        }};
    }
    if head.api == ApiKey::AlterConfigs {
        write_as!(AlterConfigsRequest, AlterConfigsResponse);
    } else {
        write_as!(IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse);
    }
    Some(Bytes::from(out.into_parts().0).slice(PREFIX..))
}

/// Returns the response `own` with the outcomes from the controller's response `decided`; None if a frame is malformed.
pub(super) fn merged(request: &[u8], own: &[u8], decided: &[u8]) -> Option<Bytes> {
    let (head, _) = Head::read(request).ok()?;
    let (_, mut own) = read_response(own, head.api, head.version).ok()?;
    let (_, mut decided) = read_response(decided, head.api, head.version).ok()?;
    let mut out = Encoder::new();
    macro_rules! write_as {
        ($response:ident) => {{
            let mut response = $response::decode(&mut own, head.version).ok()?;
            let decided = $response::decode(&mut decided, head.version).ok()?.responses.into_iter();
            let decided: BTreeMap<_, _> =
                decided.map(|one| ((one.resource_type, one.resource_name.clone()), one)).collect();
            for one in &mut response.responses {
                if let Some(outcome) = decided.get(&(one.resource_type, one.resource_name.clone())) {
                    one.clone_from(outcome);
                }
            }
            head.write_response(&mut out, |out, version| response.encode(out, version)).ok()?;
        }};
    }
    if head.api == ApiKey::AlterConfigs {
        write_as!(AlterConfigsResponse);
    } else {
        write_as!(IncrementalAlterConfigsResponse);
    }
    Some(Bytes::from(out.into_parts().0).slice(PREFIX..))
}
