//! The partitions of many topics with their eligible leaders, page by page.

use super::{PAGE, Topic, TopicDescription, described};
use crate::admin::{Admin, Describe, is_unsupported, item, missing, read};
use crate::cluster::{RequestError, Route};
use ottla_messages::describe_topic_partitions::{DescribeTopicPartitionsRequest, RequestCursor, TopicRequest};
use std::collections::BTreeMap;

/// Several topics, which are described with their eligible leaders (KIP-966) in as few requests as possible.
#[derive(Clone, Debug)]
pub struct TopicPages {
    names: Vec<String>,
    page: i32,
}

impl TopicPages {
    /// Returns the topics with these names.
    pub fn named(names: impl IntoIterator<Item = impl Into<String>>) -> TopicPages {
        TopicPages { names: names.into_iter().map(Into::into).collect(), page: PAGE }
    }

    /// Limits the number of partitions in one response.
    #[must_use]
    pub fn page(self, partitions: i32) -> TopicPages {
        TopicPages { page: partitions, ..self }
    }
}

impl Describe for TopicPages {
    type Description = Vec<Result<TopicDescription, RequestError>>;

    /// Returns one result for each name. Brokers before Kafka 3.8 report no eligible leaders.
    async fn describe(self, admin: &Admin) -> Result<Self::Description, RequestError> {
        let mut found: BTreeMap<String, Result<TopicDescription, RequestError>> = BTreeMap::new();
        let mut cursor: Option<(String, i32)> = None;
        loop {
            let request = DescribeTopicPartitionsRequest {
                topics: self.names.iter().map(|name| TopicRequest { name: name.as_str().into() }).collect(),
                response_partition_limit: self.page,
                cursor: cursor
                    .clone()
                    .map(|(name, partition_index)| RequestCursor { topic_name: name.into(), partition_index }),
            };
            let reply = match admin.ask(&Route::Any, &request).await {
                Err(error) if is_unsupported(&error) => {
                    return self.names.iter().map(Topic::named).collect::<Vec<_>>().describe(admin).await;
                }
                reply => reply?,
            };
            let response = read(&reply)?;
            for topic in &response.topics {
                let name = topic.name.as_deref().unwrap_or_default().to_owned();
                let mut partitions =
                    found.remove(&name).and_then(Result::ok).map_or_else(Vec::new, |known| known.partitions);
                partitions.extend(topic.partitions.iter().map(described));
                let description = TopicDescription {
                    name: name.clone(),
                    id: topic.topic_id,
                    is_internal: topic.is_internal,
                    partitions,
                };
                let result = item(format_args!("topic {name}"), topic.error_code, None).map(|()| description);
                found.insert(name, result);
            }
            let next = response.next_cursor.map(|next| (next.topic_name.into_owned(), next.partition_index));
            // None is below every cursor. A page without progress would be requested again and again.
            if next <= cursor {
                let result =
                    |name: &String| found.get(name).cloned().unwrap_or_else(|| Err(missing(format!("topic {name}"))));
                return Ok(self.names.iter().map(result).collect());
            }
            cursor = next;
        }
    }
}
