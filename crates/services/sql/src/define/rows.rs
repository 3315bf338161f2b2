//! The rows that `INSERT INTO … VALUES` and `ASSERT VALUES` spell out.

use crate::catalog::Relation;
use crate::error::{Checked, suggestion};
use crate::expression::{Binder, BindingRules, ColumnScope, EvaluationRules};
use crate::syntax::tree::{RelationKind, RowSyntax, Term};
use crate::topology::SqlRow;
use crate::types::{NamedTypes, SqlType, can_cast, cast, is_same};
use ottla_connector::Value;

/// The values that a statement has named. All others are None.
pub(crate) struct GivenRow {
    pub(crate) key: Vec<Option<Value>>,
    pub(crate) value: Vec<Option<Value>>,
    /// `WINDOWSTART` and `WINDOWEND`.
    pub(crate) bounds: [Option<Value>; 2],
    pub(crate) time: Option<i64>,
}

pub(crate) fn given_row(row: &RowSyntax, relation: &Relation, types: &NamedTypes) -> Checked<GivenRow> {
    let pseudo =
        ["ROWTIME", "WINDOWSTART", "WINDOWEND"].into_iter().take(if relation.window.is_some() { 3 } else { 1 });
    let mut columns: Vec<(&str, &SqlType)> = relation.columns().map(|(name, of)| (name.as_str(), of)).collect();
    let count = columns.len();
    columns.extend(pseudo.map(|name| (name, &SqlType::BigInt)));
    let names = || columns.iter().map(|(name, _)| *name);
    let mut positions = Vec::new();
    for name in &row.columns {
        let unknown =
            || name.span.error(format!("{} has no column {name}{}", relation.name, suggestion(&name.typed, names())));
        match name.position(names()).ok_or_else(unknown)? {
            at if positions.contains(&at) => return Err(name.span.error(format!("the column {name} is named twice"))),
            at => positions.push(at),
        }
    }
    if row.columns.is_empty() {
        positions.extend(if relation.is_key_implicit { relation.key.columns.len() } else { 0 }..count);
    }
    if positions.len() != row.values.len() {
        return Err(row.target.span.error(format!(
            "there are {} values for {} columns",
            row.values.len(),
            positions.len()
        )));
    }
    let mut values = vec![None; count + 3];
    for (at, term) in positions.into_iter().zip(&row.values) {
        values[at] = Some(constant_as(term, columns[at].1, types)?);
    }
    let bounds = [values[count + 1].take(), values[count + 2].take()];
    let time = values[count].as_ref().and_then(Value::as_i64);
    values.truncate(count);
    let value = values.split_off(relation.key.columns.len());
    Ok(GivenRow { key: values, value, bounds, time })
}

/// A number is converted only if it keeps its value, and a text only to a date or a time.
fn constant_as(term: &Term, to: &SqlType, types: &NamedTypes) -> Checked<Value> {
    let constant = Binder::new(&ColumnScope::default(), types, BindingRules::default()).bind(term)?;
    if let Some(call) = constant.find(&|part| part.is_aggregate() || part.makes_rows()) {
        return Err(call.span.error("a value cannot have this function"));
    }
    let from = &constant.of;
    let misfit = || term.span.error(format!("this {from} does not fit the column, which is {to}"));
    let is_alike = from.common(to).is_some() || from.is_text() && to.is_temporal() || to.is_nested();
    if !is_alike || !can_cast(from, to) {
        return Err(misfit());
    }
    let value = constant.evaluate(&[], EvaluationRules::default()).map_err(|why| term.span.error(why))?;
    let converted = cast(&value, from, to).map_err(|why| term.span.error(why))?;
    if to.digits().is_some() && !is_same(&value, &converted) { Err(misfit()) } else { Ok(converted) }
}

impl GivenRow {
    /// Returns the key and the row of a record, in which the columns that were not named are null.
    pub(crate) fn record(self, relation: &Relation) -> Result<(SqlRow, SqlRow), &'static str> {
        let present = |value: &Option<Value>| value.as_ref().is_some_and(|value| *value != Value::Null);
        if relation.kind == RelationKind::Table && !self.key.iter().all(present) {
            return Err("a row of a table needs its PRIMARY KEY");
        }
        if relation.window.is_some() && !self.bounds.iter().all(present) {
            return Err("a row with a window needs WINDOWSTART and WINDOWEND");
        }
        let has_key = self.key.iter().chain(&self.bounds).any(present);
        let bounds = self.bounds.into_iter().flatten();
        let key = self.key.into_iter().map(Option::unwrap_or_default).chain(bounds).filter(|_| has_key).collect();
        Ok((SqlRow::key(key), SqlRow::Values(self.value.into_iter().map(Option::unwrap_or_default).collect())))
    }
}
