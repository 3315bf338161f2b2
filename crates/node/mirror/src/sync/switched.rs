//! Watches the source's topics after a switch, because a record that they get then is not copied.

use super::round::{Findings, Round};
use crate::query;
use crate::settings::ENDS;
use crate::source::trouble_asking;
use crate::status::Trouble;
use ottla_client::TopicPartition;
use ottla_client::admin::{At, LogOffsets};
use ottla_host::CollectTree;
use ottla_metadata::mirror::{MirrorTopic, State};
use std::collections::BTreeMap;

/// Reports the switched topics that have grown on the source.
pub(super) async fn check(round: &Round<'_>, findings: &mut Findings) -> Result<(), Trouble> {
    let switched = switched(round);
    let names: Vec<&str> = switched.keys().map(String::as_str).collect();
    let settings = query::topic_settings(&round.there, &names).await.map_err(|error| trouble_asking(&error))?;
    let image = (round.site.image)();
    if !switched.is_empty() {
        let is_left = |name: &&String| {
            round.rules.could_copy_topic(name) && image.topic(name).is_none() && !round.rules.switched.contains(*name)
        };
        let left = round.source.other_topics.iter().filter(is_left).cloned().collect_tree();
        findings.note_names("These topics of the source do not exist here. `ottla migrate` copies them", &left);
    }
    let mut places = Vec::new();
    for (name, settings) in settings {
        let there = settings.ok().and_then(|settings| MirrorTopic::of(&settings.overrides));
        let ours = MirrorTopic::find(&image, &name);
        // The epochs of a copy are above those of its original. A topic that was copied back since then grows by design.
        if there.zip(ours).is_none_or(|(there, ours)| there.state_epoch < ours.state_epoch) {
            let partitions = round.source.topics.get(&name).into_iter().flat_map(|topic| &topic.partitions);
            places.extend((0..).zip(partitions).map(|(number, _)| TopicPartition::new(&name, number)));
        }
    }
    let ends = query::offsets(&round.there, LogOffsets::of(places, At::Latest)).await;
    for (place, end) in ends.map_err(|error| trouble_asking(&error))? {
        let at = usize::try_from(place.partition).ok();
        let before = switched.get(&place.topic).zip(at).and_then(|(ends, at)| ends.get(at).copied()).unwrap_or(0);
        if let Some(end) = end.ok().filter(|end| *end > before) {
            let cause =
                format!("Partition {place} has grown on the source since the switch, from offset {before} to {end}.");
            let remedy = "Move its producer to this cluster, and send those records again.";
            findings.obstacles.push(Trouble::new(cause, remedy).of_topic(&place.topic));
        }
    }
    Ok(())
}

/// Returns the source's high watermarks at the switch, for each stopped topic that the source still has.
fn switched(round: &Round<'_>) -> BTreeMap<String, Vec<i64>> {
    let image = (round.site.image)();
    let read = |(key, value): (&String, &String)| {
        let name = key.strip_prefix(ENDS)?;
        let source = round.source.topics.get(name)?;
        let topic = MirrorTopic::find(&image, name).filter(|topic| topic.state == State::Stopped)?;
        let ends = value.split(',').map(|end| end.parse().ok()).collect::<Option<Vec<i64>>>()?;
        topic.source_topic_id.is_none_or(|id| id == source.id).then(|| (name.to_owned(), ends))
    };
    round.mirror.settings.iter().filter_map(read).collect_tree()
}
