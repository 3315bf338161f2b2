//! The active controller with its real decisions, and every image that it has made: brokers follow them at their own pace.

use ottla_host::{Chance, Monotonic};
use ottla_messages::records::metadata::{FeatureLevelRecord, MetadataRecord};
use ottla_metadata::controller::{
    Answer, Command, Controller, ElectionKind, FeatureStep, FeatureUpdate, Heartbeat, Moment, NewTopic,
    Proposal as Wanted, Registration, Sessions,
};
use ottla_metadata::features::{self, ELR_VERSION, FEATURES, KRAFT_VERSION};
use ottla_metadata::image::{NodeEndpoint, Partition};
use ottla_metadata::survey::{self, LogEnd, Surveys};
use ottla_metadata::{BrokerConfig, Image, MetadataVersion};
use ottla_replica::state::{Eligible, IsrOutcome, Proposal};
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset, PartitionIndex};
use ottla_wire::{ErrorCode, Uuid};
use std::collections::BTreeMap;
use std::sync::Arc;

const TOPIC: &str = "orders";
const PARTITION: PartitionIndex = PartitionIndex(0);

/// Ids that count up.
struct Ids;

impl Chance for Ids {
    fn fill(&self, _: &'static str, bytes: &mut [u8]) {
        bytes.fill(7);
    }
}

pub(super) struct Quorum {
    controller: Controller,
    sessions: Sessions,
    surveys: Surveys,
    now: Monotonic,
    /// Each image with the offset after its last record.
    images: Vec<(i64, Arc<Image>)>,
    processes: u8,
}

impl Quorum {
    /// Returns the controller of a new cluster, which has the default level of every feature.
    pub(super) fn new() -> Quorum {
        let pairs = [
            ("process.roles", "broker,controller"),
            ("node.id", "1"),
            ("controller.listener.names", "CONTROLLER"),
            ("listeners", "PLAINTEXT://:9092,CONTROLLER://:9093"),
            ("controller.quorum.bootstrap.servers", "localhost:9093"),
        ];
        let texts = pairs.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let config = BrokerConfig::parse(&BTreeMap::from(texts)).unwrap();
        let mut image = Image::default();
        for feature in FEATURES.iter().filter(|feature| feature.name != KRAFT_VERSION) {
            let feature_level = feature.initial(MetadataVersion::LATEST);
            image
                .apply(&[MetadataRecord::FeatureLevel(FeatureLevelRecord { name: feature.name.into(), feature_level })])
                .unwrap();
        }
        let images = vec![(1, Arc::new(image))];
        let (controller, sessions) = (Controller::new(&config), Sessions::default());
        Quorum { controller, sessions, surveys: Surveys::automatic(), now: Monotonic(0), images, processes: 0 }
    }

    /// Makes it a cluster that an earlier release has formatted.
    pub(super) fn drop_eligible_leaders(&mut self) {
        let update = FeatureUpdate { name: ELR_VERSION.to_owned(), level: 0, step: Some(FeatureStep::SafeDowngrade) };
        self.decide(&Command::UpdateFeatures { updates: vec![update], validate_only: false }).unwrap();
    }

    pub(super) fn set_time(&mut self, now: Monotonic) {
        self.now = now;
    }

    /// Number of images so far.
    pub(super) fn len(&self) -> usize {
        self.images.len()
    }

    pub(super) fn image(&self, at: usize) -> &Image {
        &self.images[at].1
    }

    pub(super) fn newest(&self) -> &Image {
        self.image(self.len() - 1)
    }

    fn decide(&mut self, command: &Command) -> Option<Answer> {
        let (offset, image) = self.images.last().unwrap();
        let moment = Moment {
            budget: &|_| true,
            next_offset: *offset,
            chance: &Ids,
            now: self.now,
            sessions: &self.sessions,
            cluster_id: "cluster",
            kraft_version: 0,
        };
        let decision = self.controller.decide(image, command, moment).ok()?;
        if !decision.records.is_empty() {
            self.sessions.follow(&decision.records, *offset);
            let mut next = Image::clone(image);
            next.apply(&decision.records).unwrap();
            let end = offset + decision.records.len() as i64;
            self.images.push((end, Arc::new(next)));
        }
        Some(decision.answer)
    }

    pub(super) fn create(&mut self, replicas: Vec<i32>, min_insync: usize) {
        let topic = NewTopic {
            name: TOPIC.to_owned(),
            partitions: -1,
            replication_factor: -1,
            assignments: vec![(PARTITION.0, replicas)],
            configs: vec![("min.insync.replicas".to_owned(), Some(min_insync.to_string()))],
        };
        self.decide(&Command::CreateTopics { topics: vec![topic], validate_only: false });
        assert!(partition(self.newest()).is_some(), "the topic is made");
    }

    /// Registers a new process of a broker, which presents `previous_epoch`, and returns its epoch.
    pub(super) fn register(&mut self, id: BrokerId, previous_epoch: i64) -> i64 {
        self.processes = self.processes.wrapping_add(1);
        let wanted = Registration {
            id,
            cluster_id: "cluster".to_owned(),
            incarnation: Uuid([self.processes; 16]),
            endpoints: vec![NodeEndpoint {
                listener: "PLAINTEXT".to_owned(),
                host: "localhost".to_owned(),
                port: 9092,
                security_protocol: 0,
            }],
            features: features::supported(),
            rack: None,
            directories: vec![Uuid([100 + id.0 as u8; 16])],
            previous_epoch,
            is_migrating: false,
            is_own_process: true,
        };
        match self.decide(&Command::RegisterBroker(wanted)) {
            Some(Answer::Registered { epoch }) => epoch,
            other => panic!("broker {id} is not registered: {other:?}"),
        }
    }

    /// A broker that follows the images up to `seen` reports.
    pub(super) fn heartbeat(&mut self, (id, epoch): (BrokerId, i64), seen: usize) {
        let beat = Heartbeat {
            id,
            epoch,
            metadata_offset: self.images[seen].0 - 1,
            wants_fence: false,
            wants_shutdown: false,
            offline: Vec::new(),
            cordoned: None,
        };
        self.sessions.heard(&beat, self.now);
        self.decide(&Command::Heartbeat(beat));
    }

    pub(super) fn fence(&mut self, id: BrokerId) {
        if let Some(epoch) = self.newest().broker(id).map(|broker| broker.epoch) {
            self.decide(&Command::FenceBroker { id, epoch });
        }
    }

    pub(super) fn elect_preferred(&mut self) {
        self.decide(&Command::ElectLeaders { kind: ElectionKind::Preferred, partitions: None });
    }

    /// Sends a broker its questions of a survey, and elects the winner if the survey has ended. `respond` gets the
    /// current leader epoch and the one in question. Returns whether there was an election.
    pub(super) fn survey(
        &mut self,
        id: BrokerId,
        log_start: Offset,
        respond: impl Fn(LeaderEpoch, LeaderEpoch) -> Result<Option<LogEnd>, ErrorCode>,
    ) -> bool {
        self.surveys.follow(&self.controller, &self.images.last().unwrap().1, self.now);
        while let Some(question) = self.surveys.questions(id).pop()
            && let Ok(found) = respond(question.current_epoch, question.epoch)
        {
            self.surveys.note_committed(id, &question, log_start..log_start);
            self.surveys.answer(id, &question, found);
        }
        let verdicts = self.surveys.conclude(self.now);
        !verdicts.is_empty() && self.decide(&survey::election(&verdicts)).is_some()
    }

    pub(super) fn reassign(&mut self, replicas: Option<Vec<i32>>) {
        let topics = vec![(TOPIC.to_owned(), vec![(PARTITION.0, replicas)])];
        self.decide(&Command::ReassignPartitions { topics, factor_may_change: true });
    }

    pub(super) fn alter(&mut self, (id, epoch): (BrokerId, i64), proposal: &Proposal) -> IsrOutcome {
        let wanted = Wanted {
            topic: self.newest().topic(TOPIC).unwrap().id,
            index: PARTITION,
            leader_epoch: proposal.leader_epoch,
            partition_epoch: proposal.partition_epoch,
            isr: proposal.isr.clone(),
            recovery: 0,
        };
        match self.decide(&Command::AlterPartitions { id, epoch, proposals: vec![wanted] }) {
            Some(Answer::AlteredPartitions(mut outcomes)) => match outcomes.remove(0) {
                Ok(accepted) => IsrOutcome::Accepted {
                    leader_epoch: accepted.leader_epoch,
                    partition_epoch: accepted.partition_epoch,
                    isr: accepted.isr.into_iter().collect(),
                },
                Err(code) => IsrOutcome::of_error(code),
            },
            // STALE_BROKER_EPOCH, for the whole request.
            _ => IsrOutcome::Failed,
        }
    }
}

/// The partition of the world.
pub(super) fn partition(image: &Image) -> Option<&Partition> {
    image.partition(TOPIC, PARTITION)
}

/// Who may join an ISR.
pub(super) fn eligible(image: &Image) -> Eligible {
    image.brokers().filter(|broker| broker.is_active()).map(|broker| (broker.id, broker.epoch)).collect()
}
