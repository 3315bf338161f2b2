//! Takes back the changes that a view sees beyond the start of the stream.

mod keyed;
mod keyless;

use super::digest;
use crate::changes::database::{Change, Row};
use crate::changes::snapshot::{Seen, Transaction};
use crate::changes::table::{Table, TableId};
use crate::changes::view::Held;
use keyed::Keyed;
use keyless::Keyless;
use ottla_connector::Value;
use ottla_host::CollectTree;
use std::collections::{BTreeMap, VecDeque};

/// The memory of an entry in a map, beside its values.
const ENTRY_BYTES: usize = 64;

/// Collects the changes of held tables, in the order of the log.
pub(crate) struct Rewind {
    tables: Vec<Undo>,
    indexes: BTreeMap<TableId, usize>,
    /// The transactions that belong to the snapshot.
    cut: Option<Seen>,
    /// The transactions that the view sees. If they are unknown, it may see any.
    seen: Option<Seen>,
    bytes: usize,
}

/// The changes of one table.
pub(super) struct Undo {
    held: Held,
    changes: Changes,
    /// Whether the log has a change from before a column of the key was renamed or got another type.
    has_other_key: bool,
}

enum Changes {
    Keyed(Keyed),
    Keyless(Keyless),
    /// All rows of the view are newer than the start.
    Truncated,
}

/// A row of the log in the columns of a held table. A value that the log lacks is None.
type Image = Vec<Option<Value>>;

impl Rewind {
    pub(crate) fn new(tables: Vec<Held>, cut: Option<Seen>, seen: Option<Seen>) -> Rewind {
        let indexes = tables.iter().enumerate().map(|(at, held)| (held.table.id.clone(), at)).collect_tree();
        let undo = |held: Held| {
            let is_keyless = held.table.key.is_empty();
            let changes = if is_keyless {
                Changes::Keyless(Keyless::new(seen.is_some()))
            } else {
                Changes::Keyed(Keyed::default())
            };
            Undo { held, changes, has_other_key: false }
        };
        Rewind { tables: tables.into_iter().map(undo).collect(), indexes, cut, seen, bytes: 0 }
    }

    /// Returns about the memory that the changes take.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(crate) fn add_change(&mut self, transaction: Transaction, change: &Change) {
        let Some(Undo { held, changes, has_other_key }) = self.undo(transaction, &change.table.id) else { return };
        // The log cannot tell a renamed column from a new one, and a wrong guess would lose rows.
        if !*has_other_key && !logs_key(held, &change.table) {
            *has_other_key = true;
            tracing::warn!(
                table = %held.table.id,
                "a column of the key was renamed or altered before the snapshot had copied its table, so rows that \
                 changed before that may be copied with their newer values, and inserted ones may come twice"
            );
        }
        self.bytes += match changes {
            Changes::Keyed(keyed) => keyed.add(held, change),
            Changes::Keyless(keyless) => keyless.add(held, change),
            Changes::Truncated => 0,
        };
    }

    pub(crate) fn add_truncate(&mut self, transaction: Transaction, table: &TableId) {
        if let Some(undo) = self.undo(transaction, table) {
            undo.changes = Changes::Truncated;
        }
    }

    pub(super) fn into_tables(self) -> VecDeque<Undo> {
        self.tables.into()
    }

    fn undo(&mut self, transaction: Transaction, table: &TableId) -> Option<&mut Undo> {
        let is_later = !self.cut.as_ref().is_some_and(|cut| cut.holds(transaction));
        let is_seen = self.seen.as_ref().is_none_or(|seen| seen.holds(transaction));
        self.indexes.get(table).filter(|_| is_later && is_seen).map(|at| &mut self.tables[*at])
    }
}

impl Undo {
    pub(super) fn held(&self) -> &Held {
        &self.held
    }

    pub(super) fn is_truncated(&self) -> bool {
        matches!(self.changes, Changes::Truncated)
    }

    /// Returns whether [`Undo::survey`] must get all rows first.
    pub(super) fn needs_survey(&self) -> bool {
        match &self.changes {
            Changes::Keyed(keyed) => keyed.has_moved_rows(),
            Changes::Keyless(keyless) => !keyless.is_empty(),
            Changes::Truncated => false,
        }
    }

    pub(super) fn survey(&mut self, rows: &[Row]) {
        match &mut self.changes {
            Changes::Keyed(keyed) => keyed.survey(&self.held, rows),
            Changes::Keyless(keyless) => keyless.count(&self.held, rows),
            Changes::Truncated => {}
        }
    }

    /// Prepares for a scan that begins behind a key.
    pub(super) fn start(&mut self, after: Option<&[String]>) {
        match &mut self.changes {
            Changes::Keyed(keyed) => keyed.start(&self.held, after),
            Changes::Keyless(keyless) => keyless.start(),
            Changes::Truncated => {}
        }
    }

    /// Returns the next rows of the scan as they were at the start.
    pub(super) fn apply(&mut self, rows: Vec<Row>) -> Vec<Row> {
        match &mut self.changes {
            Changes::Keyed(keyed) => keyed.apply(&self.held, rows),
            Changes::Keyless(keyless) => keyless.apply(&self.held, rows),
            Changes::Truncated => Vec::new(),
        }
    }

    /// Returns the rows of the start that the scan has not met. The log cannot tell which of them an override selects.
    pub(super) fn rest(&mut self) -> Vec<Row> {
        match &mut self.changes {
            Changes::Keyed(keyed) => keyed.rest(&self.held),
            Changes::Keyless(keyless) if self.held.select.is_none() => keyless.rest(),
            Changes::Keyless(_) | Changes::Truncated => Vec::new(),
        }
    }
}

/// Returns the index that a column of a held table has in the log. Columns may have been added or dropped in between.
fn logged_index(held: &Held, at: usize, logged: &Table) -> Option<usize> {
    let name = &held.table.columns[at].name;
    let is_in_place = logged.columns.get(at).is_some_and(|column| column.name == *name);
    if is_in_place { Some(at) } else { logged.columns.iter().position(|column| column.name == *name) }
}

/// Returns whether the log has each column of a held table's key, with the same schema.
fn logs_key(held: &Held, logged: &Table) -> bool {
    let is_logged = |at: &usize| {
        logged_index(held, *at, logged)
            .is_some_and(|from| logged.columns[from].schema == held.table.columns[*at].schema)
    };
    held.table.key.iter().all(is_logged)
}

/// Returns the digest of some columns of a scanned row.
fn scanned_digest(held: &Held, columns: &[usize], row: &Row) -> u128 {
    digest::of_values(columns.iter().map(|at| (&held.table.columns[*at], &row[*at])))
}

/// Returns the digest that [`scanned_digest`] has for the same row.
fn logged_digest(held: &Held, columns: &[usize], logged: &Table, row: &Row) -> u128 {
    let value = |at: usize| logged_index(held, at, logged).and_then(|at| row.get(at)).unwrap_or(&Value::Null);
    digest::of_values(columns.iter().map(|at| (&held.table.columns[*at], value(*at))))
}

/// Converts a row of the log. `lacking` are its columns that have a placeholder.
fn image(held: &Held, logged: &Table, row: &Row, lacking: &[usize]) -> Image {
    let value = |at: usize| {
        let from = logged_index(held, at, logged).filter(|from| !lacking.contains(from))?;
        let has_same_type = logged.columns[from].schema == held.table.columns[at].schema;
        row.get(from).filter(|_| has_same_type).cloned()
    };
    held.selected
        .iter()
        .enumerate()
        .map(|(at, is_selected)| if *is_selected { value(at) } else { Some(Value::Null) })
        .collect()
}

fn image_bytes(image: &Image) -> usize {
    image.iter().map(|value| size_of::<Value>() + value.as_ref().map_or(0, Value::size)).sum()
}

/// Returns the row of an image that lacks nothing.
fn whole(image: Image) -> Option<Row> {
    image.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::changes::database::Operation;
    use crate::changes::semantic;
    use crate::changes::table::Column;
    use ottla_connector::data::Type;
    use std::sync::Arc;

    /// The first column is the key. Each has a name and the name of its schema.
    fn table(columns: [[&str; 2]; 2]) -> Arc<Table> {
        let columns = columns.map(|[name, kind]| {
            let schema = Some(semantic(Type::String, kind));
            Column { name: name.into(), schema, type_name: String::new(), length: None, scale: None, comment: None }
        });
        Arc::new(Table { id: TableId::new("a", "t"), columns: columns.into(), key: vec![0], message_key: Vec::new() })
    }

    fn is_noticed(logged: [[&str; 2]; 2]) -> bool {
        let held = Held {
            table: table([["id", "Uuid"], ["note", "Xml"]]),
            selected: vec![true; 2],
            has_rows: true,
            select: None,
            logs_old_rows: true,
        };
        let after = Some(vec![Value::String("1".into()), Value::Null]);
        let change =
            Change { table: table(logged), operation: Operation::Create, before: None, after, unavailable: Vec::new() };
        let mut rewind = Rewind::new(vec![held], None, None);
        rewind.add_change(Transaction::default(), &change);
        rewind.tables[0].has_other_key
    }

    /// Rows are `key:note`, and `?` is a value that the log lacks. A change is `old key>new row`.
    fn rewound(changes: &str, view: &str, after: Option<&[String]>) -> String {
        let table = table([["id", "Uuid"], ["note", "Xml"]]);
        let row = |text: &str| text.split(':').map(|part| Value::String(part.into())).collect::<Row>();
        let held =
            Held { table: table.clone(), selected: vec![true; 2], has_rows: true, select: None, logs_old_rows: false };
        let mut rewind = Rewind::new(vec![held], None, None);
        for (old, new) in changes.split(' ').map(|change| change.split_once('>').unwrap()) {
            let before = (!old.is_empty()).then(|| row(old));
            let operation = if old.is_empty() { Operation::Create } else { Operation::Update };
            let unavailable = Vec::from_iter(new.ends_with('?').then_some(1));
            rewind.add_change(
                Transaction::default(),
                &Change { table: table.clone(), operation, before, after: Some(row(new)), unavailable },
            );
        }
        let undo = &mut rewind.tables[0];
        let mut view: Vec<Row> = view.split(' ').map(row).collect();
        undo.survey(&view);
        undo.start(after);
        view.retain(|row| row[0].as_str() > after.map(|key| key[0].as_str()));
        let rows = [undo.apply(view), undo.rest()].concat();
        rows.iter().flatten().filter_map(Value::as_str).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn row_that_has_left_its_key_is_copied_with_its_large_value() {
        assert_eq!(rewound("a>b:?", "b:large", None), "a large");
        assert_eq!(rewound("a>a:? a>b:? b>c:? >a:new a>a:newer", "a:newer c:large", None), "a large");
        assert_eq!(rewound("a>t:? b>a:? t>b:?", "a:second b:first", None), "a first b second");
        assert_eq!(rewound("z>a:?", "a:large m:written", Some(&["m".into()])), "z large");
        assert_eq!(rewound(">a:large a>b:?", "b:large", None), "");
    }

    #[test]
    fn renamed_or_altered_column_is_noticed_only_in_the_key() {
        assert!(is_noticed([["number", "Uuid"], ["note", "Xml"]]));
        assert!(is_noticed([["id", "Xml"], ["note", "Xml"]]));
        assert!(!is_noticed([["id", "Uuid"], ["text", "Uuid"]]));
    }
}
