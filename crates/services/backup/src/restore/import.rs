//! Imports the schemas of a hosted registry into the registry that the operator names. Every id keeps its meaning.

use super::plan::{Restore, schemas_refused};
use super::schemas::topic_of;
use crate::error::BackupError;
use crate::hosted::refused;
use ottla_mirror::copy::{Importer, reopen};
use ottla_mirror::registry::{self, Registry, Schemas, Version, context};
use std::collections::{BTreeMap, BTreeSet};

/// A registry that lacks some schemas of the point.
pub(super) struct SchemaImport {
    target: Registry,
    present: Schemas,
    /// `present` with all that it lacks.
    wanted: Schemas,
}

impl Restore {
    /// Compares the point's hosted schemas with those of the target, and changes nothing.
    pub(super) async fn plan_import(&mut self) -> Result<(), BackupError> {
        let Some(saved) = self.point.inventory.schemas.as_ref().filter(|_| !self.wish.skips_schemas) else {
            return Ok(());
        };
        let target = self.wish.registry.as_ref().map(|hosted| hosted.open(self.archive.host())).transpose()?;
        let Some(target) = target.flatten() else {
            let note =
                "The schemas of the hosted registry are not restored. If it has lost them, add --schema-registry-url.";
            self.notes.push(note.to_owned());
            return Ok(());
        };
        let present = Box::pin(registry::read(&target)).await.map_err(refused)?;
        let is_interrupted = target.mode("").await.map_err(refused)? == "IMPORT";
        let is_wanted =
            |subject: &str| self.wish.topic.as_deref().zip(topic_of(subject)).is_none_or(|(own, of)| own == of);
        let missing = missing(&needed(saved, &is_wanted), &present).map_err(|why| schemas_refused(&why))?;
        if missing.is_empty() && !is_interrupted {
            return Ok(());
        }
        self.notes.push(format!("The registry gets {} versions of schemas with their ids.", missing.len()));
        let mut wanted = present.clone();
        wanted.versions.extend(missing);
        // The settings of a subject or a context that is in use stay as they are.
        let is_in = |it: &Version, scope: &str| it.subject == scope || context(&it.subject) == scope;
        let is_new = |scope: &str| is_interrupted || !present.versions.iter().any(|it| is_in(it, scope));
        wanted.configs.extend(saved.configs.clone().into_iter().filter(|(scope, _)| is_new(scope)));
        self.import = Some(SchemaImport { target, present, wanted });
        Ok(())
    }
}

impl SchemaImport {
    /// The default context leaves the mode IMPORT last, so a repeated restore finds an interrupted import by it.
    pub(super) async fn run(&self) -> Result<(), BackupError> {
        let imported = Box::pin(Importer::default().copy(&self.target, &self.wanted, &self.present)).await;
        let refusals = imported.map_err(refused)?;
        for context in self.wanted.contexts().into_iter().rev() {
            Box::pin(reopen(&self.target, context)).await.map_err(refused)?;
        }
        refusals.into_iter().next().map_or(Ok(()), |first| Err(schemas_refused(&refused(first))))
    }
}

/// Returns the versions of the wanted subjects, and of all that they refer to.
fn needed<'a>(saved: &'a Schemas, is_wanted: &dyn Fn(&str) -> bool) -> Vec<&'a Version> {
    let mut referred = BTreeSet::new();
    loop {
        let is_needed =
            |it: &&Version| is_wanted(&it.subject) || referred.contains(&it.subject[context(&it.subject).len()..]);
        let versions: Vec<&Version> = saved.versions.iter().filter(is_needed).collect();
        let references = versions.iter().copied().filter_map(|it| it.references.as_ref()?.as_array()).flatten();
        let count = referred.len();
        referred.extend(references.filter_map(|it| it["subject"].as_str()).map(|it| &it[context(it).len()..]));
        if referred.len() == count {
            return versions;
        }
    }
}

/// Returns the versions that a registry lacks, or why an id would change its meaning.
fn missing(needed: &[&Version], present: &Schemas) -> Result<Vec<Version>, String> {
    let by_id: BTreeMap<_, _> = present.versions.iter().map(|it| ((context(&it.subject), it.id), it)).collect();
    let by_version: BTreeMap<_, _> = present.versions.iter().map(|it| ((&it.subject, it.version), it.id)).collect();
    let mut missing = Vec::new();
    for saved in needed {
        let Version { subject, version, id, .. } = saved;
        if let Some(other) = by_id.get(&(context(subject), *id)).filter(|other| !other.has_same_text(saved)) {
            return Err(format!(
                "the schema id {id} is of {subject} in the backup, and another schema of {} here",
                other.subject
            ));
        }
        match by_version.get(&(subject, *version)) {
            Some(other) if other != id => {
                return Err(format!(
                    "version {version} of {subject} has the schema id {id} in the backup, and {other} here"
                ));
            }
            Some(_) => {}
            None => missing.push(Version::clone(saved)),
        }
    }
    Ok(missing)
}
