//! Collects the stored schemas that a version refers to, directly or not.

use super::{Selection, Versions};
use crate::record::Version;
use ottla_schema::{Import, InvalidSchema};
use std::collections::BTreeSet;

/// Limit for all imported texts together, because many names may refer to one large schema.
const IMPORTED_BYTES_MAX: usize = 64 << 20;

impl Versions {
    /// Returns all schemas that `root` needs, each after its own imports. Each name is visited once, so that a cycle ends.
    pub(crate) fn imports(&self, root: &Version, selection: Selection) -> Result<Vec<Import>, InvalidSchema> {
        let (mut imports, mut names, mut bytes) = (Vec::new(), BTreeSet::new(), 0);
        let mut path = vec![(None, root, root.references.iter())];
        while let Some((name, version, references)) = path.last_mut() {
            let Some(reference) = references.next() else {
                imports.extend(name.take().map(|name| Import { name, text: version.schema.clone() }));
                path.pop();
                continue;
            };
            let (subject, number) = version.target(reference);
            let missing = || format!("No schema reference found for subject \"{subject}\" and version {number}");
            let target = self.get(&subject, number, selection).ok_or_else(|| InvalidSchema(missing()))?;
            // A known name counts too, because the references of a schema are walked once for each of its names.
            bytes += size_of_val(reference) + reference.name.len() + subject.len();
            if names.insert(&reference.name) {
                bytes += target.schema.len();
                path.push((Some(reference.name.clone()), target, target.references.iter()));
            }
            if bytes > IMPORTED_BYTES_MAX {
                return Err(InvalidSchema(format!(
                    "The referenced schemas are larger than {IMPORTED_BYTES_MAX} bytes"
                )));
            }
        }
        Ok(imports)
    }
}
