//! Which application an internal topic belongs to, by its name.

use crate::cluster::facts::{Facts, TopicFacts, applications};

/// Returns each topic that is named as Streams names internal topics, with the group that owns it.
pub(super) fn internal_topics(facts: &Facts) -> impl Iterator<Item = (&TopicFacts, Option<&str>)> {
    let named = facts.topics.iter().filter(|topic| applications(&topic.name).next().is_some());
    named.map(|topic| (&**topic, facts.application_of(&topic.name)))
}
