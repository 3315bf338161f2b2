//! Findings about mirrors.

use super::{Finding, named};
use crate::cluster::facts::Facts;
use crate::parts::number::span_ms;
use crate::parts::picture::Tone;
use ottla_metadata::mirror::State;
use ottla_mirror::overview::{Lag, MirrorView};
use ottla_mirror::status::Trouble;

/// The lag from which a mirror is behind.
pub(crate) const BEHIND_MS: u64 = 60_000;
/// The most troubles of one mirror that get a finding.
const TROUBLES_MAX: usize = 5;

pub(super) fn troubled(facts: &Facts, findings: &mut Vec<Finding>) {
    for view in &facts.mirrors {
        let before = findings.len();
        partitions(view, findings);
        sync(view, findings.len() > before, findings);
        let fetching = view.partitions().map(|(_, partition)| partition).filter(|it| it.state.fetches());
        let ms = Lag::of(fetching).ms;
        if findings.len() == before && ms >= BEHIND_MS {
            let sentence = format!("The mirror {} is {} behind", view.mirror.name, span_ms(ms as i64));
            let evidence = "A failover now would lose what the source has taken in that time. Check the network between the \
                            clusters, and mirror.replication.throttled.rate.";
            findings.push(finding(Tone::Warn, sentence, evidence.to_owned()));
        }
    }
}

fn finding(tone: Tone, sentence: String, evidence: String) -> Finding {
    Finding { tone, subject: None, sentence, evidence, step: ("See the mirrors", "/#mirrors".to_owned()) }
}

fn partitions(view: &MirrorView, findings: &mut Vec<Finding>) {
    let name = &view.mirror.name;
    let failed: Vec<Trouble> =
        view.partitions().filter(|(_, it)| it.has_failed()).filter_map(|(_, it)| it.trouble()).collect();
    let mut troubles: Vec<_> = view.troubles().into_iter().collect();
    troubles.sort_by_key(|(trouble, _)| !failed.contains(trouble));
    for (trouble, places) in troubles.into_iter().take(TROUBLES_MAX) {
        let places = named("partition", &places.iter().map(ToString::to_string).collect::<Vec<_>>());
        findings.push(if failed.contains(&trouble) {
            finding(Tone::Bad, format!("The mirror {name} has failed in {places}"), trouble.to_string())
        } else {
            finding(Tone::Warn, format!("The mirror {name} may fall behind in {places}"), trouble.to_string())
        });
    }
}

/// The failure of a round is left out if the partitions have a trouble, which has the same cause, or if all are stopped.
fn sync(view: &MirrorView, is_explained: bool, findings: &mut Vec<Finding>) {
    let sentence = format!("The mirror {} does not copy everything", view.mirror.name);
    let is_due = !is_explained && view.topics.iter().any(|topic| topic.settings.state != State::Stopped);
    let Some(report) = &view.sync else {
        let evidence = "Its sync task has not reported, so new topics and the offsets of groups may be missing.";
        return findings.extend(is_due.then(|| finding(Tone::Warn, sentence, evidence.to_owned())));
    };
    let obstacles = report.obstacles.iter().map(|obstacle| &obstacle.trouble);
    for trouble in report.failure.iter().filter(|_| is_due).chain(obstacles).take(TROUBLES_MAX) {
        findings.push(finding(Tone::Warn, sentence.clone(), trouble.to_string()));
    }
}
