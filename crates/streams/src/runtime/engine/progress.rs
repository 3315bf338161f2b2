//! What a committed offset says beside the offset, in Kafka Streams' format: so an application of either kind goes on where the
//! other has stopped.

use crate::chain::{ChangeHistory, plausible};
use crate::runtime::time::SavedTime;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ottla_client::Committed;
use std::collections::BTreeMap;

/// Version of the format.
const VERSION: u8 = 2;
/// Bytes of an entry without its name.
const ENTRY_BYTES: usize = 12;

/// The start of the name of an entry that is a seal. No store has a space in its name.
pub(in crate::runtime) const SEAL_PREFIX: &str = "ottla1 ";

/// How far a partition and the stores of its task are.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub(in crate::runtime) struct Progress {
    /// Largest timestamp that was read from the partition; None before the first record.
    pub(in crate::runtime) time: Option<i64>,
    /// Time up to which the windows of stores have been emitted, if that happens only when they close.
    pub(in crate::runtime) closed: BTreeMap<String, i64>,
    /// The text of each seal, with its offset. Kafka Streams also copies those of other inputs and offsets to here.
    pub(in crate::runtime) seals: BTreeMap<String, i64>,
    /// Like the seals, it is stored among the entries of the stores.
    pub(in crate::runtime) history: Option<ChangeHistory>,
    /// The time of a task with stamps. It stands behind Kafka's part, where Kafka Streams ignores it.
    pub(in crate::runtime) stamped: Option<SavedTime>,
}

/// Returns the time that a task with stamps has committed with an offset.
pub(in crate::runtime) fn saved_time(metadata: &str) -> Option<SavedTime> {
    Progress::decode(metadata).stamped
}

impl ChangeHistory {
    /// Returns what a task has committed with one of its offsets. A task without state has no history.
    #[must_use]
    pub fn committed(offset: &Committed, now: i64) -> Option<ChangeHistory> {
        Progress::decode(&offset.metadata).known_history(now)
    }
}

impl Progress {
    /// Returns the stamp of the rows so far, for an offset that was committed without stamps.
    pub(super) fn unstamped_time(&self, now: i64) -> Option<i64> {
        self.time.map(|time| plausible(time, -1, now))
    }

    /// Without stamps, any change so far may have been merged. After a reset, an offset does not even have a time.
    pub(super) fn known_history(&self, now: i64) -> Option<ChangeHistory> {
        let until = self.unstamped_time(now).unwrap_or(now);
        self.history.clone().or_else(|| self.stamped.is_none().then(|| ChangeHistory::merging(0..until, now)))
    }

    /// Returns the metadata of a committed offset.
    pub(in crate::runtime) fn encode(&self) -> String {
        let mut bytes = vec![VERSION];
        bytes.extend(self.time.unwrap_or(-1).to_be_bytes());
        let mut entries = self.closed.clone();
        entries.extend(self.seals.clone());
        entries.extend(self.history.iter().flat_map(ChangeHistory::entries));
        if !entries.is_empty() || self.stamped.is_some() {
            bytes.extend(length(entries.len()).to_be_bytes());
        }
        for (store, time) in &entries {
            bytes.extend(length(store.len()).to_be_bytes());
            bytes.extend(store.as_bytes());
            bytes.extend(time.to_be_bytes());
        }
        bytes.extend(self.stamped.iter().flat_map(SavedTime::encode));
        STANDARD.encode(bytes)
    }

    /// Reads the metadata of a committed offset. What is not understood is left out, as in Kafka Streams.
    pub(in crate::runtime) fn decode(text: &str) -> Progress {
        let bytes = STANDARD.decode(text).unwrap_or_default();
        let [version @ (1 | VERSION), rest @ ..] = bytes.as_slice() else { return Progress::default() };
        let Some((time, rest)) = rest.split_first_chunk() else { return Progress::default() };
        let time = Some(i64::from_be_bytes(*time)).filter(|time| *time >= 0);
        let (mut closed, rest) = closed(rest).filter(|_| *version == VERSION).unwrap_or_default();
        let seals = closed.extract_if(.., |name, _| name.starts_with(SEAL_PREFIX)).collect();
        Progress {
            time,
            seals,
            history: ChangeHistory::take_from(&mut closed),
            closed,
            stamped: SavedTime::decode(rest),
        }
    }
}

fn length(length: usize) -> u32 {
    u32::try_from(length).expect("names of stores are names of topics, and there are few")
}

/// Returns the entries, and the bytes behind them.
fn closed(bytes: &[u8]) -> Option<(BTreeMap<String, i64>, &[u8])> {
    let (count, mut rest) = bytes.split_first_chunk()?;
    let count = usize::try_from(u32::from_be_bytes(*count)).ok()?;
    let mut closed = BTreeMap::new();
    // Each entry takes bytes, so that a wrong count ends with them.
    for _ in 0..count.min(rest.len() / ENTRY_BYTES) {
        let (length, after) = rest.split_first_chunk()?;
        let (name, after) = after.split_at_checked(usize::try_from(u32::from_be_bytes(*length)).ok()?)?;
        let (time, after) = after.split_first_chunk()?;
        closed.insert(String::from_utf8(name.to_vec()).ok()?, i64::from_be_bytes(*time));
        rest = after;
    }
    Some((closed, rest))
}

#[cfg(test)]
mod tests {
    use super::Progress;

    #[test]
    fn metadata_is_that_of_kafka_streams() {
        let progress = Progress { time: Some(1000), closed: [("s".to_owned(), 7)].into(), ..Progress::default() };
        assert_eq!(progress.encode(), "AgAAAAAAAAPoAAAAAQAAAAFzAAAAAAAAAAc=");
        assert_eq!(Progress::decode(&progress.encode()), progress);
        let only_time = Progress { time: Some(1000), ..Progress::default() };
        assert_eq!(only_time.encode(), "AgAAAAAAAAPo");
        assert_eq!(Progress::decode("AgAAAAAAAAPo"), only_time);
        // The entry is longer than the text.
        assert_eq!(Progress::decode("AgAAAAAAAAPoAAAAAQAAAP9zAAAAAAAAAAc="), only_time);
        for text in ["", "?", "AQ==", "AwAAAAAAAAPo"] {
            assert_eq!(Progress::decode(text), Progress::default(), "{text}");
        }
    }
}
