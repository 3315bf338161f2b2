//! Dead letters (KIP-1191). A letter is retried until it is written, unless the settings forbid it.

mod compose;
mod post;

use super::services::{Services, Warning};
use compose::Composed;
use ottla_coordinator::share::ShareKey;
use ottla_host::{Backoff, Pauses};
use ottla_metadata::settings::config::shares::ShareSettings;
use ottla_replica::Partition;
use ottla_share::DeadLetters;
use ottla_wire::ids::{Offset, PartitionIndex};
use post::Target;
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

/// Maximum letters in a batch.
pub(super) const RECORDS_MAX: usize = 125;
/// The first and the longest pause after a failed attempt.
const BACKOFF: Backoff = Backoff::up_to(Duration::from_millis(100), Duration::from_secs(5));

/// Why letters were not written.
enum Fault {
    /// The settings do not allow them. The records are archived, because data must not pile up behind a typo.
    Forbidden(String),
    /// The attempt is repeated.
    Failed(String),
}

/// Sends the dead letters of one share partition.
pub(super) struct Sender<'a> {
    services: &'a Services,
    key: &'a ShareKey,
    source: &'a Arc<Partition>,
    pauses: Pauses,
}

impl<'a> Sender<'a> {
    pub(super) fn new(services: &'a Services, key: &'a ShareKey, source: &'a Arc<Partition>) -> Sender<'a> {
        Sender { services, key, source, pauses: BACKOFF.pauses() }
    }

    /// Makes one attempt for the first of the pending records. Returns those that may be archived now, in their order.
    pub(super) async fn send(&mut self, settings: &ShareSettings, pending: &[DeadLetters]) -> Vec<Range<Offset>> {
        let (group, partition) = (&self.key.group, self.source.view().name());
        match self.attempt(settings, pending).await {
            Ok(written) => {
                self.pauses = BACKOFF.pauses();
                written
            }
            Err(Fault::Forbidden(reason)) => {
                if self.services.may_warn(Warning::ForbiddenLetters, group) {
                    tracing::warn!(group = &**group, %partition, "records are archived without dead letters: {reason}");
                }
                pending.iter().map(|letters| letters.offsets.clone()).collect()
            }
            Err(Fault::Failed(reason)) => {
                if self.services.may_warn(Warning::FailedLetters, group) {
                    let topic = settings.dead_letter_topic.as_deref().unwrap_or_default();
                    tracing::warn!(
                        group = &**group, %partition, topic, reason,
                        "dead letters cannot be written, and their records stay unfinished until they are: check the topic and its ACLs"
                    );
                }
                self.services.host.sleep(self.pauses.next_pause()).await;
                Vec::new()
            }
        }
    }

    async fn attempt(&self, settings: &ShareSettings, pending: &[DeadLetters]) -> Result<Vec<Range<Offset>>, Fault> {
        let services = self.services;
        let Some(topic) = settings.dead_letter_topic.as_deref() else {
            return Err(Fault::Forbidden("the group has no errors.deadletterqueue.topic.name any more".to_owned()));
        };
        self.check_name(topic)?;
        if services.cluster.image().topic(topic).is_none() {
            post::create_topic(services, topic).await.map_err(Fault::Failed)?;
        }
        let target = self.target(topic)?;
        let _permit = services.letters_in_flight.acquire().await.expect("the semaphore is never closed");
        let origin = compose::Origin { services, group: &self.key.group, partition: self.source };
        let Composed { batch, count, covered } = origin
            .compose(pending, settings.copies_dead_letters, target.batch_bytes_max)
            .await
            .map_err(Fault::Failed)?;
        let written = post::produce(services, &target, batch).await;
        services.meters.count_letters(&self.key.group, written.is_ok().then_some(count));
        written.map(|()| covered).map_err(Fault::Failed)
    }

    fn check_name(&self, topic: &str) -> Result<(), Fault> {
        let config = &self.services.config.shares;
        let prefix = &config.dead_letter_prefix;
        let reason = if topic.starts_with("__") {
            format!("{topic} is the name of an internal topic; change errors.deadletterqueue.topic.name")
        } else if !topic.starts_with(prefix) {
            format!("{topic} lacks the prefix {prefix}; change errors.deadletterqueue.topic.name")
        } else if !config.creates_dead_letter_topics && self.services.cluster.image().topic(topic).is_none() {
            format!("the topic {topic} does not exist; create it with errors.deadletterqueue.group.enable=true")
        } else {
            return Ok(());
        };
        Err(Fault::Forbidden(reason))
    }

    /// The partition of a letter is that of its record, modulo the number of partitions.
    fn target(&self, name: &str) -> Result<Target, Fault> {
        let image = self.services.cluster.image();
        let unknown = || Fault::Failed("this broker does not know its partitions yet".to_owned());
        let topic = image.topic(name).ok_or_else(unknown)?;
        let config = self.services.storage.topic_config(&image, topic);
        if !config.accepts_dead_letters {
            let reason =
                format!("the topic {name} does not take them; set errors.deadletterqueue.group.enable=true on it");
            return Err(Fault::Forbidden(reason));
        }
        let index = self.key.partition.checked_rem(i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX));
        let index = index.ok_or_else(unknown)?;
        let leader = topic.partitions.get(&PartitionIndex(index)).ok_or_else(unknown)?.leader;
        let batch_bytes_max = usize::try_from(config.max_message_bytes).unwrap_or(0);
        Ok(Target { name: topic.name.clone(), id: topic.id, index, leader, batch_bytes_max })
    }
}

/// Removes the records that [`Sender::send`] has returned from the front of the queue.
pub(super) fn remove_written(queue: &mut VecDeque<DeadLetters>, written: &[Range<Offset>]) {
    for offsets in written {
        let Some(first) = queue.front_mut() else { return };
        first.offsets.start = offsets.end;
        if first.offsets.is_empty() {
            queue.pop_front();
        }
    }
}
