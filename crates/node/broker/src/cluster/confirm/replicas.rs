//! Asks the other replicas of partitions whether one of them has taken over.
//!
//! A successor knows its leader epoch before it acknowledges anything. So if all replicas that the controller could have
//! elected cleanly are still in this broker's epoch, this broker has all that was acknowledged before the question.

use crate::peers::brokers::Brokers;
use crate::peers::epoch_ends;
use futures_util::future::join_all;
use ottla_host::Monotonic;
use ottla_metadata::Image;
use ottla_metadata::survey::Question;
use ottla_replica::fetch::PartitionId;
use ottla_wire::ids::BrokerId;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Returns true if all possible successors of the partitions' leaders are in the leader epochs of `image`.
pub(super) async fn all_follow(
    brokers: &Brokers,
    image: &Arc<Image>,
    partitions: &BTreeSet<PartitionId>,
    deadline: Monotonic,
) -> bool {
    brokers.follow(image);
    let mut questions: BTreeMap<BrokerId, Vec<Question>> = BTreeMap::new();
    for id in partitions {
        let Some(partition) = image.topic_by_id(&id.topic).and_then(|topic| topic.partitions.get(&id.index)) else {
            return false;
        };
        let epoch = partition.leader_epoch;
        for replica in partition.replicas.as_slice().iter().filter(|replica| **replica != partition.leader) {
            // The leader may have proposed any unfenced replica for the ISR, which the image does not show yet.
            if image.broker(*replica).is_some_and(|broker| !broker.fenced) || partition.elr().contains(&replica.0) {
                let question = Question { topic_id: id.topic, index: id.index, current_epoch: epoch, epoch };
                questions.entry(*replica).or_default().push(question);
            }
        }
    }
    let verdicts = join_all(questions.iter().map(|(broker, questions)| follows(brokers, *broker, questions, deadline)));
    verdicts.await.into_iter().all(|verdict| verdict == Some(true))
}

/// Returns None without a response. A replica in another leader epoch responds with an error.
async fn follows(brokers: &Brokers, broker: BrokerId, questions: &[Question], deadline: Monotonic) -> Option<bool> {
    let connection = brokers.connection_until(broker, deadline).await?;
    let reply = connection.call(&epoch_ends::request(questions), Some(epoch_ends::VERSION), deadline).await.ok()?;
    let response = reply.body().ok()?;
    let partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
    Some(partitions.filter(|data| epoch_ends::found(data).is_ok()).count() == questions.len())
}
