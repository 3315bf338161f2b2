//! The controller's decisions: what a command changes, as records, and what to answer. Nothing here does anything.

mod access;
mod answer;
mod brokers;
mod command;
mod configs;
mod epochs;
mod features;
mod memory;
mod mirrors;
mod names;
mod partitions;
mod policy;
mod producer_ids;
mod topics;

use std::collections::{BTreeMap, BTreeSet};

use ottla_host::{Chance, Monotonic};
use ottla_messages::records::metadata::{BeginTransactionRecord, EndTransactionRecord, MetadataRecord};
use ottla_wire::error::ErrorCode;
use ottla_wire::ids::BrokerId;

pub use crate::new_topic::NewTopic;
pub use access::acls::NewAcl;
pub use access::quotas::QuotaChange;
pub use access::scram::{CredentialChange, credential_record};
pub use access::tokens::{NewToken, TokenChange, TokenEnd, has_expired};
pub use answer::{AcceptedIsr, Answer, CreatedTopic, DeletedTopic, Permission, Refusal, TopicOutcomes};
pub use brokers::Heartbeat;
pub use brokers::directories::is_online;
pub use brokers::registration::{ControllerRegistration, Registration};
pub use brokers::sessions::{Patience, Sessions};
pub use command::{Command, MorePartitions, Proposal, TopicChoice};
pub use configs::{ConfigChange, ConfigOperation};
pub use features::{FeatureStep, FeatureUpdate};
pub use names::check_topic_name;
pub use partitions::elections::{ElectionKind, PartitionChoice, Winner, Winners};
pub(crate) use partitions::elections::{can_lead, last_leader};
pub(crate) use partitions::pin::LeaderPin;
pub use partitions::placement::{Candidate, Placer};
pub use partitions::reassignments::TopicReassignment;

use access::{acls, quotas, scram, tokens};
use brokers::{directories, registration};
use partitions::{elections, isr, reassignments};
use policy::Policy;

use crate::features::MetadataVersion;
use crate::image::{ConfigResource, Image, Topic};
use crate::settings::config::{BrokerConfig, TokensConfig, TopicDefaults};
use crate::settings::describe::{Configs, Layers};
use crate::settings::topic_config::ElectionConfig;

/// Most records that one command of a user may make.
pub const RECORDS_PER_COMMAND_MAX: usize = 10_000;
/// Most records of one batch in the metadata log. A larger decision is appended in pieces of this size, in order.
pub const RECORDS_PER_BATCH_MAX: usize = 10_000;
/// Producer ids handed out at once.
pub const PRODUCER_ID_BLOCK: i64 = 1_000;

/// Records to commit, and the answer that holds once they are. Together they take effect or not at all: if they are too many
/// for one batch, they begin and end a metadata transaction (KIP-868).
#[derive(Clone, PartialEq, Debug)]
pub struct Decision {
    /// Records, possibly none.
    pub records: Vec<MetadataRecord<'static>>,
    /// The answer.
    pub answer: Answer,
}

/// Takes partitions that a command creates or deletes from the quota of its sender; false if that is used up (KIP-599).
pub type Budget<'a> = &'a (dyn Fn(usize) -> bool + Sync);

/// What a decision may know beside the image.
#[derive(Clone, Copy)]
pub struct Moment<'a> {
    /// What the sender may still change.
    pub budget: Budget<'a>,
    /// Offset that the first record of the decision will have.
    pub next_offset: i64,
    /// Where ids and placements come from.
    pub chance: &'a dyn Chance,
    /// The present time.
    pub now: Monotonic,
    /// Which brokers are alive.
    pub sessions: &'a Sessions,
    /// Id of the cluster.
    pub cluster_id: &'a str,
    /// Finalized `kraft.version`, which the quorum keeps in its own records.
    pub kraft_version: i16,
}

/// The rules that a controller decides by: the settings it was started with.
#[derive(Clone, Debug)]
pub struct Controller {
    node: BrokerId,
    topics: TopicDefaults,
    tokens: TokensConfig,
    given: Configs,
    /// `ottla.remote.storage.default`.
    tiers_by_default: bool,
    /// Names of the settings whose value a config provider gave.
    provided: BTreeSet<String>,
}

impl Controller {
    /// A controller with the rules of this configuration.
    #[must_use]
    pub fn new(config: &BrokerConfig) -> Controller {
        Controller {
            node: config.node_id,
            topics: config.topics.clone(),
            tokens: config.tokens.clone(),
            given: config.given.clone(),
            tiers_by_default: config.tiering.as_ref().is_some_and(|tiering| tiering.is_default),
            provided: config.provided.clone(),
        }
    }

    /// Decides a command against the image that all earlier decisions made.
    ///
    /// # Errors
    /// A refusal of the whole command; refusals of its parts are in the answer.
    pub fn decide(&self, image: &Image, command: &Command, moment: Moment<'_>) -> Result<Decision, Refusal> {
        let decision = match command {
            Command::RegisterBroker(wanted) => registration::register(self, image, wanted, moment),
            Command::RegisterController(wanted) => registration::register_controller(image, wanted),
            Command::Heartbeat(beat) => brokers::heartbeat(self, image, beat, moment),
            Command::FenceBroker { id, epoch } => brokers::fence_silent(self, image, (*id, *epoch)),
            Command::UnregisterBroker(id) => registration::unregister(self, image, *id),
            Command::UnregisterController { id, is_voter: true } => Err(registration::still_votes(*id)),
            Command::UnregisterController { id, is_voter: false } => registration::unregister_controller(image, *id),
            Command::AlterPartitions { id, epoch, proposals } => isr::alter(self, image, (*id, *epoch), proposals),
            Command::AssignDirectories { id, epoch, replicas } => {
                directories::assign(self, image, (*id, *epoch), replicas)
            }
            Command::ElectLeaders { kind, partitions } => {
                bounded(elections::elect(self, image, kind, partitions.as_ref()))
            }
            Command::ReassignPartitions { topics, factor_may_change } => {
                bounded(reassignments::reassign(self, image, topics, *factor_may_change))
            }
            Command::UpdateFeatures { updates, validate_only } => {
                let decision = features::update(self, image, updates, moment.kraft_version)?;
                return Ok(decision.unless(*validate_only));
            }
            Command::CreateAcls(wanted) => bounded(acls::create(image, wanted, moment)),
            Command::DeleteAcls(filters) => acls::delete(image, filters),
            Command::AlterCredentials(changes) => bounded(scram::alter(image, changes)),
            Command::CreateToken(wanted) => tokens::create(&self.tokens, image, wanted, moment),
            Command::ChangeToken(wanted) => tokens::change(&self.tokens, image, wanted),
            Command::AlterQuotas { changes, validate_only } => {
                return Ok(bounded(quotas::alter(image, changes))?.unless(*validate_only));
            }
            Command::AllocateProducerIds { id, epoch } => producer_ids::allocate(image, *id, *epoch),
            Command::CreateTopics { topics, validate_only } => {
                let decision = topics::Creation::new(self, image, moment).decide(topics)?;
                return Ok(bounded(decision)?.unless(*validate_only));
            }
            Command::DeleteTopics(_) if !self.topics.delete_enabled => Err(ErrorCode::TOPIC_DELETION_DISABLED.into()),
            Command::DeleteTopics(choices) => topics::delete(image, &self.policy(image), choices, moment),
            Command::CreatePartitions { topics, validate_only } => {
                let decision = partitions::create(image, &self.policy(image), topics, moment);
                return Ok(bounded(decision)?.unless(*validate_only));
            }
            Command::AlterConfigs { changes, validate_only } => {
                let decision = configs::alter(self, image, changes, moment.cluster_id);
                return Ok(bounded(decision)?.unless(*validate_only));
            }
        }?;
        Ok(decision.whole(image.metadata_version()))
    }

    /// Returns the records that follow the bootstrap records of a new cluster; `image` contains those.
    #[must_use]
    pub fn first_settings(&self, image: &Image) -> Vec<MetadataRecord<'static>> {
        if configs::has_elr(image) { configs::prepare_elr(self, image) } else { Vec::new() }
    }

    /// Whether a partition of this topic may get a leader that lacks records (`unclean.leader.election.enable`).
    #[must_use]
    pub fn allows_unclean(&self, image: &Image, topic: &Topic) -> bool {
        let own = image.topic_configs(&topic.name).map(|configs| &**configs);
        ElectionConfig::effective(&Layers { topic: own, ..self.layers(image) }).allows_unclean
    }

    fn policy<'a>(&'a self, image: &'a Image) -> Policy<'a> {
        Policy::new(&self.layers(image))
    }

    /// The layers that give a topic's settings, its overrides aside.
    #[must_use]
    pub fn layers<'a>(&'a self, image: &'a Image) -> Layers<'a> {
        Layers {
            topic: None,
            broker: image.configs(&ConfigResource::broker(self.node)).map(|configs| &**configs),
            cluster: image.configs(&ConfigResource::all_brokers()).map(|configs| &**configs),
            file: Some(&self.given),
            provided: Some(&self.provided),
        }
    }
}

impl Moment<'_> {
    /// Checks that the sender may create or delete so many partitions.
    fn charge(&self, partitions: usize) -> Result<(), Refusal> {
        if (self.budget)(partitions) {
            return Ok(());
        }
        Err(Refusal::new(ErrorCode::THROTTLING_QUOTA_EXCEEDED, "The throttling quota has been exceeded."))
    }
}

impl Decision {
    /// Wraps what is too large for one batch in a transaction. Levels of `metadata.version` without transactions see the
    /// pieces one by one, as with Apache Kafka.
    fn whole(mut self, version: MetadataVersion) -> Decision {
        if self.records.len() > RECORDS_PER_BATCH_MAX && version.has_transactions() {
            self.records.insert(0, MetadataRecord::BeginTransaction(BeginTransactionRecord::default()));
            self.records.push(MetadataRecord::EndTransaction(EndTransactionRecord::default()));
        }
        self
    }

    /// The decision without its records, when they shall not be written.
    fn unless(mut self, validate_only: bool) -> Decision {
        if validate_only {
            self.records.clear();
        }
        self
    }
}

/// Which of the keys are there more than once; each is answered at its first place alone.
struct Repeats<K>(BTreeMap<K, usize>);

impl<K: Ord> Repeats<K> {
    fn of(keys: impl Iterator<Item = K>) -> Repeats<K> {
        let mut counts = BTreeMap::new();
        keys.for_each(|key| *counts.entry(key).or_default() += 1);
        Repeats(counts)
    }

    /// Whether the key is there once, or more often; None when that was told before.
    fn first(&mut self, key: &K) -> Option<Repeated> {
        match self.0.get_mut(key)? {
            0 => None,
            1 => Some(Repeated::No),
            count => {
                *count = 0;
                Some(Repeated::Yes)
            }
        }
    }
}

/// Whether a key is there more than once.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Repeated {
    Yes,
    No,
}

fn bounded(decision: Decision) -> Result<Decision, Refusal> {
    if decision.records.len() > RECORDS_PER_COMMAND_MAX {
        let text = "Unable to perform excessively large batch operation.";
        return Err(Refusal::new(ErrorCode::POLICY_VIOLATION, text));
    }
    Ok(decision)
}

#[cfg(test)]
mod tests;
