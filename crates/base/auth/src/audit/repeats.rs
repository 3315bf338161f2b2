//! Counts the repeats of events within one window of time, in bounded memory.

use super::event::{Actor, Event, Outcome, Tally};
use ottla_host::WallClock;
use std::collections::BTreeMap;

/// Different events that one table keeps.
pub(super) const EVENTS_MAX: usize = 2_048;
/// Different refusals of one principal and address at one server. So one client cannot hide the refusals of others.
pub(super) const OF_SOURCE_MAX: usize = 200;

/// The events of a window, each with its repeats after the first time.
#[derive(Default)]
pub(super) struct Repeats {
    seen: BTreeMap<Event, Option<Tally>>,
    /// The number of different refusals, by the event that stands for all further ones of their source.
    of_source: BTreeMap<Event, usize>,
}

impl Repeats {
    /// Notes a success, and returns whether it is new. One that finds no room is new, so it is never hidden.
    pub(super) fn note_success(&mut self, event: &Event, now: WallClock) -> bool {
        if let Some(repeats) = self.seen.get_mut(event) {
            count(repeats, now);
            return false;
        }
        if self.seen.len() < EVENTS_MAX {
            self.seen.insert(event.clone(), None);
        }
        true
    }

    /// Notes a refusal, and returns whether it is new. One that finds no room is counted without its object.
    pub(super) fn note_refusal(&mut self, event: &Event, now: WallClock) -> bool {
        if let Some(repeats) = self.seen.get_mut(event) {
            count(repeats, now);
            return false;
        }
        let mut further = further_refusals(event);
        if self.seen.len() < EVENTS_MAX {
            let different = self.of_source.entry(further.clone()).or_default();
            if *different < OF_SOURCE_MAX {
                *different += 1;
                self.seen.insert(event.clone(), None);
                return true;
            }
        } else if self.seen.len() >= 2 * EVENTS_MAX && !self.seen.contains_key(&further) {
            further.actor = Actor::default();
        }
        count(self.seen.entry(further).or_default(), now);
        false
    }

    /// Returns the events that were repeated.
    pub(super) fn into_repeated(self) -> impl Iterator<Item = (Event, Tally)> {
        self.seen.into_iter().filter_map(|(event, repeats)| Some((event, repeats?)))
    }
}

fn count(repeats: &mut Option<Tally>, now: WallClock) {
    *repeats = Some(repeats.map_or(Tally::once(now), |tally| Tally { count: tally.count + 1, last: now, ..tally }));
}

fn further_refusals(event: &Event) -> Event {
    Event {
        service: event.service,
        action: "further refusals".to_owned(),
        actor: Actor { principal: event.actor.principal.clone(), from: event.actor.from, ..Actor::default() },
        outcome: Outcome::Failed("too many different requests were refused to name each".to_owned()),
        ..Event::default()
    }
}
