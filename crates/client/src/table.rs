//! A compacted topic in memory: the newest value of each key.

use crate::admin::LogOffsets;
use crate::client::Client;
use crate::consume::Batch;
use crate::data::{DataError, Decode, Encode, Encoded, Place};
use crate::follow::{Following, Replay, TableError};
use bytes::Bytes;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;

impl Client {
    /// Reads a compacted topic into memory, and follows it as long as the table lives. Returns when the table has what was
    /// written before this call.
    ///
    /// ```no_run
    /// # async fn doc(client: ottla_client::Client) -> Result<(), Box<dyn std::error::Error>> {
    /// let customers = client.table("customers").await?;
    /// println!("{:?}", customers.get::<String>("ann")?);
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    /// The topic does not exist or cannot be read.
    pub async fn table(&self, topic: &str) -> Result<Table, TableError> {
        let rows = Arc::new(Rows::default());
        let table = Table { topic: topic.into(), following: self.follow(topic, rows.clone()).await?, rows };
        table.catch_up().await?;
        Ok(table)
    }
}

/// The rows of a compacted topic. A record without a value deletes its row.
///
/// A partition that is truncated or created again is read anew, with a warning in the log. [`Table::catch_up`] waits for that.
pub struct Table {
    topic: Arc<str>,
    rows: Arc<Rows>,
    following: Following,
}

/// The value of each key, with its partition. Lock order: a leaf.
#[derive(Default)]
struct Rows(Mutex<BTreeMap<Vec<u8>, (i32, Bytes)>>);

impl Table {
    /// Returns the value of a key, None without a row.
    ///
    /// # Errors
    /// The value is not of this format.
    pub fn get<V: for<'v> Decode<'v>>(&self, key: impl Encode) -> Result<Option<V>, DataError> {
        let mut bytes = Vec::new();
        if let Encoded::Null = key.encode(&Place::key(&self.topic), &mut bytes)? {
            return Ok(None);
        }
        let value = self.rows.0.lock().get(&bytes).map(|(_, value)| value.clone());
        value.map(|value| V::decode(&Place::value(&self.topic), Some(&value))).transpose()
    }

    /// Returns all rows in the order of their keys' bytes.
    ///
    /// # Errors
    /// A key or value is not of this format.
    pub fn rows<K: for<'k> Decode<'k>, V: for<'v> Decode<'v>>(&self) -> Result<Vec<(K, V)>, DataError> {
        let rows = self.rows.0.lock().clone();
        let read = |(key, (_, value)): (Vec<u8>, (i32, Bytes))| {
            let key = K::decode(&Place::key(&self.topic), Some(&key))?;
            Ok((key, V::decode(&Place::value(&self.topic), Some(&value))?))
        };
        rows.into_iter().map(read).collect()
    }

    /// How many rows there are.
    #[must_use]
    pub fn len(&self) -> usize {
        self.rows.0.lock().len()
    }

    /// Whether there is no row.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Waits until the table has all that was written before this call.
    ///
    /// # Errors
    /// The topic cannot be read any more.
    pub async fn catch_up(&self) -> Result<(), TableError> {
        self.following.reach_ends(LogOffsets::committed).await
    }
}

impl Replay for Rows {
    fn reset(&self, partition: i32) {
        self.0.lock().retain(|_, (owner, _)| *owner != partition);
    }

    fn apply(&self, batch: &Batch) {
        let (mut rows, partition) = (self.0.lock(), batch.partition());
        for record in batch.records() {
            let Some(key) = record.key else { continue };
            match record.value {
                Some(value) => drop(rows.insert(key.to_vec(), (partition, Bytes::copy_from_slice(value)))),
                None => drop(rows.remove(key)),
            }
        }
    }
}
