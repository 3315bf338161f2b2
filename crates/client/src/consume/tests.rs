//! The pure cores of a consumer, played from scripts.

use super::fetch::aborted::{Aborted, Written};
use super::fetch::session::{Session, Wanted};
use super::positions::finished::Finished;
use super::positions::start;
use super::positions::{Ends, Fault, Fetched, Need, Positions, Ticket};
use super::{Position, Start};
use crate::group::Partitions;
use crate::partition::TopicPartition;
use crate::script::places;
use ottla_host::Monotonic;
use ottla_messages::fetch::AbortedTransaction;
use ottla_sim::script::Words;
use ottla_wire::ErrorCode;
use ottla_wire::ids::{BrokerId, Uuid};
use std::collections::BTreeMap;

/// `5` or `5@2`, where 2 is a leader epoch.
fn position(text: &str) -> Position {
    let (offset, epoch) = text.split_once('@').map_or((text, None), |(offset, epoch)| (offset, epoch.parse().ok()));
    Position { offset: offset.parse().unwrap(), leader_epoch: epoch }
}

struct Scene {
    positions: Positions,
    leaders: BTreeMap<TopicPartition, i32>,
    /// Versions as they were last shown.
    versions: BTreeMap<TopicPartition, u64>,
    now: Monotonic,
    /// Parts in hand.
    tickets: BTreeMap<TopicPartition, Ticket>,
    /// Ids of topics, and how often they have changed.
    ids: BTreeMap<String, u8>,
    image: u64,
}

impl Scene {
    fn new(reset: &str) -> Scene {
        let positions = Positions::new(start::reset(reset).unwrap(), BTreeMap::new());
        let (leaders, versions, tickets) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
        let (ids, image) = (BTreeMap::new(), 0);
        Scene { positions, leaders, versions, now: Monotonic(0), tickets, ids, image }
    }

    fn run(&mut self, words: &Words<'_>) -> Vec<String> {
        let mut said = Vec::new();
        for place in places(words) {
            let version = words.number("version").unwrap_or(self.versions.get(&place).copied().unwrap_or(0));
            said.extend(self.one(words, &place, version));
        }
        self.positions.losses.publish();
        said.extend(self.positions.losses.take().iter().map(ToString::to_string));
        self.now = Monotonic(words.number("now").unwrap_or(self.now.0));
        said.extend(self.show());
        said
    }

    fn one(&mut self, words: &Words<'_>, place: &TopicPartition, version: u64) -> Option<String> {
        let only = Partitions::from([place.clone()]);
        let at = words.text("at").map(position);
        let start = match words.text("start") {
            None => at.map_or(Start::Committed, |at| Start::Offset(at.offset)),
            Some(text) => start::reset(text).unwrap().unwrap(),
        };
        let fault = |fault: Fault| Some(format!("{place}: {fault:?}"));
        match words.verb {
            "assign" => self.positions.assign(place, start),
            "seek" => drop(self.positions.seek(place, start)),
            "leader" => drop(self.leaders.insert(place.clone(), words.need("epoch"))),
            "committed" => return self.positions.committed(place, version, at).err().and_then(fault),
            "found" => self.positions.found(place, version, at.unwrap()),
            "checked" => return self.positions.checked(place, version, words.need("epoch"), at).err().and_then(fault),
            "no-leader" => drop(self.leaders.remove(place)),
            "no-successor" => return self.positions.reset(place, version, self.leaders[place]).err().and_then(fault),
            "fetched" => {
                let ends = Ends { log_start: 0, high_watermark: 100, last_stable: 100, at: self.now };
                let leader_epoch = self.leaders.get(place).copied().unwrap_or(-1);
                let fetched = Fetched { from: words.need("from"), next: at.unwrap(), leader_epoch, ends };
                let epochs = [Position { offset: fetched.from, ..fetched.next }];
                let is_wanted = self.positions.fetched(place, version, fetched, &epochs);
                return (!is_wanted).then(|| format!("{place}: nobody wants this"));
            }
            "hand" => {
                let ticket = self.positions.hand(place, version, at.unwrap());
                self.tickets.extend(ticket.map(|ticket| (place.clone(), ticket)));
                return ticket.is_none().then(|| format!("{place}: nobody wants this"));
            }
            "finish" => self.positions.finish(place, self.tickets[place]),
            "topic" => {
                self.ids.insert(place.topic.clone(), words.need("id"));
                self.image += 1;
                let id = |name: &str| self.ids.get(name).map(|id| Uuid([*id; 16]));
                self.positions.identify(self.image, id);
            }
            "out-of-range" | "diverging" => {
                let (from, epoch) = (words.need("from"), self.leaders[place]);
                return self.positions.refused(place, version, from, epoch, at).err().and_then(fault);
            }
            "prefer" => {
                self.positions.prefer(place, version, BrokerId(words.need("replica")), Monotonic(words.need("until")))
            }
            "rest" => self.positions.rest(place, version, Monotonic(words.need("until"))),
            "pause" => self.positions.pause(&only),
            "resume" => self.positions.resume(&only),
            "leave" => self.positions.leave(&only),
            "remove" => self.positions.remove(&only),
            other => panic!("{other}"),
        }
        None
    }

    fn show(&mut self) -> Vec<String> {
        let leader = |place: &TopicPartition| self.leaders.get(place).copied();
        let mut said = Vec::new();
        for (place, version, need) in self.positions.needs(self.now, leader) {
            let what = match need {
                Need::Committed => "asks the group for its offset".to_owned(),
                Need::Offset(start) => format!("asks for an offset: {start:?}"),
                Need::Check(position) => format!("asks the leader for the end of the epoch of {position}"),
                Need::Successor(_) => "asks the other replicas for a successor".to_owned(),
                Need::Leader => "asks for its leader".to_owned(),
            };
            said.push(format!("{place} v{version} {what}"));
            self.versions.insert(place, version);
        }
        for (place, version, position, replica) in self.positions.fetchable(self.now, leader) {
            let replica = replica.map(|id| format!(" of broker {id}")).unwrap_or_default();
            said.push(format!("{place} v{version} fetches from {position}{replica}"));
            self.versions.insert(place.clone(), version);
        }
        for (place, position) in self.positions.committable() {
            said.push(format!("{place} may commit {position}"));
        }
        said
    }
}

fn play_positions(name: &str, reset: &str) {
    let mut scene = Scene::new(reset);
    ottla_sim::scripts!("consume/scripts").check(name, |line| scene.run(&Words::parse(line)));
}

#[test]
fn positions_begin_at_the_groups_offset_or_where_the_policy_says() {
    play_positions("starts", "earliest");
}

#[test]
fn late_answers_change_nothing() {
    play_positions("late_answers", "latest");
}

#[test]
fn truncated_log_is_noticed_before_the_next_fetch() {
    play_positions("truncation", "latest");
}

#[test]
fn log_that_has_grown_again_is_read_from_where_its_epochs_differ() {
    play_positions("regrown", "latest");
}

#[test]
fn epoch_that_compaction_has_removed_is_no_truncation() {
    play_positions("compacted_epoch", "latest");
}

#[test]
fn topic_that_was_created_again_is_read_from_its_start() {
    play_positions("topic_created_again", "latest");
}

#[test]
fn offset_out_of_range_asks_the_leader_before_the_policy() {
    play_positions("out_of_range", "latest");
}

#[test]
fn without_a_policy_the_application_gets_an_error() {
    play_positions("no_policy", "none");
}

#[test]
fn paused_and_leaving_partitions_are_not_fetched() {
    play_positions("paused", "earliest");
}

#[test]
fn records_are_committable_up_to_the_first_unfinished_one() {
    let mut finished = Finished::new(Position::at(0));
    ottla_sim::scripts!("consume/scripts").check("finished", |line| {
        let words = &Words::parse(line);
        let at = words.text("at").map(position);
        let said = match words.verb {
            "hand" => Some(format!("part {}", finished.hand(at.unwrap()))),
            "pass" => {
                finished.pass(at.unwrap());
                None
            }
            "reach" => {
                finished.reach(words.need("part"), at.unwrap());
                None
            }
            "finish" => {
                finished.finish(words.need("part"));
                None
            }
            other => panic!("{other}"),
        };
        let state = format!("next {}, may commit {}", finished.handed(), finished.committable());
        said.into_iter().chain([state]).collect::<Vec<_>>()
    });
}

#[test]
fn fetch_session_names_only_what_has_changed() {
    let mut session = Session::default();
    ottla_sim::scripts!("consume/scripts").check("session", |line| {
        let words = &Words::parse(line);
        if words.verb == "answer" {
            let error = ErrorCode::from_code(words.number("error").unwrap_or(0));
            let is_read = session.answered(error, words.number("session").unwrap_or(0));
            return vec![if is_read { "it is read" } else { "it has no partitions" }.to_owned()];
        }
        if words.verb == "lost" {
            session.lost();
            return Vec::new();
        }
        let wanted = words.list("of").map(|text| {
            let (place, offset) = text.split_once(':').unwrap();
            let (place, id) = place.split_once('/').unwrap_or((place, "1"));
            let (topic, partition) = place.split_once('-').unwrap();
            let topic_id = Uuid([id.parse().unwrap(); 16]);
            let offset = offset.parse().unwrap();
            let wanted = Wanted { topic_id, offset, leader_epoch: 0, last_fetched_epoch: -1, bytes_max: 1 };
            (TopicPartition::new(topic, partition.parse().unwrap()), wanted)
        });
        let unknown = words.list("unknown").map(|text| {
            let (topic, partition) = text.split_once('-').unwrap();
            TopicPartition::new(topic, partition.parse().unwrap())
        });
        let ask = session.ask(wanted.collect(), &unknown.collect());
        let named = ask.partitions.iter().map(|(place, wanted)| format!("{place} from {}", wanted.offset));
        let forgotten = ask.forgotten.iter().map(|(place, id)| format!("forget {place} of topic {}", id.0[0]));
        let head = format!("session {} epoch {}", ask.session, ask.epoch);
        [head].into_iter().chain(named).chain(forgotten).collect::<Vec<_>>()
    });
}

#[test]
fn aborted_records_are_left_out_up_to_their_marker() {
    let mut aborted = Aborted::new(&[]);
    ottla_sim::scripts!("consume/scripts").check("aborted", |line| {
        let words = &Words::parse(line);
        if words.verb == "answer" {
            let one = |text: &str| {
                let (producer_id, first_offset) = text.split_once('@').unwrap();
                AbortedTransaction {
                    producer_id: producer_id.parse().unwrap(),
                    first_offset: first_offset.parse().unwrap(),
                }
            };
            aborted = Aborted::new(&words.list("aborted").map(one).collect::<Vec<_>>());
            return Vec::new();
        }
        let batch = Written {
            last_offset: words.need("last"),
            producer: words.number("producer").unwrap_or(-1),
            is_transactional: words.has("producer") && !words.has("plain"),
            is_control: words.verb == "marker",
        };
        vec![if aborted.hides(batch) || batch.is_control { "left out" } else { "read" }.to_owned()]
    });
}
