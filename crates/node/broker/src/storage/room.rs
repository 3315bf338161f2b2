//! Handles a full or hung log directory: other brokers take over its leaderships, and it leaves the ISRs meanwhile.
//!
//! The broker reports the replica's directory as `DirectoryId.LOST`, in the request used for moved replicas
//! (AssignReplicasToDirs, KIP-858). Controllers of Apache Kafka then elect another leader, too. The replica keeps its
//! log, and fetches from the new leader as soon as the disk takes records again.

use super::Storage;
use super::directories::{id_of, takes_no_records};
use crate::partitions::TopicReplicas;
use ottla_log::Claim;
use ottla_metadata::Image;
use ottla_metadata::image::partition::DIRECTORY_LOST;
use ottla_metadata::image::{NO_LEADER, Partition as Fact};
use ottla_wire::ids::BrokerId;
use std::sync::atomic::{AtomicBool, Ordering};

/// Whether any replica is reported as lost, or was at the last check.
#[derive(Default)]
pub(super) struct GivenUp(AtomicBool);

impl Storage {
    /// Queues the replicas to report to the controller, because their directories have stopped taking records, or take them again.
    pub(crate) fn follow_room(&self, image: &Image) {
        if self.dirs().iter().any(|dir| takes_no_records(dir)) || self.given_up.0.load(Ordering::Relaxed) {
            self.give_up_or_take_back(image);
        }
    }

    fn give_up_or_take_back(&self, image: &Image) {
        let me = self.config.node_id;
        let mut any = false;
        self.registry.each(|hosted, partition| {
            let Some(fact) = image.partition(&hosted.name, partition.index()) else { return };
            let Some(told) = fact.directory_of(me) else { return };
            let dir = partition.view().log_dir();
            let is_given_up = told == DIRECTORY_LOST;
            any |= is_given_up || takes_no_records(dir);
            let news = match (takes_no_records(dir), is_given_up) {
                (true, false) if can_be_spared(image, fact, me) || is_spare_follower(hosted, fact, me) => {
                    Some(DIRECTORY_LOST)
                }
                (false, true) => id_of(dir),
                // All other replicas have since gone offline. A leader that rejects writes is better than none.
                (true, true) if fact.leader == NO_LEADER => id_of(dir),
                (true | false, true | false) => None,
            };
            if let Some(directory) = news {
                self.tell_directory(partition, directory);
            }
        });
        self.given_up.0.store(any, Ordering::Relaxed);
    }
}

/// Returns whether this broker leads and another active, in-sync broker could take over. One with a full disk could not.
fn can_be_spared(image: &Image, fact: &Fact, me: BrokerId) -> bool {
    let is_alive = |id: &BrokerId| *id != me && image.broker(*id).is_some_and(|broker| broker.is_active());
    fact.leader == me
        && fact.isr.as_slice().iter().any(|id| is_alive(id) && fact.directory_of(*id) != Some(DIRECTORY_LOST))
}

/// Returns whether this broker follows, and writes can go on without it.
fn is_spare_follower(topic: &TopicReplicas, fact: &Fact, me: BrokerId) -> bool {
    let others = fact.isr.as_slice().iter().filter(|id| **id != me).count();
    ![me, NO_LEADER].contains(&fact.leader)
        && others >= topic.min_insync
        && Claim::of_topic(&topic.name) == Claim::Records
}

/// Returns the replicas that take no records. The topics of coordinators are still copied, into the reserve.
pub(super) fn full_replicas(topic: &str, fact: &Fact) -> Vec<BrokerId> {
    let is_full =
        |id: &BrokerId| fact.directory_of(*id) == Some(DIRECTORY_LOST) && Claim::of_topic(topic) == Claim::Records;
    fact.replicas.as_slice().iter().copied().filter(is_full).collect()
}
