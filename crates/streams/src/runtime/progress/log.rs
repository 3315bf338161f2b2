//! The last record of each key in a progress topic.

use super::record::{ProgressRecord, progress_topic};
use ottla_client::admin::{LogOffsets, TopicDescription};
use ottla_client::consume::ReadRange;
use ottla_client::{At, Client, Committed, Offsets, RequestError, Topic, TopicPartition};
use ottla_host::CollectTree;
use ottla_wire::ErrorCode;
use std::collections::BTreeMap;
use std::time::Duration;

const FETCH_BYTES: i32 = 1 << 20;
/// The time between two fetches while a transaction is open.
const OPEN_PAUSE: Duration = Duration::from_millis(50);

pub(in crate::runtime) struct ProgressLog {
    pub(in crate::runtime) place: TopicPartition,
    /// The offset up to which the topic was read.
    pub(super) next: i64,
    /// The offset and the value of each key.
    last: BTreeMap<Vec<u8>, (i64, Vec<u8>)>,
}

impl ProgressLog {
    pub(in crate::runtime) fn of(application: &str) -> ProgressLog {
        ProgressLog { place: TopicPartition::new(progress_topic(application), 0), next: 0, last: BTreeMap::new() }
    }

    /// Reads on to the end. It waits for open transactions, which end by their timeout at the latest.
    pub(in crate::runtime) async fn catch_up(&mut self, client: &Client) -> Result<(), RequestError> {
        let end = self.offset(client, At::Latest).await?;
        if self.next == 0 || end < self.next {
            self.next = self.offset(client, At::Earliest).await?;
            self.last.clear();
        }
        while self.next < end {
            let range = ReadRange { offsets: self.next..end, bytes_max: FETCH_BYTES, is_committed: true };
            let batches = client.read_range(&self.place, &range).await.inspect_err(|_| self.next = 0)?;
            let reached = batches.reached;
            for batch in batches {
                for record in batch.map_err(|_| self.damaged())?.records() {
                    let key = record.key.unwrap_or_default().to_vec();
                    match record.value {
                        Some(value) => self.last.insert(key, (record.offset, value.to_vec())),
                        None => self.last.remove(&key),
                    };
                }
            }
            if std::mem::replace(&mut self.next, reached) == reached {
                client.host().sleep(OPEN_PAUSE).await;
            }
        }
        Ok(())
    }

    /// Like `catch_up`. Returns false if the topic does not exist, or the login may not read it.
    pub(super) async fn catch_up_if_present(&mut self, client: &Client) -> Result<bool, RequestError> {
        let absent = [ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, ErrorCode::TOPIC_AUTHORIZATION_FAILED].map(Some);
        let read = match client.admin().describe(Topic::named(&self.place.topic)).await {
            Ok(_) => Box::pin(self.catch_up(client)).await,
            Err(error) => Err(error),
        };
        read.map(|()| true).or_else(|error| if absent.contains(&error.code()) { Ok(false) } else { Err(error) })
    }

    /// Returns the offsets in `topics` that the group lacks.
    pub(in crate::runtime) fn lost(
        &self,
        of_group: &BTreeMap<TopicPartition, Committed>,
        topics: &[TopicDescription],
    ) -> Result<BTreeMap<TopicPartition, Committed>, RequestError> {
        let mut records = self.newest()?;
        records.retain(|place, it| !of_group.contains_key(place) && topics.iter().any(|topic| it.is_of(topic)));
        Ok(records.into_iter().map(|(place, record)| (place, record.committed)).collect_tree())
    }

    /// Returns all records from the oldest to the newest. A reset counts as of the moment at which it was read from the group.
    pub(super) fn records(&self) -> Result<Vec<ProgressRecord>, RequestError> {
        let parsed = self.last.iter().map(|(key, (at, value))| Some((*at, ProgressRecord::parse(key, value)?)));
        let mut all: Vec<_> = parsed.collect::<Option<_>>().ok_or_else(|| self.damaged())?;
        all.sort_by_key(|(at, record)| (record.reset_at.unwrap_or(*at), record.reset_at.is_none()));
        Ok(all.into_iter().map(|(_, record)| record).collect())
    }

    /// Returns the record that holds for each input.
    pub(in crate::runtime) fn newest(&self) -> Result<BTreeMap<TopicPartition, ProgressRecord>, RequestError> {
        Ok(self.records()?.into_iter().map(|record| (record.place.clone(), record)).collect_tree())
    }

    async fn offset(&self, client: &Client, at: At) -> Result<i64, RequestError> {
        let found = client.admin().describe(LogOffsets::of([self.place.clone()], at).checked()).await?;
        Ok(found.into_values().next().transpose()?.flatten().map_or(0, |found| found.offset))
    }

    fn damaged(&self) -> RequestError {
        let message =
            Some("a record of progress is damaged; set all offsets of the group, and delete this topic".to_owned());
        RequestError::Refused { subject: format!("partition {}", self.place), code: ErrorCode::INVALID_RECORD, message }
    }
}

pub(in crate::runtime) async fn group_offsets(
    client: &Client,
    group: &str,
) -> Result<BTreeMap<TopicPartition, Committed>, RequestError> {
    match client.admin().describe(Offsets::of(group)).await {
        Err(error) if error.code() == Some(ErrorCode::GROUP_ID_NOT_FOUND) => Ok(BTreeMap::new()),
        offsets => offsets,
    }
}

#[cfg(test)]
mod tests {
    use super::ProgressLog;

    #[test]
    fn reset_replaces_only_a_commit_from_before_it_was_read() {
        let offset_with_commit_at = |at| {
            let mut log = ProgressLog::of("app");
            log.last.insert(b"in 0".into(), (at, br#"{"id":1,"metadata":"x","offset":50}"#.into()));
            log.last.insert(b"in 0 reset".into(), (9, br#"{"id":1,"metadata":"","offset":7,"reset_at":5}"#.into()));
            log.newest().unwrap().pop_first().unwrap().1.committed.offset
        };
        assert_eq!([4, 5, 10].map(offset_with_commit_at), [7, 50, 50]);
    }
}
