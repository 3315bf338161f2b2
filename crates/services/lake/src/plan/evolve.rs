//! What a table must commit before files can have new columns or partitions.

use super::spec::{self, Misfit, Term};
use crate::columns::Layout;
use crate::format::bindings::{self, BINDINGS};
use crate::format::fields::{last_id, schema_json};
use crate::format::metadata::{Metadata, Update};

/// The property that is true while the default spec comes from `ottla.lake.partition.by`.
const PARTITIONED: &str = "ottla.partitioned";

/// Returns the update from the `present` columns of a table to the `wanted` ones, or None if none is needed.
pub(crate) fn update(
    metadata: &Metadata,
    present: &Layout,
    wanted: &Layout,
    terms: &[Term],
) -> Result<Option<Update>, Misfit> {
    let mut update =
        Update { last_column_id: last_id(&wanted.fields).max(metadata.last_column_id), ..Update::default() };
    if !wanted.has_columns_of(present) {
        update.properties.insert(BINDINGS.to_owned(), bindings::encode(&wanted.fields));
        // A catalog refuses to add a schema that it has.
        let [before, after] =
            [present, wanted].map(|layout| schema_json(0, &layout.by_id().cloned().collect::<Vec<_>>()));
        update.schema = (before != after).then(|| schema_json(metadata.next_schema_id(), &wanted.fields));
    }
    let has_terms = !terms.is_empty();
    let had_terms = metadata.properties.get(PARTITIONED).is_some_and(|text| text == "true");
    update.properties.extend((has_terms != had_terms).then(|| (PARTITIONED.to_owned(), has_terms.to_string())));
    // Without the setting, a spec of another program stays if Ottla can write it.
    if has_terms
        || had_terms
        || metadata.spec(metadata.default_spec_id).and_then(|own| spec::bind(own, wanted)).is_none()
    {
        update.spec =
            Some(spec::wanted(terms, wanted, metadata)?).filter(|spec| spec.spec_id != metadata.default_spec_id);
    }
    Ok(Some(update).filter(|update| update.spec.is_some() || !update.properties.is_empty()))
}
