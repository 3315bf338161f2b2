//! The fields that a query can read from the records of its sources.

use crate::catalog::{PSEUDO_COLUMNS, Relation};
use crate::error::{Checked, Span};
use crate::expression::{BindingRules, ColumnScope, Expression, Operator, ScopeColumn};
use crate::formats::RecordFormat;
use crate::syntax::tree::{Dialect, RelationKind, SourceName};
use crate::types::{SqlType, TimeRules};
use ottla_connector::Value;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Purpose {
    /// The rows are shown to the person who runs the query.
    Bare,
    /// The rows are written to a topic, with some columns in the key.
    Stored,
}

/// Where the value of a column comes from.
#[derive(Clone, PartialEq, Eq, Debug, serde::Serialize, serde::Deserialize)]
pub(crate) enum SourceField {
    /// A position among the key columns.
    Key(usize),
    Value(usize),
    /// The bytes of an implicit key, read as UTF-8. Any other byte is written as `\xff`.
    KeyText,
    /// The bytes of the value as such a text.
    ValueText,
    /// A map with the last value of each header as such a text.
    HeaderTexts,
    /// The last header with a name, or all headers.
    Header(Option<String>),
    Time,
    Partition,
    Offset,
    /// The start (0) or the end (1) of the window in the key.
    WindowBound(usize),
}

#[derive(Clone, PartialEq, Debug, serde::Serialize, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct PlannedSource {
    pub(crate) relation: Relation,
    /// The fields of its rows. When the plan is complete, only those are left that the query uses.
    pub(crate) fields: Vec<SourceField>,
    /// Whether a later step needs the key of its records.
    pub(crate) needs_key: bool,
    /// Whether a join or a group relies on each record being in the partition of its key.
    pub(crate) is_placement_checked: bool,
    /// `AS OF NOW`: the rows of this table have the time 0, so that each record of a stream finds them.
    pub(crate) is_present: bool,
    /// Whether a record without a value is a row in which the columns of the value are null.
    pub(crate) has_tombstone_rows: bool,
}

impl PlannedSource {
    /// Adds the columns of a source to a scope. The row of a join has the fields of all sources, one behind the other.
    pub(crate) fn add(
        scope: &mut ColumnScope,
        name: &SourceName,
        mut relation: Relation,
        rules: BindingRules<'_>,
    ) -> Checked<PlannedSource> {
        // A declaration does not say how fine the times in the records are. A stored query declares each source.
        if !relation.is_undeclared() || !rules.is_transient {
            let parts = [&mut relation.key, &mut relation.value].into_iter();
            parts
                .filter(|it| it.encoding.format != RecordFormat::Kafka)
                .for_each(|it| it.map_types(|of| rules.computed_as(of.clone())));
        }
        let own = name.alias.as_ref().map_or_else(|| last_segment(&relation.name), |alias| alias.name());
        let source = Some(scope.add_source(own, name.name.span)?);
        scope.declared.extend(source.filter(|_| !relation.is_undeclared()));
        let first = scope.columns.len();
        let mut fields = Vec::new();
        for (name, of, field) in all_fields(&relation) {
            let is_listed = match field {
                SourceField::Key(_) => !relation.is_key_implicit,
                SourceField::Value(_) | SourceField::Header(_) => true,
                _ => false,
            };
            // With cut times, a stored query reads the key of any topic in ms.
            let may_cut = !relation.is_undeclared() || !rules.is_transient && matches!(field, SourceField::Key(_));
            let of = if may_cut && rules.times == TimeRules::Cut { of.with_cut_ms() } else { rules.computed_as(of) };
            // PostgreSQL compares no text as a time.
            let is_plain = |it: &SqlType| rules.dialect == Dialect::Postgres && *it == SqlType::TimeText;
            let of = of.with_leaves(&|it| if is_plain(it) { SqlType::String } else { it.clone() });
            let column = ScopeColumn { source, name, value: scope.next_position(of), is_listed };
            let is_fallback = matches!(field, SourceField::ValueText | SourceField::HeaderTexts);
            if is_fallback { &mut scope.fallbacks } else { &mut scope.columns }.push(column);
            fields.push(field);
        }
        if relation.value.encoding.format == RecordFormat::ConnectJson {
            let own =
                scope.columns[first..].iter().zip(&fields).filter(|(_, field)| matches!(field, SourceField::Value(_)));
            let operands = own.map(|(column, _)| column.value.clone()).collect();
            let of = rules.computed_as(SqlType::Struct(relation.value.columns.clone()));
            let value = Expression { operator: Operator::Struct, operands, of, span: Span::default() };
            scope.fallbacks.push(ScopeColumn { source, name: "payload".to_owned(), value, is_listed: false });
        }
        relation.map_types(SqlType::uncut);
        Ok(PlannedSource { is_present: name.is_present, ..PlannedSource::of(relation, fields) })
    }

    pub(crate) fn of(relation: Relation, fields: Vec<SourceField>) -> PlannedSource {
        PlannedSource {
            relation,
            fields,
            needs_key: true,
            is_placement_checked: false,
            is_present: false,
            has_tombstone_rows: false,
        }
    }

    /// Returns what estimates the memory of a value's row before it is decoded. In JSON, each `{}` in an array becomes a whole struct.
    pub(crate) fn row_estimate(&self) -> impl Fn(Option<&[u8]>) -> usize {
        let used =
            self.fields.iter().filter_map(|field| if let SourceField::Value(at) = field { Some(*at) } else { None });
        let widest = used.map(|at| self.relation.value.columns[at].1.repeated_fields_max()).max().unwrap_or(0);
        let can_grow = widest > 0 && self.relation.value.encoding.format == RecordFormat::Json;
        move |value| {
            let json = value.filter(|_| can_grow).unwrap_or_default();
            json.iter().filter(|byte| **byte == b'{').count() * widest * size_of::<Value>()
        }
    }

    /// Keeps the fields at some positions, and decides what has to be read for them.
    pub(crate) fn keep_fields(&mut self, is_used: impl Fn(usize) -> bool, purpose: Purpose) {
        let mut positions = 0..;
        self.fields.retain(|_| positions.next().is_some_and(&is_used));
        let uses_key = self.fields.iter().any(|it| matches!(it, SourceField::Key(_) | SourceField::WindowBound(_)));
        self.needs_key = uses_key || self.relation.kind == RelationKind::Table;
        self.has_tombstone_rows = purpose == Purpose::Bare && self.relation.is_undeclared() && !self.is_present;
    }

    /// Returns the columns that have the key of its records. An implicit key that is only bytes has none.
    pub(super) fn key_columns(&self, scope: &ColumnScope, source: usize) -> Vec<Expression> {
        let own = scope.columns.iter().filter(|column| column.source == Some(source)).zip(&self.fields);
        own.filter(|(_, field)| matches!(field, SourceField::Key(_))).map(|(column, _)| column.value.clone()).collect()
    }
}

/// Returns each column with its type and its place. For an undeclared topic, those follow that `*` leaves out.
pub(crate) fn reachable_columns(relation: &Relation) -> Vec<(String, SqlType, String)> {
    let hidden = if relation.is_key_implicit { relation.key.columns.len() } else { 0 };
    let mut all: Vec<_> = relation
        .described_columns()
        .into_iter()
        .skip(hidden)
        .map(|(name, of, place)| (name.to_owned(), of, place))
        .collect();
    for (name, of, field) in all_fields(relation).into_iter().filter(|_| relation.is_undeclared()) {
        let place = match field {
            SourceField::Key(_) | SourceField::KeyText => "the key",
            SourceField::ValueText => "the whole value",
            SourceField::HeaderTexts => "the headers",
            SourceField::Time | SourceField::Partition | SourceField::Offset => "the record",
            SourceField::Value(_) | SourceField::Header(_) | SourceField::WindowBound(_) => continue,
        };
        if all.iter().all(|(own, ..)| !own.eq_ignore_ascii_case(&name)) {
            all.push((name, of, format!("{place}, not in *")));
        }
    }
    all
}

/// The columns of the topic `shop.orders` are qualified by `orders`.
fn last_segment(name: &str) -> String {
    name.rsplit('.').next().unwrap_or(name).to_owned()
}

fn all_fields(relation: &Relation) -> Vec<(String, SqlType, SourceField)> {
    let is_plain_json = relation.value.encoding.format == RecordFormat::Json;
    let has_times = relation.is_inferred();
    let text = if has_times { SqlType::TimeText } else { SqlType::String };
    let is_raw = relation.is_key_implicit && relation.key.encoding.format == RecordFormat::Kafka;
    let keys =
        relation.key.columns.iter().enumerate().filter(|_| !relation.repeats_key()).map(|(at, (name, of))| match of {
            SqlType::Bytes if is_raw => (name.clone(), text.clone(), SourceField::KeyText),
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
    let values =
        relation.value.columns.iter().enumerate().map(|(at, (name, of))| match relation.json_columns.contains(name) {
            true if is_plain_json => (name.clone(), SqlType::JsonOrText { has_times: false }, SourceField::Value(at)),
            true => (name.clone(), SqlType::Json { has_times: false }, SourceField::Value(at)),
            false => {
                let field = relation.repeated_key(name).map_or(SourceField::Value(at), SourceField::Key);
                (name.clone(), of.clone().computed_from([&text]), field)
            }
        });
    let headers = relation.headers.iter().map(|it| (it.name.clone(), it.of(), SourceField::Header(it.header.clone())));
    let raw = [
        (
            "ROWVAL".to_owned(),
            if is_plain_json { SqlType::Json { has_times } } else { SqlType::String },
            SourceField::ValueText,
        ),
        ("HEADERS".to_owned(), SqlType::map(SqlType::String, text.clone()), SourceField::HeaderTexts),
    ];
    keys.chain(pseudo).chain(values).chain(headers).chain(raw).collect()
}
