//! The admin client: it creates the shop's topics, and tells them from other people's topics with the same names.

use crate::Failure;
use ottla_client::admin::{Configs, Topics};
use ottla_client::{Client, RequestError, Topic};
use std::time::Duration;

/// The topic of the orders, whose values are Avro.
pub const ORDERS: &str = "shop.orders";
pub(crate) const REVENUE: &str = "shop.revenue";
pub(crate) const EMAILS: &str = "shop.emails";
pub(crate) const DEAD_LETTERS: &str = "dlq.shop.emails";
/// The id of the stream processor. It begins the names of the topics that Streams creates.
pub(crate) const APPLICATION: &str = "shop-revenue";

pub(crate) const PARTITIONS: i32 = 3;
/// Retention and compaction leave the newest segment alone, so small segments keep a topic small.
pub(crate) const SEGMENT_BYTES: i64 = 1 << 20;
/// The most that a partition keeps, apart from its newest segment.
const RETENTION_BYTES: i64 = 4 << 20;
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// A setting of a topic.
pub(crate) struct Mark {
    pub(crate) name: &'static str,
    pub(crate) value: &'static str,
}

/// A topic has no owner, so the shop marks its own by an odd value of a harmless setting. No crash can separate a topic from
/// its mark, because one request creates both.
pub(crate) const MARK: Mark = Mark { name: "file.delete.delay.ms", value: "60042" };

/// Creates the topics that are missing. It creates none if one of the names is taken.
pub(crate) async fn create(client: &Client) -> Result<(), Failure> {
    let existing = existing(client).await?;
    if let Some(name) = first_foreign(client, &existing).await? {
        return Err(taken(&name));
    }
    let topics = [
        (ORDERS, Topic::named(ORDERS).partitions(PARTITIONS).set("ottla.lake.enable", true)),
        (REVENUE, Topic::named(REVENUE).partitions(1).set("cleanup.policy", "compact")),
        (EMAILS, Topic::named(EMAILS).partitions(1)),
        (DEAD_LETTERS, Topic::named(DEAD_LETTERS).partitions(1).set("errors.deadletterqueue.group.enable", true)),
    ];
    for (name, topic) in topics {
        if existing.iter().all(|other| other != name) {
            let topic = topic.set("segment.bytes", SEGMENT_BYTES).set("retention.bytes", RETENTION_BYTES);
            client.admin().create(topic.set(MARK.name, MARK.value)).await?;
        }
    }
    Ok(())
}

/// Waits until somebody has deleted one of the shop's topics, or has put another in its place.
pub(crate) async fn until_replaced(client: &Client) -> Failure {
    let mut known = Vec::new();
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        // While the brokers are down, nothing is written.
        let Ok(now) = existing(client).await else { continue };
        if let Ok(Some(name)) = first_foreign(client, &now).await {
            return taken(&name);
        }
        if let Some(name) = known.iter().find(|name| !now.contains(name)) {
            return format!("its topic {name} was deleted; the next start with --demo creates it again").into();
        }
        known = now;
    }
}

/// Returns those names of the shop that are in use.
async fn existing(client: &Client) -> Result<Vec<String>, RequestError> {
    let is_of_streams = |name: &str| {
        name.starts_with(&format!("{APPLICATION}-")) && (name.ends_with("-changelog") || name.ends_with("-repartition"))
    };
    let is_needed =
        |name: &String| [ORDERS, REVENUE, EMAILS, DEAD_LETTERS].contains(&name.as_str()) || is_of_streams(name);
    Ok(client.admin().list(Topics::all()).await?.into_iter().map(|topic| topic.name).filter(is_needed).collect())
}

async fn first_foreign(client: &Client, names: &[String]) -> Result<Option<String>, RequestError> {
    for name in names {
        let settings = client.admin().describe(Configs::topic(name)).await?;
        if !settings.iter().any(|setting| setting.name == MARK.name && setting.value.as_deref() == Some(MARK.value)) {
            return Ok(Some(name.clone()));
        }
    }
    Ok(None)
}

fn taken(name: &str) -> Failure {
    format!("the topic {name} is not its own; delete that topic, or give the demo another directory with --data").into()
}
