//! The two membership machines, played from scripts: each command is followed by its effects and by what is asked next.

use super::classic::Classic;
use super::consumer::Consumer;
use super::{Answer, Closing, Effect, Partitions, Request, Subscriber};
use crate::script::places;
use ottla_sim::script::Words;
use ottla_wire::error::ErrorCode;
use std::collections::BTreeMap;
use std::time::Duration;

fn names(places: &Partitions) -> String {
    if places.is_empty() {
        return "nothing".to_owned();
    }
    places.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
}

fn effect(effect: &Effect) -> String {
    match effect {
        Effect::Revoke(places) => format!("commit and give up {}", names(places)),
        Effect::Lose(loss) => format!("lose all: {loss:?}"),
        Effect::Assign(places) => format!("read {}", names(places)),
    }
}

fn request(request: &Request) -> String {
    match request {
        Request::Join { member, generation, owned, last } => {
            format!(
                "join as {member:?} of generation {generation} with {}, last {} in {}",
                names(owned),
                names(&last.0),
                last.1
            )
        }
        Request::Assign { generation, protocol, members } => {
            let members: Vec<&str> = members.iter().map(|member| member.member.as_str()).collect();
            format!("share out by {protocol} among {} in generation {generation}", members.join(","))
        }
        Request::Sync { member, generation, assignments, .. } => {
            format!("sync {member} of generation {generation} with {} assignments", assignments.len())
        }
        Request::Beat { member, generation } => format!("beat as {member} of generation {generation}"),
        Request::Heartbeat { epoch, owned, subscribe } => {
            let owned = owned.as_ref().map(|owned| format!(" with {}", names(owned))).unwrap_or_default();
            format!("heartbeat in epoch {epoch}{owned}{}", if *subscribe { " and the subscription" } else { "" })
        }
        Request::Leave { member } => format!("leave as {member}"),
    }
}

fn answer(words: &Words<'_>) -> Answer {
    let text = |key| words.text(key).unwrap_or_default().to_owned();
    let partitions = || places(words).into_iter().collect();
    match words.verb {
        "joined" => {
            let members: Vec<Subscriber> = words
                .list("leads")
                .map(|member| Subscriber { member: member.to_owned(), ..Default::default() })
                .collect();
            let members = words.has("leads").then_some(members);
            Answer::Joined {
                member: text("member"),
                generation: words.need("generation"),
                protocol: text("protocol"),
                members,
            }
        }
        "shared" => Answer::Shared(
            words.list("among").map(|member| (member.to_owned(), Vec::new())).collect::<BTreeMap<_, _>>(),
        ),
        "synced" => Answer::Synced(partitions()),
        "beaten" => Answer::Beaten,
        "heartbeat" => Answer::Heartbeat {
            epoch: words.need("epoch"),
            interval: Duration::from_secs(5),
            assignment: words.has("of").then(partitions),
        },
        "refused" => Answer::Refused { error: ErrorCode::from_name(&text("error")).unwrap(), member: text("member") },
        other => panic!("{other}"),
    }
}

/// What is asked next, and when.
fn next(due: Option<Duration>, asked: &Request) -> String {
    match due {
        None => "nothing is asked before the owner has changed over".to_owned(),
        Some(Duration::ZERO) => format!("now: {}", request(asked)),
        Some(at) => format!("at {} s: {}", at.as_secs(), request(asked)),
    }
}

fn closing(words: &Words<'_>) -> (bool, Closing) {
    let closing = match words.text("closing") {
        Some("leave") => Closing::Leave,
        Some("stay") => Closing::Stay,
        Some(_) | None => Closing::Usual,
    };
    (words.has("static"), closing)
}

fn play_classic(name: &str) {
    let mut member = Classic::new(Duration::from_secs(3), false);
    ottla_sim::scripts!("group/scripts").check(name, |line| {
        let words = &Words::parse(line);
        let now = Duration::from_secs(words.number("now").unwrap_or(0));
        let mut effects = Vec::new();
        let mut ended = None;
        match words.verb {
            "member" => member = Classic::new(Duration::from_secs(3), words.has("cooperative")),
            "applied" => member.applied(),
            "rejoin" => member.resubscribe(|_| true, &mut effects),
            "subscribe" => {
                member.resubscribe(|topic| words.list("to").any(|read| read == topic), &mut effects);
            }
            "late" => member.left(&mut effects),
            "close" => {
                let (is_static, closing) = closing(words);
                let asked = member.leave(is_static, closing);
                return vec![asked.as_ref().map_or("nothing is sent".to_owned(), request)];
            }
            _ => ended = member.step(now, answer(words), &mut effects).err(),
        }
        let ended = ended.map(|error| format!("the membership ends: {error}"));
        effects.iter().map(effect).chain(ended).chain([next(member.due(), &member.request())]).collect::<Vec<_>>()
    });
}

fn play_consumer(name: &str) {
    let mut member = Consumer::new("m".into());
    ottla_sim::scripts!("group/scripts").check(name, |line| {
        let words = &Words::parse(line);
        let now = Duration::from_secs(words.number("now").unwrap_or(0));
        let mut effects = Vec::new();
        let mut ended = None;
        match words.verb {
            "member" => member = Consumer::new("m".into()),
            "applied" => member.applied(),
            "subscribe" => member.resubscribe(),
            "late" => member.left(&mut effects),
            "close" => {
                let (is_static, closing) = closing(words);
                let asked = member.leave(is_static, closing);
                return vec![asked.as_ref().map_or("nothing is sent".to_owned(), request)];
            }
            _ => ended = member.step(now, answer(words), &mut effects).err(),
        }
        let ended = ended.map(|error| format!("the membership ends: {error}"));
        effects.iter().map(effect).chain(ended).chain([next(member.due(), &member.request())]).collect::<Vec<_>>()
    });
}

#[test]
fn classic_member_joins_leads_and_beats() {
    play_classic("classic_join");
}

#[test]
fn eager_member_gives_up_all_before_it_joins_again() {
    play_classic("classic_eager");
}

#[test]
fn cooperative_member_reads_on_and_gives_up_only_what_others_get() {
    play_classic("classic_cooperative");
}

#[test]
fn classic_member_that_is_out_tells_its_owner_before_it_joins_again() {
    play_classic("classic_losses");
}

#[test]
fn static_classic_member_stays_when_it_closes() {
    play_classic("classic_static");
}

#[test]
fn consumer_member_acknowledges_an_assignment_once_it_is_done() {
    play_consumer("consumer_assignment");
}

#[test]
fn consumer_member_that_is_fenced_joins_anew() {
    play_consumer("consumer_losses");
}

#[test]
fn static_consumer_member_is_away_for_a_while() {
    play_consumer("consumer_static");
}
