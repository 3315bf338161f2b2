//! Turns `ottla.lake.partition.by` into a spec, and divides rows by it.

use crate::columns::{Batch, Cell, Layout};
use crate::format::metadata::Metadata;
use crate::format::partition::{Literal, Partition, Partitioning, Source, Spec, SpecField, Transform};
use ottla_host::CollectTree;
use std::collections::BTreeMap;

/// One entry of the setting.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Term {
    transform: Transform,
    pub(crate) column: String,
}

/// A term that does not fit its column.
#[derive(PartialEq, Debug, thiserror::Error)]
#[error(
    "the column {column} cannot be partitioned by {transform}, because it is {what}; change ottla.lake.partition.by"
)]
pub(crate) struct Misfit {
    column: String,
    transform: Transform,
    what: String,
}

pub(crate) fn parse_term(text: &str) -> Option<Term> {
    let Some((name, inside)) = text.strip_suffix(')').and_then(|call| call.split_once('(')) else {
        return Some(Term { transform: Transform::Identity, column: text.to_owned() });
    };
    let (name, column) = match inside.split_once(',') {
        Some((width, column)) => (format!("{}[{}]", name.trim(), width.trim()), column),
        None => (name.trim().to_owned(), inside),
    };
    Some(Term { transform: Transform::parse(&name)?, column: column.trim().to_owned() })
}

/// Returns the spec of the terms whose columns exist. It has the ids of an equal spec or field that the table has had.
pub(crate) fn wanted(terms: &[Term], layout: &Layout, metadata: &Metadata) -> Result<Spec, Misfit> {
    let mut fields = Vec::<SpecField>::new();
    let mut last_id = metadata.last_partition_id;
    for term in terms {
        let misfit = |what: String| Misfit { column: term.column.clone(), transform: term.transform, what };
        let Some(path) = layout.find(&term.column).map(|leaf| &layout.paths[leaf]) else { continue };
        if path.repeated > 0 || !term.transform.takes(path.primitive) {
            return Err(misfit(if path.repeated > 0 {
                "in a list".to_owned()
            } else if Transform::Bucket(1).takes(path.primitive) {
                format!("a {}, for which bucket(N, {}) works", path.primitive, term.column)
            } else {
                format!("a {}", path.primitive)
            }));
        }
        if fields.iter().any(|field| field.source_id == path.id) {
            return Err(misfit("named twice".to_owned()));
        }
        let transform = term.transform.to_string();
        let mut known = metadata.partition_specs.iter().flat_map(|spec| &spec.fields);
        let known = known.find(|field| field.source_id == path.id && field.transform == transform).cloned();
        last_id += i32::from(known.is_none());
        fields.push(known.unwrap_or(SpecField {
            name: field_name(&Term { column: path.name.clone(), ..term.clone() }),
            transform,
            source_id: path.id,
            field_id: last_id,
        }));
    }
    let known = metadata.partition_specs.iter().find(|spec| spec.fields == fields).map(|spec| spec.spec_id);
    let next = metadata.partition_specs.iter().map(|spec| spec.spec_id + 1).max().unwrap_or(0);
    Ok(Spec { spec_id: known.unwrap_or(next), fields })
}

/// Iceberg refuses a partition field with the name of another column. No field of a record gets a name with this prefix.
fn field_name(term: &Term) -> String {
    let transform = term.transform.to_string().replace('[', "_").replace(']', "");
    match term.transform {
        Transform::Identity if !term.column.contains('.') => term.column.clone(),
        _ => format!("_kafka_{}_{transform}", term.column.trim_start_matches("_kafka_").replace('.', "_")),
    }
}

/// Returns None if a spec has a transform or a source that Ottla does not write.
pub(crate) fn bind(spec: &Spec, layout: &Layout) -> Option<Partitioning> {
    let source = |field: &SpecField| {
        let primitive = layout.paths.iter().find(|path| path.id == field.source_id)?.primitive;
        let transform = Transform::parse(&field.transform).filter(|transform| transform.takes(primitive))?;
        Some(Source { transform, primitive })
    };
    Some(Partitioning { sources: spec.fields.iter().map(source).collect::<Option<_>>()?, spec: spec.clone() })
}

/// Returns the rows of each partition.
pub(crate) fn divide(batch: &Batch, rows: Vec<usize>, partitioning: &Partitioning) -> BTreeMap<Partition, Vec<usize>> {
    let spec = partitioning.spec.spec_id;
    if partitioning.sources.is_empty() {
        return (!rows.is_empty()).then(|| (Partition { spec, values: Vec::new() }, rows)).into_iter().collect_tree();
    }
    let leaf = |field: &SpecField| batch.layout.paths.iter().position(|path| path.id == field.source_id);
    let columns: Vec<_> =
        partitioning.spec.fields.iter().map(|field| leaf(field).map(|leaf| batch.rows_of(leaf))).collect();
    let mut groups = BTreeMap::<Partition, Vec<usize>>::new();
    let mut partition = Partition { spec, values: Vec::new() };
    for row in rows {
        partition.values.clear();
        for (column, source) in columns.iter().zip(&partitioning.sources) {
            partition.values.push(match column.as_ref().and_then(|column| column.cell(row)) {
                Some(Cell::Whole(whole)) => source.transform.of_whole(whole, source.primitive),
                Some(Cell::Bytes(bytes)) => source.transform.of_bytes(bytes, source.primitive),
                Some(Cell::Real(_)) | None => Literal::Null,
            });
        }
        match groups.get_mut(&partition) {
            Some(group) => group.push(row),
            None => drop(groups.insert(partition.clone(), vec![row])),
        }
    }
    groups
}
