//! Finds the fields whose values a query can miss, and the entry of `ottla.lake.column.types` that helps.

use super::Shaping;
use crate::columns::column::MEMBERS_MAX;
use crate::columns::names;
use crate::format::fields::{Field, Type};
use foldhash::HashMap;

/// The bytes of a name that a report repeats.
const NAME_BYTES_MAX: usize = 120;
/// An object with fewer leaves is not worth naming.
const WIDE_LEAVES: usize = 20;

#[derive(Default)]
struct Survey {
    /// A description of the first field with several columns.
    split: Option<String>,
    splits: usize,
    /// The paths with a fixed type that have a column.
    fixed: Vec<String>,
    /// The path of the object with the most leaves, among those where no member has most of them, and that number.
    widest: String,
    widest_leaves: usize,
}

impl Shaping {
    /// Returns the leaves that still get values. A field with a fixed type has one.
    pub(in crate::columns) fn leaves_in_use(&self, fields: &[Field]) -> usize {
        self.survey(fields, "", &mut Survey::default())
    }

    /// Describes where values are not in the column of their field.
    pub(crate) fn differences(&self, fields: &[Field]) -> Vec<String> {
        let mut survey = Survey::default();
        let leaves = self.survey(fields, "", &mut survey);
        let Survey { split, splits, fixed, widest, widest_leaves } = survey;
        let others = if splits > 1 { format!(" ({splits} columns are such siblings)") } else { String::new() };
        let remedy = match widest_leaves >= WIDE_LEAVES {
            true => format!("keep wide objects as text with ottla.lake.column.types, such as {}:json", short(&widest)),
            false => "move the fields whose names are data into an object, and give it the type json".to_owned(),
        };
        let full = format!("the table has {leaves} columns, so new fields may go to _kafka_rest; {remedy}");
        let split = split.map(|split| format!("{split}{others}; give it one type with ottla.lake.column.types"));
        let unused = self.types.iter().find(|entry| !fixed.contains(&entry.path));
        let unused = unused.map(|entry| {
            format!("no column has the field {} of ottla.lake.column.types; check its spelling", short(&entry.path))
        });
        split.into_iter().chain(unused).chain((leaves >= MEMBERS_MAX).then_some(full)).collect()
    }

    /// Returns the leaves in use. `prefix` is the path of the struct with a dot, or empty.
    fn survey(&self, fields: &[Field], prefix: &str, survey: &mut Survey) -> usize {
        let mut largest = 0;
        let mut columns = HashMap::default();
        let mut leaves = 0;
        for field in fields {
            let source = names::source_of(field, usize::from(!prefix.is_empty()));
            let path = format!("{prefix}{}", names::column_of(&source));
            let sibling = columns.insert(source, field.name.as_str());
            if self.types.iter().any(|fixed| fixed.path == path) {
                leaves += usize::from(sibling.is_none());
                survey.fixed.push(path);
                continue;
            }
            if let Some(sibling) = sibling {
                let [path, one, other] = [&path, sibling, &field.name].map(short);
                survey.split.get_or_insert_with(|| format!("the field {path} is in the columns {one} and {other}"));
                survey.splits += 1;
            }
            let own = self.survey_type(&field.kind, &path, survey);
            leaves += own;
            largest = largest.max(own);
        }
        if let Some(path) = prefix.strip_suffix('.').filter(|_| leaves > survey.widest_leaves && largest <= leaves / 2)
        {
            path.clone_into(&mut survey.widest);
            survey.widest_leaves = leaves;
        }
        leaves
    }

    fn survey_type(&self, kind: &Type, path: &str, survey: &mut Survey) -> usize {
        match kind {
            Type::Primitive(_) => 1,
            Type::Struct(fields) => self.survey(fields, &format!("{path}."), survey),
            Type::List(_) | Type::Map { .. } => {
                kind.parts().iter().map(|part| self.survey_type(&part.kind, path, survey)).sum()
            }
        }
    }
}

fn short(name: &str) -> String {
    name[..name.floor_char_boundary(NAME_BYTES_MAX)].replace(char::is_control, "?")
}
