//! Rules of a repair, as scripts and as random stories.

use super::{RepairAttempt, RepairEffect, RepairError, RepairEvent, ReplicaSnapshot};
use ottla_host::Monotonic;
use ottla_host::planted::{self, Bug};
use ottla_log::compact::RepairScope;
use ottla_sim::Random;
use ottla_sim::script::Words;
use ottla_wire::ErrorCode;
use ottla_wire::ids::{BrokerId, Offset};
use std::time::Duration;

const DAMAGED: Offset = Offset(5);

/// Broker 1 has the damage.
struct Scene {
    now: Monotonic,
    replica: ReplicaSnapshot,
    attempt: RepairAttempt,
}

impl Scene {
    fn new() -> Scene {
        let others = vec![BrokerId(2), BrokerId(3)];
        let replica =
            ReplicaSnapshot { own: BrokerId(1), leads: false, others, absent: Vec::new(), settled_end: Offset(10) };
        Scene { now: Monotonic(0), replica, attempt: RepairAttempt::new(DAMAGED, false) }
    }

    /// Each command may also change the replica, and let `ms` pass first.
    fn run(&mut self, words: &Words<'_>) -> Vec<String> {
        self.now = self.now + Duration::from_millis(words.number("ms").unwrap_or(0));
        self.replica.leads = words.number("leads").unwrap_or(self.replica.leads);
        self.replica.settled_end = words.number("settled").map_or(self.replica.settled_end, Offset);
        if words.has("absent") {
            self.replica.absent = words.list("absent").map(|id| BrokerId(id.parse().unwrap())).collect();
        }
        let event = match words.verb {
            "begin" => {
                self.attempt = RepairAttempt::new(DAMAGED, words.has("compacted"));
                RepairEvent::Continued
            }
            "continued" => RepairEvent::Continued,
            "served" => RepairEvent::Served,
            "lacking" => RepairEvent::Lacking(DAMAGED),
            "unanswered" => RepairEvent::Unanswered(ErrorCode::NETWORK_EXCEPTION),
            "throttled" => RepairEvent::Unanswered(ErrorCode::THROTTLING_QUOTA_EXCEEDED),
            "offered" => RepairEvent::Offered,
            "closed" => RepairEvent::Closed(Offset(words.need("end"))),
            "copied" => RepairEvent::Copied,
            "changed" => RepairEvent::Failed(RepairError::Changed),
            verb => panic!("unknown command {verb}"),
        };
        vec![match self.attempt.step(self.now, &self.replica, event) {
            RepairEffect::Probe(source) => format!("probe {source}"),
            RepairEffect::HandOver => "hand over".to_owned(),
            RepairEffect::Withdraw => "withdraw".to_owned(),
            RepairEffect::Close(scope) => format!("close {scope:?}"),
            RepairEffect::Begin(scope, end) => format!("begin {scope:?} before {end}"),
            RepairEffect::Copy(source) => format!("copy from {source}"),
            RepairEffect::Swap(scope) => format!("swap {scope:?}"),
            RepairEffect::AwaitChange(until) => format!("await a change for {:?}", until.since(self.now)),
            RepairEffect::Wait(until) => format!("wait {:?}", until.since(self.now)),
            RepairEffect::End(Ok(())) => "repaired".to_owned(),
            RepairEffect::End(Err(RepairError::Silent(source, _))) => format!("failed: broker {source} is silent"),
            RepairEffect::End(Err(error)) => format!("failed: {error}"),
        }]
    }
}

#[test]
fn scripts_have_the_outcomes_that_they_state() {
    ottla_sim::scripts!("repair/scripts").check_all(Scene::new, |scene, line| scene.run(&Words::parse(line)));
}

/// Plays an attempt with random outcomes, and returns the rule that it breaks.
fn broken_rule(seed: u64) -> Option<&'static str> {
    let mut random = Random::new(seed);
    let Scene { mut now, mut replica, .. } = Scene::new();
    let mut attempt = RepairAttempt::new(DAMAGED, random.coin());
    let mut event = RepairEvent::Continued;
    let mut is_offered = false;
    for _ in 0..2_000 {
        if random.below(8) == 0 || now == Monotonic(0) {
            replica.leads = random.coin();
            replica.absent = (1..=3).filter(|_| random.below(4) == 0).map(BrokerId).collect();
            replica.settled_end = Offset(if random.coin() { 9 } else { 10 });
        }
        is_offered &= replica.leads;
        let unanswered = RepairEvent::Unanswered(ErrorCode::NETWORK_EXCEPTION);
        let fetched = [RepairEvent::Served, RepairEvent::Lacking(DAMAGED), RepairEvent::Lacking(DAMAGED), unanswered];
        event = match attempt.step(now, &replica, event) {
            RepairEffect::Close(_) if is_offered => return Some("an offer outlasts the pause of appends"),
            RepairEffect::Close(RepairScope::Prefix) if replica.leads && !replica.absent.is_empty() => {
                return Some("a leader replaces the segments that a follower copies");
            }
            RepairEffect::Begin(RepairScope::Segment, end) if replica.settled_end < end => {
                return Some("records are replaced before they are committed");
            }
            RepairEffect::Copy(_) if random.below(10) == 0 => RepairEvent::Copied,
            RepairEffect::Probe(_) | RepairEffect::Copy(_) => fetched[random.index(fetched.len())].clone(),
            RepairEffect::HandOver => {
                is_offered = true;
                RepairEvent::Offered
            }
            RepairEffect::Withdraw => {
                is_offered = false;
                RepairEvent::Continued
            }
            RepairEffect::Close(_) => RepairEvent::Closed(Offset(10)),
            RepairEffect::Begin(..) | RepairEffect::Swap(_) => RepairEvent::Continued,
            RepairEffect::AwaitChange(until) | RepairEffect::Wait(until) => {
                now = until;
                RepairEvent::Continued
            }
            RepairEffect::End(_) => return None,
        };
    }
    Some("the attempt does not end")
}

#[test]
fn random_attempts_keep_the_rules_and_planted_bugs_break_them() {
    assert_eq!((0..1_000).find_map(broken_rule), None);
    for bug in [Bug::AbruptHandOver, Bug::MixedFirstCopy, Bug::EarlyNewCopy] {
        let _planted = planted::plant(bug);
        assert!((0..1_000).find_map(broken_rule).is_some(), "{bug:?} is not caught");
    }
}
