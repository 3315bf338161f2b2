//! ApiVersions: the APIs in the table, and the features (KIP-35, KIP-511, KIP-584, KIP-1242).

use crate::api::call::{Answer, Call, Opened, Outcome, Work, answer};
use crate::api::context::RequestContext;
use crate::api::row::Table;
use crate::api::session::ListenerKind;
use crate::timings::clients::Software;
use ottla_messages::api::{ApiKey, VersionRange};
use ottla_messages::api_versions::{
    self, ApiVersion as Served, ApiVersionsRequest, ApiVersionsResponse, FinalizedFeatureKey, SupportedFeatureKey,
};
use ottla_messages::header::RequestHeader;
use ottla_metadata::features;
use ottla_wire::{ApiVersion, Cursor, ErrorCode};

/// Returns the APIs served on the listener.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, ApiVersionsRequest<'a>>,
    table: Table,
) -> ApiVersionsResponse<'a> {
    if call.peer.login.as_ref().is_some_and(|login| login.interrupt()) {
        return ApiVersionsResponse {
            error_code: ErrorCode::ILLEGAL_SASL_STATE.code(),
            ..ApiVersionsResponse::default()
        };
    }
    let request = &call.request;
    let named = call.version.0 < FIRST_WITH_NAMES
        || (is_client_name(&request.client_software_name) && is_client_name(&request.client_software_version));
    if !named {
        return ApiVersionsResponse { error_code: ErrorCode::INVALID_REQUEST.code(), ..ApiVersionsResponse::default() };
    }
    if call.version.0 >= FIRST_WITH_NAMES {
        call.peer.presence.set_software(Software::new(&request.client_software_name, &request.client_software_version));
    }
    if is_meant_for_another(cx, request) {
        return ApiVersionsResponse {
            error_code: ErrorCode::REBOOTSTRAP_REQUIRED.code(),
            ..served(cx, table, call.peer.kind)
        };
    }
    let mut response = served(cx, table, call.peer.kind);
    describe_features(cx, call.version, &mut response);
    response
}

/// Returns whether the client expected a different cluster or node (KIP-1242).
fn is_meant_for_another(cx: &RequestContext, request: &ApiVersionsRequest<'_>) -> bool {
    let own = cx.cluster.control.cluster_id();
    request.cluster_id.as_deref().is_some_and(|id| id != own || request.node_id != cx.config.node_id.0)
}

/// Adds the features that this program implements and those that the cluster has finalized (KIP-584).
fn describe_features(cx: &RequestContext, version: ApiVersion, response: &mut ApiVersionsResponse<'_>) {
    // Clients of older versions refuse a range that begins at 0 (KAFKA-17011).
    let from_zero = version.can(api_versions::FEATURES_FROM_ZERO);
    let supported = features::advertised().filter(|feature| feature.min > 0 || from_zero);
    response.supported_features = supported
        .map(|feature| SupportedFeatureKey {
            name: feature.name.into(),
            min_version: feature.min,
            max_version: feature.max,
        })
        .collect();
    let image = cx.cluster.image();
    // The quorum keeps its own feature, and level 0 of it is not stated.
    let of_quorum = Some((features::KRAFT_VERSION, cx.cluster.control.kraft_version())).filter(|(_, level)| *level > 0);
    let finalized = image.features().iter().map(|(name, level)| (name.as_str(), *level)).chain(of_quorum);
    response.finalized_features = finalized
        .map(|(name, level)| FinalizedFeatureKey {
            name: name.to_owned().into(),
            max_version_level: level,
            min_version_level: level,
        })
        .collect();
    if !response.finalized_features.is_empty() {
        response.finalized_features_epoch = cx.cluster.control.membership.followed().0;
    }
}

/// First version in which a client names its software.
const FIRST_WITH_NAMES: i16 = 3;

/// Returns whether the name has only letters, digits, dots and dashes, with a letter or digit at both ends (KIP-511).
fn is_client_name(name: &str) -> bool {
    let bytes = name.as_bytes();
    let ends = [bytes.first(), bytes.last()];
    ends.iter().all(|end| end.is_some_and(u8::is_ascii_alphanumeric))
        && bytes.iter().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'-'))
}

fn served(cx: &RequestContext, table: Table, kind: ListenerKind) -> ApiVersionsResponse<'static> {
    // As in Kafka, clients learn of telemetry only if their metrics can go somewhere.
    let is_offered = |key| {
        !matches!(key, ApiKey::GetTelemetrySubscriptions | ApiKey::PushTelemetry)
            || cx.partitions.clients.telemetry.has_collector()
    };
    let rows = table.iter().filter(|row| row.is_on(kind) && is_offered(row.key));
    let api_keys = rows.filter_map(|row| {
        let info = row.key.info();
        let own = VersionRange { min: info.advertised_min, max: info.versions.max };
        let range = if row.is_forwarded() && kind == ListenerKind::Broker { decidable(cx, row.key, own)? } else { own };
        Some(Served { api_key: row.key.into(), min_version: range.min, max_version: range.max })
    });
    ApiVersionsResponse { api_keys: api_keys.collect(), ..ApiVersionsResponse::default() }
}

/// Returns the versions of a forwarded API that the active controller serves too, as far as that is known.
fn decidable(cx: &RequestContext, key: ApiKey, own: VersionRange) -> Option<VersionRange> {
    cx.cluster.forwarding.versions(key).unwrap_or(Some(own))
}

/// Responds to an unsupported version in the layout of version 0, listing the supported versions (KIP-511).
pub(crate) fn refuse_version(work: &Work) -> Outcome {
    let info = ApiKey::ApiVersions.info();
    let mut fixed = Cursor::new(&work.frame);
    let (Ok(request_api_key), Ok(request_api_version), Ok(correlation_id)) = (fixed.i16(), fixed.i16(), fixed.i32())
    else {
        return Outcome::Close("a request is too short for its header".to_owned());
    };
    let header = RequestHeader { request_api_key, request_api_version, correlation_id, client_id: None };
    let opened = Opened { header, version: ApiVersion(0), body: fixed };
    let own = Served {
        api_key: ApiKey::ApiVersions.into(),
        min_version: info.advertised_min,
        max_version: info.versions.max,
    };
    let response = ApiVersionsResponse {
        error_code: ErrorCode::UNSUPPORTED_VERSION.code(),
        api_keys: vec![own],
        ..ApiVersionsResponse::default()
    };
    answer(&opened, info, Answer::default(), &|out, version| response.encode(out, version))
}

#[cfg(test)]
mod tests {
    use super::is_client_name;

    #[test]
    fn client_names_are_letters_digits_dots_and_dashes() {
        assert!(is_client_name("apache-kafka-java"));
        assert!(is_client_name("4.4.0"));
        for bad in ["", "-a", "a-", "a b", "a_b", "ü"] {
            assert!(!is_client_name(bad), "{bad}");
        }
    }
}
