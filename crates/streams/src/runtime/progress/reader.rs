//! Reads how far an application is, for all that wait for it: watermarks, joins and statements.

use super::log::{ProgressLog, group_offsets};
use ottla_client::admin::TopicDescription;
use ottla_client::{Client, Committed, Partitions, RequestError, Topic, TopicPartition};
use ottla_host::{CollectTree, Monotonic};
use ottla_wire::ErrorCode;
use std::collections::BTreeMap;
use std::time::Duration;

/// The time between two looks for new partitions.
const TOPICS_AGE_MAX: Duration = Duration::from_secs(5);

/// The last commits of an application.
#[non_exhaustive]
pub struct ApplicationProgress {
    /// The offsets of its group, and those that only its progress topic has.
    pub offsets: BTreeMap<TopicPartition, Committed>,
    /// The partitions of the inputs that exist.
    pub inputs: Partitions,
    /// Whether all inputs exist, and each of their partitions has an offset.
    pub is_complete: bool,
}

/// Reads the progress of one application again and again.
pub struct ProgressReader {
    client: Client,
    pub(in crate::runtime) application: String,
    inputs: Vec<String>,
    found: Vec<TopicDescription>,
    found_at: Monotonic,
    log: ProgressLog,
}

impl ProgressReader {
    /// `inputs` are the topics that the application reads.
    #[must_use]
    pub fn new(client: Client, application: String, inputs: Vec<String>) -> ProgressReader {
        let log = ProgressLog::of(&application);
        ProgressReader { client, application, inputs, found: Vec::new(), found_at: Monotonic::default(), log }
    }

    /// Returns the present progress. Without a progress topic, or the right to read it, only the group counts.
    ///
    /// # Errors
    /// The offsets cannot be read, or an input that exists cannot be described.
    pub async fn read(&mut self) -> Result<ApplicationProgress, RequestError> {
        self.find_inputs().await?;
        let mut offsets = group_offsets(&self.client, &self.application).await?;
        let inputs = self.partitions();
        if inputs.iter().all(|place| offsets.contains_key(place)) {
            self.log = ProgressLog::of(&self.application);
        } else if self.log.catch_up_if_present(&self.client).await? {
            offsets.extend(self.log.lost(&offsets, &self.found)?);
        }
        let is_complete = self.found.len() == self.inputs.len() && inputs.iter().all(|it| offsets.contains_key(it));
        Ok(ApplicationProgress { offsets, inputs, is_complete })
    }

    async fn find_inputs(&mut self) -> Result<(), RequestError> {
        let now = self.client.host().clock.monotonic();
        if self.found.len() < self.inputs.len() || now > self.found_at + TOPICS_AGE_MAX {
            let topics = Vec::from_iter(self.inputs.iter().map(Topic::named));
            let mut found = self.client.admin().describe(topics).await?;
            found.retain(|it| !matches!(it, Err(error) if error.code() == Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)));
            self.found = found.into_iter().collect::<Result<_, _>>()?;
            self.found_at = now;
        }
        Ok(())
    }

    fn partitions(&self) -> Partitions {
        let all = self.found.iter().flat_map(|topic| topic.partitions.iter().map(move |it| (topic, it.partition)));
        all.map(|(topic, partition)| TopicPartition::new(&topic.name, partition)).collect_tree()
    }
}
