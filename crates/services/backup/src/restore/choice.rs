//! Chooses the state whose point a restore takes.

use super::wish::Wish;
use crate::archive::Archive;
use crate::archive::states::Loaded;
use crate::error::BackupError;
use crate::format::state::State;
use crate::status::time_text;
use ottla_host::CollectTree;
use ottla_mirror::status::listed;
use std::collections::BTreeSet;

pub(super) async fn resumed(
    archive: &Archive,
    newest: &State,
    number: u64,
    wish: &Wish,
    notes: &mut Vec<String>,
) -> Result<State, BackupError> {
    const REMEDY: &str = "delete its topics, which `ottla health` names, to restore another point";
    if number < newest.oldest {
        return Err(BackupError::Refused(format!(
            "an interrupted restore has begun with a point that has expired since; {REMEDY}"
        )));
    }
    let state = archive.state(number).await?;
    let completed_ms = state.point.as_ref().map_or(0, |point| point.completed_ms);
    if wish.until_ms.is_some_and(|until| until < completed_ms) {
        return Err(BackupError::Refused(format!(
            "an interrupted restore has begun with the point of {}; {REMEDY}",
            time_text(completed_ms)
        )));
    }
    notes.push("This continues an interrupted restore, with its point.".to_owned());
    Ok(state)
}

pub(super) async fn chosen(
    archive: &Archive,
    newest: &Loaded,
    wish: &Wish,
    notes: &mut Vec<String>,
) -> Result<State, BackupError> {
    let Loaded { state, damage } = wish.state(archive, newest).await?;
    let has_recurred =
        |until: &i64| newest.state.clock_steps.iter().any(|step| (step.to_ms..step.from_ms).contains(until));
    notes.extend(wish.until_ms.filter(has_recurred).map(|until| {
        format!("A writer's clock was set back, so {} fits several points. This is the last of them.", time_text(until))
    }));
    match damage.into_iter().next() {
        Some(error) if wish.skips_damage => notes.push(format!("A later point is passed over, because {error}.")),
        Some(error) => return Err(error),
        None => {}
    }
    notes.extend(hints(&newest.state, &state, wish));
    Ok(state)
}

/// Returns sentences on what only other points have.
fn hints(newest: &State, chosen: &State, wish: &Wish) -> Vec<String> {
    let saved = |name: &str| chosen.point.as_ref().and_then(|point| point.topics.get(name));
    let mut earlier = newest.deleted.iter().filter(|topic| topic.last_state < chosen.number);
    let hints = if let Some(name) = &wish.topic {
        let time = earlier.rfind(|topic| topic.name == *name).map(|topic| time_text(topic.last_point_ms));
        let is_cut =
            wish.until_ms.is_none() && saved(name).is_some_and(|topic| topic.spans.iter().any(|span| span.start > 0));
        [
            time.map(|time| format!("An earlier topic {name} was deleted. --until {time} restores that one.")),
            is_cut.then(|| format!("The first records of {name} were deleted before this point. --until restores those that it had earlier.")),
        ]
    } else {
        let names: BTreeSet<&String> =
            earlier.map(|topic| &topic.name).filter(|name| saved(name).is_none()).collect_tree();
        [
            chosen
                .selection
                .as_ref()
                .map(|selection| format!("The backup has only the topics that match {selection}.")),
            (!names.is_empty()).then(|| {
                format!("Topics that were deleted before this point need --topic or --until: {}.", listed(names))
            }),
        ]
    };
    hints.into_iter().flatten().collect()
}
