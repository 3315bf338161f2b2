//! Copies schemas with their ids. The registry here is in the mode IMPORT meanwhile, so that it gives out no id itself.

use super::journal::Journal;
use super::registry::Registry;
use super::round::{Findings, Round, Site};
use crate::plan::schemas::{self, Version};
use crate::settings::Rules;
use crate::status::{IMPORTING, Trouble};
use ottla_host::CollectTree;
use ottla_metadata::mirror::Mirror;
use std::collections::BTreeSet;

/// What the task has done to the registry since it started.
#[derive(Default)]
pub(super) struct Importer {
    /// Subjects and versions that the registry has accepted, in whichever form it keeps their text.
    verified: BTreeSet<(String, i32)>,
    /// Subjects and contexts whose compatibility level is copied.
    levelled: BTreeSet<String>,
}

impl Importer {
    pub(super) async fn copy(&mut self, round: &mut Round<'_>, findings: &mut Findings) -> Result<(), Trouble> {
        let Some(registries) = &round.rules.registries else { return Ok(()) };
        let source = Registry::new(&round.site.host, round.mirror, &registries.source)?;
        let target = Registry::new(&round.site.host, round.mirror, &registries.target)?;
        let wanted = source.versions().await?;
        let ours = target.versions().await?;
        let mut scopes: BTreeSet<&str> = wanted.iter().map(|version| schemas::context(&version.subject)).collect_tree();
        scopes.insert("");
        for context in &scopes {
            round.journal.remember(IMPORTING, context, &true);
            round.journal.flush().await?;
            target.set_mode(context, "IMPORT").await?;
        }
        let changes = schemas::changes(&wanted, &ours, |it| self.verified.contains(&(it.subject.clone(), it.version)));
        let refused = self.import(&target, changes.import).await?;
        findings.schemas = wanted.len() - refused.len() - changes.conflicts.len();
        for version in changes.delete {
            // The version here may be another schema, which has to stay.
            if refused.iter().all(|(other, _)| *other != version)
                && let Err(refusal) = target.soft_delete(version).await?
            {
                findings.notes.push(format!(
                    "{} is deleted on the source but not here: {}.",
                    named(version),
                    refusal.text
                ));
            }
        }
        let refused = refused.into_iter().map(|(version, text)| {
            Trouble::new(
                format!("{} with the id {} is refused here: {text}.", named(version), version.id),
                schemas::remedy(version, &ours),
            )
        });
        findings.obstacles.extend(changes.conflicts.into_iter().chain(refused).map(Trouble::of_mirror));
        scopes.extend(wanted.iter().filter(|version| !version.is_deleted).map(|version| version.subject.as_str()));
        self.copy_levels(&source, &target, &scopes).await
    }

    /// Imports versions, and returns those that are refused. One whose reference comes later is tried again.
    async fn import<'a>(
        &mut self,
        target: &Registry,
        mut left: Vec<&'a Version>,
    ) -> Result<Vec<(&'a Version, String)>, Trouble> {
        loop {
            let mut refused = Vec::new();
            for &version in &left {
                match target.import(version).await? {
                    Ok(_) => drop(self.verified.insert((version.subject.clone(), version.version))),
                    Err(refusal) => refused.push((version, refusal.text)),
                }
            }
            if refused.is_empty() || refused.len() == left.len() {
                return Ok(refused);
            }
            left = refused.into_iter().map(|(version, _)| version).collect();
        }
    }

    /// Copies each level once after the task has started, because that takes a request for each subject.
    async fn copy_levels(
        &mut self,
        source: &Registry,
        target: &Registry,
        scopes: &BTreeSet<&str>,
    ) -> Result<(), Trouble> {
        for &scope in scopes {
            if self.levelled.contains(scope) {
                continue;
            }
            if let Some(level) = source.level(scope).await?
                && target.level(scope).await?.as_ref() != Some(&level)
            {
                target.set_level(scope, &level).await?;
            }
            self.levelled.insert(scope.to_owned());
        }
        Ok(())
    }
}

fn named(version: &Version) -> String {
    format!("Version {} of subject {}", version.version, version.subject)
}

async fn reopen(target: &Registry, context: &str) -> Result<(), Trouble> {
    let gap = schemas::gap(&target.versions().await?, context);
    target.set_mode(context, "IMPORT").await?;
    let left = match target.import(&gap).await? {
        Ok(_) => target.soft_delete(&gap).await?,
        Err(refusal) => Err(refusal),
    };
    if let Err(refusal) = left {
        tracing::warn!(
            subject = gap.subject,
            reason = refusal.text,
            "the registry may give out ids that copied records use"
        );
    }
    target.set_mode(context, "READWRITE").await
}

/// Lets the registry here take new schemas again.
pub(super) async fn release(site: &Site, mirror: &Mirror, rules: &Rules, journal: &mut Journal) -> Result<(), Trouble> {
    let Some(registries) = &rules.registries else { return Ok(()) };
    for context in journal.all::<bool>(IMPORTING).into_keys() {
        let target = Registry::new(&site.host, mirror, &registries.target)?;
        Box::pin(reopen(&target, &context)).await.map_err(|trouble| {
            let cause = format!("The registry here takes no new schemas, as it still imports. {}", trouble.cause);
            Trouble::new(cause, trouble.remedy)
        })?;
        journal.forget(IMPORTING, &context);
    }
    journal.flush().await
}
