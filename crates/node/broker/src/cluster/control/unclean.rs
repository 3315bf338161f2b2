//! Runs the surveys that precede unclean elections, those of operators and those of the active controller itself.

use super::{Control, Draft};
use futures_util::future::join_all;
use ottla_metadata::Image;
use ottla_metadata::controller::{PartitionChoice, Winners};
use ottla_metadata::survey::{self, Surveys, Verdict};
use ottla_wire::ids::BrokerId;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// Time that a broker has for one attempt. A survey can end this much after its time is up.
const ATTEMPT_MAX: Duration = Duration::from_secs(3);
/// Time between two attempts, and between two looks for partitions without a leader.
const PAUSE: Duration = Duration::from_millis(100);

/// Surveys, and what has been logged of them.
struct Campaign {
    /// Lock order: a leaf.
    surveys: Mutex<Surveys>,
    /// Failed attempts by broker.
    failures: BTreeMap<BrokerId, usize>,
    /// The failures that have been logged.
    logged: BTreeSet<(BrokerId, String)>,
    /// The brokers that were last logged as awaited.
    awaited: BTreeSet<BrokerId>,
}

impl Campaign {
    fn new(surveys: Surveys) -> Campaign {
        Campaign {
            surveys: Mutex::new(surveys),
            failures: BTreeMap::new(),
            logged: BTreeSet::new(),
            awaited: BTreeSet::new(),
        }
    }

    fn log_awaited(&mut self) {
        let awaited = self.surveys.get_mut().awaited();
        if !awaited.is_empty() && awaited != self.awaited {
            let brokers: Vec<i32> = awaited.iter().map(|id| id.0).collect();
            tracing::warn!(
                ?brokers,
                "unclean elections wait for brokers that may have more records. Start these brokers and check that \
                 the controllers can log in to them, or accept the loss with `ottla leader-election --election-type unclean`"
            );
        }
        self.awaited = awaited;
    }
}

impl Control {
    /// Surveys the partitions of an ElectLeaders request, and returns the winners. Returns none if this node is not the
    /// active controller.
    pub(crate) async fn survey(&self, chosen: Option<&PartitionChoice>) -> Winners {
        let mut campaign = Campaign::new(Surveys::requested(chosen));
        while self.advance(&mut campaign).await {
            let now = self.host.clock.monotonic();
            if campaign.surveys.get_mut().are_complete(now) {
                return survey::winners(&self.conclude(&mut campaign));
            }
            campaign.log_awaited();
            self.host.tasks.sleep_until(now + PAUSE).await;
        }
        Winners::new()
    }

    /// Holds the unclean elections that need no request, until the node stops.
    pub(in crate::cluster) async fn elect_unclean(self: Arc<Self>) {
        while !self.membership.has_ended() {
            let mut campaign = Campaign::new(Surveys::automatic());
            while !self.membership.has_ended() && self.advance(&mut campaign).await {
                self.elect_winners(&mut campaign).await;
                campaign.log_awaited();
                self.host.tasks.sleep_until(self.host.clock.monotonic() + PAUSE).await;
            }
            self.drafted.notified().await;
            self.host.tasks.sleep_until(self.host.clock.monotonic() + PAUSE).await;
        }
    }

    async fn elect_winners(&self, campaign: &mut Campaign) {
        loop {
            let verdicts = self.conclude(campaign);
            if verdicts.is_empty() {
                return;
            }
            if let Err(refusal) = self.commit(&survey::election(&verdicts)).await {
                tracing::warn!(%refusal, "unclean elections were not committed; the active controller repeats them");
                return;
            }
        }
    }

    fn conclude(&self, campaign: &mut Campaign) -> Vec<Verdict> {
        let verdicts = campaign.surveys.get_mut().conclude(self.host.clock.monotonic());
        verdicts.iter().for_each(|verdict| tracing::warn!("{verdict}"));
        verdicts
    }

    /// Makes one attempt at every broker. Returns whether there are surveys.
    async fn advance(&self, campaign: &mut Campaign) -> bool {
        let Some(image) = self.update(campaign) else { return false };
        let deadline = self.host.clock.monotonic() + ATTEMPT_MAX;
        let awaited = campaign.surveys.get_mut().awaited();
        let brokers: Vec<_> = awaited.iter().filter_map(|id| image.broker(*id)).collect();
        let mut attempts = Vec::new();
        for broker in &brokers {
            let attempt = campaign.failures.get(&broker.id).copied().unwrap_or(0);
            attempts.push(self.inquiry.ask(broker, &campaign.surveys, attempt, deadline));
        }
        let outcomes = join_all(attempts).await;
        for (broker, outcome) in brokers.iter().zip(outcomes) {
            let Err(error) = outcome else { continue };
            *campaign.failures.entry(broker.id).or_default() += 1;
            if campaign.logged.insert((broker.id, error.to_string())) {
                tracing::warn!(broker = broker.id.0, %error, "an unclean election cannot read the log ends of a broker; it tries again");
            }
        }
        self.update(campaign).is_some()
    }

    /// Applies the controller's newest image to the surveys. Returns it if there are any.
    fn update(&self, campaign: &mut Campaign) -> Option<Image> {
        let image = match &*self.draft.lock() {
            Draft::Leader(leader) => Image::clone(&leader.image),
            Draft::Follower => return None,
        };
        let surveys = campaign.surveys.get_mut();
        surveys.follow(&self.rules, &image, self.host.clock.monotonic());
        (!surveys.is_empty()).then_some(image)
    }
}
