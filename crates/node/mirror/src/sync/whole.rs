//! A whole round: it copies what changes seldom, reads this cluster again, and reports what the comparison finds.

use super::interlude::beside;
use super::new_schemas::{self, NewSchemas};
use super::round::{Findings, Round, trouble_here};
use super::{access, schemas, starts, switched, topics};
use crate::compare::{self, Difference};
use crate::copy::Importer;
use crate::inventory::{self, Inventory, Topic};
use crate::kind::{Kind, Weight};
use crate::source::trouble_asking;
use crate::status::{Obstacle, Trouble, listed};
use ottla_host::CollectTree;
use ottla_metadata::mirror::{MirrorTopic, State};
use std::collections::BTreeSet;
use std::time::Duration;

/// The pauses before this cluster is read again. A broker shows a change a moment after the controller has made it.
const PAUSES_MS: [u64; 3] = [50, 300, 1_500];
/// The kind of the journal's entry with topics that were copied in the last whole round, and the limit on their number.
const WITNESSES: &str = "witnesses";
const WITNESSES_MAX: usize = 1_000;

/// What one whole round leaves to the next.
#[derive(Default)]
pub(super) struct WholeRounds {
    importer: Importer,
    /// It outlasts rounds that fail.
    pub(super) new_schemas: Option<NewSchemas>,
    /// The differences that the copy has not removed.
    lasting: BTreeSet<Difference>,
}

impl WholeRounds {
    /// Runs after topics and offsets were copied, with the obstacles of that. A mirror without copies changes nothing.
    pub(super) async fn run(&mut self, round: &mut Round<'_>, earlier: &[Obstacle]) -> Result<Findings, Trouble> {
        let mut findings = Findings::default();
        switched::check(round, &mut findings).await?;
        if round.copies().is_empty() {
            self.new_schemas = None;
            return Ok(findings);
        }
        if let Some(note) = new_schemas::note(round, self.new_schemas.as_ref()) {
            if !round.journal.last.notes.contains(&note) {
                tracing::warn!(mirror = round.mirror.name, note, "a failover may lose schemas");
            }
            findings.notes.push(note);
        }
        let needs_task = self.new_schemas.as_ref().is_none_or(NewSchemas::is_spent);
        let schemas_end = if needs_task { Box::pin(new_schemas::end(round)).await } else { None };
        complete_source(round).await?;
        topics::copy_settings(round, &mut findings).await?;
        starts::check(round, &mut findings).await?;
        let before = take_here(round).await?;
        let mut explained = Vec::new();
        match check_continuity(round) {
            Ok(()) => {
                explained = self.copy(round, &before, &mut findings).await;
                if let Some(offset) = schemas_end.filter(|_| round.source.schemas.is_some() && before.schemas.is_some())
                    && let Some((source, target)) =
                        round.registry(|both| &both.source)?.zip(round.registry(|both| &both.target)?)
                {
                    self.new_schemas = Some(NewSchemas::start(round, source, target, offset));
                }
            }
            Err(trouble) => {
                self.new_schemas = None;
                findings.obstacles.push(trouble.of_mirror());
            }
        }
        let here = self.read_again(round, before).await?;
        let mut differences = differences(round, &here);
        count(round, &here, &differences, &mut findings);
        // The error of a refused write says more than the difference that it leaves, and is an obstacle already.
        let troubled: BTreeSet<&String> =
            earlier.iter().chain(&findings.obstacles).flat_map(|it| &it.topic).collect_tree();
        differences.retain(|it| {
            !explained.contains(&it.kind) && it.topic.as_ref().is_none_or(|topic| !troubled.contains(topic))
        });
        let of_weight = |weight| differences.iter().filter(|it| it.weight(round.rules) == weight).collect::<Vec<_>>();
        findings.obstacles.extend(compare::obstacles(of_weight(Weight::Obstacle)));
        findings.lagging = compare::obstacles(of_weight(Weight::Lag));
        findings.notes.extend(compare::notes(of_weight(Weight::Note)));
        Ok(findings)
    }

    /// Returns the kinds of differences for which an obstacle has the cause.
    async fn copy(&mut self, round: &mut Round<'_>, here: &Inventory, findings: &mut Findings) -> Vec<Kind> {
        let mut explained = Vec::new();
        let mut note = |kinds: &[Kind], result: Result<Vec<Trouble>, Trouble>| {
            for trouble in result.unwrap_or_else(|failure| vec![failure]) {
                explained.extend(kinds);
                findings.obstacles.push(trouble.of_mirror());
            }
        };
        note(&[Kind::MissingAcl], access::copy_acls(round, here).await);
        note(&[Kind::MissingQuota], access::copy_quotas(round, here).await);
        note(&[Kind::MissingGroupSetting], access::copy_group_settings(round, here).await);
        note(&[Kind::MissingSchema, Kind::SchemaId], Box::pin(schemas::copy(round, &mut self.importer, here)).await);
        explained
    }

    /// Returns this cluster after the copy. If nothing new differed before it, that inventory still holds.
    async fn read_again(&mut self, round: &mut Round<'_>, mut here: Inventory) -> Result<Inventory, Trouble> {
        let mut found = differences(round, &here);
        let mut is_outdated = !found.is_subset(&self.lasting);
        for pause in PAUSES_MS {
            if !is_outdated {
                break;
            }
            round.site.sleep(Duration::from_millis(pause)).await;
            here = take_here(round).await?;
            found = differences(round, &here);
            is_outdated = found.difference(&self.lasting).any(|new| new.weight(round.rules) == Weight::Obstacle);
        }
        self.lasting = found;
        Ok(here)
    }
}

/// Checks that the source still has one of the topics of the last whole round. A source that has lost its disks may return
/// under its id, and has not revoked the rights that it lacks then.
fn check_continuity(round: &mut Round<'_>) -> Result<(), Trouble> {
    let present: BTreeSet<String> = round.copies().into_iter().map(|copy| copy.name).collect_tree();
    let mut former: BTreeSet<String> = round.journal.all(WITNESSES).remove("").unwrap_or_default();
    former.retain(|name| MirrorTopic::state_of(&(round.site.image)(), name).is_copy());
    if !former.is_empty() && former.is_disjoint(&present) {
        return Err(Trouble::new(
            format!(
                "ACLs, quotas, group settings and schemas are not copied, because the source has lost all of these topics: {}.",
                listed(former)
            ),
            "Fail over if it has lost its disks. If they were deleted on purpose, stop or delete their copies.",
        ));
    }
    round.journal.remember(WITNESSES, "", &present.iter().take(WITNESSES_MAX).collect::<Vec<_>>());
    Ok(())
}

async fn complete_source(round: &mut Round<'_>) -> Result<(), Trouble> {
    let registry = round.registry(|both| &both.source)?;
    let admin = round.there.clone();
    let mut source = round.source.clone();
    let reading = Box::pin(inventory::complete(&admin, registry.as_ref(), round.scope, &mut source));
    beside(round, reading).await.map_err(|error| trouble_asking(&error))?;
    round.source = source;
    Ok(())
}

async fn take_here(round: &mut Round<'_>) -> Result<Inventory, Trouble> {
    let registry = round.registry(|both| &both.target)?;
    let admin = round.here.clone();
    let reading = inventory::take(&admin, registry.as_ref(), round.scope);
    beside(round, reading).await.map_err(|error| trouble_here(&error))
}

/// Returns the differences that concern the mirror. Leaders report the lag of a topic until it drains, and each round
/// reports the groups that are ahead.
fn differences(round: &Round<'_>, here: &Inventory) -> BTreeSet<Difference> {
    let is_relevant = |difference: &Difference| {
        let ours = difference.topic.as_ref().and_then(|name| here.topics.get(name));
        let state = ours.and_then(Topic::mirror).filter(|it| it.mirror == round.mirror.name).map(|it| it.state);
        match difference.kind {
            Kind::GroupAhead => false,
            Kind::ExtraOffsets if round.grown_groups.contains(&difference.item) => false,
            Kind::ExtraTopic => true,
            kind if kind.row().weight == Weight::Lag => state == Some(State::Draining),
            // A topic that takes writes here differs by design.
            _ => ours.is_none_or(|topic| topic.settings.is_none()) || state.is_some_and(State::is_copy),
        }
    };
    let missing = (round.site.services)().missing(here, round.rules);
    compare::compare(&round.source, here, round.rules).into_iter().chain(missing).filter(is_relevant).collect_tree()
}

/// Counts what both clusters have.
fn count(round: &Round<'_>, here: &Inventory, differences: &BTreeSet<Difference>, findings: &mut Findings) {
    let source = &round.source;
    let without = |all: usize, kinds: &[Kind]| {
        all.saturating_sub(differences.iter().filter(|it| kinds.contains(&it.kind)).count())
    };
    findings.acls = without(source.acls.len(), &[Kind::MissingAcl]);
    findings.quotas = without(source.quotas.len(), &[Kind::MissingQuota]);
    findings.schemas = match source.schemas.as_ref().filter(|_| here.schemas.is_some()) {
        Some(schemas) => without(schemas.versions.len(), &[Kind::MissingSchema, Kind::SchemaId]),
        // A registry that cannot be read takes nothing away from what was copied.
        None => round.journal.last.schemas,
    };
}
