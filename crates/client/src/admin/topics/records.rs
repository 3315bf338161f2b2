//! Records that are deleted before their time.

use crate::admin::leaders::{self, Question};
use crate::admin::{Admin, ByPartition, Delete, item};
use crate::cluster::RequestError;
use crate::partition::{TopicPartition, by_topic};
use ottla_host::CollectTree;
use ottla_messages::delete_records::{
    DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsResponse, DeleteRecordsTopic,
};
use std::collections::{BTreeMap, BTreeSet};

/// DeleteRecords' number for all records that are committed.
const ALL: i64 = -1;

/// Records before an offset of each partition.
#[derive(Clone, Default, Debug)]
pub struct Records {
    before: BTreeMap<TopicPartition, i64>,
}

impl Records {
    /// The records of a partition before `offset`.
    #[must_use]
    pub fn before(place: TopicPartition, offset: i64) -> Records {
        Records::default().and_before(place, offset)
    }

    /// Adds the records of another partition before `offset`.
    #[must_use]
    pub fn and_before(mut self, place: TopicPartition, offset: i64) -> Records {
        self.before.insert(place, offset);
        self
    }

    /// All records that a partition has.
    #[must_use]
    pub fn all_of(place: TopicPartition) -> Records {
        Records::before(place, ALL)
    }
}

impl Delete for Records {
    /// The first offset that is left.
    type Deleted = ByPartition<i64>;

    async fn delete(self, admin: &Admin) -> Result<ByPartition<i64>, RequestError> {
        let partitions: BTreeSet<TopicPartition> = self.before.keys().cloned().collect_tree();
        leaders::ask(admin, &self, &partitions).await
    }
}

impl Question for Records {
    type Request = DeleteRecordsRequest<'static>;
    type Found = i64;

    fn request(&self, partitions: &[TopicPartition], timeout_ms: i32) -> DeleteRecordsRequest<'static> {
        let partition = |(partition_index, offset)| DeleteRecordsPartition { partition_index, offset };
        let topics = by_topic(partitions.iter().filter_map(|place| Some((place, *self.before.get(place)?))));
        let topics = topics.into_iter().map(|(name, partitions)| DeleteRecordsTopic {
            name: name.to_owned().into(),
            partitions: partitions.into_iter().map(partition).collect(),
        });
        DeleteRecordsRequest { topics: topics.collect(), timeout_ms }
    }

    fn results(response: &DeleteRecordsResponse<'_>) -> Vec<(TopicPartition, Result<i64, RequestError>)> {
        let mut results = Vec::new();
        for topic in &response.topics {
            for partition in &topic.partitions {
                let place = TopicPartition::new(topic.name.as_ref(), partition.partition_index);
                let answer = item(format_args!("partition {place}"), partition.error_code, None);
                results.push((place, answer.map(|()| partition.low_watermark)));
            }
        }
        results
    }
}
