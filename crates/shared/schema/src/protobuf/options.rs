//! The options of a declaration in the form in which `prost-reflect` interprets them.

use super::names::View;
use super::print;
use super::tokens::integer;
use super::tree::{Constant, Setting, is_foreign, path_of};
use prost_reflect::prost_types::UninterpretedOption;
use prost_reflect::prost_types::uninterpreted_option::NamePart;
use prost_reflect::{MessageDescriptor, ReflectMessage};

/// The options that change how values are encoded. A descriptor always has them, as fields of their own.
const STRUCTURAL: [&str; 3] = ["packed", "map_entry", "allow_alias"];

/// The other options that a descriptor gets.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kept {
    None,
    /// Those of Protobuf itself and Confluent's.
    Confluent,
    /// All that the file or an import defines.
    Defined,
}

/// Returns the value of a boolean option.
pub(super) fn flag(options: &[Setting], name: &str) -> Option<bool> {
    options.iter().find_map(|(own, value)| match value {
        Constant::Word(word) if own == name => word.parse().ok(),
        _ => None,
    })
}

/// Returns the options message that `make` builds from the kept options, or None if it would be empty.
pub(super) fn lower<T: ReflectMessage + Default + PartialEq>(
    view: &View<'_>,
    kept: Kept,
    options: &[Setting],
    make: impl FnOnce(Vec<UninterpretedOption>) -> T,
) -> Option<T> {
    if options.is_empty() {
        return None;
    }
    let of = T::default().descriptor();
    let mut lowered = Vec::new();
    for (name, value) in options {
        let is_kept = kept >= if is_foreign(name) { Kept::Defined } else { Kept::Confluent };
        let Some(name) = is_kept.then(|| name_parts(view, &of, name)).flatten() else { continue };
        let values = if let Constant::List(items) = value { items } else { std::slice::from_ref(value) };
        lowered.extend(values.iter().map(|value| UninterpretedOption { name: name.clone(), ..constant(value) }));
    }
    Some(make(lowered)).filter(|made| *made != T::default())
}

/// Returns the steps of an option's name, or None if nothing defines it.
fn name_parts(view: &View<'_>, of: &MessageDescriptor, name: &str) -> Option<Vec<NamePart>> {
    let part = |step: &str| match step.strip_prefix('(') {
        Some(custom) => {
            let (full, _) = view.extension(custom.trim_end_matches(')'))?;
            Some(NamePart { name_part: full.clone(), is_extension: true })
        }
        None => Some(NamePart { name_part: step.to_owned(), is_extension: false }),
    };
    let parts: Vec<NamePart> = path_of(name).map(part).collect::<Option<_>>()?;
    let first = parts.first()?;
    let is_known = first.is_extension || of.get_field_by_name(&first.name_part).is_some();
    (is_known && !STRUCTURAL.contains(&name)).then_some(parts)
}

fn constant(value: &Constant) -> UninterpretedOption {
    let mut option = UninterpretedOption::default();
    match value {
        Constant::Word(word) => {
            option.positive_int_value = integer(word).and_then(|number| number.try_into().ok());
            option.negative_int_value = integer(word).and_then(|number| number.try_into().ok());
            option.double_value = word.parse().ok().filter(|_| integer(word).is_none());
            option.identifier_value = Some(word.clone());
        }
        Constant::Text(bytes) => option.string_value = Some(bytes.clone()),
        Constant::Message(members) => option.aggregate_value = Some(print::text_format(members)),
        Constant::List(_) => {}
    }
    option
}
