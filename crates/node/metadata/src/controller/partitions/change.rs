//! One change of a partition: what it shall be, in; at most one record, out. Whatever happens to brokers, leaders and
//! replicas ends here, so that all of it goes by the same rules in the same order.

use ottla_host::planted::{self, Bug};
use ottla_messages::records::metadata::{MetadataRecord, PartitionChangeRecord};
use ottla_wire::Uuid;
use ottla_wire::ids::{BrokerId, PartitionIndex};

use super::default_directory;
use super::pin::LeaderPin;
use crate::controller::Controller;
use crate::controller::brokers::directories::is_online;
use crate::features::{ELR_VERSION, MetadataVersion};
use crate::image::{Image, NO_LEADER, Partition, Topic};
use crate::internal::is_internal_topic;
use crate::settings::config::subnets::RACK_SUBNETS;
use crate::settings::describe::Layers;
use crate::settings::topic_config::ElectionConfig;

/// The record's value for "recovering after an unclean election".
pub(in crate::controller) const RECOVERING: i8 = 1;

/// Which replicas may become the leader.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(in crate::controller) enum Election {
    /// A replica in sync, if the present leader cannot go on.
    #[default]
    Online,
    /// The replica that [`LeaderPin::preferred`] names; else as `Online`.
    Preferred,
    /// As `Online`, and this replica if none is in sync or eligible. Records may be lost, so only a
    /// [survey](crate::survey) of the logs names one.
    Unclean(BrokerId),
}

/// Why a replica may lack acknowledged records.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::controller) enum Gap {
    /// Its broker did not stop cleanly. If nobody else is eligible, the last leader may still be elected.
    UncleanStop,
    /// Its log directory is gone, and the log begins anew.
    LostLog,
}

/// What a partition shall be. None leaves a list as it is.
#[derive(Default)]
pub(in crate::controller) struct Wish {
    pub(in crate::controller) isr: Option<Vec<i32>>,
    pub(in crate::controller) replicas: Option<Vec<i32>>,
    pub(in crate::controller) removing: Option<Vec<i32>>,
    pub(in crate::controller) adding: Option<Vec<i32>>,
    /// Directory that a broker has put its replica into.
    pub(in crate::controller) directory: Option<(BrokerId, Uuid)>,
    /// The replica of this broker may lack acknowledged records: it is neither in sync nor eligible any more.
    pub(in crate::controller) incomplete: Option<(BrokerId, Gap)>,
    /// 1 while the leader recovers from an unclean election, 0 once it has.
    pub(in crate::controller) recovery: Option<i8>,
    /// The leader stays and begins a new epoch.
    pub(in crate::controller) begins_epoch: bool,
    pub(in crate::controller) election: Election,
}

/// What one command decides partitions by.
pub(in crate::controller) struct Rules<'a> {
    image: &'a Image,
    layers: Layers<'a>,
    version: MetadataVersion,
    /// Replicas that left the ISR may stay eligible (KIP-966).
    pub(in crate::controller) has_elr: bool,
    /// `ottla.rack.subnets` is set.
    has_subnets: bool,
    /// This broker serves once the command is done, although the image does not say so yet.
    arriving: Option<BrokerId>,
    /// This broker leads nothing once the command is done.
    leaving: Option<BrokerId>,
    /// For topics without settings of their own.
    default: ElectionConfig,
}

impl<'a> Rules<'a> {
    pub(in crate::controller) fn new(controller: &'a Controller, image: &'a Image) -> Rules<'a> {
        let layers = controller.layers(image);
        Rules {
            image,
            version: image.metadata_version(),
            has_elr: image.feature(ELR_VERSION) > 0,
            has_subnets: layers.broker_value(RACK_SUBNETS).is_some_and(|subnets| !subnets.is_empty()),
            arriving: None,
            leaving: None,
            default: ElectionConfig::effective(&layers),
            layers,
        }
    }

    /// The rules of a command after which this broker serves.
    pub(in crate::controller) fn arriving(self, id: BrokerId) -> Rules<'a> {
        Rules { arriving: Some(id), ..self }
    }

    /// The rules of a command after which this broker leads nothing.
    pub(in crate::controller) fn leaving(self, id: BrokerId) -> Rules<'a> {
        Rules { leaving: Some(id), ..self }
    }

    pub(in crate::controller) fn topic(&self, topic: &Topic) -> TopicRules<'_> {
        let own = self.image.topic_configs(&topic.name).map(|configs| &**configs);
        let config = own
            .map_or(self.default, |own| ElectionConfig::effective(&Layers { topic: Some(own), ..self.layers.clone() }));
        // A new epoch would make the coordinator of an internal topic load its state again.
        let shrink_begins_epoch =
            self.version.begins_epoch_on_isr_shrink() || (self.has_subnets && !is_internal_topic(&topic.name));
        TopicRules { rules: self, topic: topic.id, shrink_begins_epoch, config, pin: LeaderPin::new(self.image, own) }
    }

    /// Changes the partitions that are concerned, as `wish` says for each.
    pub(in crate::controller) fn change_all(
        &self,
        concerned: impl Fn(&Partition) -> bool,
        wish: impl Fn(&Partition) -> Wish,
    ) -> Vec<MetadataRecord<'static>> {
        let mut records = Vec::new();
        for topic in self.image.topics() {
            // Most topics are not concerned, so their settings are not looked up.
            let mut rules = None;
            for (index, partition) in topic.partitions.iter().filter(|(_, partition)| concerned(partition)) {
                let rules = rules.get_or_insert_with(|| self.topic(topic));
                let record = rules.change(*index, partition, wish(partition));
                records.extend(record.map(MetadataRecord::PartitionChange));
            }
        }
        records
    }

    fn serves(&self, id: BrokerId) -> bool {
        let is_active = || self.image.broker(id).is_some_and(|broker| broker.is_active());
        self.leaving != Some(id) && (self.arriving == Some(id) || is_active())
    }
}

/// What the changes of one topic's partitions go by.
pub(in crate::controller) struct TopicRules<'a> {
    rules: &'a Rules<'a>,
    topic: Uuid,
    /// A replica that leaves the ISR begins a leader epoch. Old metadata versions require that, and so does
    /// `ottla.rack.subnets`: without a new epoch, franz-go stays with a dead follower for 30 minutes.
    shrink_begins_epoch: bool,
    pub(in crate::controller) config: ElectionConfig,
    pub(in crate::controller) pin: LeaderPin<'a>,
}

/// A partition on its way from `before` to what was wished for.
struct Change<'a> {
    before: &'a Partition,
    rules: &'a TopicRules<'a>,
    isr: Vec<i32>,
    replicas: Vec<i32>,
    removing: Vec<i32>,
    adding: Vec<i32>,
    elr: Vec<i32>,
    directory: Option<(BrokerId, Uuid)>,
    incomplete: Option<(BrokerId, Gap)>,
}

impl TopicRules<'_> {
    /// The record that brings a partition as close to the wish as its replicas allow; None if nothing changes.
    ///
    /// The order of the steps is part of Kafka's rules: a reassignment is completed before a leader is elected, so that a
    /// replica that leaves is not elected, and the epoch rises for replicas that were taken away.
    pub(in crate::controller) fn change(
        &self,
        index: PartitionIndex,
        before: &Partition,
        wish: Wish,
    ) -> Option<PartitionChangeRecord> {
        let mut change = Change {
            before,
            rules: self,
            isr: wish.isr.unwrap_or_else(|| before.isr.numbers()),
            replicas: wish.replicas.unwrap_or_else(|| before.replicas.numbers()),
            removing: wish.removing.unwrap_or_else(|| before.removing().to_vec()),
            adding: wish.adding.unwrap_or_else(|| before.adding().to_vec()),
            elr: before.elr().to_vec(),
            directory: wish.directory,
            incomplete: wish.incomplete,
        };
        let untouched =
            PartitionChangeRecord { topic_id: self.topic, partition_id: index.0, ..PartitionChangeRecord::default() };
        let mut record = untouched.clone();
        change.isr.retain(|id| wish.incomplete.is_none_or(|(gone, _)| gone.0 != *id));
        change.complete_reassignment();
        change.fill_elr();
        change.elect(wish.election, &mut record);
        change.order_by_pin(&record);
        if wish.begins_epoch || change.lacks_a_former_replica() {
            change.begin_epoch(&mut record);
        }
        change.note_eligible(&mut record);
        change.note_isr(&mut record);
        change.note_last_leader(&mut record);
        change.note_assignment(&mut record);
        if let Some(recovery) = wish.recovery.filter(|recovery| *recovery != before.recovery) {
            record.leader_recovery_state = recovery;
        }
        (record != untouched).then_some(record)
    }
}

impl Change<'_> {
    /// Ends a reassignment whose new replicas are all in sync.
    fn complete_reassignment(&mut self) {
        if self.removing.is_empty() && self.adding.is_empty() {
            return;
        }
        let stays = |id: &&i32| !self.removing.contains(id);
        let isr: Vec<i32> = self.isr.iter().filter(stays).copied().collect();
        let replicas: Vec<i32> = self.replicas.iter().filter(stays).copied().collect();
        let are_in_sync = |ids: &[i32]| ids.iter().all(|id| isr.contains(id));
        // With fewer replicas than before, all that stay must be in sync: else the ISR would shrink for nothing.
        let shrinks = self.adding.len() < self.removing.len();
        if isr.is_empty() || !are_in_sync(&self.adding) || (shrinks && !are_in_sync(&replicas)) {
            return;
        }
        (self.isr, self.replicas) = (isr, replicas);
        self.removing.clear();
        self.adding.clear();
    }

    /// Returns whether enough replicas are in sync for the high watermark to advance.
    fn can_commit(&self) -> bool {
        let min_insync = usize::try_from(self.rules.config.min_insync_replicas).unwrap_or(1);
        self.isr.len() >= min_insync.min(self.replicas.len())
    }

    /// Below the minimum of in-sync replicas, those that leave the ISR stay eligible; at or above it nobody else is.
    fn fill_elr(&mut self) {
        if !self.rules.rules.has_elr || self.can_commit() {
            self.elr.clear();
            return;
        }
        self.elr.extend(self.before.isr.numbers());
        let is_complete =
            |id: i32| planted::active(Bug::KeptEligible) || self.incomplete.is_none_or(|(gone, _)| gone.0 != id);
        self.elr.retain(|id| !self.isr.contains(id) && is_complete(*id) && self.replicas.contains(id));
        self.elr.sort_unstable();
        self.elr.dedup();
    }

    /// Whether a broker serves and the directory of its replica works.
    fn may_lead(&self, id: i32) -> bool {
        let id = BrokerId(id);
        let rules = self.rules.rules;
        let Some(broker) = rules.image.broker(id).filter(|_| rules.serves(id)) else { return false };
        self.directory_of(id).is_none_or(|directory| is_online(broker, directory))
    }

    fn directory_of(&self, id: BrokerId) -> Option<Uuid> {
        let placed = self.directory.filter(|(broker, _)| *broker == id);
        placed.map(|(_, directory)| directory).or_else(|| self.before.directory_of(id))
    }

    fn is_eligible(&self, id: i32) -> bool {
        (self.isr.contains(&id) || (self.isr.is_empty() && self.elr.contains(&id))) && self.may_lead(id)
    }

    /// The next leader, and whether it may lack acknowledged records.
    fn choose(&self, election: Election) -> (i32, bool) {
        let pin = &self.rules.pin;
        let replicas = self.replicas.iter().copied().map(BrokerId);
        let is_eligible = |id: BrokerId| self.is_eligible(id.0);
        let preferred = match election {
            Election::Preferred => pin.preferred(replicas.clone(), self.before.leader, is_eligible),
            Election::Online | Election::Unclean(_) => None,
        };
        let present = || Some(self.before.leader).filter(|id| is_eligible(*id));
        if let Some(leader) = preferred.or_else(present).or_else(|| pin.best(replicas.filter(|id| is_eligible(*id)))) {
            return (leader.0, false);
        }
        let unclean = match (election, &self.replicas[..]) {
            (Election::Unclean(id), _) => Some(id.0),
            // If the last leader is the only replica, there are no logs to compare.
            (Election::Online | Election::Preferred, [only]) if self.before.last_known_elr() == [*only] => Some(*only),
            (Election::Online | Election::Preferred, _) => None,
        };
        let unclean = unclean.filter(|id| self.replicas.contains(id) && self.may_lead(*id));
        unclean.map_or((NO_LEADER.0, false), |leader| (leader, true))
    }

    fn elect(&mut self, election: Election, record: &mut PartitionChangeRecord) {
        let (leader, is_unclean) = self.choose(election);
        if leader == self.before.leader.0 {
            return;
        }
        record.leader = leader;
        if self.elr.contains(&leader) {
            self.isr = vec![leader];
            let commits_alone = self.can_commit();
            self.elr.retain(|id| *id != leader && !commits_alone);
        }
        if is_unclean {
            self.isr = vec![leader];
            self.elr.clear();
            record.isr = Some(self.isr.clone());
            if self.before.recovery != RECOVERING {
                record.leader_recovery_state = RECOVERING;
            }
        }
    }

    /// Sorts the replicas along with a new leader or assignment. Tools recognize a running reassignment by its order.
    fn order_by_pin(&mut self, record: &PartitionChangeRecord) {
        let pin = &self.rules.pin;
        let is_settled = self.adding.is_empty() && self.removing.is_empty();
        if pin.is_set() && is_settled && (record.leader >= 0 || self.replicas != self.before.replicas.numbers()) {
            self.replicas.sort_by_key(|id| pin.rank(BrokerId(*id)));
        }
    }

    /// A replica that was taken away must not be followed or fetched from as if it still belonged to the partition.
    fn lacks_a_former_replica(&self) -> bool {
        self.before.replicas.numbers().iter().any(|id| !self.replicas.contains(id))
    }

    /// Begins a leader epoch unless a new leader does so already.
    fn begin_epoch(&self, record: &mut PartitionChangeRecord) {
        if record.leader == PartitionChangeRecord::default().leader {
            record.leader = self.before.leader.0;
        }
    }

    fn note_eligible(&self, record: &mut PartitionChangeRecord) {
        if self.elr != self.before.elr() {
            record.eligible_leader_replicas = Some(self.elr.clone());
        }
    }

    fn note_isr(&self, record: &mut PartitionChangeRecord) {
        let before = self.before.isr.numbers();
        // Without eligible replicas the last one in sync stays in the list: it alone has every acknowledged record. One that
        // may lack some goes all the same, and so does one that is no replica any more.
        let is_replica = before.iter().any(|id| self.replicas.contains(id));
        let may_be_empty = self.rules.rules.has_elr || self.incomplete.is_some() || !is_replica;
        if self.isr != before && (may_be_empty || !self.isr.is_empty()) {
            record.isr = Some(self.isr.clone());
        }
        let has_shrunk = record.isr.as_ref().is_some_and(|after| before.iter().any(|id| !after.contains(id)));
        if has_shrunk && self.rules.shrink_begins_epoch {
            self.begin_epoch(record);
        }
    }

    /// Remembers who led when the partition loses its leader, and forgets it when there is one again (KIP-966).
    fn note_last_leader(&self, record: &mut PartitionChangeRecord) {
        if !self.rules.rules.has_elr {
            return;
        }
        let remembered = self.before.last_known_elr();
        let has_lost = |id: i32| self.incomplete == Some((BrokerId(id), Gap::LostLog));
        if record.leader == NO_LEADER.0 && remembered.is_empty() && !has_lost(self.before.leader.0) {
            record.last_known_elr = Some(vec![self.before.leader.0]);
        } else if !remembered.is_empty() && (record.leader >= 0 || remembered.iter().any(|id| has_lost(*id))) {
            record.last_known_elr = Some(Vec::new());
        } else if let Some((id, Gap::UncleanStop)) = self.incomplete
            && remembered.is_empty()
            && self.isr.is_empty()
            && self.elr.is_empty()
        {
            // The last leader has lost its log, or led before the feature was raised. This replica was as complete.
            record.last_known_elr = Some(vec![id.0]);
        }
    }

    fn note_assignment(&self, record: &mut PartitionChangeRecord) {
        let before = self.before;
        let rules = self.rules.rules;
        if rules.version.has_directories() {
            let directory = |id: &i32| {
                let id = BrokerId(*id);
                self.directory_of(id).unwrap_or_else(|| default_directory(rules.image, id))
            };
            let directories: Vec<Uuid> = self.replicas.iter().map(directory).collect();
            if directories != before.directories.as_slice() {
                record.directories = Some(directories);
            }
        }
        let changed = |after: &[i32], before: &[i32]| (after != before).then(|| after.to_vec());
        record.replicas = changed(&self.replicas, &before.replicas.numbers());
        record.removing_replicas = changed(&self.removing, before.removing());
        record.adding_replicas = changed(&self.adding, before.adding());
    }
}
