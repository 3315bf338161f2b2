//! What the scripts of consumers and of group members share.

use crate::partition::TopicPartition;
use ottla_sim::script::Words;

/// Returns the partitions of `of=orders-0,orders-1`.
pub(crate) fn places(words: &Words<'_>) -> Vec<TopicPartition> {
    let pairs = words.list("of").map(|text| text.rsplit_once('-').expect("a partition is named topic-index"));
    pairs.map(|(topic, index)| TopicPartition::new(topic, index.parse().expect("an index is a number"))).collect()
}
