//! The names that PostgreSQL gives to columns without an alias.

use crate::syntax::parameter_number;
use crate::syntax::tree::{SelectItem, Term, TermForm, TypeSyntax};

const UNNAMED: &str = "?column?";

/// The functions for which the parser has its own name, each with the name of its column.
const SPELLED: [(&str, &str); 7] = [
    ("STRPOS", "position"),
    ("TRIM", "btrim"),
    ("BTRIM", "btrim"),
    ("LTRIM", "ltrim"),
    ("RTRIM", "rtrim"),
    ("TIMEZONE", "timezone"),
    ("EXTRACT", "extract"),
];

const TYPE_NAMES: [(&str, &str); 8] = [
    ("int", "int4"),
    ("integer", "int4"),
    ("bigint", "int8"),
    ("boolean", "bool"),
    ("double", "float8"),
    ("float", "float8"),
    ("decimal", "numeric"),
    ("char", "bpchar"),
];

pub(crate) fn column_name(term: &Term) -> String {
    own_name(term).unwrap_or_else(|| match &term.form {
        TermForm::Cast(of) | TermForm::RoundingCast(of) => type_name(of),
        TermForm::Case | TermForm::CaseOf => "case".to_owned(),
        TermForm::Interval(_) => "interval".to_owned(),
        _ => UNNAMED.to_owned(),
    })
}

/// Returns a name that a cast or a `CASE` around the term keeps.
fn own_name(term: &Term) -> Option<String> {
    match &term.form {
        _ if parameter_number(term).is_some() => None,
        TermForm::Column(name) | TermForm::Dotted(name) | TermForm::Field(name) => Some(name.typed.clone()),
        TermForm::Call(name) | TermForm::Aggregate(name, _) if name.typed.contains(char::is_lowercase) => {
            Some(name.typed.clone())
        }
        TermForm::Call(name) => SPELLED.iter().find(|(own, _)| *own == name.typed).map(|(_, name)| (*name).to_owned()),
        TermForm::Cast(_) | TermForm::RoundingCast(_) | TermForm::Subscript | TermForm::Over(_) => {
            own_name(term.operands.first()?)
        }
        TermForm::Case | TermForm::CaseOf => own_name(term.operands.last()?),
        TermForm::Array => Some("array".to_owned()),
        TermForm::Exists(_) => Some("exists".to_owned()),
        TermForm::Scalar(select) => match select.items.first()? {
            SelectItem::One(term, alias) => {
                Some(alias.as_ref().map_or_else(|| column_name(term), |it| it.typed.clone()))
            }
            SelectItem::All(..) | SelectItem::Fields(_) => None,
        },
        _ => None,
    }
}

fn type_name(of: &TypeSyntax) -> String {
    match of {
        TypeSyntax::Named(name, _) => {
            let name = name.typed.to_ascii_lowercase();
            TYPE_NAMES.iter().find(|(own, _)| *own == name).map_or(name, |(_, name)| (*name).to_owned())
        }
        TypeSyntax::Array(items) => type_name(items),
        TypeSyntax::Map(..) | TypeSyntax::Struct(_) => UNNAMED.to_owned(),
    }
}
