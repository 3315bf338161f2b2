//! The rules that turn facts into findings.

mod brokers;
mod clocks;
mod condition;
mod disks;
mod finding;
mod groups;
mod kind;
mod mounts;
mod queries;
mod quorum;
mod readers;
mod replicas;
mod saturation;
mod services;
mod timings;
mod topics;
mod unchecked;

pub use finding::{Affected, Finding, Object, Severity};
pub use groups::{is_near_loss, needs_rates};
pub use kind::Kind;

use crate::facts::{Facts, Gap};
use std::collections::BTreeSet;

/// Among findings of one severity, those of an earlier rule come first.
const RULES: &[fn(&Facts, &mut Vec<Finding>)] = &[
    topics::writes_stopped,
    quorum::silent,
    topics::without_leader,
    topics::below_min_isr,
    brokers::down,
    disks::troubled,
    condition::connections,
    condition::metadata_lags,
    condition::removals,
    replicas::damaged_segments,
    clocks::wrong,
    condition::compactions,
    condition::ids,
    replicas::deletion_holds,
    condition::renewals,
    condition::servers,
    services::expiring_state,
    condition::schema_checks,
    condition::groups_files,
    condition::audits,
    condition::memory,
    condition::telemetry,
    condition::moves,
    mounts::unused,
    quorum::incomplete,
    quorum::without_vote,
    timings::certificates,
    services::troubled_jobs,
    queries::missing,
    queries::lost_catalog,
    queries::expiring_results,
    queries::waiting,
    groups::loses_letters,
    groups::skipping,
    groups::beyond_end,
    groups::losing,
    readers::waiting,
    saturation::saturated,
    timings::slow,
    topics::held_by_transaction,
    services::silent,
    services::without_login,
    brokers::out_of_sync,
    groups::one_partition,
    groups::idle_members,
    quorum::eligible_leaders,
    topics::one_replica,
    condition::strays,
    unchecked::gaps,
];

/// Returns all findings, the worst first. That the cluster does not respond comes before all, because it outdates them.
pub fn find(facts: &Facts) -> Vec<Finding> {
    let mut findings = Vec::new();
    for rule in RULES {
        rule(facts, &mut findings);
    }
    findings.retain(|finding| finding.severity != Severity::Notice);
    findings.sort_by_key(|finding| finding.severity);
    brokers::unreachable(facts).into_iter().chain(findings).collect()
}

/// Returns what a person should know of, although it may be intended. An object gets one notice, or none if it is among `findings`.
pub fn notices(facts: &Facts, findings: &[Finding]) -> Vec<Finding> {
    let mut notices = Vec::new();
    groups::losing(facts, &mut notices);
    readers::waiting(facts, &mut notices);
    notices.retain(|it| it.severity == Severity::Notice && findings.iter().all(|other| other.object != it.object));
    let mut named = BTreeSet::new();
    notices.retain(|it| named.insert(it.subject()));
    notices
}

/// Returns the findings that affect a topic, or one of its partitions. Their sentences leave the other topics out.
pub fn find_for(facts: &Facts, topic: &str, partition: Option<i32>) -> Vec<Finding> {
    let mut own = facts.clone();
    own.topics.retain(|it| *it.name == *topic);
    own.groups.retain(|group| !group.progress_in(topic).positions.is_empty());
    own.gaps.retain(|gap| matches!(gap, Gap::Disks | Gap::Quorum | Gap::Mirrors));
    find(&own).into_iter().filter(|finding| finding.affects(topic, partition)).collect()
}

#[cfg(test)]
mod tests {
    use super::{Finding, find, find_for, notices};
    use crate::sample::facts;

    /// A script has a title, facts, `----`, and three lines for each finding.
    #[test]
    fn rules_follow_their_scripts() {
        let mut wrong = Vec::new();
        let scripts =
            std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/src/findings/scripts.txt")).unwrap();
        for script in scripts.split("\n# ").skip(1) {
            let (title, rest) = script.split_once('\n').unwrap();
            let (given, expected) = rest.split_once("----").unwrap();
            let findings = find(&facts(given));
            let lines = [findings.clone(), notices(&facts(given), &findings)].into_iter().flatten().map(|finding| {
                let Finding { kind, severity, sentence, evidence, command, .. } = finding;
                format!("{} {}: {sentence}\n  {evidence}\n  {command}\n", severity.name(), kind.name())
            });
            let found: String = lines.collect();
            wrong.extend((found.trim() != expected.trim()).then(|| format!("# {title}\n{found}")));
        }
        assert!(wrong.is_empty(), "these scripts have other findings:\n{}", wrong.join("\n"));
    }

    #[test]
    fn group_near_a_loss_is_watched_if_it_has_members_or_never_had_any() {
        let is_watched = |group| {
            super::needs_rates(&facts(&format!(
                "topic t retention=1h\npartition log=0..9\ngroup g {group}\nat t 0 next=1 behind=1h"
            )))
        };
        assert_eq!(["members=1", "protocol=", "protocol=consumer"].map(is_watched), [true, true, false]);
    }

    #[test]
    fn full_disk_names_a_topic_only_above_a_quarter_of_its_replicas() {
        let names = |size| {
            let text = format!("broker 1\ndisk /a total=9GB free=0 used=8GB\ntopic a\npartition full=1 bytes={size}");
            find(&facts(&text))[0].evidence.contains("The topic a takes")
        };
        assert_eq!(["2000MB", "2001MB"].map(names), [false, true]);
    }

    #[test]
    fn full_disk_affects_only_the_partitions_on_it() {
        let facts =
            facts("broker 1\ndisk /a total=9GB free=0\ntopic a\npartition full=1\npartition\ntopic b\npartition");
        let count = |topic, partition| find_for(&facts, topic, partition).len();
        assert_eq!([count("a", None), count("a", Some(0)), count("a", Some(1)), count("b", None)], [1, 1, 0, 0]);
    }
}
