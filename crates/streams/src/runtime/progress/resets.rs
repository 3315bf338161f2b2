//! Carries an operator's changes of a group's offsets into the progress topic, while no task runs.

use super::log::{ProgressLog, group_offsets};
use super::record::{ProgressRecord, TopicIdentity};
use crate::runtime::StreamsError;
use ottla_client::{Client, NewRecord, Topic, TopicPartition};
use ottla_host::CollectTree;

/// Changes the progress topic of an application, if it has one.
pub struct ProgressEditor<'a> {
    /// `application.id`.
    pub application: &'a str,
    /// Reads the group and the topic.
    pub consuming: &'a Client,
    /// Writes the topic.
    pub producing: &'a Client,
}

impl ProgressEditor<'_> {
    /// Copies the offsets without metadata, which come from an operator.
    ///
    /// A task may start meanwhile. The topic is read first, and then the group's stable offsets. So a commit has either replaced
    /// the reset in the group, or stands behind `reset_at` and wins.
    ///
    /// # Errors
    /// The offsets cannot be read or written.
    pub async fn keep_resets(&self) -> Result<(), StreamsError> {
        let mut resets = group_offsets(self.consuming, self.application).await?;
        resets.retain(|_, committed| committed.metadata.is_empty());
        let mut log = ProgressLog::of(self.application);
        if resets.is_empty() || !log.catch_up_if_present(self.consuming).await? {
            return Ok(());
        }
        let known = log.newest()?;
        let outsider = self.consuming.consumer(self.application).manual_commit();
        let outsider = outsider.set("isolation.level", "read_committed").start().await?;
        let mut changes = Vec::new();
        for (place, committed) in outsider.committed(&resets.into_keys().collect_tree()).await? {
            if committed.metadata.is_empty() && known.get(&place).is_none_or(|it| it.committed != committed) {
                let topic_id =
                    TopicIdentity::of(&self.consuming.admin().describe(Topic::named(&place.topic)).await?).id;
                let record = ProgressRecord { place, topic_id, committed, whole_seal: None, reset_at: Some(log.next) };
                changes.push((record.key(), Some(record.value())));
            }
        }
        self.write(&log, changes).await
    }

    /// Deletes the offsets of these inputs, or of all.
    ///
    /// # Errors
    /// The topic cannot be read or written.
    pub async fn forget(&self, inputs: Option<&[TopicPartition]>) -> Result<(), StreamsError> {
        let mut log = ProgressLog::of(self.application);
        log.catch_up_if_present(self.consuming).await?;
        let mut records = log.records()?;
        records.retain(|record| inputs.is_none_or(|inputs| inputs.contains(&record.place)));
        let deletions = records.iter().map(|record| (record.key(), None)).collect();
        self.write(&log, deletions).await
    }

    async fn write(&self, log: &ProgressLog, changes: Vec<(String, Option<String>)>) -> Result<(), StreamsError> {
        if changes.is_empty() {
            return Ok(());
        }
        let producer = self.producing.producer().start().await?;
        for (key, value) in changes {
            producer.enqueue(NewRecord::to(&log.place.topic).partition(0).key(key).value(value)).await?;
        }
        Ok(producer.flush().await?)
    }
}
