//! Unclean elections: the controller surveys the logs of the replicas, and elects the one with the newest leader epoch and,
//! among those, the longest log.
//!
//! Each question names the leader epoch in which the partition has no leader. A replica that responds has seen that epoch,
//! so it neither leads nor fetches, and its log stays as it is until the election.

mod partition;
mod search;
mod verdict;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use ottla_host::{CollectTree, Monotonic};
use ottla_wire::Uuid;
use ottla_wire::ids::{BrokerId, Offset, PartitionIndex};

pub use partition::Question;
pub use search::LogEnd;
pub use verdict::{Verdict, election, winners};

use crate::controller::{Controller, PartitionChoice, can_lead, last_leader};
use crate::image::{Image, Partition, Topic};
use partition::{Cause, Survey};

/// Most verdicts of one call, so that other commands get their turn between the elections.
const VERDICTS_MAX: usize = 1_000;

/// Which partitions without a leader are surveyed.
#[derive(Clone, Debug)]
enum Scope {
    /// Those whose topic allows unclean elections, and those of which no replica is known to be complete.
    Automatic,
    /// All, on an operator's request.
    All,
    /// These, on an operator's request.
    Chosen(BTreeMap<String, BTreeSet<i32>>),
}

/// The surveys that are under way.
#[derive(Clone, Debug)]
pub struct Surveys {
    scope: Scope,
    open: BTreeMap<(Uuid, PartitionIndex), Survey>,
}

impl Surveys {
    /// Returns the surveys of an active controller, which it begins without a request.
    #[must_use]
    pub fn automatic() -> Surveys {
        Surveys { scope: Scope::Automatic, open: BTreeMap::new() }
    }

    /// Returns the surveys for an ElectLeaders request; None stands for all partitions.
    #[must_use]
    pub fn requested(chosen: Option<&PartitionChoice>) -> Surveys {
        let mut by_topic = BTreeMap::<String, BTreeSet<i32>>::new();
        for (topic, indexes) in chosen.into_iter().flatten() {
            by_topic.entry(topic.clone()).or_default().extend(indexes);
        }
        let scope = if chosen.is_some() { Scope::Chosen(by_topic) } else { Scope::All };
        Surveys { scope, open: BTreeMap::new() }
    }

    /// Begins and ends surveys as `image` demands. Call it before the other methods whenever the image has changed.
    pub fn follow(&mut self, controller: &Controller, image: &Image, now: Monotonic) {
        let mut former = std::mem::take(&mut self.open);
        for (topic, index, partition) in image.leaderless() {
            let Some(cause) = self.scope.cause(controller, image, topic, (index, partition)) else { continue };
            let key = (topic.id, index);
            let kept = former.remove(&key).filter(|survey| survey.goes_on(partition, cause));
            let mut survey = kept.unwrap_or_else(|| Survey::begin(topic, (index, partition), cause, now));
            survey.follow(image, partition);
            self.open.insert(key, survey);
        }
    }

    /// Returns whether no survey is under way.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.open.is_empty()
    }

    /// Returns whether [`Surveys::conclude`] would end every survey, apart from its limit.
    #[must_use]
    pub fn are_complete(&self, now: Monotonic) -> bool {
        self.open.values().all(|survey| survey.is_complete(now))
    }

    /// Returns the brokers that a survey waits for, whether they serve or not.
    #[must_use]
    pub fn awaited(&self) -> BTreeSet<BrokerId> {
        self.open.values().flat_map(Survey::awaited).collect_tree()
    }

    /// Returns the next question for each replica of a broker, ordered by topic.
    #[must_use]
    pub fn questions(&self, broker: BrokerId) -> Vec<Question> {
        self.open.values().filter_map(|survey| survey.question(broker)).collect()
    }

    /// Records a response: the newest epoch of the log that is not above the one in question, and its end. None means that
    /// the log has only older epochs, or none.
    pub fn answer(&mut self, broker: BrokerId, question: &Question, found: Option<LogEnd>) {
        if let Some(survey) = self.open.get_mut(&(question.topic_id, question.index)) {
            survey.answer(broker, question, found);
        }
    }

    /// Records the log start and the high watermark of a response. A replica that has lost committed records reports a
    /// watermark above its log end.
    pub fn note_committed(&mut self, broker: BrokerId, question: &Question, committed: Range<Offset>) {
        if let Some(survey) = self.open.get_mut(&(question.topic_id, question.index)) {
            survey.note_committed(broker, committed);
        }
    }

    /// Ends the surveys that have all responses or whose time is up. Automatic ones end in groups: call it until the result
    /// is empty.
    pub fn conclude(&mut self, now: Monotonic) -> Vec<Verdict> {
        let limit = if matches!(self.scope, Scope::Automatic) { VERDICTS_MAX } else { usize::MAX };
        let ended = self.open.extract_if(.., |_, survey| survey.is_complete(now)).take(limit);
        ended.filter_map(|(_, survey)| survey.verdict()).collect()
    }
}

impl Scope {
    /// Returns why a partition without a leader gets an unclean election; None if it gets none.
    fn cause(
        &self,
        controller: &Controller,
        image: &Image,
        topic: &Topic,
        (index, partition): (PartitionIndex, &Partition),
    ) -> Option<Cause> {
        if !partition.replicas.as_slice().iter().any(|id| can_lead(image, partition, *id)) {
            return None;
        }
        match self {
            Scope::All => Some(Cause::Requested),
            Scope::Chosen(chosen) => chosen.get(&*topic.name)?.contains(&index.0).then_some(Cause::Requested),
            Scope::Automatic if controller.allows_unclean(image, topic) => Some(Cause::Allowed),
            Scope::Automatic => match last_leader(partition) {
                Some(id) => can_lead(image, partition, id).then_some(Cause::LastLeader),
                None => {
                    (partition.isr.as_slice().is_empty() && partition.elr().is_empty()).then_some(Cause::NoneComplete)
                }
            },
        }
    }
}
