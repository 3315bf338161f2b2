//! Rules about groups. A group has at most one finding about the loss of records: the worst.

use super::readers::WARNING_MS;
use super::{Affected, Finding, Kind, Severity};
use crate::facts::{Facts, GroupFacts, GroupKind, Position, Subject, TopicSettings};
use crate::words::{bytes, counted, exact, quoted, rate, span_ms};
use ottla_balance::tables::GROUP_PREFIX;
use ottla_client::admin::StreamsGroup;

const DAY_MS: i64 = 86_400_000;
/// The part of a topic's records from which one partition counts as its only one, and the least rate for that.
const ONE_SHARE: f32 = 0.95;
const ONE_RATE: f32 = 10.0;

pub(super) fn about(group: &GroupFacts, kind: Kind, severity: Severity, what: &str, evidence: &str) -> Finding {
    let tool = match group.kind {
        GroupKind::Classic | GroupKind::Consumer => "consumer-groups",
        GroupKind::Share => "share-groups",
        GroupKind::Streams => "streams-groups",
    };
    let command = format!("ottla {tool} --describe --group {}", quoted(&group.name));
    let noun = if group.query_title.is_some() { "The query " } else { "" };
    Finding::new(kind, severity, &format!("{noun}{} {what}", group.title()), evidence, &command)
        .about(Subject::Group(group.name.clone()))
}

pub(super) fn loses_letters(facts: &Facts, findings: &mut Vec<Finding>) {
    for (group, fault) in facts.groups.iter().filter_map(|group| Some((group, group.letters_fault.as_ref()?))) {
        let what = "gives up rejected records without a dead letter";
        let command = format!("ottla configs --describe --group {}", quoted(&group.name));
        findings.push(Finding { command, ..about(group, Kind::GroupLosesLetters, Severity::Warning, what, fault) });
    }
}

pub(super) fn skipping(facts: &Facts, findings: &mut Vec<Finding>) {
    for group in facts.groups.iter().filter(|group| group.kind == GroupKind::Share) {
        let all = facts.brokers.iter().flat_map(|broker| &broker.condition.share_skips);
        let own = Vec::from_iter(all.filter(|skips| *skips.group == *group.name));
        let Some(last) = own.last() else { continue };
        let skipped = own.iter().map(|it| it.share.skipped).fold(0, u64::saturating_add);
        let read = own.iter().map(|it| it.share.read).fold(0, u64::saturating_add);
        // A single dead letter among processed records is what a queue is for.
        if skipped == 1 && read > 1 {
            continue;
        }
        let what = format!("has given up {} of {}", exact(skipped.cast_signed()), counted(read, "recent record"));
        let evidence = format!("They are not delivered again. The last reason: {}.", last.reason);
        let command = format!("ottla share-groups --inspect --group {}", quoted(&group.name));
        findings.push(Finding { command, ..about(group, Kind::GroupSkips, Severity::Warning, &what, &evidence) });
    }
}

fn topic_of(position: &Position) -> Vec<Affected> {
    vec![Affected::whole(&position.topic)]
}

/// Returns whether the verdict on a group depends on its pace, or on a history that a second round may bring.
pub fn needs_rates(facts: &Facts) -> bool {
    let may_warn = |it: &GroupFacts| {
        let limit_ms = facts.stated_delay_ms(it).or((it.members > Some(0)).then_some(WARNING_MS));
        it.history.is_none() && limit_ms.is_some_and(|limit_ms| it.waits(facts).iter().any(|wait| wait.ms > limit_ms))
    };
    // A group that no member has ever joined has no protocol, and may still be reading.
    let may_read = |it: &GroupFacts| it.members != Some(0) || it.protocol.is_empty() && !facts.is_group_of_job(it);
    let is_near_loss = |it: &GroupFacts| loses_by_time(facts, it).or_else(|| loses_by_size(facts, it)).is_some();
    facts.groups.iter().any(|it| may_warn(it) || may_read(it) && is_near_loss(it))
}

/// The console consumer makes up a group for each run, in which it commits nothing or never reads again.
pub(super) fn is_console_consumer(group: &GroupFacts) -> bool {
    (group.members == Some(0) || group.positions.is_empty()) && group.name.starts_with("console-consumer-")
}

/// The survey reads the ends after the offsets, so a group that only reads quickly is never ahead.
pub(super) fn beyond_end(facts: &Facts, findings: &mut Vec<Finding>) {
    for group in facts.groups.iter().filter(|group| !is_console_consumer(group) && !group.is_unknown) {
        findings.extend(current(group).find_map(|position| {
            let Position { topic, partition, next, .. } = position;
            let end = facts.partition(topic, *partition)?.log.filter(|log| log.end < *next)?.end;
            let evidence = format!(
                "It has committed offset {next} in {topic}-{partition}, which ends at {end}. The log may have lost records. \
                 Reset the group's offsets, or it may skip the records that are written next."
            );
            let finding = about(group, Kind::GroupBeyondEnd, Severity::Warning, "is beyond the end of a log", &evidence);
            Some(finding.affecting(topic_of(position)))
        }));
    }
}

pub(super) fn losing(facts: &Facts, findings: &mut Vec<Finding>) {
    for group in facts.groups.iter().filter(|group| !is_console_consumer(group)) {
        let rules = [has_lost, loses_by_time, loses_by_size, may_have_lost];
        let Some(found) = rules.into_iter().find_map(|rule| rule(facts, group)) else { continue };
        let severity = if is_expiring_trial(facts, group) { Severity::Notice } else { found.severity };
        findings.push(Finding { severity, ..found });
    }
}

/// Returns whether a group has read only for a while since its creation, has never returned on another day, and has lost no
/// more than retention explains. A group of unknown age is no trial.
fn is_expiring_trial(facts: &Facts, group: &GroupFacts) -> bool {
    let Some(history) = group.history.as_ref().filter(|it| it.is_complete && !it.topics.is_empty()) else {
        return false;
    };
    let has_expired = |position: &Position| {
        let idle_ms = history.topics.get(&position.topic).map(|it| history.sampled_at.saturating_sub(it.read_at));
        let ms = idle_ms.max(position.behind_ms).unwrap_or(0);
        settings_for(facts, group, position).is_some_and(|it| {
            it.retention_bytes.is_some() || it.retention_ms.is_some_and(|kept| is_near_loss(ms, kept))
        })
    };
    group.members == Some(0)
        && facts.stated_delay_ms(group).is_none()
        && !facts.is_group_of_job(group)
        && history.topics.values().all(|it| it.was_read() && !it.is_steady() && it.longest_absence_ms() < DAY_MS / 2)
        && gaps(facts, group).all(|(position, gap)| gap == 0 || has_expired(position))
}

/// Returns whether readers are there, and the oldest record has only just arrived. Its timestamp was old by then.
fn is_fresh(group: &GroupFacts, position: &Position, retention_ms: i64) -> bool {
    let Some((now, topic)) =
        group.history.as_ref().and_then(|it| Some((it.sampled_at, it.topics.get(&position.topic)?)))
    else {
        return false;
    };
    let arrival = topic.backlogs.get(&position.partition).and_then(|backlog| backlog.waiting_since(position.next));
    now.saturating_sub(arrival.unwrap_or(now).min(topic.read_at)) < WARNING_MS.min(retention_ms / 2)
}

fn current(group: &GroupFacts) -> impl Iterator<Item = &Position> {
    group.positions.iter().filter(|position| !position.is_left)
}

/// Returns whether the group reads faster in this partition than records come.
fn catches_up(facts: &Facts, position: &Position) -> bool {
    let written = facts.partition(&position.topic, position.partition).and_then(|partition| partition.rate);
    position.rate.zip(written).is_some_and(|(read, written)| read > written)
}

/// Returns the current positions, each with the deleted offsets that the group has certainly not read.
fn gaps<'a>(facts: &'a Facts, group: &'a GroupFacts) -> impl Iterator<Item = (&'a Position, i64)> {
    current(group).filter(|position| position.lag.is_some() && !purges(facts, group, position)).filter_map(|position| {
        let log = facts.partition(&position.topic, position.partition)?.log?;
        Some((position, (log.start - position.next).max(0)))
    })
}

fn describe_gaps(facts: &Facts, group: &GroupFacts, topic: &str) -> String {
    let gaps = || gaps(facts, group).filter(|(position, _)| *position.topic == *topic);
    let bound = if gaps().any(|(position, _)| position.is_estimated) { "at least " } else { "" };
    let offsets = counted(gaps().map(|(_, gap)| gap).fold(0, i64::saturating_add), "offset");
    format!("The topic {topic} has deleted {bound}{offsets} that the group had not read.")
}

/// A consumer that has read all records of a transaction commits the offset of its marker, so a single offset proves no loss.
fn has_lost(facts: &Facts, group: &GroupFacts) -> Option<Finding> {
    let (first, _) = gaps(facts, group).find(|(position, gap)| *gap > 1 && position.lag > Some(0))?;
    let evidence = describe_gaps(facts, group, &first.topic);
    let severity = if group.members == Some(0) { Severity::Warning } else { Severity::Critical };
    Some(about(group, Kind::GroupLostRecords, severity, "has lost records", &evidence).affecting(topic_of(first)))
}

/// Retention leaves a gap of one marker, or a deleted start of a share group, in any idle group that has read everything. So these
/// count only with a lag, and the second only without members, which would move the start.
fn may_have_lost(facts: &Facts, group: &GroupFacts) -> Option<Finding> {
    let (first, gap) = gaps(facts, group).find(|(position, gap)| {
        *gap > 1 || position.lag > Some(0) && (*gap == 1 || position.is_estimated && group.members == Some(0))
    })?;
    let finding = |evidence: String| {
        about(group, Kind::GroupLostRecords, Severity::Warning, "may have lost records", &evidence)
            .affecting(topic_of(first))
    };
    if gap > 0 {
        let doubt = match gap {
            1 => " A single offset of a partition may have been a transaction marker.",
            _ => " Their records are lost, unless the log ended with aborted transactions.",
        };
        return Some(finding(describe_gaps(facts, group, &first.topic) + doubt));
    }
    let evidence = format!(
        "The topic {} has deleted offsets after the group's start. If any were unfinished, this command counts them.",
        first.topic
    );
    Some(Finding {
        command: format!("ottla share-groups --inspect --group {}", quoted(&group.name)),
        ..finding(evidence)
    })
}

/// Returns whether only the group itself deletes records there, as Kafka Streams does right after each commit. The log
/// start is then newer than the offset that a survey has read, or that a mirror has copied.
fn purges(facts: &Facts, group: &GroupFacts, position: &Position) -> bool {
    let is_own = StreamsGroup::named(&*group.name).names_internal(&position.topic);
    let has_no_retention = |settings: TopicSettings| settings.retention_ms.or(settings.retention_bytes).is_none();
    is_own && settings_for(facts, group, position).is_some_and(has_no_retention)
}

/// Returns the settings of a topic, with the longer retention if the group is that of its table.
fn settings_for(facts: &Facts, group: &GroupFacts, position: &Position) -> Option<TopicSettings> {
    let mut settings = facts.topic(&position.topic)?.settings?;
    if let Some(hold_ms) = settings.hold_ms.filter(|_| group.name.strip_prefix(GROUP_PREFIX) == Some(&*position.topic))
    {
        settings.retention_ms = settings.retention_ms.map(|ms| ms.saturating_add(hold_ms));
        settings.retention_bytes = settings.retention_bytes.map(|bytes| bytes.saturating_mul(2));
    }
    Some(settings)
}

fn loses_by_time(facts: &Facts, group: &GroupFacts) -> Option<Finding> {
    let near = current(group).filter(|position| !catches_up(facts, position)).filter_map(|position| {
        let kept = settings_for(facts, group, position)?.retention_ms?;
        let behind = position.behind_ms.filter(|behind| *behind > 0)?;
        (is_near_loss(behind, kept) && !is_fresh(group, position, kept)).then_some((behind, kept, position))
    });
    let (behind, kept, position) = near.min_by_key(|(behind, kept, _)| kept - behind)?;
    let left = kept - behind;
    let what =
        if left > 0 { format!("loses records in {}", span_ms(left)) } else { "is about to lose records".to_owned() };
    let evidence =
        format!("It is {} behind in {}, which keeps records for {}.", span_ms(behind), position.topic, span_ms(kept));
    let moves =
        if left > 0 && position.rate > Some(0.0) { " The loss comes later if the group keeps reading." } else { "" };
    Some(
        about(group, Kind::GroupNearRetentionTime, Severity::Critical, &what, &(evidence + moves))
            .affecting(topic_of(position)),
    )
}

/// Returns whether retention deletes a record of this age within a day, and within a quarter of its life.
pub fn is_near_loss(behind_ms: i64, retention_ms: i64) -> bool {
    retention_ms - behind_ms < DAY_MS.min(retention_ms / 4)
}

fn loses_by_size(facts: &Facts, group: &GroupFacts) -> Option<Finding> {
    current(group).filter(|position| !catches_up(facts, position)).find_map(|position| {
        let limit = settings_for(facts, group, position)?.retention_bytes?;
        let partition = facts.partition(&position.topic, position.partition)?;
        let kept = partition.local_offsets().filter(|kept| *kept > 0)?;
        let unread = (partition.bytes? as f64 * position.lag? as f64 / kept as f64) as i64;
        (unread > limit / 10 * 9).then(|| {
            let Position { topic, partition, .. } = position;
            let evidence = format!(
                "It has not read {} of {topic}-{partition}, whose retention.bytes is {}.",
                bytes(unread),
                bytes(limit)
            );
            about(group, Kind::GroupNearRetentionSize, Severity::Critical, "is about to lose records", &evidence)
                .affecting(topic_of(position))
        })
    })
}

pub(super) fn one_partition(facts: &Facts, findings: &mut Vec<Finding>) {
    // The members of a share group read one partition together.
    for group in facts.groups.iter().filter(|group| group.members > Some(1) && group.kind != GroupKind::Share) {
        let mut topics = group.by_topic().filter_map(|positions| facts.topic(&positions[0].topic));
        findings.extend(topics.find_map(|topic| {
            let all = topic.rate().exact()? as f32;
            let is_only = |rate: f32| topic.partitions.len() > 1 && all >= ONE_RATE && rate >= all * ONE_SHARE;
            let only = topic.partitions.iter().position(|partition| partition.rate.is_some_and(is_only))?;
            let evidence = format!(
                "Partition {only} gets nearly all of the {} records a second of {}, so one member does the work. Producers may use one key.",
                rate(all.into()),
                topic.name
            );
            let what = "reads from one partition only";
            let finding = about(group, Kind::GroupOnePartition, Severity::Warning, what, &evidence);
            Some(finding.affecting(vec![Affected::whole(&topic.name)]))
        }));
    }
}

/// Spare members are normal, as standbys or because one concurrency serves all topics of an application.
pub(super) fn idle_members(facts: &Facts, findings: &mut Vec<Finding>) {
    for group in facts.groups.iter().filter(|group| group.idle_members > 0 && group.members <= Some(group.idle_members))
    {
        let what = format!("has {} without a partition", counted(group.idle_members, "member"));
        let evidence = "No member has an assignment. The topics that they subscribe to may not exist.";
        findings.push(about(group, Kind::GroupIdleMembers, Severity::Warning, &what, evidence));
    }
}
