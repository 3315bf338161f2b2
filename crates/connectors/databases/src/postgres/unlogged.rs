//! The columns that the log omits, and the changes that have no key for that reason.

use super::server::{Server, VERSION_12, literal};
use super::wire::pgoutput::Relation;
use crate::changes::{Operation, Table};

/// From this version, a publication can have stored generated columns.
const VERSION_18: u32 = 180_000;

/// Returns the condition on `pg_attribute` for a generated column that snapshots have and changes lack.
pub(super) fn generated_condition(server: &Server) -> String {
    let is_copy_only =
        server.common.given.get("snapshot.mode").is_some_and(|mode| mode.eq_ignore_ascii_case("initial_only"));
    if server.version < VERSION_12 || is_copy_only {
        return "false".to_owned();
    }
    if server.version < VERSION_18 {
        return "attgenerated <> ''".to_owned();
    }
    format!(
        "attgenerated <> '' AND NOT EXISTS (SELECT 1 FROM pg_publication p \
           LEFT JOIN pg_publication_rel ON prpubid = p.oid AND prrelid = attrelid \
           WHERE pubname = {} AND attgenerated = 's' AND coalesce(attnum = ANY(prattrs), pubgencols = 's'))",
        literal(&server.settings.publication)
    )
}

/// A column of the records' key that some changes lack. Their records would have the key of another row.
pub(super) enum KeyGap {
    /// No change has it.
    Generated(String),
    /// The identity is an index without it. Deletes lack it, and updates do not show that it has changed.
    BesideIndex(String),
    /// `message.key.columns` names it, and deletes have only the primary key.
    BesidePrimaryKey(String),
}

impl KeyGap {
    /// `key` are the columns of the records' key.
    pub(super) fn of_identity(relation: &Relation<'_>, key: &[usize]) -> Option<KeyGap> {
        let lacking = key.iter().filter_map(|at| relation.columns.get(*at)).find(|column| !column.is_in_identity)?;
        match relation.identity {
            b'i' => Some(KeyGap::BesideIndex(lacking.name.to_owned())),
            b'd' => Some(KeyGap::BesidePrimaryKey(lacking.name.to_owned())),
            _ => None,
        }
    }

    /// Returns why a change has no record, or None if its key is known. `skipped` is `skipped.operations`.
    pub(super) fn refusal(&self, table: &Table, operation: Operation, skipped: &str) -> Option<String> {
        let (letter, noun) = match operation {
            Operation::Create => ("c", "an insert"),
            Operation::Update => ("u", "an update"),
            Operation::Delete => ("d", "a delete"),
        };
        let table = &table.id;
        let (column, remedy) = match (self, operation) {
            _ if skipped.split(',').any(|given| given.trim() == letter) => return None,
            (KeyGap::BesideIndex(_), Operation::Create) => return None,
            (KeyGap::BesidePrimaryKey(_), Operation::Create | Operation::Update) => return None,
            (KeyGap::Generated(column), _) => {
                (column, "Give the publication publish_generated_columns (PostgreSQL 18)".to_owned())
            }
            (KeyGap::BesideIndex(column) | KeyGap::BesidePrimaryKey(column), _) => {
                (column, format!("Run ALTER TABLE {table} REPLICA IDENTITY FULL"))
            }
        };
        Some(format!(
            "the log of {noun} of {table} lacks the key column {column}, so the record could name another row. \
             {remedy}, and copy the tables again with a new slot. To go on without a copy, set message.key.columns \
             to columns of the replica identity, or add {letter} to skipped.operations"
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::changes::TableId;

    #[test]
    fn changes_that_lack_their_key_are_refused_unless_they_are_skipped() {
        let table = Table { id: TableId::new("s", "t"), columns: Vec::new(), key: Vec::new(), message_key: Vec::new() };
        let refused = |gap: KeyGap, skipped| {
            [Operation::Create, Operation::Update, Operation::Delete]
                .map(|it| gap.refusal(&table, it, skipped).is_some())
        };
        assert_eq!(refused(KeyGap::BesideIndex("id".into()), "t"), [false, true, true]);
        assert_eq!(refused(KeyGap::BesideIndex("id".into()), "t, d"), [false, true, false]);
        assert_eq!(refused(KeyGap::BesidePrimaryKey("id".into()), ""), [false, false, true]);
        assert_eq!(refused(KeyGap::Generated("id".into()), ""), [true, true, true]);
    }
}
