//! Bounds the metadata that clients can make all nodes keep. Nothing that exists is affected.

use super::{Command, Controller, Refusal};
use crate::condition::{IdKind, IdMemory};
use crate::image::{ConfigResource, Image};
use crate::internal;
use ottla_wire::error::ErrorCode;

const SETTING: &str = "ottla.metadata.memory.bytes";
/// ACLs, quotas and settings have more room than topics, because an operator needs them to stop a client that leaks topics.
const ENTRIES_PERCENT: usize = 125;

impl Controller {
    /// Returns the memory of the metadata on this node. `default_bytes` is the node's own share.
    #[must_use]
    pub fn memory_of(&self, image: &Image, default_bytes: usize) -> IdMemory {
        let given = self.layers(image).broker_number(SETTING).filter(|bytes| *bytes > 0);
        let share_bytes = given.and_then(|bytes| usize::try_from(bytes).ok()).unwrap_or(default_bytes);
        // A separate controller does not know the memory of the brokers, unless the setting states it.
        let has_replicas = given.is_some() || image.broker(self.node).is_some();
        let used_bytes = if has_replicas { image.broker_memory_bytes() } else { image.controller_memory_bytes() };
        // Refusals keep the use just below its bound.
        let is_refusing = used_bytes >= share_bytes - share_bytes / 100;
        IdMemory { kind: IdKind::Metadata, used_bytes, share_bytes, is_refusing, creator: None }
    }

    /// Checks that there is memory for a command that changes the image `before` into `after`.
    ///
    /// # Errors
    /// `POLICY_VIOLATION`, if a client's command adds metadata beyond the share.
    pub fn check_memory(
        &self,
        command: &Command,
        before: &Image,
        after: &Image,
        default_bytes: usize,
    ) -> Result<(), Refusal> {
        let Some(percent) = percent_max(command) else { return Ok(()) };
        let IdMemory { used_bytes, share_bytes, .. } = self.memory_of(after, default_bytes);
        if after.controller_memory_bytes() <= before.controller_memory_bytes()
            || used_bytes * 100 / percent <= share_bytes
        {
            return Ok(());
        }
        let text = format!(
            "The cluster's topics, ACLs, users and settings would need {used_bytes} bytes of a node's memory, but their \
             share is {share_bytes} bytes. Delete unused ones, or raise {SETTING} if the nodes have spare memory."
        );
        Err(Refusal::new(ErrorCode::POLICY_VIOLATION, text))
    }
}

/// Returns how far a command may fill the share. Returns None if it is never refused.
fn percent_max(command: &Command) -> Option<usize> {
    match command {
        // The first group or transaction of a cluster needs its topic.
        Command::CreateTopics { topics, .. } if topics.iter().all(|topic| internal::find(&topic.name).is_some()) => {
            None
        }
        Command::CreateTopics { .. } | Command::CreatePartitions { .. } => Some(100),
        // Nodes also store their own state in the settings of topics and brokers, whose number is bounded already.
        Command::AlterConfigs { changes, .. } => {
            let is_bounded = |kind: i8| [ConfigResource::TOPIC, ConfigResource::BROKER].contains(&kind);
            changes.iter().any(|change| !is_bounded(change.resource.kind)).then_some(ENTRIES_PERCENT)
        }
        Command::CreateAcls(_)
        | Command::AlterCredentials(_)
        | Command::CreateToken(_)
        | Command::AlterQuotas { .. } => Some(ENTRIES_PERCENT),
        Command::RegisterBroker(_)
        | Command::RegisterController(_)
        | Command::Heartbeat(_)
        | Command::FenceBroker { .. }
        | Command::UnregisterBroker(_)
        | Command::UnregisterController { .. }
        | Command::DeleteTopics(_)
        | Command::ElectLeaders { .. }
        | Command::ReassignPartitions { .. }
        | Command::UpdateFeatures { .. }
        | Command::DeleteAcls(_)
        | Command::ChangeToken(_)
        | Command::AllocateProducerIds { .. }
        | Command::AlterPartitions { .. }
        | Command::AssignDirectories { .. } => None,
    }
}
