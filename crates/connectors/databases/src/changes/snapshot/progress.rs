//! The part of the copier's state that the offset stores. Its size does not grow with the number of tables.

use super::Seen;
use crate::changes::config::patterns::Patterns;
use crate::changes::database::Position;
use crate::changes::table::TableId;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Progress {
    /// The first one is being copied.
    pub(crate) requests: VecDeque<Request>,
    /// It concerns only the requests of signals.
    pub(super) is_paused: bool,
    pub(super) cover: Option<Cover>,
}

/// An order to copy tables.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Request {
    pub(crate) id: String,
    pub(crate) kind: Kind,
    /// Expressions for its tables.
    pub(crate) tables: Vec<String>,
    /// Expressions for the tables that a signal has taken out.
    pub(crate) stopped: Vec<String>,
    /// Expressions for tables, each with a condition in SQL.
    pub(crate) conditions: Vec<(String, String)>,
    /// Tables are copied in the order of their names, so those before this place are complete.
    pub(crate) place: Option<Place>,
    /// The number of written rows.
    pub(crate) rows: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub(crate) enum Kind {
    /// The initial snapshot of a connector that had no offset. As a request, it comes only from a stored offset.
    First,
    /// An initial snapshot into topics that may have records.
    Initial,
    Blocking,
    #[default]
    Incremental,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub(crate) struct Place {
    pub(super) table: TableId,
    /// The names of the key's columns. If they change, `after` means nothing any more.
    pub(super) key: Vec<String>,
    /// The last key of the last written chunk.
    pub(super) after: Option<Vec<String>>,
    /// The number of the table's written rows.
    pub(super) rows: u64,
}

/// The changes of a table without a key that its written rows contain, although the stream has not reached them.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub(super) struct Cover {
    pub(super) table: TableId,
    pub(super) seen: Seen,
    pub(super) end: Position,
}

impl Kind {
    pub(crate) fn is_initial(self) -> bool {
        matches!(self, Kind::First | Kind::Initial)
    }
}

impl Progress {
    /// Returns whether an initial snapshot is incomplete.
    pub(crate) fn is_initial(&self) -> bool {
        self.requests.iter().any(|request| request.kind.is_initial())
    }
}

impl Place {
    pub(super) fn start_of(table: TableId) -> Place {
        Place { table, key: Vec::new(), after: None, rows: 0 }
    }
}

impl Request {
    pub(crate) fn wanted(&self) -> Patterns {
        patterns(&self.tables)
    }

    /// Returns the tables that are still to be copied, in their order.
    pub(crate) fn select(&self, mut tables: Vec<TableId>) -> Vec<TableId> {
        let (wanted, stopped) = (patterns(&self.tables), patterns(&self.stopped));
        let names = |patterns: &Patterns, table: &TableId| patterns.matches(&table.to_string());
        tables.retain(|table| self.place.as_ref().is_none_or(|place| place.table <= *table));
        tables.retain(|table| names(&wanted, table) && !names(&stopped, table));
        tables.sort();
        tables
    }

    pub(super) fn condition(&self, table: &TableId) -> Option<String> {
        let applies =
            |(tables, _): &&(String, String)| patterns(std::slice::from_ref(tables)).matches(&table.to_string());
        self.conditions.iter().find(applies).map(|(_, condition)| condition.clone())
    }
}

/// The expressions were checked when the request was made.
fn patterns(expressions: &[String]) -> Patterns {
    Patterns::of(expressions).unwrap_or_default()
}
