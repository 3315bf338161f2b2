//! The trail on virtual time, with a topic in memory.

use super::outlet::QUEUE_BYTES_MAX;
use super::repeats::{EVENTS_MAX, OF_SOURCE_MAX, Repeats};
use super::trail::WINDOW;
use super::*;
use ottla_host::{BoxFuture, WallClock};
use ottla_sim::Sim;
use parking_lot::Mutex;
use serde_json::Value;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

#[derive(Default)]
struct Topic {
    is_down: AtomicBool,
    values: Mutex<Vec<String>>,
}

impl Destination for Arc<Topic> {
    fn write<'a>(&'a self, records: &'a [Record]) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            if self.is_down.load(Ordering::Relaxed) {
                return Err("no leader".to_owned());
            }
            self.values.lock().extend(records.iter().map(|record| record.value_in("west")));
            Ok(())
        })
    }
}

fn denial(principal: impl std::fmt::Display, topic: usize) -> Event {
    let actor = Actor { principal: principal.to_string(), ..Actor::default() };
    Event {
        actor,
        objects: vec![Object::new("topic", topic)],
        outcome: Outcome::Denied(String::new()),
        ..Event::default()
    }
}

#[test]
fn repeated_refusals_are_counted_and_repeated_changes_are_not() {
    Sim::run(1, async |sim: Sim| {
        let topic = Arc::new(Topic::default());
        let trail = Trail::with_topic(&sim.node("a").host(), "a".to_owned(), &|_| Box::new(topic.clone()));
        assert_eq!((0..50).filter(|_| trail.record(denial("eve", 0))).count(), 1);
        assert!(trail.record(Event::default()) && trail.record(Event::default()));
        sim.sleep(2 * WINDOW).await;
        let count = |text: &String| serde_json::from_str::<Value>(text).unwrap()["count"].take();
        assert_eq!(Vec::from_iter(topic.values.lock().iter().map(count)), [1, 1, 1, 49]);
        assert!(trail.record(denial("eve", 0)));
    });
}

#[test]
fn event_names_its_cluster_whatever_its_texts_are() {
    Sim::run(1, async |sim: Sim| {
        let topic = Arc::new(Topic::default());
        let trail = Trail::with_topic(&sim.node("a").host(), "a".to_owned(), &|_| Box::new(topic.clone()));
        trail.record(Event { detail: r#""metadata":{"#.to_owned(), ..Event::default() });
        trail.flush().await;
        let event: Value = serde_json::from_str(&topic.values.lock()[0]).unwrap();
        assert_eq!([&event["metadata"]["tenant_uid"], &event["message"]], ["west", r#""metadata":{"#]);
    });
}

#[test]
fn flood_of_refusals_is_bounded_and_counted_and_hides_no_other_client() {
    let mut repeats = Repeats::default();
    let mut note = |event: Event| repeats.note_refusal(&event, WallClock(0));
    assert_eq!((0..5_000).filter(|topic| note(denial("eve", *topic))).count(), OF_SOURCE_MAX);
    let others = (0..5_000).filter(|user| note(denial(user, 0))).count();
    assert_eq!(others, EVENTS_MAX - OF_SOURCE_MAX - 1);
    let counted = Vec::from_iter(repeats.into_repeated().map(|(_, tally)| tally.count as usize));
    assert!(counted.len() <= EVENTS_MAX + 2);
    assert_eq!(counted.iter().sum::<usize>() + others + OF_SOURCE_MAX, 10_000);
}

#[test]
fn stuck_topic_gets_what_has_waited_and_the_rest_is_counted() {
    Sim::run(1, async |sim: Sim| {
        let topic = Arc::new(Topic { is_down: true.into(), ..Topic::default() });
        let outlet = Outlet::new(&sim.node("a").host(), Box::new(topic.clone()));
        (0..7)
            .for_each(|number| outlet.push(Record { key: "k".repeat(QUEUE_BYTES_MAX / 4), value: number.to_string() }));
        assert_eq!(outlet.backlog().stuck, None);
        sim.sleep(WINDOW).await;
        assert_eq!(outlet.backlog().stuck.unwrap(), "no leader");
        topic.is_down.store(false, Ordering::Relaxed);
        sim.sleep(WINDOW).await;
        assert_eq!(*topic.values.lock(), ["0", "1", "2"]);
        assert!(matches!(outlet.backlog(), Backlog { waiting: 0, dropped: 4, stuck: None, .. }));
    });
}

#[test]
fn long_text_is_cut_between_characters_and_marked() {
    let name = denial("ü".repeat(9_000), 0).shortened().actor.principal;
    assert!(name.len() <= 300 && name.ends_with("ü…"));
}
