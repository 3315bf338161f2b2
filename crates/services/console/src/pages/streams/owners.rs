//! Which application an internal topic belongs to, by its name.

use crate::cluster::facts::{Facts, TopicFacts};
use ottla_client::admin::StreamsGroup;

/// Returns each topic that is named as Streams names internal topics, with the group whose id begins its name. Of the groups
/// `shop` and `shop-eu`, the longer one owns `shop-eu-totals-changelog`.
pub(super) fn internal_topics(facts: &Facts) -> impl Iterator<Item = (&TopicFacts, Option<&str>)> {
    facts.topics.iter().filter_map(|topic| {
        let name: &str = &topic.name;
        let ids = name.rmatch_indices('-').map(|(at, _)| &name[..at]);
        let mut ids = ids.filter(|id| StreamsGroup::named(*id).names_internal(name)).peekable();
        ids.peek()?;
        Some((&**topic, ids.find(|id| facts.group(id).is_some())))
    })
}
