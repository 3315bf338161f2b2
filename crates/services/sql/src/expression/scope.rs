//! The columns that an expression can name.

use super::{Expression, Operator};
use crate::error::{Checked, Span, SqlError, UnknownName, suggestion};
use crate::syntax::tree::{Identifier, Term, TermForm};
use crate::types::SqlType;

#[derive(Clone, Debug)]
pub(crate) struct ScopeColumn {
    /// A position in [`ColumnScope::sources`]. The bounds of a window and the key of an outer join have no source.
    pub(crate) source: Option<usize>,
    pub(crate) name: String,
    /// What the name stands for.
    pub(crate) value: Expression,
    /// Whether `*` includes it.
    pub(crate) is_listed: bool,
}

#[derive(Clone, Default, Debug)]
pub(crate) struct ColumnScope {
    /// The alias of each source, or else its name.
    pub(crate) sources: Vec<String>,
    pub(crate) columns: Vec<ScopeColumn>,
    /// Further names, which count only where no column has them.
    pub(crate) fallbacks: Vec<ScopeColumn>,
    /// The positions in the row of all sources.
    pub(crate) width: usize,
    /// That of the query around a subquery.
    pub(crate) outer: Option<std::rc::Rc<ColumnScope>>,
    /// The positions of the sources that a statement has declared. There a name without quotes means its capitals.
    pub(crate) declared: Vec<usize>,
}

impl Identifier {
    /// Returns the error for a name that its query lacks. `hint` is a result of [`suggestion`].
    pub(super) fn unknown(&self, sentence: String, hint: &str) -> SqlError {
        let kind = if hint.ends_with('?') && !self.is_quoted { UnknownName::Misspelt } else { UnknownName::Other };
        self.span.error(sentence + hint).of_unknown_name(kind)
    }
}

impl ColumnScope {
    /// Returns the position of a further source. Only those without a name may be alike.
    pub(crate) fn add_source(&mut self, name: String, span: Span) -> Checked<usize> {
        if !name.is_empty() && self.sources.contains(&name) {
            return Err(span.error(format!("two sources are called {name}; give them aliases")));
        }
        self.sources.push(name);
        Ok(self.sources.len() - 1)
    }

    /// Makes the row one value wider, and returns that value.
    pub(crate) fn next_position(&mut self, of: SqlType) -> Expression {
        self.width += 1;
        Expression::leaf(Operator::Column(self.width - 1), of, Span::default())
    }

    pub(crate) fn source(&self, name: &Identifier) -> Option<usize> {
        name.position(self.sources.iter().map(String::as_str))
    }

    /// Returns whether a term is the word `ALL`, and no column has that name.
    pub(crate) fn is_keyword_all(&self, term: &Term) -> bool {
        let is_all = |name: &Identifier| !name.is_quoted && name.name() == "ALL";
        matches!(&term.form, TermForm::Column(name) if is_all(name) && self.column(None, name).is_err_and(|it| it.is_unknown_name()))
    }

    pub(crate) fn unknown_source(&self, name: &Identifier) -> SqlError {
        let hint = suggestion(&name.typed, self.sources.iter().map(String::as_str));
        name.unknown(format!("the query has no source {name}"), &hint)
    }

    /// Returns the column with a name, in one source or in all. A column without a source hides those of the sources.
    pub(crate) fn column(&self, source: Option<usize>, name: &Identifier) -> Checked<&ScopeColumn> {
        let visible: Vec<&ScopeColumn> = self
            .columns
            .iter()
            .filter(|it| {
                source.is_none() || it.source == source || matches!(it.value.operator, Operator::WindowBound(_))
            })
            .collect();
        let names = || visible.iter().map(|column| column.name.as_str());
        let mut matches: Vec<&ScopeColumn> = name.matches(names()).into_iter().map(|at| visible[at]).collect();
        for column in matches.iter_mut().filter(|it| it.source.is_some_and(|own| !self.declared.contains(&own))) {
            let spelled = visible.iter().find(|other| other.source == column.source && other.name == name.typed);
            *column = spelled.unwrap_or(column);
        }
        if matches.is_empty() {
            let is_meant = |it: &&ScopeColumn| name.position([it.name.as_str()].into_iter()).is_some();
            matches.extend(self.fallbacks.iter().filter(|it| source.is_none() || it.source == source).filter(is_meant));
        }
        match (&matches[..], matches.iter().find(|column| column.source.is_none())) {
            ([only], _) | (_, Some(only)) => Ok(only),
            ([], None) => {
                let listed = visible.iter().filter(|column| column.is_listed).map(|column| column.name.as_str());
                let nearest = Some(suggestion(&name.typed, names())).filter(|hint| hint.ends_with('?'));
                let hint = nearest.unwrap_or_else(|| suggestion(&name.typed, listed));
                let quotes = if name.is_quoted { "; a text needs single quotes" } else { "" };
                Err(name.unknown(format!("there is no column {name}{quotes}"), &hint))
            }
            (several, None) => {
                let full =
                    |column: &&ScopeColumn| format!("{}.`{}`", self.sources[column.source.unwrap_or(0)], column.name);
                let choices: Vec<String> = several.iter().map(full).collect();
                Err(name.span.error(format!("the column {name} is ambiguous; write {}", choices.join(" or "))))
            }
        }
    }
}
