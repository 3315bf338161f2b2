//! Stories as text: commands in, answers and changes out.

use super::super::{
    Abilities, Answer, ClassicGroup, Command, Heartbeat, Identity, Join, Joined, Leave, Protocol, State, Sync, Timer,
};
use crate::group::command::{Client, Listing};
use crate::group::machine::Groups;
use crate::group::{self, Change, Fault, GroupSettings, Record};
use crate::machine::{Decision, Machine, Now, Origin, Ticket};
use ottla_host::{Monotonic, WallClock};
use ottla_messages::records::consumer_protocol::ConsumerProtocolSubscription;
use ottla_messages::records::group::GroupMetadataValue;
use ottla_metadata::Image;
use ottla_sim::script::Words;
use ottla_wire::{ApiVersion, Encoder};
use std::fmt::Write;
use std::sync::Arc;
use std::time::Duration;

const GROUP: &str = "g";

fn text_in(words: &Words<'_>, key: &str) -> Arc<str> {
    words.text(key).unwrap_or_default().into()
}

fn identity_in(words: &Words<'_>) -> Identity {
    Identity { member_id: text_in(words, "member"), instance_id: words.text("instance").map(Arc::from) }
}

/// `range:t1+t2,sticky:t1`: names, and what is said to each.
fn protocols_in(words: &Words<'_>) -> impl Iterator<Item = Protocol> {
    let pairs = words.text("protocols").unwrap_or("range:t").split(',').filter(|pair| !pair.is_empty());
    pairs.map(|pair| {
        let (name, topics) = pair.split_once(':').unwrap_or((pair, ""));
        Protocol { name: name.into(), metadata: subscription(topics) }
    })
}

/// A subscription of a consumer to `t1+t2`; `?text` stands for bytes that are none.
fn subscription(topics: &str) -> Arc<[u8]> {
    if let Some(raw) = topics.strip_prefix('?') {
        return raw.as_bytes().into();
    }
    let topics = topics.split('+').map(|topic| topic.to_owned().into()).collect();
    let mut out = Encoder::new();
    out.i16(0);
    ConsumerProtocolSubscription { topics, ..Default::default() }.encode(&mut out, ApiVersion(0)).unwrap();
    out.into_parts().0.into()
}

fn told(metadata: &[u8]) -> String {
    let mut cursor = ottla_wire::Cursor::new(metadata);
    let parsed = cursor.i16().ok().and_then(|_| ConsumerProtocolSubscription::decode(&mut cursor, ApiVersion(0)).ok());
    parsed.map_or_else(|| String::from_utf8_lossy(metadata).into_owned(), |parsed| parsed.topics.join("+"))
}

/// A machine at a time.
struct Scene {
    machine: Groups,
    settings: GroupSettings,
    now: Now,
    asked: u64,
    fresh: u32,
    /// What the log holds: key, value.
    log: Vec<(Vec<u8>, Option<Vec<u8>>)>,
}

impl Scene {
    fn new() -> Scene {
        let settings = GroupSettings::default();
        Scene {
            machine: Groups::new(Arc::new(settings.clone()), Arc::new(Image::default())),
            settings,
            now: Now { monotonic: Monotonic(1_000_000_000), wall: WallClock(1000), ..Now::default() },
            asked: 0,
            fresh: 0,
            log: Vec::new(),
        }
    }

    fn run(&mut self, line: &str) -> String {
        let words = &Words::parse(line);
        let mut out = String::new();
        let before = self.summary();
        match words.verb {
            "settings" => self.set(words),
            "wait" => self.wait(words, &mut out),
            "restart" => self.restart(&mut out),
            "describe" => self.ask(group::Command::DescribeClassic(vec![text_in(words, "group")]), &mut out),
            "list" => self.list(words, &mut out),
            "delete" => self.ask(group::Command::Delete(GROUP.into()), &mut out),
            "commit" => self.commit(words, &mut out),
            "subscribed" => {
                let is = self.group().is_some_and(|group| group.is_subscribed(words.text("to").unwrap()));
                writeln!(out, "{is}").unwrap();
            }
            _ => {
                let command = self.command(words);
                self.ask(group::Command::Classic(command), &mut out);
            }
        }
        let after = self.summary();
        if before != after {
            out.push_str(&after);
        }
        out
    }

    fn set(&mut self, words: &Words<'_>) {
        let millis = |key| words.number(key).map(Duration::from_millis);
        if let Some(delay) = millis("delay") {
            self.settings.initial_rebalance_delay = delay;
        }
        if let Some(max) = words.number("max") {
            self.settings.classic_size_max = max;
        }
        self.machine = Groups::new(Arc::new(self.settings.clone()), Arc::new(Image::default()));
        self.log.iter().for_each(|(key, value)| self.machine.load(key, value.as_deref(), Origin::Plain).unwrap());
    }

    fn command(&mut self, words: &Words<'_>) -> Command {
        let (group, who) = (GROUP.into(), identity_in(words));
        let generation = words.number("generation").or_else(|| self.group().map(ClassicGroup::generation)).unwrap_or(0);
        match words.verb {
            "join" => Command::Join(Box::new(self.join(words))),
            "sync" => {
                let pairs = words.text("give").unwrap_or_default().split(',').filter(|pair| !pair.is_empty());
                let pairs = pairs.map(|pair| pair.split_once(':').unwrap());
                Command::Sync(Box::new(Sync {
                    group,
                    who,
                    generation,
                    protocol_type: words.text("type").map(Arc::from),
                    protocol: words.text("protocol").map(Arc::from),
                    assignments: pairs.map(|(member, what)| (member.into(), what.as_bytes().into())).collect(),
                }))
            }
            "heartbeat" => Command::Heartbeat(Heartbeat { group, who, generation }),
            "leave" => {
                let one = |pair: &str| {
                    let (member, instance) = pair.split_once('/').map_or((pair, None), |(id, one)| (id, Some(one)));
                    let who = Identity { member_id: member.into(), instance_id: instance.map(Arc::from) };
                    (who, Arc::from("done"))
                };
                Command::Leave(Leave { group, members: words.text("members").unwrap().split(',').map(one).collect() })
            }
            other => panic!("{other} is no command"),
        }
    }

    fn join(&mut self, words: &Words<'_>) -> Join {
        let who = identity_in(words);
        let name = who.instance_id.clone().unwrap_or_else(|| text_in(words, "client"));
        if who.member_id.is_empty() {
            self.fresh += 1;
        }
        Join {
            group: GROUP.into(),
            fresh_id: format!("{name}-{}", self.fresh).into(),
            who,
            client: Client { id: text_in(words, "client"), host: "/10.0.0.1".into() },
            session_timeout_ms: words.number("session").unwrap_or(10_000),
            rebalance_timeout_ms: words.number("rebalance").unwrap_or(60_000),
            protocol_type: words.text("type").unwrap_or("consumer").into(),
            protocols: protocols_in(words).collect(),
            reason: "".into(),
            abilities: Abilities { comes_again: words.has("again"), skips_assignment: words.has("skips") },
        }
    }

    fn ask(&mut self, command: group::Command, out: &mut String) {
        self.asked += 1;
        let ticket = Ticket(self.asked);
        let decision = self.machine.decide(command, ticket, self.now);
        self.follow(decision, out);
    }

    fn follow(&mut self, decision: Decision<Groups>, out: &mut String) {
        for change in decision.changes {
            self.tell(&change, out);
            if let Change::Record(record) = &change {
                self.log.push(record.encode().unwrap());
            }
            self.machine.replay(change);
        }
        for (ticket, answer) in decision.answers {
            let text = answer.as_ref().map_or_else(refused, answered);
            writeln!(out, "#{} {text}", ticket.0).unwrap();
        }
    }

    fn tell(&self, change: &Change, out: &mut String) {
        match change {
            Change::Record(Record::Classic(key, Some(value))) => writeln!(out, "write {} {}", key.group, record(value)),
            Change::Record(Record::Classic(key, None)) => writeln!(out, "take back {}", key.group),
            Change::Timer(group::Timer::Classic(_, timer), deadline) => {
                let name = match timer {
                    Timer::Session(id) => format!("session of {id}"),
                    Timer::Join => "join".to_owned(),
                    Timer::Sync => "sync".to_owned(),
                };
                match deadline {
                    Some(deadline) => writeln!(out, "deadline {name} in {:?}", deadline.since(self.now.monotonic)),
                    None => Ok(()),
                }
            }
            Change::Record(_)
            | Change::Transactional(..)
            | Change::Claim(..)
            | Change::Arrived(_)
            | Change::History(..)
            | Change::Loaded
            | Change::Classic(..)
            | Change::Consumer(..)
            | Change::Streams(..)
            | Change::Image(_)
            | Change::Share(..)
            | Change::Timer(..) => Ok(()),
        }
        .unwrap();
    }

    /// Passes time; deadlines come when they are due.
    fn wait(&mut self, words: &Words<'_>, out: &mut String) {
        let ms = words.need("ms");
        let end = self.now.monotonic + Duration::from_millis(ms);
        while let Some(deadline) = self.machine.deadline().filter(|deadline| *deadline <= end) {
            self.pass(deadline.max(self.now.monotonic));
            while let Some(command) = self.machine.due(self.now) {
                let decision = self.machine.decide(command, Ticket::NOBODY, self.now);
                self.follow(decision, out);
            }
        }
        self.pass(end);
    }

    fn pass(&mut self, to: Monotonic) {
        let passed = to.since(self.now.monotonic);
        self.now = Now {
            monotonic: to,
            wall: WallClock(self.now.wall.0 + i64::try_from(passed.as_millis()).unwrap()),
            ..Now::default()
        };
    }

    /// Another leader takes over with what the log holds.
    fn restart(&mut self, out: &mut String) {
        self.machine = Groups::new(Arc::new(self.settings.clone()), Arc::new(Image::default()));
        for (key, value) in &self.log {
            self.machine.load(key, value.as_deref(), Origin::Plain).unwrap();
        }
        let decision = self.machine.begin(self.now);
        self.follow(decision, out);
    }

    fn list(&mut self, words: &Words<'_>, out: &mut String) {
        let set = |key| words.text(key).unwrap_or_default().split(',').filter(|name| !name.is_empty());
        let states = set("states").map(str::to_owned).collect();
        let types = set("types").map(str::to_owned).collect();
        self.ask(group::Command::List { states, types }, out);
    }

    fn commit(&self, words: &Words<'_>, out: &mut String) {
        let generation = words.number("generation").unwrap_or(-1);
        let group = self.group().unwrap();
        let valid = group.validate_committer(&identity_in(words), generation, words.has("transactional"));
        writeln!(out, "{}", valid.as_ref().map_or_else(refused, |()| "valid".to_owned())).unwrap();
    }

    fn group(&self) -> Option<&ClassicGroup> {
        self.machine.classic(GROUP)
    }

    fn summary(&self) -> String {
        let Some(group) = self.group() else { return "no group\n".to_owned() };
        let mut out = format!("{} generation {}", group.state().name(), group.generation());
        if matches!(group.state(), State::Completing | State::Stable) {
            write!(out, " {} led by {}", group.protocol().unwrap(), group.leader().unwrap()).unwrap();
        }
        for member in group.members() {
            let mark = match (member.is_joining(), member.syncing.is_some()) {
                (true, _) => " joins",
                (_, true) => " waits",
                (false, false) => "",
            };
            write!(out, ", {}{mark}", member.id).unwrap();
        }
        for id in &group.pending {
            write!(out, ", {id} announced").unwrap();
        }
        out.push('\n');
        out
    }
}

fn refused(fault: &Fault) -> String {
    let code = fault.code();
    match fault {
        Fault::MemberIdRequired(id) => format!("{code:?} {id}"),
        fault => format!("{code:?}: {fault}"),
    }
}

fn answered(answer: &group::Answer) -> String {
    match answer {
        group::Answer::Classic(Answer::Joined(joined)) => joined_text(joined),
        group::Answer::Classic(Answer::Synced(synced)) => {
            let (kind, protocol) = (synced.protocol_type.as_deref(), synced.protocol.as_deref());
            let assignment = String::from_utf8_lossy(&synced.assignment);
            format!("gets {assignment:?} by {} of {}", protocol.unwrap_or("-"), kind.unwrap_or("-"))
        }
        group::Answer::Classic(Answer::Heard) => "heard".to_owned(),
        group::Answer::Classic(Answer::Left(left)) => {
            let outcomes = left.members.iter();
            let outcomes: Vec<_> =
                outcomes.map(|one| one.outcome.as_ref().map_or_else(refused, |()| "left".to_owned())).collect();
            outcomes.join(", ")
        }
        group::Answer::DescribedClassic(descriptions) => match &descriptions[0] {
            Err(fault) => refused(fault),
            Ok(group) => {
                let mut out = format!("{} {:?} {:?}", group.state, &*group.protocol_type, &*group.protocol);
                for member in &group.members {
                    let (said, has) = (told(&member.metadata), String::from_utf8_lossy(&member.assignment));
                    let from = format!("{}{}", member.client.id, member.client.host);
                    write!(out, ", {} from {from} said {said:?} has {has:?}", member.id).unwrap();
                }
                out
            }
        },
        group::Answer::Listed(listings) => listings.iter().map(listing).collect::<Vec<_>>().join(", "),
        group::Answer::Done => "done".to_owned(),
        group::Answer::Consumer(_)
        | group::Answer::Offsets(_)
        | group::Answer::DescribedConsumer(_)
        | group::Answer::Share(_)
        | group::Answer::Streams(_)
        | group::Answer::DescribedStreams(_)
        | group::Answer::Surveyed(_) => panic!("no answer of a classic group"),
    }
}

fn listing(one: &Listing) -> String {
    format!("{} {:?} {} {}", one.group, &*one.protocol_type, one.state, one.kind)
}

fn joined_text(joined: &Joined) -> String {
    let mut out = format!("{} joined generation {}", joined.member_id, joined.generation);
    write!(out, " {} led by {}", joined.protocol.as_deref().unwrap_or("-"), joined.leader).unwrap();
    if joined.skip_assignment {
        out.push_str(" as it is assigned");
    }
    for member in &joined.members {
        let instance = member.instance_id.as_ref().map(|instance| format!("/{instance}")).unwrap_or_default();
        write!(out, ", {}{instance} says {}", member.member_id, told(&member.metadata)).unwrap();
    }
    out
}

fn record(value: &GroupMetadataValue<'_>) -> String {
    let mut out = format!("{:?} generation {}", value.protocol_type, value.generation);
    write!(out, " {} led by {}", value.protocol.as_deref().unwrap_or("-"), value.leader.as_deref().unwrap_or("-"))
        .unwrap();
    write!(out, " at {}", value.current_state_timestamp).unwrap();
    for member in &value.members {
        let assignment = String::from_utf8_lossy(&member.assignment);
        write!(out, ", {} says {} has {assignment:?}", member.member_id, told(&member.subscription)).unwrap();
    }
    out
}

#[test]
fn scripts_have_the_outcomes_that_they_state() {
    ottla_sim::scripts!("group/classic/scripts").check_all(Scene::new, Scene::run);
}
