//! Tables as a database describes them, before any column is excluded, masked or renamed.

use ottla_connector::Schema;
use serde::{Deserialize, Serialize};
use std::fmt;

/// The name of a table. It displays as `namespace.name`, which is what include lists match.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(crate) struct TableId {
    /// The schema in PostgreSQL, the database in MySQL.
    pub(crate) namespace: String,
    pub(crate) name: String,
}

#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Table {
    pub(crate) id: TableId,
    pub(crate) columns: Vec<Column>,
    /// The indexes of the columns of the primary key, in its order. They are unique and never null. It may be empty.
    pub(crate) key: Vec<usize>,
    /// The columns that are the key of records if `key` is empty, such as those of a unique index that allows null.
    pub(crate) message_key: Vec<usize>,
}

#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Column {
    pub(crate) name: String,
    /// The schema of its field with optionality and default. None omits a column of an unknown type from records.
    pub(crate) schema: Option<Schema>,
    /// The type as `__debezium.source.column.type` shows it, such as `VARCHAR`.
    pub(crate) type_name: String,
    pub(crate) length: Option<u32>,
    pub(crate) scale: Option<i32>,
    pub(crate) comment: Option<String>,
}

impl TableId {
    pub(crate) fn new(namespace: impl Into<String>, name: impl Into<String>) -> TableId {
        TableId { namespace: namespace.into(), name: name.into() }
    }
}

impl fmt::Display for TableId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.namespace, self.name)
    }
}
