//! `--recover`: failed partitions drop what the source lacks, and go on.

use super::topics::{REPORTED_WITHIN, has_outcome, matching};
use crate::failure::{Failure, While};
use crate::mirrors::target::{Changes, Target};
use crate::mirrors::words;
use crate::output;
use ottla_client::admin::{At, ShareOffsets};
use ottla_client::{Admin, Offsets, RequestError, TopicPartition, Wait, pipelined};
use ottla_metadata::mirror::RECOVER;
use ottla_mirror::overview::{MirrorView, PartitionView, TopicView};
use ottla_mirror::query;
use ottla_mirror::settings::{Filter, Patterns};
use std::collections::BTreeMap;

pub(super) fn run(target: &mut Target, name: &str, selected: &Patterns) -> Result<(), Failure> {
    matching(target, name, selected)?;
    let is_reported = |view: &MirrorView| view.partitions().all(|(_, partition)| has_outcome(partition));
    let view = target.view_until(name, selected, REPORTED_WITHIN, &is_reported)?;
    let failed: Vec<&TopicView> =
        view.topics.iter().filter(|it| it.partitions.iter().any(PartitionView::has_failed)).collect();
    if failed.is_empty() {
        output::line("No partition has failed.");
        return ended(&view);
    }
    let mut cuts = BTreeMap::new();
    let mut removals = Vec::new();
    for (place, partition) in view.partitions() {
        let Some((report, cut)) = partition.report().and_then(|it| Some((it, it.diverges_at?))) else { continue };
        removals.push(format!("Removing offsets {cut} to {} of {place}.", cut.max(report.high_watermark - 1)));
        cuts.insert(place, cut);
    }
    lower_offsets(&target.admin, &cuts)?;
    removals.iter().for_each(output::line);
    target.set_for_topics(&failed, RECOVER, "true")?;
    let has_begun = |now: &MirrorView, old: &TopicView| {
        now.topics.iter().all(|new| new.name != old.name || is_recovering(old, new))
    };
    let is_over = |now: &MirrorView| failed.iter().all(|old| has_begun(now, old)) && is_reported(now);
    let after = target.view_until(name, selected, REPORTED_WITHIN, &is_over)?;
    target.request(name, Changes::new())?;
    ended(&after)?;
    output::line(format_args!("Recovered {}.", words::topics(failed)));
    Ok(())
}

/// The settings and the leader epochs may come from different brokers. So an earlier report can look current beside new settings.
fn is_recovering(old: &TopicView, new: &TopicView) -> bool {
    let epoch = new.settings.recover_epoch.filter(|epoch| Some(*epoch) != old.settings.recover_epoch);
    let mut reports = new.partitions.iter().filter_map(PartitionView::report);
    epoch.is_some_and(|epoch| reports.all(|report| report.leader_epoch >= epoch.0))
}

fn ended(view: &MirrorView) -> Result<(), Failure> {
    let troubles = words::partition_troubles(view);
    troubles.iter().for_each(output::line);
    if troubles.is_empty() { Ok(()) } else { Err(Failure::new("not every partition is copied")) }
}

/// Sets groups back to where the records are cut off. Other records get those offsets, and the groups would skip them.
fn lower_offsets(admin: &Admin, cuts: &BTreeMap<TopicPartition, i64>) -> Result<(), Failure> {
    if cuts.is_empty() {
        return Ok(());
    }
    let all = Filter { include: Patterns::parse("", ".*").map_err(Failure::of)?, exclude: Patterns::default() };
    let mut ahead = Vec::new();
    for group in query::groups(admin, &all).wait().during(|| "list the groups".to_owned())? {
        group.offsets.as_ref().during(|| format!("read the offsets of group {}", group.name))?;
        if cuts.iter().any(|(place, cut)| is_beyond(&group, place, *cut)) {
            ahead.push(group);
        }
    }
    let live: Vec<&str> = ahead.iter().filter(|group| group.has_members).map(|group| group.name.as_str()).collect();
    if !live.is_empty() {
        return Err(Failure::new(format!(
            "nothing is removed, because these groups have to be set back: {}. Stop their members.",
            live.join(", ")
        )));
    }
    let results = pipelined(ahead.iter().map(|group| lower(admin, group, cuts))).wait();
    for (group, lowered) in ahead.iter().zip(results) {
        let name = &group.name;
        lowered.map_err(|error| {
            Failure::new(format!(
                "nothing is removed, because group {name} cannot be set back: {error}. Stop its members."
            ))
        })?;
        for (place, cut) in cuts.iter().filter(|(place, cut)| is_beyond(group, place, **cut)) {
            output::line(format_args!("Set group {name} back to offset {cut} of {place}."));
        }
    }
    Ok(())
}

async fn lower(admin: &Admin, group: &query::Group, cuts: &BTreeMap<TopicPartition, i64>) -> Result<(), RequestError> {
    let beyond = cuts.iter().filter(|(place, cut)| is_beyond(group, place, **cut));
    let wanted = beyond.map(|(place, cut)| (place.clone(), At::Offset(*cut)));
    if group.is_share() {
        return admin
            .alter(wanted.fold(ShareOffsets::of(&group.name), |all, (place, at)| all.partition(place, at)))
            .await;
    }
    admin.alter(wanted.fold(Offsets::of(&group.name), |all, (place, at)| all.partition(place, at))).await
}

fn is_beyond(group: &query::Group, place: &TopicPartition, cut: i64) -> bool {
    group.offsets.iter().filter_map(|offsets| offsets.get(place)).any(|committed| committed.offset > cut)
}
