//! The lag of groups in the topic `__ottla_console`, so that its history outlives a restart and is the same on each console.
//!
//! A record has the key `lag` and the value `{"GROUP":[BEHIND_MS,RECORDS],…}`. A console adds one when the newest is a minute
//! old. Two consoles may both do that, which does no harm, so they need no election.

use super::Past;
use crate::cluster::facts::{Facts, GroupFacts, Subject};
use crate::cluster::history::{BEHIND, History, LAG, Series};
use ottla_client::admin::{At, LogOffsets};
use ottla_client::consume::ReadRange;
use ottla_client::{Client, NewRecord, Producer, Topic, TopicPartition};
use ottla_host::{Host, WallClock};
use parking_lot::Mutex;
use serde_json::{Map, Value, json};
use std::time::Duration;

const TOPIC: &str = "__ottla_console";
const KEY: &str = "lag";
const INTERVAL_MS: i64 = 55_000;
/// Pause after a failure, such as a missing right.
const RETRY_MS: i64 = 600_000;
const DAY: Duration = Duration::from_secs(86_400);
/// Groups in a record: those furthest behind. The others count as having no lag.
const GROUPS_MAX: usize = 500;
/// Longer names are left out, so that a record stays below the limit of brokers.
const NAME_BYTES_MAX: usize = 255;
/// Longest time for which the topic holds up the survey.
const STEP_MAX: Duration = Duration::from_secs(20);

/// The use of the topic by one survey.
#[derive(Default)]
pub(super) struct Kept {
    is_loaded: bool,
    producer: Option<Producer>,
    due: WallClock,
}

impl Kept {
    /// Reads the last day once, and adds the lag of `facts` if that is due. The topic is created for the first group.
    pub(super) async fn step(&mut self, host: &Host, client: &Client, facts: &Facts, past: &Mutex<Past>) {
        if facts.at < self.due || facts.groups.iter().all(|group| group.positions.is_empty()) {
            return;
        }
        let result = host.within(STEP_MAX, Box::pin(self.keep(client, facts, past))).await;
        let result = result.unwrap_or_else(|| Err("the brokers have not responded in time".into()));
        if let Err(error) = &result {
            tracing::info!(%error, "the console cannot use {TOPIC}; the history of lag ends with this process");
        }
        past.lock().is_kept = result.is_ok();
        self.due = WallClock(facts.at.0 + if result.is_ok() { INTERVAL_MS } else { RETRY_MS });
    }

    async fn keep(&mut self, client: &Client, facts: &Facts, past: &Mutex<Past>) -> Result<(), Failure> {
        let is_first = !std::mem::replace(&mut self.is_loaded, true);
        if facts.topic(TOPIC).is_none() {
            let replicas = facts.brokers.iter().filter(|broker| !broker.is_down).count().min(3) as i16;
            let topic = Topic::named(TOPIC).partitions(1).replicas(replicas).set("cleanup.policy", "delete");
            let topic = topic.set("retention.ms", 7 * DAY.as_millis()).set("segment.ms", DAY.as_millis());
            client.admin().create(topic.set("min.insync.replicas", 1)).await?;
        } else {
            if is_first {
                let earlier = Box::pin(load(client)).await?;
                past.lock().earlier = earlier;
            }
            if offset(client, At::Time(facts.at.0 - INTERVAL_MS + 1)).await?.is_some() {
                return Ok(());
            }
        }
        let producer = match &mut self.producer {
            Some(producer) => producer,
            none => none.insert(
                client
                    .producer()
                    .set("acks", 1)
                    .set("enable.idempotence", false)
                    .set("compression.type", "zstd")
                    .start()
                    .await?,
            ),
        };
        producer.send(NewRecord::to(TOPIC).partition(0).timestamp(facts.at.0).key(KEY).value(encode(facts))).await?;
        Ok(())
    }
}

type Failure = Box<dyn std::error::Error + Send + Sync>;

async fn offset(client: &Client, at: At) -> Result<Option<i64>, Failure> {
    let found = Box::pin(client.admin().describe(LogOffsets::of([TopicPartition::new(TOPIC, 0)], at))).await?;
    Ok(found.into_values().next().transpose()?.flatten().map(|found| found.offset))
}

async fn load(client: &Client) -> Result<History, Failure> {
    let mut history = History::default();
    let (Some(mut next), Some(end)) = (offset(client, At::Ago(DAY)).await?, offset(client, At::Latest).await?) else {
        return Ok(history);
    };
    while next < end {
        let range = ReadRange { offsets: next..end, bytes_max: 256 << 10, is_committed: false };
        let fetched = client.read_range(&TopicPartition::new(TOPIC, 0), &range).await?;
        next = fetched.reached.max(next + 1);
        for batch in fetched {
            for record in batch?.records().filter(|record| record.key == Some(KEY.as_bytes()) && record.timestamp > 0) {
                if let Some(values) = decode(record.value.unwrap_or_default()) {
                    history.record(WallClock(record.timestamp.min(i64::MAX / 2)), values);
                }
            }
        }
    }
    Ok(history)
}

fn encode(facts: &Facts) -> String {
    // A group that is left out counts as having no lag, so one whose lag is unknown stays in.
    let is_kept = |group: &&GroupFacts| {
        let has_no_lag = group.positions.iter().all(|position| position.lag == Some(0));
        !has_no_lag && group.name.len() <= NAME_BYTES_MAX
    };
    let mut groups: Vec<&GroupFacts> = facts.groups.iter().map(|group| &**group).filter(is_kept).collect();
    // Groups with members come first, because abandoned ones are always the furthest behind.
    groups
        .sort_by_cached_key(|group| std::cmp::Reverse((group.members > Some(0), group.progress().behind_ms().bound())));
    let entry = |group: &&GroupFacts| {
        let progress = group.progress().committed();
        (group.name.to_string(), json!([progress.behind_ms().exact(), progress.lag().exact()]))
    };
    Value::Object(groups.iter().take(GROUPS_MAX).map(entry).collect()).to_string()
}

fn decode(value: &[u8]) -> Option<Vec<(Series, f32)>> {
    let groups: Map<String, Value> = serde_json::from_slice(value).ok()?;
    let mut values = Vec::new();
    for (name, figures) in groups.iter().take(GROUPS_MAX) {
        let subject = Some(Subject::Group(name.as_str().into()));
        for (index, figure) in [BEHIND, LAG].into_iter().enumerate() {
            values.push(((subject.clone(), figure), figures[index].as_f64().map_or(f32::NAN, |value| value as f32)));
        }
    }
    Some(values)
}

#[cfg(test)]
mod tests {
    use super::{decode, encode};
    use crate::cluster::sample::facts;

    #[test]
    fn record_has_the_groups_that_lag() {
        let text =
            encode(&facts("topic t\npartition log=0..90\ngroup a\nat t 0 next=20 behind=5s\ngroup b\nat t 0 next=90"));
        assert_eq!(text, r#"{"a":[5000,70]}"#);
        assert_eq!(
            decode(text.as_bytes()).unwrap().iter().map(|(_, value)| *value).collect::<Vec<_>>(),
            [5000.0, 70.0]
        );
        assert!(decode(b"[1]").is_none() && decode(br#"{"a":"x"}"#).unwrap()[0].1.is_nan());
    }
}
