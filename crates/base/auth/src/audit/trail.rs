//! The one path of all events, to the log and to the audit topic.

use super::event::{Event, Outcome, Tally};
use super::ocsf::{self, Stamp};
use super::outlet::{Backlog, Destination, Outlet, Record};
use super::repeats::Repeats;
use super::{CHANGES, USE};
use ottla_host::{Host, WallClock};
use parking_lot::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

/// The time for which the repeats of an event are counted.
pub(super) const WINDOW: Duration = Duration::from_secs(60);

/// The audit of one process or server.
pub struct Trail {
    host: Host,
    /// None if events only go to the log.
    topic: Option<Topic>,
    /// None while no window is open. Lock order: a leaf.
    window: Mutex<Option<Window>>,
}

struct Topic {
    server: String,
    /// The random beginning of the ids of this trail's records.
    run: u64,
    next_number: AtomicU64,
    changes: Outlet,
    uses: Outlet,
}

#[derive(Default)]
struct Window {
    refusals: Repeats,
    routine: Repeats,
    logins: Repeats,
}

impl Trail {
    /// Returns a trail that only writes the log.
    #[must_use]
    pub fn new(host: &Host) -> Arc<Trail> {
        Arc::new(Trail { host: host.clone(), topic: None, window: Mutex::default() })
    }

    /// Returns a trail that also writes the audit topic, whose partitions `partition` opens by their index.
    pub fn with_topic(host: &Host, server: String, partition: &dyn Fn(i32) -> Box<dyn Destination>) -> Arc<Trail> {
        let topic = Topic {
            server,
            run: host.chance.below("audit run", u64::MAX),
            next_number: AtomicU64::new(0),
            changes: Outlet::new(host, partition(CHANGES)),
            uses: Outlet::new(host, partition(USE)),
        };
        Arc::new(Trail { host: host.clone(), topic: Some(topic), window: Mutex::default() })
    }

    /// Returns whether events go to the audit topic.
    pub fn has_topic(&self) -> bool {
        self.topic.is_some()
    }

    /// Records a change or a refusal. The repeats of a refusal are counted. Returns false for a repeat.
    pub fn record(self: &Arc<Self>, event: Event) -> bool {
        let event = event.shortened();
        let is_new = match event.outcome {
            Outcome::Done | Outcome::Partly(_) | Outcome::Unknown(_) => true,
            Outcome::Denied(_) | Outcome::Failed(_) => {
                self.note(|window, now| window.refusals.note_refusal(&event, now))
            }
        };
        if is_new {
            self.emit(&event, None);
        }
        is_new
    }

    /// Like [`Trail::record`], for an action that programs repeat all the time. Its successes are counted too.
    pub fn record_routine(self: &Arc<Self>, event: Event) -> bool {
        let event = event.shortened();
        let is_refusal = matches!(event.outcome, Outcome::Denied(_) | Outcome::Failed(_));
        (is_refusal || self.note(|window, now| window.routine.note_success(&event, now))) && self.record(event)
    }

    /// Records the successful login of a program, only in the topic. Its repeats are counted.
    pub fn record_login(self: &Arc<Self>, event: Event) {
        let event = event.shortened();
        if self.has_topic() && self.note(|window, now| window.logins.note_success(&event, now)) {
            self.emit_use(&event, Tally::once(self.host.clock.wall()));
        }
    }

    /// Records the reads or writes from `since` until now, only in the topic.
    pub fn record_summary(&self, event: Event, since: WallClock) {
        self.emit_use(&event.shortened(), Tally { first: since, ..Tally::once(self.host.clock.wall()) });
    }

    /// Counts summaries that could not be made.
    pub fn count_dropped(&self, count: u64) {
        if let Some(topic) = self.topic.as_ref().filter(|_| count > 0) {
            topic.uses.count_dropped(count);
        }
    }

    /// Returns what the audit topic lacks; None without that topic.
    pub fn backlog(&self) -> Option<Backlog> {
        let topic = self.topic.as_ref()?;
        let changes = topic.changes.backlog();
        let uses = topic.uses.backlog();
        Some(Backlog {
            waiting: changes.waiting + uses.waiting,
            dropped: changes.dropped + uses.dropped,
            dropped_at: changes.dropped_at.max(uses.dropped_at),
            stuck: changes.stuck.or(uses.stuck),
        })
    }

    /// Reports the counted repeats, and waits briefly until the topic has all events.
    pub async fn flush(&self) {
        self.end_window();
        if let Some(topic) = &self.topic {
            tokio::join!(topic.changes.flush(), topic.uses.flush());
        }
    }

    /// Like [`Trail::flush`], but then gives up the events that are left, with a warning.
    pub async fn close(&self) {
        self.end_window();
        if let Some(topic) = &self.topic {
            tokio::join!(topic.changes.close(), topic.uses.close());
        }
    }

    /// Runs `note` on the open window. The first event opens one, so an idle server has no timer.
    fn note(self: &Arc<Self>, note: impl FnOnce(&mut Window, WallClock) -> bool) -> bool {
        let mut window = self.window.lock();
        let was_open = window.is_some();
        let is_new = note(window.get_or_insert_default(), self.host.clock.wall());
        drop(window);
        if !was_open {
            self.host.tasks.spawn("audit window", Box::pin(end_window_later(self.host.clone(), Arc::downgrade(self))));
        }
        is_new
    }

    fn end_window(&self) {
        let Window { refusals, routine, logins } = self.window.lock().take().unwrap_or_default();
        for (event, repeats) in refusals.into_repeated().chain(routine.into_repeated()) {
            self.emit(&event, Some(repeats));
        }
        for (event, repeats) in logins.into_repeated() {
            self.emit_use(&event, repeats);
        }
    }

    fn emit(&self, event: &Event, repeats: Option<Tally>) {
        event.log(repeats.map(|tally| tally.count));
        if let Some(topic) = &self.topic {
            topic.changes.push(topic.encode(event, repeats.unwrap_or(Tally::once(self.host.clock.wall()))));
        }
    }

    fn emit_use(&self, event: &Event, tally: Tally) {
        if let Some(topic) = &self.topic {
            topic.uses.push(topic.encode(event, tally));
        }
    }
}

async fn end_window_later(host: Host, trail: Weak<Trail>) {
    host.sleep(WINDOW).await;
    if let Some(trail) = trail.upgrade() {
        trail.end_window();
    }
}

impl Topic {
    fn encode(&self, event: &Event, tally: Tally) -> Record {
        let id = format!("{:016x}-{}", self.run, self.next_number.fetch_add(1, Ordering::Relaxed));
        let value = ocsf::encode(event, tally, &Stamp { server: &self.server, id });
        Record { key: event.actor.principal.clone(), value }
    }
}
