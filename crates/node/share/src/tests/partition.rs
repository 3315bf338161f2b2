//! The commands of scripts about a share partition. Times are in ms, and members are letters.

use super::log::{Log, offsets};
use super::{Words, number};
use crate::{
    AcknowledgeType, Acknowledgement, Context, Departure, Effect, Event, FetchLimits, Holder, Provenance, RecordLimit,
    SharePartition, StateUpdate, StoredRange, StoredState, Ticket,
};
use ottla_host::{Monotonic, WallClock};
use ottla_metadata::settings::config::shares::{ShareSettings, SharesConfig};
use ottla_wire::ids::{LeaderEpoch, Offset};
use std::ops::Range;
use std::time::Duration;

/// Indexed by their numbers in the protocol.
const STATES: [&str; 5] = ["available", "acquired", "acknowledged", "archiving", "archived"];
const TYPES: [&str; 5] = ["gap", "accept", "release", "reject", "renew"];

pub(super) struct Stage {
    settings: ShareSettings,
    log: Log,
    machine: Option<SharePartition>,
    now: Monotonic,
    wall: WallClock,
    /// The machine gets a tick only if the timer that it has set is over.
    timer: Option<Monotonic>,
    tickets: u64,
}

impl Default for Stage {
    fn default() -> Stage {
        let (settings, log) = (SharesConfig::default().defaults, Log::default());
        Stage { settings, log, machine: None, now: Monotonic(0), wall: WallClock(0), timer: None, tickets: 0 }
    }
}

impl Stage {
    pub(super) fn run(&mut self, verb: &str, words: &Words<'_>) -> Vec<String> {
        match verb {
            "set" => words.pairs().for_each(|(name, value)| self.set(name, value)),
            "batch" => self.log.append(words),
            "compact" => self.log.remove(&offsets(words.plain(0))),
            "log-start" => self.log.start = Offset(number(words.plain(0))),
            "wall" => self.wall = WallClock(number(words.plain(0))),
            "load" => return self.load(&stored(words)),
            "load-cut" => return self.load_cut(words),
            "fetch" => return self.fetch(words),
            "ack" => return self.acknowledge(words),
            "close" => return self.step(Event::Left(holder(words), Departure::Closed)),
            "disconnect" => return self.step(Event::Left(holder(words), Departure::Lost)),
            "written" => return self.step(Event::StateWritten),
            "write-fails" => return self.step(Event::WriteFailed),
            "letters-written" => return self.step(Event::DeadLettersWritten(offsets(words.plain(0)))),
            "pass" => return self.pass(number(words.plain(0))),
            "show" => return vec![self.show()],
            _ => panic!("{verb} is not a command"),
        }
        Vec::new()
    }

    fn set(&mut self, name: &str, value: &str) {
        let (settings, millis) = (&mut self.settings, || Duration::from_millis(number(value)));
        match name {
            "limit" => settings.delivery_limit = number(value),
            "locks" => settings.locks_max = number(value),
            "lock" => settings.lock_duration = millis(),
            "renew" => settings.allows_renew = number(value),
            "letters" => settings.dead_letter_topic = Some(value.into()),
            "ordering" => settings.orders_by_key = value == "key",
            "backoff" => settings.retry_backoff = millis(),
            "backoff-max" => settings.retry_backoff_max = millis(),
            "delay" => settings.delay = Some(millis()),
            _ => panic!("{name} is not a setting"),
        }
    }

    /// `load-cut 0 0-5=acknowledged:1 reader=1 leader=3 epochs=1@0,3@4 end=9`: the epochs begin at these offsets.
    fn load_cut(&mut self, words: &Words<'_>) -> Vec<String> {
        let state = stored(words);
        let [reader, leader] = ["reader", "leader"].map(|name| LeaderEpoch(words.number(name).unwrap()));
        let epochs: String = words.number("epochs").unwrap();
        let epochs = epochs.split(',').map(|entry| entry.split_once('@').unwrap());
        let newest = state.newest_epoch(reader, leader);
        let mut later = epochs.filter(|(epoch, _)| newest.is_some_and(|newest| number::<i32>(epoch) > newest.0));
        let end = Offset(later.next().map_or_else(|| words.number("end").unwrap(), |(_, start)| number(start)));
        match state.cut_back(end) {
            Some(cut) => {
                [vec![format!("cut back to {end}, initialize start={}", cut.start())], self.load(&cut)].concat()
            }
            None => self.load(&state),
        }
    }

    fn load(&mut self, stored: &StoredState) -> Vec<String> {
        let (cx, mut out) = (Context { now: self.now, wall: self.wall, settings: &self.settings }, Vec::new());
        match SharePartition::load(&cx, stored, &mut out) {
            Ok(machine) => (self.machine, self.timer) = (Some(machine), None),
            Err(error) => return vec![error.to_string()],
        }
        self.told(out)
    }

    /// `fetch a records=5 bytes=200 range=2 exact`.
    fn fetch(&mut self, words: &Words<'_>) -> Vec<String> {
        let whole = RecordLimit::WholeBatches { range_records: words.number("range").unwrap_or(500) };
        let limits = FetchLimits {
            records: words.number("records").unwrap_or(500),
            mode: if words.has("exact") { RecordLimit::Exact } else { whole },
            bytes: words.number("bytes").unwrap_or(usize::MAX / 2),
            at_least_one: true,
        };
        let (cx, mut out) = (Context { now: self.now, wall: self.wall, settings: &self.settings }, Vec::new());
        let acquired = self.machine.as_mut().unwrap().acquire(&cx, (holder(words), limits), &mut self.log, &mut out);
        let ranges: Vec<_> =
            acquired.ranges.iter().map(|one| format!("{}:{}", text(&one.offsets), one.deliveries)).collect();
        let batches: Vec<_> = self.log.kept.drain(..).map(|batch| text(&batch)).collect();
        let got = format!("acquired {} in batches {}", ranges.join(" "), batches.join(" "));
        [vec![if ranges.is_empty() { "nothing".to_owned() } else { got }], self.told(out)].concat()
    }

    /// `ack a 0-3=accept 4=release`.
    fn acknowledge(&mut self, words: &Words<'_>) -> Vec<String> {
        let kind = |name: &str| AcknowledgeType::from_id(TYPES.iter().position(|other| *other == name)? as i8);
        let one = |(place, name)| Acknowledgement { offsets: offsets(place), kind: kind(name).unwrap() };
        let acknowledgements = &words.pairs().map(one).collect::<Vec<_>>();
        self.tickets += 1;
        self.step(Event::Acknowledge { ticket: Ticket(self.tickets), holder: holder(words), acknowledgements })
    }

    fn pass(&mut self, millis: u32) -> Vec<String> {
        (self.now, self.wall) =
            (self.now + Duration::from_millis(millis.into()), WallClock(self.wall.0 + i64::from(millis)));
        if self.timer.take_if(|timer| *timer <= self.now).is_some() { self.step(Event::Tick) } else { Vec::new() }
    }

    fn show(&self) -> String {
        let machine = self.machine.as_ref().unwrap();
        let (progress, activity) = (machine.progress(), if machine.is_idle() { "idle" } else { "busy" });
        format!("{} unfinished from {} on, {activity}", progress.unfinished, progress.window.start)
    }

    fn step(&mut self, event: Event<'_>) -> Vec<String> {
        let (cx, mut out) = (Context { now: self.now, wall: self.wall, settings: &self.settings }, Vec::new());
        self.machine.as_mut().unwrap().step(&cx, event, &mut out);
        self.told(out)
    }

    fn told(&mut self, effects: Vec<Effect>) -> Vec<String> {
        let mut lines = Vec::new();
        for effect in effects {
            match effect {
                Effect::Reply(Ticket(ticket), Ok(())) => lines.push(format!("reply {ticket}: confirmed")),
                Effect::Reply(Ticket(ticket), Err(error)) => lines.push(format!("reply {ticket}: {error:?}")),
                Effect::WriteState(update) => lines.push(written(&update)),
                Effect::WriteDeadLetters(one) => {
                    lines.push(format!("letters {}:{} {:?}", text(&one.offsets), one.deliveries, one.reason))
                }
                Effect::WakeFetch => lines.push("wake".to_owned()),
                Effect::SetTimer(time) => self.timer = Some(time),
            }
        }
        lines
    }
}

/// `0 3-4=available:2`, the same with `again` if this leader has had it before, or `7 fresh`.
fn stored(words: &Words<'_>) -> StoredState {
    let range = |(place, what): (&str, &str)| {
        let (state, deliveries) = what.split_once(':')?;
        let offsets = offsets(place);
        let state = STATES.iter().position(|name| *name == state).unwrap() as i8;
        Some(StoredRange { first: offsets.start, last: offsets.end.plus(-1), state, deliveries: number(deliveries) })
    };
    let start = Offset(number(words.plain(0)));
    if words.has("fresh") {
        return StoredState::Fresh(start);
    }
    let provenance = if words.has("again") { Provenance::ThisLeader } else { Provenance::FormerLeader };
    StoredState::Written { start, ranges: words.pairs().filter_map(range).collect(), provenance }
}

fn written(update: &StateUpdate) -> String {
    let range = |one: &StoredRange| {
        format!(" {}={}:{}", text(&(one.first..one.last.plus(1))), STATES[one.state as usize], one.deliveries)
    };
    let ranges: String = update.ranges.iter().map(range).collect();
    format!("write start={} complete={}{ranges}", update.start, update.complete_count)
}

fn holder(words: &Words<'_>) -> Holder {
    Holder(words.plain(0).bytes().map(u32::from).sum())
}

fn text(offsets: &Range<Offset>) -> String {
    let last = offsets.end.plus(-1);
    if last == offsets.start { last.to_string() } else { format!("{}-{last}", offsets.start) }
}
