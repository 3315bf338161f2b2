//! Rules of a replica, as scripts.

use super::{Assignment, Cut, Effect, Eligible, Ends, Event, FollowerFetch, IsrOutcome, Moment, Replica, Role};
use ottla_host::Monotonic;
use ottla_sim::script::Words;
use ottla_wire::ErrorCode;
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset};
use std::sync::Arc;
use std::time::Duration;

const ME: BrokerId = BrokerId(1);

/// Broker 1 with its replica.
struct Scene {
    now: Monotonic,
    eligible: Arc<Eligible>,
    replica: Replica,
    /// End of the own log.
    end: Offset,
}

fn offset(words: &Words<'_>, key: &str) -> Offset {
    Offset(words.need(key))
}

fn broker(text: &str) -> BrokerId {
    BrokerId(text.parse().unwrap())
}

impl Scene {
    fn new() -> Scene {
        let replica = Replica::new(ME, Offset(0), Duration::from_millis(30));
        Scene { now: Monotonic(0), eligible: Arc::default(), replica, end: Offset(0) }
    }

    fn assignment(words: &Words<'_>) -> Assignment {
        let epoch = words.need("epoch");
        Assignment {
            leader: words.number("leader").map(BrokerId),
            leader_epoch: LeaderEpoch(epoch),
            partition_epoch: words.number("partition").unwrap_or(epoch * 10),
            replicas: words.list("replicas").map(broker).collect(),
            isr: words.list("isr").map(broker).collect(),
            min_insync: words.number("min").unwrap_or(1),
            intake: Default::default(),
            full: Vec::new(),
        }
    }

    fn outcome(&self, words: &Words<'_>) -> IsrOutcome {
        match words.text("error") {
            Some("lost") => IsrOutcome::Failed,
            Some(code) => IsrOutcome::of_error(ErrorCode::from_code(code.parse().unwrap())),
            None => IsrOutcome::Accepted {
                leader_epoch: self.replica.leader_epoch(),
                partition_epoch: words.need("partition"),
                isr: words.list("isr").map(broker).collect(),
            },
        }
    }

    fn event(&mut self, words: &Words<'_>) -> Option<Event> {
        Some(match words.verb {
            "assign" => {
                self.end = words.number("end").map_or(self.end, Offset);
                Event::Assigned {
                    assignment: Scene::assignment(words),
                    ends: Ends { log: self.end, counted: words.number("counted").map_or(self.end, Offset) },
                }
            }
            "fetch" => Event::Fetched(FollowerFetch {
                follower: BrokerId(words.need("from")),
                broker_epoch: words.number("epoch").unwrap_or(1),
                offset: offset(words, "at"),
                log_start: words.number("start").map_or(Offset(0), Offset),
                at: self.now,
                leader_end: self.end,
            }),
            "look" => Event::Tick,
            "answer" => Event::IsrAnswered(words.need("to"), self.outcome(words)),
            "copied" => Event::Copied {
                end: offset(words, "end"),
                watermark: offset(words, "watermark"),
                log_start: offset(words, "start"),
            },
            "truncated" => Event::Truncated(offset(words, "to")),
            _ => return None,
        })
    }

    fn run(&mut self, words: &Words<'_>) -> Vec<String> {
        let mut out = Vec::new();
        let log_start = words.number("leader_start").map_or(Offset(0), Offset);
        let moment = Moment { now: self.now, eligible: self.eligible.clone(), has_room: true, log_start };
        match (words.verb, self.event(words)) {
            (_, Some(event)) => self.replica.step(&moment, event, &mut out),
            ("grow", None) => {
                self.end = offset(words, "end");
                self.replica.counted(self.end, || moment, &mut out);
            }
            ("brokers", None) => {
                let entry = |text: &str| {
                    let (id, epoch) = text.split_once('@').unwrap_or((text, "1"));
                    (broker(id), epoch.parse().unwrap())
                };
                self.eligible = Arc::new(words.list("alive").map(entry).collect());
            }
            ("wait", None) => self.now = self.now + Duration::from_millis(words.need("ms")),
            ("state", None) => return vec![self.state()],
            ("near", None) => {
                let near: Vec<BrokerId> = words.list("ids").map(broker).collect();
                let leader = self.replica.leader().expect("only a leader knows");
                let found = leader.nearest(offset(words, "at"), |id| near.contains(&id));
                return vec![found.map_or("the leader".to_owned(), |id| format!("broker {id}"))];
            }
            ("acks1", None) => self.replica.acknowledge_alone(self.end),
            ("cut", None) => {
                let followers = words.list("from").map(broker).collect();
                let cut = Cut { followers, is_isolated: words.text("isolated").is_some() };
                let decision = self.replica.yield_to(&moment, &cut);
                return vec![decision.map_or_else(|why| format!("stays: {why}"), |()| "hands over".to_owned())];
            }
            ("deleted", None) => {
                let leader = self.replica.leader().expect("only a leader knows");
                return vec![format!("followers have nothing before {}", leader.followers_start(&moment))];
            }
            (verb, None) => panic!("unknown command {verb}"),
        }
        out.iter().map(effect).collect()
    }

    fn state(&self) -> String {
        let watermark = self.replica.watermark();
        match self.replica.role() {
            Role::Leader(leader) => format!(
                "leads epoch {} since {}, isr {:?}, members {:?}, watermark {watermark}",
                leader.epoch(),
                leader.since(),
                leader.isr(),
                leader.members()
            ),
            Role::Follower { leader: Some(leader), epoch } => {
                format!("follows {leader} in epoch {epoch}, watermark {watermark}")
            }
            Role::Follower { leader: None, epoch } => format!("nobody leads epoch {epoch}, watermark {watermark}"),
        }
    }
}

fn effect(effect: &Effect) -> String {
    match effect {
        Effect::Watermark(offset) => format!("watermark {offset}"),
        Effect::RaiseStart(offset) => format!("log start {offset}"),
        Effect::BeginEpoch(epoch) => format!("epoch {epoch} begins"),
        Effect::DropEmptyEpoch => "drop empty epoch".to_owned(),
        Effect::Resign => "waiting requests look again".to_owned(),
        Effect::ProposeIsr(proposal) => {
            let isr: Vec<_> = proposal.isr.iter().map(|(id, epoch)| format!("{id}@{epoch}")).collect();
            let (number, of) = (proposal.number, proposal.partition_epoch);
            format!("proposal {number} for partition epoch {of}: isr {}", isr.join(" "))
        }
    }
}

#[test]
fn scripts_have_the_outcomes_that_they_state() {
    ottla_sim::scripts!("state/scripts").check_all(Scene::new, |scene, line| scene.run(&Words::parse(line)));
}
