//! Writes schemas with their ids. The registry is in the mode IMPORT meanwhile, so that it gives out no id itself.

use crate::plan::schemas;
use crate::registry::{self, Registry, Schemas, Version};
use crate::status::Trouble;
use ottla_client::try_pipelined;
use std::collections::BTreeSet;

/// Fills a registry, once or again and again.
#[derive(Default)]
pub struct Importer {
    /// Subjects and versions that the registry has accepted, in whichever form it keeps their text.
    verified: BTreeSet<(String, i32)>,
}

/// A version that the registry has not taken, with its words.
struct Refused<'a> {
    version: &'a Version,
    text: String,
}

impl Importer {
    /// Gives `target`, whose content is `ours`, the versions, deletions and settings of `wanted`. Returns what it has
    /// refused. Each of [`Schemas::contexts`] stays in the mode IMPORT until [`reopen`].
    ///
    /// # Errors
    /// The registry fails a request.
    pub async fn copy(&mut self, target: &Registry, wanted: &Schemas, ours: &Schemas) -> Result<Vec<Trouble>, Trouble> {
        for context in wanted.contexts() {
            target.set_mode(context, "IMPORT").await?;
        }
        let is_verified = |it: &Version| self.verified.contains(&(it.subject.clone(), it.version));
        let changes = schemas::changes(&wanted.versions, &ours.versions, is_verified);
        let refused = self.import(target, changes.import).await?;
        // The version here may be another schema, which has to stay. The comparison names a refused deletion.
        let mut deleted = changes.delete;
        deleted.retain(|version| refused.iter().all(|other| other.version != *version));
        deleted.reverse();
        for step in schemas::steps(deleted).into_iter().rev() {
            try_pipelined(step.into_iter().map(|version| target.soft_delete(version))).await?;
        }
        let mut troubles = changes.conflicts;
        for Refused { version, text } in refused {
            let Version { subject, version: number, id, .. } = version;
            let cause = format!("Version {number} of subject {subject} with the id {id} is refused here: {text}.");
            troubles.push(Trouble::new(cause, schemas::remedy(version, &ours.versions)));
        }
        try_pipelined(wanted.scopes().into_iter().map(|scope| copy_config(target, wanted, ours, scope))).await?;
        Ok(troubles)
    }

    /// Imports versions, and returns those that are refused. One whose reference comes later is tried again.
    async fn import<'a>(&mut self, target: &Registry, mut left: Vec<&'a Version>) -> Result<Vec<Refused<'a>>, Trouble> {
        loop {
            let mut refused = Vec::new();
            for step in schemas::steps(left.clone()) {
                let results = try_pipelined(step.iter().map(|version| target.import(version))).await?;
                for (version, result) in step.into_iter().zip(results) {
                    match result {
                        Ok(_) => drop(self.verified.insert((version.subject.clone(), version.version))),
                        Err(refusal) => refused.push(Refused { version, text: refusal.text }),
                    }
                }
            }
            refused.sort_by_key(|refused| refused.version.id);
            if refused.is_empty() || refused.len() == left.len() {
                return Ok(refused);
            }
            left = refused.into_iter().map(|refused| refused.version).collect();
        }
    }
}

/// Sends each setting alone, so that one which is refused keeps no other out. The comparison names it.
async fn copy_config(target: &Registry, wanted: &Schemas, ours: &Schemas, scope: &str) -> Result<(), Trouble> {
    if !scope.is_empty() && !wanted.configs.contains_key(scope) && ours.configs.contains_key(scope) {
        return target.delete_config(scope).await.map(drop);
    }
    for (name, value) in schemas::config_changes(wanted, ours, scope) {
        drop(target.set_config(scope, &name, &value).await?);
    }
    Ok(())
}

/// Lets a context take new schemas again. Their ids begin after a gap, because copied records may use the next ones.
///
/// # Errors
/// The registry fails a request.
pub async fn reopen(target: &Registry, context: &str) -> Result<(), Trouble> {
    let gap = schemas::gap(&registry::versions(target).await?, context);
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
