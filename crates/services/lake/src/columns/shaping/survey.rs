//! Finds the fields whose values a query can miss, and the entry of `ottla.lake.column.types` that helps.

use super::Shaping;
use crate::columns::column::MEMBERS_MAX;
use crate::columns::names;
use crate::format::fields::{Field, Type};
use foldhash::HashMap;

/// The bytes of a name that a report repeats.
const NAME_BYTES_MAX: usize = 120;

#[derive(Default)]
struct Survey {
    /// A description of the first field with several columns.
    split: Option<String>,
    splits: usize,
    /// The path of the object with the most members, and their number.
    widest: String,
    members: usize,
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
        let Survey { split, splits, widest, members } = survey;
        let others = if splits > 1 { format!(" ({splits} columns are such siblings)") } else { String::new() };
        let remedy = match members > fields.len() {
            true => format!("keep wide objects as text with ottla.lake.column.types, such as {}:json", short(&widest)),
            false => "move the fields whose names are data into an object, and give it the type json".to_owned(),
        };
        let full = format!("the table has {leaves} columns, so new fields may go to _kafka_rest; {remedy}");
        let split = split.map(|split| format!("{split}{others}; give it one type with ottla.lake.column.types"));
        split.into_iter().chain((leaves >= MEMBERS_MAX).then_some(full)).collect()
    }

    /// Returns the leaves in use. `prefix` is the path of the struct with a dot, or empty.
    fn survey(&self, fields: &[Field], prefix: &str, survey: &mut Survey) -> usize {
        if let Some(path) = prefix.strip_suffix('.').filter(|_| fields.len() > survey.members) {
            path.clone_into(&mut survey.widest);
            survey.members = fields.len();
        }
        let mut columns = HashMap::default();
        let mut leaves = 0;
        for field in fields {
            let source = names::source_of(field, usize::from(!prefix.is_empty()));
            let path = format!("{prefix}{}", names::column_of(&source));
            let sibling = columns.insert(source, field.name.as_str());
            if self.types.iter().any(|fixed| fixed.path == path) {
                leaves += usize::from(sibling.is_none());
                continue;
            }
            if let Some(sibling) = sibling {
                let [path, one, other] = [&path, sibling, &field.name].map(short);
                survey.split.get_or_insert_with(|| format!("the field {path} is in the columns {one} and {other}"));
                survey.splits += 1;
            }
            leaves += self.survey_type(&field.kind, &path, survey);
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
