//! A change of a table with its values as literals, and the order in which the changes of a batch are applied.

use super::children::{ChildTable, ReferentialAction};
use super::event::{Event, Gaps, Operation};
use super::literal::{Conversion, Literals};
use super::settings::{KeyMode, Mode};
use super::table::{Column, Shape};
use super::ties::Tie;
use super::unavailable::{departure, is_key_change};
use crate::connection::Dialect;
use ottla_connector::data::BadRecord;
use ottla_connector::refusals::Effect;
use ottla_connector::{Record, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::sync::Arc;

const NOT_INSERTED: &str = "the record lacks this unchanged large value, and an insert would write null for it. \
    Set insert.mode=upsert, or make the source log whole rows with REPLICA IDENTITY FULL or binlog_row_image=FULL";

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Action {
    Truncate,
    Delete,
    Write,
    /// A write that lacks unchanged large values, so it leaves their columns as they are.
    Patch,
    /// A patch of a row that has got another key.
    Move,
    /// A write of a row that has got another key. It is an update, so that no delete of the old key cascades.
    Rekey,
}

#[derive(Clone)]
pub(super) struct Change {
    pub(super) offset: i64,
    /// The id of the source's transaction, if it is known.
    pub(super) transaction: Option<i64>,
    /// Whether the source logs the changes that its cascades make.
    pub(super) has_complete_log: bool,
    /// Whether it is the delete or the create of a row that gets another key.
    pub(super) is_key_change: bool,
    /// Whether the row leaves a parent whose delete may have overtaken it, and taken its children. The row must exist.
    pub(super) leaves_parent: bool,
    /// Whether the record's key has a null, which equals itself in Kafka but not in SQL.
    pub(super) has_null_key: bool,
    pub(super) action: Action,
    pub(super) shape: Arc<Shape>,
    /// The literals, separated by commas. An unavailable value is empty, and a delete has only the key.
    pub(super) literals: String,
    /// Where each literal ends.
    ends: Vec<usize>,
    /// The delete of the old key that a move or a rekey stands in for.
    pub(super) old: Option<Box<Change>>,
    /// The write of the new key that a rekey stands in for.
    pub(super) new: Option<Box<Change>>,
}

impl Change {
    pub(super) fn new(
        literals: Literals<'_>,
        offset: i64,
        event: &Event<'_>,
        shape: Arc<Shape>,
    ) -> Result<Change, BadRecord> {
        let options = literals.options;
        let (mut action, columns) = match event.operation {
            Operation::Write => (Action::Write, &shape.columns[..]),
            Operation::Delete => (Action::Delete, shape.key()),
            Operation::Truncate => (Action::Truncate, &[][..]),
        };
        let (mut sql, mut ends) = (String::with_capacity(16 * columns.len()), Vec::with_capacity(columns.len()));
        let lacking = without_value(options.mode, event.gaps);
        let mut has_null_key = false;
        for column in columns {
            let field = &column.field;
            sql.push_str(if ends.is_empty() { "" } else { "," });
            let is_marked = !field.is_key && event.is_marked(field);
            let value = match event.value(field) {
                Value::Null if options.uses_defaults.unwrap_or(!field.schema.is_optional) => &field.schema.default,
                value => value,
            };
            has_null_key |= field.is_key && *value == Value::Null && options.key == KeyMode::RecordKey;
            let bad = |why: &dyn Display| BadRecord(format!("field {}: {why}", field.name));
            match lacking.filter(|_| is_marked || (!field.is_key && options.placeholder.is(value))) {
                Some(Action::Write) => sql.push_str("DEFAULT"),
                Some(partial) => action = partial,
                None if is_marked => return Err(bad(&NOT_INSERTED)),
                None => {
                    let to = Conversion { schema: &field.schema, meaning: field.meaning, target: column.target };
                    literals.push(&mut sql, to, value).map_err(|why| bad(&why))?;
                }
            }
            ends.push(sql.len());
        }
        let is_changed = |name: &str| {
            let quoted = literals.dialect.quote(name);
            columns.iter().any(|column| column.name == quoted && event.changes(&column.field.name))
        };
        let leaves_parent =
            options.mode == Mode::Upsert && !event.has_complete_log && shape.family.relaying_columns().any(is_changed);
        Ok(Change {
            leaves_parent,
            offset,
            transaction: event.transaction,
            has_complete_log: event.has_complete_log,
            is_key_change: is_key_change(event.record),
            has_null_key,
            action,
            shape,
            literals: sql,
            ends,
            old: None,
            new: None,
        })
    }

    /// Returns the literals of the key.
    pub(super) fn key(&self) -> &str {
        self.shape.keys.checked_sub(1).and_then(|last| self.ends.get(last)).map_or("", |end| &self.literals[..*end])
    }

    /// Returns the table and the key.
    pub(super) fn row(&self) -> (&str, &str) {
        (&self.shape.table, self.key())
    }

    pub(super) fn effect(&self) -> Effect {
        if matches!(self.action, Action::Delete | Action::Truncate) { Effect::Delete } else { Effect::Write }
    }

    /// Returns the change, and the delete of the old key that it stands in for.
    pub(super) fn with_old(&self) -> impl Iterator<Item = &Change> {
        [self].into_iter().chain(self.old.as_deref())
    }

    /// Returns whether this delete must wait while rows of the child refer to its row.
    /// The delete of a changed key never takes children with it, because the source still has them.
    pub(super) fn spares(&self, child: &ChildTable) -> bool {
        (self.has_complete_log && child.is_fed() && child.on_delete.changes_rows())
            || (self.is_key_change && child.on_delete == ReferentialAction::Cascade)
    }

    /// Returns whether this is a delete that can take a row with it, which an earlier write has moved away.
    pub(super) fn deletes_blindly(&self) -> bool {
        let ties = &self.shape.ties;
        self.action == Action::Delete
            && (ties.has(Tie::DeleteTrigger) || (!self.has_complete_log && ties.needs_key_update()))
    }

    /// Returns whether an earlier change of the same row is needless after this change.
    fn replaces(&self, earlier: &Change) -> bool {
        let sets = |wanted: &Column| self.cells().any(|(it, literal)| it.name == wanted.name && literal.is_some());
        match (earlier.action, self.action) {
            // The source's cascade may be missing from its log.
            (Action::Delete, Action::Delete | Action::Write) => {
                earlier.has_complete_log || !earlier.shape.ties.needs_key_update()
            }
            (Action::Write | Action::Patch, Action::Delete) => true,
            (Action::Write, Action::Write) | (Action::Patch, Action::Write | Action::Patch) => {
                earlier.cells().all(|(column, literal)| literal.is_none() || sets(column))
            }
            (Action::Truncate | Action::Move | Action::Rekey, _)
            | (_, Action::Truncate | Action::Move | Action::Rekey)
            | (Action::Delete | Action::Write, Action::Patch) => false,
        }
    }

    /// Returns the literals of the columns from an index on.
    pub(super) fn literals_from(&self, column: usize) -> &str {
        let start = column.checked_sub(1).map_or(0, |before| self.ends[before] + 1);
        self.literals.get(start..).unwrap_or_default()
    }

    /// Returns each column, with its literal if the value is available.
    pub(super) fn cells(&self) -> impl Iterator<Item = (&Column, Option<&str>)> {
        let starts = [0].into_iter().chain(self.ends.iter().map(|end| end + 1));
        let literals = starts.zip(&self.ends).map(|(start, end)| (start < *end).then(|| &self.literals[start..*end]));
        self.shape.columns.iter().zip(literals)
    }

    /// Returns the most rows of a statement that begins with this change.
    fn rows_max(&self, Literals { dialect, options }: Literals<'_>) -> usize {
        let Shape { ties, has_deferrable_key, .. } = &*self.shape;
        // Only an INSERT applies its rows in the given order.
        let is_insert = self.action == Action::Write
            && (options.mode == Mode::Insert || (options.mode == Mode::Upsert && !has_deferrable_key));
        match self.action {
            _ if self.has_null_key || self.leaves_parent => 1,
            // The row of a move is counted before a later move takes it away.
            Action::Move | Action::Rekey => 1,
            // Patches are separate statements in any case.
            Action::Patch | Action::Truncate => options.rows_max,
            Action::Write | Action::Delete if ties.has(Tie::AfterStatement) && options.mode != Mode::Insert => 1,
            Action::Write | Action::Delete
                if ties.has_any(&[Tie::Trigger, Tie::PossibleCycle, Tie::Unknown]) && !is_insert =>
            {
                1
            }
            Action::Write | Action::Delete => match (ties.has(Tie::SelfReference), dialect) {
                // PostgreSQL checks foreign keys at the end of a statement, so its rows may refer to each other.
                (true, Dialect::Postgres) => usize::MAX,
                (true, Dialect::MySql) if !is_insert => 1,
                _ => options.rows_max,
            },
        }
    }

    fn has_table_and_key_of(&self, other: &Change) -> bool {
        fn key(shape: &Shape) -> impl Iterator<Item = &str> {
            shape.key().iter().map(|column| column.name.as_str())
        }
        Arc::ptr_eq(&self.shape, &other.shape)
            || (self.shape.table == other.shape.table && key(&self.shape).eq(key(&other.shape)))
    }
}

/// Returns the offsets of the changes that a later change replaces.
pub(super) fn replaced_offsets(changes: &[Change]) -> BTreeSet<i64> {
    let mut replaced = BTreeSet::new();
    let mut later = BTreeMap::<_, &Change>::new();
    let mut truncated = BTreeSet::new();
    for change in changes.iter().rev().flat_map(|it| {
        [it.new.as_deref().unwrap_or(it)].into_iter().chain(it.old.as_deref().filter(|_| it.new.is_some()))
    }) {
        // A move needs the values of its old row.
        if let Some(old) = &change.old {
            later.remove(&old.row());
        }
        let is_replaced = later.get(&change.row()).is_some_and(|later| later.replaces(change));
        if is_replaced || truncated.contains(change.row().0) {
            replaced.insert(change.offset);
        }
        if change.deletes_blindly() {
            later.clear();
            truncated.clear();
        }
        if change.action == Action::Truncate {
            truncated.insert(change.row().0);
        } else if change.leaves_parent {
            later.remove(&change.row());
        } else if !is_replaced || change.deletes_blindly() {
            later.insert(change.row(), change);
        }
    }
    replaced
}

/// Joins the delete and the create of each changed key.
pub(super) fn join_key_changes(records: &[(i64, Record)], changes: Vec<Change>) -> Vec<Change> {
    let mut joined = Vec::with_capacity(changes.len());
    for change in changes {
        if change.action == Action::Move || (change.is_key_change && change.action == Action::Write) {
            let at = records.partition_point(|(offset, _)| *offset < change.offset);
            push_arrival(&mut joined, change, departure(&records[..at], &records[at].1));
        } else {
            joined.push(change);
        }
    }
    joined
}

/// Adds the create of a changed key. It takes the place of the old key's delete, which begins at the offset `departure`.
pub(super) fn push_arrival(changes: &mut Vec<Change>, mut arrival: Change, departure: Option<i64>) {
    let start = changes.partition_point(|earlier| earlier.offset < departure.unwrap_or(arrival.offset));
    let is_delete = |old: &Change| old.action == Action::Delete && old.has_table_and_key_of(&arrival);
    if arrival.action == Action::Move {
        arrival.old = changes.drain(start..).next().map(Box::new);
    } else if arrival.action == Action::Write
        && arrival.shape.ties.needs_key_update()
        && changes.get(start).is_some_and(is_delete)
    {
        let old = changes.drain(start..).next().map(Box::new);
        arrival = Change { action: Action::Rekey, old, new: Some(Box::new(arrival.clone())), ..arrival };
    }
    changes.push(arrival);
}

/// Returns the action of a write that lacks a value. The value's literal stays empty, unless it is `DEFAULT`.
fn without_value(mode: Mode, gaps: Gaps) -> Option<Action> {
    match (mode, gaps) {
        (_, Gaps::None) | (Mode::Insert, Gaps::Unchanged | Gaps::Moved) => None,
        (Mode::Insert | Mode::Upsert, Gaps::Defaults) => Some(Action::Write),
        (Mode::Upsert, Gaps::Moved) => Some(Action::Move),
        (Mode::Upsert, Gaps::Unchanged) | (Mode::Update, _) => Some(Action::Patch),
    }
}

/// The changes of a batch in groups that can each be one statement.
/// Applying the groups in order has the result of applying the changes one by one.
pub(super) struct ChangeGroups<'a> {
    pub(super) groups: Vec<Vec<&'a Change>>,
    /// The tables whose statements are right only while they get no ties: their changes are reordered, or have deletes.
    pub(super) untied: Vec<&'a Shape>,
}

impl<'a> ChangeGroups<'a> {
    pub(super) fn new(literals: Literals<'_>, mut changes: &'a [Change]) -> ChangeGroups<'a> {
        let options = literals.options;
        let (mut ordered, mut untied) = (Vec::with_capacity(changes.len()), Vec::new());
        while !changes.is_empty() {
            let (run, rest) = changes.split_at(run_length(changes));
            let start = ordered.len();
            if options.reduces && options.mode != Mode::Insert && !run[0].shape.ties.keeps_order() {
                reduce(run, &mut ordered)
            } else {
                ordered.extend(run)
            }
            let is_reordered =
                !ordered[start..].iter().map(|change| change.offset).eq(run.iter().map(|change| change.offset));
            // A delete may be one half of a changed key, or spare the children that the table has got.
            let needs_ties = |change: &Change| change.has_complete_log || !change.shape.ties.needs_key_update();
            let deletes = run.iter().any(|change| change.effect() == Effect::Delete && needs_ties(change));
            if is_reordered || deletes {
                untied.push(&*run[0].shape);
            }
            changes = rest;
        }
        ChangeGroups { groups: groups(literals, ordered), untied }
    }
}

fn groups<'a>(literals: Literals<'_>, ordered: Vec<&'a Change>) -> Vec<Vec<&'a Change>> {
    let (mut groups, mut keys) = (Vec::<Vec<&Change>>::new(), BTreeSet::new());
    for change in ordered {
        let joins = |first: &Change| {
            first.action == change.action && first.rows_max(literals) > 1 && Arc::ptr_eq(&first.shape, &change.shape)
        };
        // One statement may change a row only once.
        let needs_key = literals.options.mode != Mode::Insert && change.action == Action::Write;
        match groups.last_mut() {
            Some(group)
                if joins(group[0])
                    && group.len() < change.rows_max(literals)
                    && (!needs_key || keys.insert(change.key())) =>
            {
                group.push(change);
            }
            _ => {
                keys = BTreeSet::from([change.key()]);
                groups.push(vec![change]);
            }
        }
    }
    groups
}

/// Returns how many changes at the start have one table, one key, and the same columns in all writes.
fn run_length(changes: &[Change]) -> usize {
    let mut written: Option<&Arc<Shape>> = None;
    let mut continues = |change| {
        let change: &Change = change;
        !matches!(change.action, Action::Truncate | Action::Move | Action::Rekey)
            && !change.leaves_parent
            && change.has_table_and_key_of(&changes[0])
            && (change.action == Action::Delete || Arc::ptr_eq(written.get_or_insert(&change.shape), &change.shape))
    };
    changes.iter().take_while(|change| continues(*change)).count().max(1)
}

/// Keeps of each key its last delete, the last write behind that, and the patches behind that. A delete before a write
/// stays, because it resets the columns that records lack. All writers lock keys in one order, which avoids deadlocks.
fn reduce<'a>(run: &'a [Change], ordered: &mut Vec<&'a Change>) {
    let mut sorted: Vec<&Change> = run.iter().collect();
    // Shorter keys come first, so that integers are in the order of their index.
    sorted.sort_by_key(|change| (change.key().len(), change.key()));
    let start = ordered.len();
    for history in sorted.chunk_by(|one, other| one.key() == other.key()) {
        let delete = history.iter().rposition(|change| change.action == Action::Delete);
        let alive = &history[delete.map_or(0, |at| at + 1)..];
        let write = alive.iter().rposition(|change| change.action == Action::Write);
        ordered.extend(delete.map(|at| history[at]));
        ordered.extend(&alive[write.unwrap_or(0)..]);
    }
    ordered[start..].sort_by_key(|change| change.action);
}
