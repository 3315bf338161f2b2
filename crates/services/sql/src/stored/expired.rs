//! Stops a query of an earlier build whose offsets have expired before it got a progress topic.

use super::gaps::ends_of;
use super::query::{StoredQuery, VERSION_WITH_PROGRESS};
use ottla_client::{Client, Offsets, Topic};
use ottla_connector::{Done, Fault};
use ottla_streams::progress_topic;
use ottla_wire::ErrorCode;

impl StoredQuery {
    /// Fails if the query has results and no record of its progress, because it would write those results again.
    pub(super) async fn check_offsets_remain(&self, client: &Client, group: &str) -> Done {
        let admin = client.admin();
        if self.version >= VERSION_WITH_PROGRESS || !admin.describe(Offsets::of(group)).await?.is_empty() {
            return Ok(());
        }
        let absent = [ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, ErrorCode::TOPIC_AUTHORIZATION_FAILED].map(Some);
        match admin.describe(Topic::named(progress_topic(group))).await {
            Err(error) if absent.contains(&error.code()) => {}
            described => return Ok(described.map(drop)?),
        }
        let mut ends = match ends_of(client, &self.topics()).await {
            // The instance reports a missing topic with its remedy.
            Err(error) if error.code() == Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) => return Ok(()),
            ends => ends?,
        };
        ends.retain(|_, end| *end > 0);
        let result = &self.target.topic;
        if ends.keys().all(|place| place.topic == *result) || ends.keys().all(|place| place.topic != *result) {
            return Ok(());
        }
        let sources = Vec::from_iter(self.sources.iter().map(|source| format!("--topic {}", source.topic))).join(" ");
        Err(Fault::stuck(format!(
            "its offsets have expired or were deleted, so it would write the rows of {result} again. For exact results, DROP the query, and create it anew. To go on from a time, run `ottla consumer-groups --group {group} --reset-offsets {sources} --to-datetime TIME --execute`, and RESUME it"
        )))
    }
}
