//! Rules that turn facts into findings: a sentence, its evidence, and the next step.

mod brokers;
mod connectors;
mod groups;
mod mirrors;
mod tiers;
mod timings;
mod topics;
mod unchecked;

pub(crate) use groups::is_near_loss;
pub(crate) use mirrors::BEHIND_MS as MIRROR_BEHIND_MS;
pub(crate) use unchecked::unchecked;

use super::facts::{Facts, Subject};
use crate::parts::picture::Tone;

/// Among findings of one severity, those of an earlier rule come first.
const RULES: &[fn(&Facts, &mut Vec<Finding>)] = &[
    brokers::unreachable,
    brokers::silent_quorum,
    topics::without_leader,
    topics::below_min_isr,
    brokers::down,
    tiers::copies_lag,
    brokers::disks,
    brokers::quorum,
    timings::certificates,
    mirrors::troubled,
    groups::behind,
    timings::slow,
    topics::held_by_transaction,
    connectors::failed,
    connectors::stopped,
    connectors::unreachable,
    connectors::silent_registry,
    connectors::without_login,
    brokers::out_of_sync,
    groups::one_partition,
    groups::idle_members,
    brokers::eligible_leaders,
    topics::one_replica,
];

/// Something that needs a person.
#[derive(Clone, Debug)]
pub(crate) struct Finding {
    /// `Bad` if records are lost or cannot be written, or soon will be.
    pub(crate) tone: Tone,
    /// The page of the subject shows it too.
    pub(crate) subject: Option<Subject>,
    pub(crate) sentence: String,
    pub(crate) evidence: String,
    /// The label and the path of the next step.
    pub(crate) step: (&'static str, String),
}

/// Returns all findings, the worst first.
pub(super) fn find(facts: &Facts) -> Vec<Finding> {
    let mut findings = Vec::new();
    for rule in RULES {
        rule(facts, &mut findings);
    }
    let (mut worst, others): (Vec<_>, Vec<_>) = findings.into_iter().partition(|finding| finding.tone == Tone::Bad);
    worst.extend(others);
    worst
}

/// Returns the first names of a list: `a, b, c and 2 others`.
fn some_of(names: &[String]) -> String {
    match names {
        [] => String::new(),
        [only] => only.clone(),
        [first @ .., last] if names.len() <= 4 => format!("{} and {last}", first.join(", ")),
        _ => format!("{} and {} others", names[..3].join(", "), crate::parts::number::exact(names.len() as i64 - 3)),
    }
}

/// Returns names or ids behind their noun, so that no id reads as a count: `broker 3`, `brokers 2 and 3`.
fn named(noun: &str, names: &[String]) -> String {
    format!("{noun}{} {}", if names.len() == 1 { "" } else { "s" }, some_of(names))
}

#[cfg(test)]
mod tests {
    use crate::cluster::sample::facts;

    /// A script has a title, facts, `----`, and three lines for each finding.
    #[test]
    fn rules_follow_their_scripts() {
        let mut wrong = Vec::new();
        for script in include_str!("scripts.txt").split("\n# ").skip(1) {
            let (title, rest) = script.split_once('\n').unwrap();
            let (given, expected) = rest.split_once("----").unwrap();
            let lines = super::find(&facts(given)).into_iter().map(|finding| {
                let super::Finding { tone, sentence, evidence, step: (step, path), .. } = finding;
                format!("{}: {sentence}\n  {evidence}\n  {step}: {path}\n", tone.class())
            });
            let found: String = lines.collect();
            wrong.extend((found.trim() != expected.trim()).then(|| format!("# {title}\n{found}")));
        }
        assert!(wrong.is_empty(), "these scripts have other findings:\n{}", wrong.join("\n"));
    }
}
