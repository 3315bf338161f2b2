//! Keeps retention away from the changelogs of windows that were created without stamps.

use crate::runtime::topics::Shape;
use crate::stores::StoreSpec;
use ottla_client::admin::Configs;
use ottla_client::{Client, RequestError};
use ottla_wire::ErrorCode;

const POLICY: &str = "cleanup.policy";

/// Makes the changelog topics of windows compacted only. Retention counts from the time of a row, so it would delete open windows with old times.
pub(in crate::runtime) async fn compact_changelogs(client: &Client, shape: &Shape) -> Result<(), RequestError> {
    let has_windows = |store: &StoreSpec| store.kind.kept().is_some();
    let topics = shape.internal.iter().filter(|topic| topic.store.as_ref().is_some_and(has_windows));
    let topics: Vec<&str> = topics.map(|topic| topic.name.as_str()).collect();
    if topics.is_empty() {
        return Ok(());
    }
    let found = client.admin().describe(Vec::from_iter(topics.iter().copied().map(Configs::topic))).await?;
    for (topic, settings) in topics.iter().zip(found) {
        // A broker may not know a topic yet that was just created, and that has the right policy.
        let settings = settings.or_else(|error| {
            if error.code() == Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) { Ok(Vec::new()) } else { Err(error) }
        })?;
        let policy = settings.into_iter().find(|setting| setting.name == POLICY).and_then(|setting| setting.value);
        if policy.is_some_and(|policy| policy.contains("delete")) {
            client.admin().alter(Configs::topic(*topic).set(POLICY, "compact")).await?;
        }
    }
    Ok(())
}
