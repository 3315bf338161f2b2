//! The columns of a result, with the names that ksqlDB gives them.

use crate::error::{Checked, Span};
use crate::expression::{Binder, ColumnScope, Expression, Operator, ScopeColumn, column_name};
use crate::syntax::tree::{Dialect, Identifier, SelectItem, Term, TermForm};
use crate::types::SqlType;
use std::collections::BTreeSet;

const GENERATED: &str = "KSQL_COL_";

const OUTPUTS_MAX: usize = 10_000;

#[derive(Clone, PartialEq, Debug, serde::Serialize, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct OutputColumn {
    pub(crate) name: String,
    pub(crate) value: Expression,
}

/// Expands and names the items of a `SELECT`.
pub(crate) struct Projector<'a> {
    scope: &'a ColumnScope,
    /// The names that a generated one must differ from.
    taken: BTreeSet<String>,
    pub(crate) outputs: Vec<OutputColumn>,
    /// For each output, its name without that of its source, as a query around it and `ORDER BY` know it.
    pub(crate) plain_names: Vec<String>,
    /// Whether an item was a star.
    pub(super) has_star: bool,
}

/// Returns a declared name as the dialect `postgresql` shows it. A statement has put a name without quotes into capitals.
pub(crate) fn postgres_name(declared: &str) -> String {
    if declared.contains(char::is_lowercase) { declared.to_owned() } else { declared.to_ascii_lowercase() }
}

impl<'a> Projector<'a> {
    pub(crate) fn new(scope: &'a ColumnScope) -> Projector<'a> {
        let taken = scope.columns.iter().map(|column| column.name.clone()).collect();
        Projector { scope, taken, outputs: Vec::new(), plain_names: Vec::new(), has_star: false }
    }

    pub(crate) fn add(&mut self, item: &SelectItem, binder: &mut Binder<'_>) -> Checked<()> {
        match item {
            SelectItem::All(source, span) => self.add_all(source.as_ref(), *span, binder)?,
            SelectItem::Fields(term) => self.add_fields(&binder.bind(term)?)?,
            SelectItem::One(term, alias) if binder.rules.dialect == Dialect::Postgres => {
                let name = alias.as_ref().map_or_else(|| column_name(term), |alias| alias.typed.clone());
                self.plain_names.push(name.clone());
                self.outputs.push(OutputColumn { name, value: binder.bind(term)? });
            }
            SelectItem::One(term, alias) => {
                let value = binder.bind(term)?;
                // Nothing stores a bare result, so its names need not be those of ksqlDB.
                let spelled =
                    |alias: &Identifier| if binder.rules.is_transient { alias.typed.clone() } else { alias.name() };
                let name = alias.as_ref().map_or_else(|| self.name_of(term, &value), spelled);
                self.plain_names.push(match (alias, &term.form) {
                    (None, TermForm::Column(own) | TermForm::Dotted(own) | TermForm::Field(own))
                        if !name.eq_ignore_ascii_case(&own.typed) =>
                    {
                        own.typed.clone()
                    }
                    (None, TermForm::Call(function) | TermForm::Aggregate(function, _)) => {
                        function.typed.to_lowercase()
                    }
                    _ => name.clone(),
                });
                self.outputs.push(OutputColumn { name, value });
            }
        }
        match self.outputs.last().filter(|_| self.outputs.len() > OUTPUTS_MAX) {
            Some(last) => Err(last.value.span.error(format!("a result has at most {OUTPUTS_MAX} columns"))),
            None => Ok(()),
        }
    }

    fn add_all(&mut self, source: Option<&Identifier>, span: Span, binder: &Binder<'_>) -> Checked<()> {
        let scope = self.scope;
        let is_postgres = binder.rules.dialect == Dialect::Postgres;
        let has_bounds = binder.rules.is_transient;
        let source = source.map(|name| scope.source(name).ok_or_else(|| scope.unknown_source(name))).transpose()?;
        let is_bound = |column: &ScopeColumn| column.source.is_some() && column.name.starts_with("WINDOW");
        let is_merged = |column: &ScopeColumn| {
            let is_twin = |other: &ScopeColumn| {
                other.source.is_none() && other.is_listed && other.name.eq_ignore_ascii_case(&column.name)
            };
            source.is_none()
                && column.source.is_some()
                && scope.columns.iter().take_while(|it| it.source.is_none()).any(is_twin)
        };
        let columns = scope
            .columns
            .iter()
            .filter(|column| (column.is_listed || has_bounds && is_bound(column)) && !is_merged(column));
        for column in columns.filter(|column| source.is_none() || column.source == source) {
            let is_declared = column.source.is_none_or(|own| scope.declared.contains(&own));
            let plain = if is_postgres && is_declared { postgres_name(&column.name) } else { column.name.clone() };
            let name = if scope.sources.len() > 1 && !is_postgres { self.qualified(column) } else { plain.clone() };
            binder.note(|uses| _ = uses.starred.insert(column.name.clone()));
            self.plain_names.push(plain);
            self.outputs.push(OutputColumn { name, value: Expression { span, ..column.value.clone() } });
        }
        self.has_star = true;
        Ok(())
    }

    fn add_fields(&mut self, whole: &Expression) -> Checked<()> {
        let SqlType::Struct(fields) = &whole.of else {
            return Err(whole.span.error(format!("only a struct has fields, but this is {}", whole.of)));
        };
        for (at, (name, of)) in fields.iter().enumerate() {
            let value = Expression {
                operator: Operator::Field(at),
                of: of.clone(),
                span: whole.span,
                operands: vec![whole.clone()],
            };
            self.plain_names.push(name.clone());
            let name = self.unique(name);
            self.outputs.push(OutputColumn { name, value });
        }
        Ok(())
    }

    /// Returns the name of an expression that has no alias.
    pub(super) fn name_of(&mut self, term: &Term, value: &Expression) -> String {
        let is_named = matches!(term.form, TermForm::Column(_) | TermForm::Dotted(_));
        let column =
            self.scope.columns.iter().chain(&self.scope.fallbacks).find(|column| is_named && column.value == *value);
        match (column, &value.operator, value.operands.first().map(|whole| &whole.of)) {
            (Some(column), ..) => {
                let is_shared = self.scope.columns.iter().filter(|other| other.name == column.name).count() > 1;
                if is_shared { self.qualified(column) } else { column.name.clone() }
            }
            (None, Operator::Field(at), Some(SqlType::Struct(fields))) => self.unique(&fields[*at].0),
            _ => self.numbered(GENERATED, 0),
        }
    }

    fn qualified(&self, column: &ScopeColumn) -> String {
        let source = column.source.map(|source| &self.scope.sources[source]).filter(|source| !source.is_empty());
        source.map_or(column.name.clone(), |source| format!("{source}_{}", column.name))
    }

    fn unique(&mut self, name: &str) -> String {
        if self.taken.insert(name.to_owned()) { name.to_owned() } else { self.numbered(&format!("{name}_"), 1) }
    }

    fn numbered(&mut self, start: &str, first: usize) -> String {
        let mut names = (first..).map(|number| format!("{start}{number}"));
        names.find(|name| self.taken.insert(name.clone())).unwrap_or_default()
    }
}
