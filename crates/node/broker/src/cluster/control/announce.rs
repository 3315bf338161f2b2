//! Announces elections and reassignments to the leaders that they depose, so that these can [hand over](crate::partitions::hand_over).
//!
//! An announcement changes no metadata, and the command is decided anew afterwards. So a failed one only delays the command.

use super::inquiry::InquiryError;
use super::{Control, Draft};
use crate::partitions::hand_over::{ANNOUNCEMENT, CATCH_UP_MAX};
use futures_util::future::join_all;
use ottla_messages::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use ottla_messages::records::metadata::MetadataRecord;
use ottla_metadata::Image;
use ottla_metadata::controller::Command;
use ottla_metadata::image::Broker;
use ottla_wire::ErrorCode;
use ottla_wire::ids::PartitionIndex;
use std::collections::BTreeMap;
use std::time::Duration;

/// Time in which a leader has to accept a connection, and to know that it leads.
const CONTACT_MAX: Duration = Duration::from_secs(2);
/// Pause before an announcement is repeated to a broker whose metadata is behind.
const PAUSE: Duration = Duration::from_millis(20);

/// The partitions that one broker is about to lose.
struct Announcement {
    leader: Broker,
    request: ListOffsetsRequest<'static>,
}

impl Control {
    /// Waits, for a bounded time, until the leaders that `command` would depose are ready for that.
    pub(crate) async fn announce(&self, command: &Command) {
        let announcements = self.foresee(command);
        let outcomes = join_all(announcements.iter().map(|one| self.deliver(one))).await;
        for (announcement, outcome) in announcements.iter().zip(outcomes) {
            if let Err(error) = outcome {
                tracing::warn!(
                    broker = announcement.leader.id.0, %error,
                    "a leader is replaced without notice, so its last records with acks=1 may be lost; check that the \
                     controllers can log in to that broker"
                );
            }
        }
    }

    fn foresee(&self, command: &Command) -> Vec<Announcement> {
        if !matches!(
            command,
            Command::ElectLeaders { .. } | Command::ReassignPartitions { .. } | Command::AlterPartitions { .. }
        ) {
            return Vec::new();
        }
        let Draft::Leader(leader) = &*self.draft.lock() else { return Vec::new() };
        let moment = self.moment(&leader.sessions, leader.next_offset, &|_| true, self.host.clock.monotonic());
        let decision = self.rules.decide(&leader.image, command, moment);
        decision.map(|decision| announcements(&leader.image, &decision.records)).unwrap_or_default()
    }

    async fn deliver(&self, announcement: &Announcement) -> Result<(), InquiryError> {
        let contacted_by = self.host.clock.monotonic() + CONTACT_MAX;
        let mut connected = self.inquiry.connect(&announcement.leader, 0, contacted_by).await;
        for attempt in 1..announcement.leader.endpoints.len() {
            if connected.is_err() {
                connected = self.inquiry.connect(&announcement.leader, attempt, contacted_by).await;
            }
        }
        let connection = connected?;
        loop {
            let reply = connection.call(&announcement.request, None, contacted_by + CATCH_UP_MAX).await?;
            let partitions = reply.body()?.topics.into_iter().flat_map(|topic| topic.partitions);
            let mut codes = partitions.map(|partition| ErrorCode::from_code(partition.error_code));
            // Apache Kafka does not know the announcement.
            match codes.find(|code| ![ErrorCode::NONE, ErrorCode::UNSUPPORTED_VERSION].contains(code)) {
                None => return Ok(()),
                Some(code) if code.retriable() && self.host.clock.monotonic() < contacted_by => {}
                Some(code) => return Err(InquiryError::Refused(code)),
            }
            self.host.sleep(PAUSE).await;
        }
    }
}

/// Returns an announcement for each broker that loses partitions to another one by `records`.
fn announcements(image: &Image, records: &[MetadataRecord<'static>]) -> Vec<Announcement> {
    let mut by_leader = BTreeMap::new();
    for record in records {
        if let MetadataRecord::PartitionChange(change) = record
            && let Some(topic) = image.topic_by_id(&change.topic_id)
            && let Some(before) = topic.partitions.get(&PartitionIndex(change.partition_id))
            && change.leader >= 0
            && change.leader != before.leader.0
            && let Some(leader) = image.broker(before.leader)
        {
            let request = ListOffsetsRequest { replica_id: -1, ..ListOffsetsRequest::default() };
            let announcement =
                by_leader.entry(leader.id).or_insert_with(|| Announcement { leader: Broker::clone(leader), request });
            let partition = ListOffsetsPartition {
                partition_index: change.partition_id,
                current_leader_epoch: before.leader_epoch.0,
                timestamp: ANNOUNCEMENT,
            };
            announcement
                .request
                .topics
                .push(ListOffsetsTopic { name: topic.name.to_string().into(), partitions: vec![partition] });
        }
    }
    by_leader.into_values().collect()
}
