//! One difference, and the sentences that sum up many.

use crate::inventory::Inventory;
use crate::kind::{Kind, Weight};
use crate::settings::{ACCEPT, Rules};
use crate::status::{Obstacle, Trouble, listed};
use std::collections::BTreeMap;
use std::fmt::{self, Display};

/// Something that is not equal in two clusters.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Difference {
    /// Its kind.
    pub kind: Kind,
    /// What differs, and how. It is empty if that is the topic itself.
    pub item: String,
    /// The topic, if it concerns only one.
    pub topic: Option<String>,
}

/// A comparison that is under way.
pub(super) struct Comparison<'a> {
    pub(super) source: &'a Inventory,
    pub(super) here: &'a Inventory,
    pub(super) rules: &'a Rules,
    pub(super) found: Vec<Difference>,
}

impl Comparison<'_> {
    pub(super) fn add(&mut self, kind: Kind, item: impl Into<String>) {
        self.found.push(Difference { kind, item: item.into(), topic: None });
    }

    pub(super) fn add_in(&mut self, topic: &str, kind: Kind, item: impl Into<String>) {
        self.found.push(Difference { kind, item: item.into(), topic: Some(topic.to_owned()) });
    }
}

/// Returns `name (1 there, none here)`.
pub(super) fn contrast<T: Display>(name: &str, theirs: Option<T>, ours: Option<T>) -> String {
    let text =
        |value: Option<T>| value.map(|it| it.to_string()).filter(|it| !it.is_empty()).unwrap_or_else(|| "none".into());
    format!("{name} ({} there, {} here)", text(theirs), text(ours))
}

impl Difference {
    /// Returns its weight. An obstacle that the rules accept is a note.
    #[must_use]
    pub fn weight(&self, rules: &Rules) -> Weight {
        if rules.accepted.contains(&self.kind) { Weight::Note } else { self.kind.row().weight }
    }

    /// The topic of a hidden list is only the name that was tried.
    fn shown_topic(&self) -> Option<&str> {
        self.topic.as_deref().filter(|_| self.kind != Kind::HiddenTopics)
    }
}

impl Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&placed(&self.item, self.shown_topic().as_slice()))
    }
}

fn placed(item: &str, topics: &[&str]) -> String {
    match topics {
        [] => item.to_owned(),
        _ if item.is_empty() => listed(topics),
        [topic] => format!("{item} in topic {topic}"),
        _ => format!("{item} in {} topics ({})", topics.len(), listed(topics)),
    }
}

/// Returns one obstacle for each kind and topic.
pub fn obstacles<'a>(differences: impl IntoIterator<Item = &'a Difference>) -> Vec<Obstacle> {
    let mut alike: BTreeMap<_, Vec<&Difference>> = BTreeMap::new();
    for difference in differences {
        alike.entry((difference.kind, &difference.topic)).or_default().push(difference);
    }
    let mut obstacles = Vec::new();
    for ((kind, topic), differences) in alike {
        let row = kind.row();
        let remedy = format!("{} The mirror's setting {ACCEPT}={} accepts this.", row.remedy, row.name);
        let remedy = if row.weight == Weight::Obstacle { &remedy } else { row.remedy };
        let trouble = Trouble::new(format!("{}: {}.", row.heading, listed(differences)), remedy);
        obstacles.push(Obstacle { topic: topic.clone(), trouble });
    }
    obstacles
}

/// Returns one note for each kind.
pub fn notes<'a>(differences: impl IntoIterator<Item = &'a Difference>) -> Vec<String> {
    let mut kinds: BTreeMap<Kind, BTreeMap<&str, Vec<&str>>> = BTreeMap::new();
    for difference in differences {
        kinds.entry(difference.kind).or_default().entry(&difference.item).or_default().extend(difference.shown_topic());
    }
    let notes = kinds.into_iter().map(|(kind, items)| {
        let items = listed(items.iter().map(|(item, topics)| placed(item, topics)));
        format!("{}: {items}. {}", kind.row().heading, kind.row().remedy).trim_end().to_owned()
    });
    notes.collect()
}
