//! The fields that a query can read from the records of its sources.

use crate::catalog::{PSEUDO_COLUMNS, Relation};
use crate::error::{Checked, Span};
use crate::expression::{ColumnScope, Expression, Operator, ScopeColumn};
use crate::formats::RecordFormat;
use crate::syntax::tree::SourceName;
use crate::types::SqlType;

/// Where the value of a column comes from.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum SourceField {
    /// A position among the key columns.
    Key(usize),
    Value(usize),
    /// The bytes of an implicit key, read as UTF-8.
    KeyText,
    /// The last header with a name, or all headers.
    Header(Option<String>),
    Time,
    Partition,
    Offset,
    /// The start (0) or the end (1) of the window in the key.
    WindowBound(usize),
}

#[derive(Clone, PartialEq, Debug)]
pub(crate) struct PlannedSource {
    pub(crate) relation: Relation,
    /// The fields of its rows. When the plan is complete, only those are left that the query uses.
    pub(crate) fields: Vec<SourceField>,
    /// Whether a later step needs the key of its records.
    pub(crate) needs_key: bool,
    /// Whether a join or a group relies on each record being in the partition of its key.
    pub(crate) is_placement_checked: bool,
}

impl PlannedSource {
    /// Adds the columns of a source to a scope. The row of a join has the fields of all sources, one behind the other.
    pub(super) fn add(scope: &mut ColumnScope, name: &SourceName, relation: Relation) -> Checked<PlannedSource> {
        let own = name.alias.as_ref().map_or_else(|| last_segment(&relation.name), |alias| alias.name());
        if scope.sources.contains(&own) {
            return Err(name.name.span.error(format!("two sources are called {own}; give them aliases")));
        }
        let mut fields = Vec::new();
        for (name, of, field) in all_fields(&relation) {
            let value = Expression::leaf(Operator::Column(scope.columns.len()), of, Span::default());
            let is_listed = match field {
                SourceField::Key(_) => !relation.is_key_implicit,
                SourceField::Value(_) | SourceField::Header(_) => true,
                _ => false,
            };
            scope.columns.push(ScopeColumn { source: Some(scope.sources.len()), name, value, is_listed });
            fields.push(field);
        }
        scope.sources.push(own);
        Ok(PlannedSource { relation, fields, needs_key: true, is_placement_checked: false })
    }

    /// Returns the columns that have the key of its records. An implicit key that is only bytes has none.
    pub(super) fn key_columns(&self, scope: &ColumnScope, source: usize) -> Vec<Expression> {
        let own = scope.columns.iter().filter(|column| column.source == Some(source)).zip(&self.fields);
        own.filter(|(_, field)| matches!(field, SourceField::Key(_))).map(|(column, _)| column.value.clone()).collect()
    }
}

/// The columns of the topic `shop.orders` are qualified by `orders`.
fn last_segment(name: &str) -> String {
    name.rsplit('.').next().unwrap_or(name).to_owned()
}

fn all_fields(relation: &Relation) -> Vec<(String, SqlType, SourceField)> {
    let is_raw = relation.is_key_implicit && relation.key.encoding.format == RecordFormat::Kafka;
    let keys = relation.key.columns.iter().enumerate().map(|(at, (name, of))| match of {
        SqlType::Bytes if is_raw => (name.clone(), SqlType::String, SourceField::KeyText),
        _ => (name.clone(), of.clone(), SourceField::Key(at)),
    });
    let pseudo = [
        (SqlType::BigInt, SourceField::Time),
        (SqlType::Integer, SourceField::Partition),
        (SqlType::BigInt, SourceField::Offset),
        (SqlType::BigInt, SourceField::WindowBound(0)),
        (SqlType::BigInt, SourceField::WindowBound(1)),
    ];
    let pseudo = PSEUDO_COLUMNS.into_iter().zip(pseudo).map(|(name, (of, field))| (name.to_owned(), of, field));
    let pseudo =
        pseudo.filter(|(.., field)| relation.window.is_some() || !matches!(field, SourceField::WindowBound(_)));
    let values = relation
        .value
        .columns
        .iter()
        .enumerate()
        .map(|(at, (name, of))| (name.clone(), of.clone(), SourceField::Value(at)));
    let headers = relation.headers.iter().map(|it| (it.name.clone(), it.of(), SourceField::Header(it.header.clone())));
    keys.chain(pseudo).chain(values).chain(headers).collect()
}
