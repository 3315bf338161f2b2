//! Finding out which versions both sides know (KIP-511). Peers that do not know a version of ApiVersions answer in version 0.

use ottla_host::CollectTree;
use ottla_messages::api::{ApiKey, VersionRange};
use ottla_messages::api_versions::{ApiVersionsRequest, ApiVersionsResponse};
use ottla_wire::{ApiVersion, Cursor, DecodeError, ErrorCode};
use std::collections::BTreeMap;

/// Every peer serves it.
const OLDEST: ApiVersion = ApiVersion(0);

/// Versions of each API that both sides know, and the levels of the cluster's features.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub(super) struct Versions {
    apis: BTreeMap<ApiKey, VersionRange>,
    features: BTreeMap<String, i16>,
}

impl Versions {
    fn common(response: &ApiVersionsResponse<'_>) -> Versions {
        let known = response.api_keys.iter().filter_map(|api| {
            let key = ApiKey::try_from(api.api_key).ok()?;
            let ours = key.info().versions;
            let range = VersionRange { min: ours.min.max(api.min_version), max: ours.max.min(api.max_version) };
            (range.min <= range.max).then_some((key, range))
        });
        let features = response.finalized_features.iter();
        let features = features.map(|feature| (feature.name.to_string(), feature.max_version_level));
        Versions { apis: known.collect_tree(), features: features.collect_tree() }
    }

    /// The level of a feature (KIP-584), 0 if the peer names none.
    pub(super) fn feature(&self, name: &str) -> i16 {
        self.features.get(name).copied().unwrap_or(0)
    }

    /// Versions of an API that both sides know.
    pub(super) fn of(&self, key: ApiKey) -> Option<VersionRange> {
        self.apis.get(&key).copied()
    }

    /// The newest common version of an API that is not above `at_most`.
    pub(super) fn newest(&self, key: ApiKey, at_most: Option<ApiVersion>) -> Option<ApiVersion> {
        let range = self.of(key)?;
        let version = at_most.map_or(range.max, |most| range.max.min(most.0));
        (version >= range.min).then_some(ApiVersion(version))
    }
}

/// What an answer to ApiVersions leads to.
#[derive(PartialEq, Eq, Debug)]
pub(super) enum Step {
    /// Ask again in this version.
    Ask(ApiVersion),
    /// Both sides know each other.
    Done(Versions),
    /// The peer does not answer the question.
    Refused(ErrorCode),
}

/// The version to ask in first.
pub(super) fn first() -> ApiVersion {
    ApiVersion(ApiKey::ApiVersions.info().versions.max)
}

/// The question.
pub(super) fn request() -> ApiVersionsRequest<'static> {
    ApiVersionsRequest {
        client_software_name: "ottla".into(),
        client_software_version: env!("CARGO_PKG_VERSION").into(),
        ..ApiVersionsRequest::default()
    }
}

/// Judges the answer to a question in version `asked`; `body` is at the start of its body.
pub(super) fn answered(asked: ApiVersion, body: &mut Cursor<'_>) -> Result<Step, DecodeError> {
    let code = ErrorCode::from_code(body.clone().i16()?);
    if code != ErrorCode::UNSUPPORTED_VERSION {
        let response = ApiVersionsResponse::decode(body, asked)?;
        let is_fine = code == ErrorCode::NONE;
        return Ok(if is_fine { Step::Done(Versions::common(&response)) } else { Step::Refused(code) });
    }
    if asked == OLDEST {
        return Ok(Step::Refused(code));
    }
    // Brokers before 2.4 leave the list empty.
    let response = ApiVersionsResponse::decode(body, OLDEST)?;
    let newest = Versions::common(&response).newest(ApiKey::ApiVersions, None);
    Ok(Step::Ask(newest.filter(|newest| *newest < asked).unwrap_or(OLDEST)))
}
