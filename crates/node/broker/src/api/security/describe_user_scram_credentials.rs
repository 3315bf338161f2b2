//! DescribeUserScramCredentials: which users have passwords, and by which mechanisms (KIP-554); never the passwords.

use crate::api::call::Call;
use crate::api::context::RequestContext;
use ottla_messages::describe_user_scram_credentials::{
    CredentialInfo, DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse,
    DescribeUserScramCredentialsResult,
};
use ottla_metadata::acl::Resource;
use ottla_wire::ErrorCode;
use std::collections::BTreeMap;

/// Returns one result per user, for all users if none is named.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, DescribeUserScramCredentialsRequest<'a>>,
) -> DescribeUserScramCredentialsResponse<'a> {
    if !call.may(cx, Resource::Cluster) {
        return DescribeUserScramCredentialsResponse {
            error_code: ErrorCode::CLUSTER_AUTHORIZATION_FAILED.code(),
            error_message: Some("Cluster authorization failed.".into()),
            ..DescribeUserScramCredentialsResponse::default()
        };
    }
    let image = cx.cluster.image();
    let stored = |user: &str| {
        let own =
            image.scram_credentials_of(user).map(|(mechanism, iterations)| CredentialInfo { mechanism, iterations });
        Some(own.collect::<Vec<_>>()).filter(|own| !own.is_empty())
    };
    let mut asked: BTreeMap<&str, usize> = BTreeMap::new();
    for user in call.request.users.iter().flatten() {
        *asked.entry(&user.name).or_default() += 1;
    }
    if asked.is_empty() {
        asked.extend(image.scram_credentials().map(|(user, ..)| (user, 1)));
    }
    let results = asked.into_iter().map(|(user, times)| shown(user, times, stored(user).as_ref()));
    DescribeUserScramCredentialsResponse {
        results: results.collect(),
        ..DescribeUserScramCredentialsResponse::default()
    }
}

fn shown<'a>(user: &str, times: usize, stored: Option<&Vec<CredentialInfo>>) -> DescribeUserScramCredentialsResult<'a> {
    let (code, text) = match stored {
        _ if times > 1 => (
            ErrorCode::DUPLICATE_RESOURCE,
            format!("Cannot describe SCRAM credentials for the same user twice in a single request: {user}"),
        ),
        None => (
            ErrorCode::RESOURCE_NOT_FOUND,
            format!("Attempt to describe a user credential that does not exist: {user}"),
        ),
        Some(_) => (ErrorCode::NONE, String::new()),
    };
    DescribeUserScramCredentialsResult {
        user: user.to_owned().into(),
        error_code: code.code(),
        error_message: Some(text.into()),
        credential_infos: stored.filter(|_| code == ErrorCode::NONE).cloned().unwrap_or_default(),
    }
}
