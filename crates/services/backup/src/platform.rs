//! The topics of the schema registry and of Connect, beside the segments of tiered storage.
//!
//! They are compacted, so they are never tiered. Without them, a cluster that is restored from its tier would give the schema ids
//! in its records to other schemas.

pub use crate::archive::entries::Entry;

use crate::archive::catalog::Catalog;
use crate::archive::{Archive, entries};
use crate::error::BackupError;
use crate::format::role::Role;
use crate::settings::Schedule;
use crate::status::time_text;
use ottla_host::{BoxFuture, CollectTree};
use std::collections::BTreeMap;
use std::time::Duration;

/// The folder of this backup below the tier's key prefix.
pub const FOLDER: &str = "ottla-platform/";
/// The usual names of these topics.
pub const USUAL_TOPICS: &str = r"_.*schemas,(.*[-_.])?connect[-_.](.*[-_.])?(configs?|offsets?)";
/// Has an object for each restored cluster, with the number of the state that all its nodes take.
const PINS: &str = "restored";
/// A schema is saved well before a segment with its id can be.
const INTERVAL: Duration = Duration::from_secs(5);
const RETENTION_MS: i64 = 24 * 3_600_000;

/// What a restored cluster begins with.
#[derive(Default)]
pub struct Platform {
    /// The records of each partition, by the id of its topic.
    pub topics: BTreeMap<String, Vec<Vec<Entry>>>,
    /// Sentences for the operator.
    pub notes: Vec<String>,
}

/// Returns the schedule for the topics that `selection` matches.
#[must_use]
pub fn schedule(selection: String) -> Schedule {
    Schedule {
        interval: INTERVAL,
        retention_ms: Some(RETENTION_MS),
        selection: Some(selection),
        registry: None,
        is_of_tier: true,
    }
}

/// Reads the last value of each key, and stops the connectors. Every node of `new_cluster` gets the same records, also while the
/// former cluster still writes.
pub fn read<'a>(former: &'a Archive, new_cluster: &'a Archive) -> BoxFuture<'a, Result<Platform, BackupError>> {
    Box::pin(async move {
        let newest = former.newest().await?.state;
        let pin = former.key(PINS, new_cluster.cluster_id());
        former.create_once(&pin, newest.number.to_string().into()).await?;
        let parse = |bytes: bytes::Bytes| {
            String::from_utf8_lossy(&bytes).parse().map_err(|_| BackupError::damaged(&pin, "has no number"))
        };
        let number: u64 = former.read(&pin, 0..32, &parse).await?;
        let mut platform = Platform::default();
        let point = if number == 0 { None } else { former.state(number).await?.point };
        let Some(point) = point else { return Ok(platform) };
        let packs = former.newest().await?.state.packs;
        let catalog = Catalog::load(former, &packs, &point.spans().map(|span| span.history).collect_tree()).await?;
        catalog.require_keys(point.spans())?;
        for (name, topic) in point.topics.iter().filter(|(_, topic)| topic.role != Role::Records) {
            let mut partitions = Vec::new();
            platform.notes.push(format!(
                "Although it was not tiered, {name} comes back with its records as of {}.",
                time_text(point.positions_ms())
            ));
            for span in &topic.spans {
                let mut records = entries::read(former, &catalog, name, span).await?;
                for connector in if topic.role == Role::Connectors { entries::connectors(&records) } else { Vec::new() }
                {
                    platform.notes.push(format!(
                        "The connector {connector} is stopped. Its offsets may be ahead of the restored records."
                    ));
                    records.push(entries::stop(&connector));
                }
                partitions.push(records);
            }
            platform.topics.insert(topic.id.clone(), partitions);
        }
        Ok(platform)
    })
}
