//! The query for the rows of a table, and their values.

use crate::changes::{Query, Row, TableId};
use crate::postgres::catalogue::{Layout, Shape};
use crate::postgres::server::{Server, literal, qualified, quote};
use crate::postgres::wire::{Connection, Fields, Reply, texts};
use ottla_connector::{Done, Fault, Value};

/// A table that can be read whole.
pub(super) struct Described {
    pub(super) shape: Shape,
    pub(super) oid: u32,
    /// `FROM` and this text name the table's own rows.
    pub(super) source: String,
    /// `LOCK TABLE` needs the privilege SELECT on the whole table.
    pub(super) may_lock: bool,
    /// The names and types of the columns, to notice an `ALTER TABLE`.
    pub(super) definition: String,
    /// Whether the log has whole old rows. Each partition decides that for itself.
    pub(super) logs_old_rows: bool,
    /// For each column of the key, the cast that its literal needs.
    casts: Vec<String>,
}

/// Collects the results of the statements of a chunk.
pub(super) struct Collector<'a> {
    server: &'a Server,
    shape: &'a mut Shape,
    /// The results that have begun. The rows of the table are the first.
    results: usize,
    /// For each column of the first result, its index in the table.
    places: Vec<Option<usize>>,
    pub(super) rows: Vec<Row>,
    last_row: Vec<u8>,
    pub(super) facts: Option<[String; 5]>,
}

impl Described {
    /// Returns None if the table does not exist.
    pub(super) async fn read(connection: &mut Connection, server: &Server, table: &TableId) -> Done<Option<Described>> {
        let query = format!(
            "SELECT c.oid, relkind, relreplident, has_table_privilege(c.oid, 'SELECT'), row_security_active(c.oid), {} \
             FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE nspname = {} AND relname = {}",
            definition("c.oid"),
            literal(&table.namespace),
            literal(&table.name)
        );
        let Some([oid, kind, identity, may_lock, is_filtered, definition]) = connection.rows(&query).await?.pop()
        else {
            return Ok(None);
        };
        if is_filtered == "t" && server.common.select(table).is_none() {
            return Err(Fault::Stuck(format!(
                "row-level security may hide rows of {table} from its snapshot. Run ALTER ROLE {} BYPASSRLS, \
                 or choose the rows with snapshot.select.statement.overrides",
                quote(&server.endpoint.user)
            )));
        }
        let layout = Layout::read(connection, server, oid.parse()?, table.clone()).await?;
        let shape = layout.shape(connection, server).await?;
        Ok(Some(Described {
            casts: shape.table.key.iter().map(|at| layout.cast(*at)).collect(),
            // Tables that inherit from this one have topics of their own, and may repeat its keys.
            source: format!("{}{}", if kind == "p" { "" } else { "ONLY " }, qualified(table)),
            logs_old_rows: kind == "r" && identity == "f",
            may_lock: may_lock == "t",
            oid: layout.oid,
            shape,
            definition,
        }))
    }
}

impl<'a> Collector<'a> {
    pub(super) fn new(server: &'a Server, shape: &'a mut Shape) -> Collector<'a> {
        Collector { server, shape, results: 0, places: Vec::new(), rows: Vec::new(), last_row: Vec::new(), facts: None }
    }

    pub(super) fn take(&mut self, reply: Reply<'_>) -> Done {
        match (reply, self.results) {
            (Reply::Columns(names), 0) => {
                let columns = &self.shape.table.columns;
                self.places = names.iter().map(|name| columns.iter().position(|column| column.name == *name)).collect();
                self.results = 1;
            }
            (Reply::Columns(_), _) => self.results += 1,
            (Reply::Row(fields), 1) => self.push(fields)?,
            (Reply::Row(fields), _) => self.facts = Some(texts(fields)?),
        }
        Ok(())
    }

    fn push(&mut self, mut fields: Fields<'_>) -> Done {
        self.last_row.clear();
        self.last_row.extend_from_slice(fields.0);
        let mut row = vec![Value::Null; self.shape.forms.len()];
        for place in &self.places {
            if let (Some(text), Some(at)) = (fields.value()?, *place) {
                row[at] = self.shape.value(at, text, self.server)?;
            }
        }
        self.rows.push(row);
        Ok(())
    }

    /// Returns the key of the last row as PostgreSQL has written it.
    pub(super) fn last_key(&self) -> Done<Vec<String>> {
        let (key, mut fields) = (&self.shape.table.key, Fields(&self.last_row));
        if self.rows.is_empty() {
            return Ok(Vec::new());
        }
        let mut last = vec![String::new(); key.len()];
        for place in &self.places {
            if let (Some(text), Some(at)) = (fields.value()?, key.iter().position(|at| Some(*at) == *place)) {
                last[at] = text.to_owned();
            }
        }
        Ok(last)
    }
}

/// Returns the query for the rows behind the last key. A line break ends any comment in the user's SQL.
pub(super) fn select(described: &Described, query: &Query<'_>) -> String {
    let (table, forms) = (query.table, &described.shape.forms);
    let needed = table.columns.iter().zip(forms).filter(|(_, form)| form.is_some());
    let columns: Vec<String> = needed.map(|(column, _)| quote(&column.name)).collect();
    let mut select = match query.select {
        Some(select) => format!("SELECT * FROM ({select}\n) AS {}", quote(&table.id.name)),
        None => format!("SELECT {} FROM {}", columns.join(", "), described.source),
    };
    select += &format!(" WHERE ({}\n)", query.condition.unwrap_or("true"));
    if !table.key.is_empty() && !query.keeps_order {
        let key = table.key.iter().map(|at| quote(&table.columns[*at].name)).collect::<Vec<_>>().join(", ");
        if let Some(after) = query.after {
            let after: Vec<String> =
                after.iter().zip(&described.casts).map(|(text, cast)| literal(text) + cast).collect();
            select += &format!(" AND ({key}) > ({})", after.join(", "));
        }
        select += &format!(" ORDER BY {key}");
    }
    select
}

/// Returns an expression whose text changes with the columns of a table.
pub(super) fn definition(oid: &str) -> String {
    format!(
        "(SELECT array_agg((attname, atttypid, atttypmod) ORDER BY attnum) FROM pg_attribute \
          WHERE attrelid = {oid} AND attnum > 0)"
    )
}

/// Returns the remedy for a table that the user may not read.
pub(super) fn grant(server: &Server, table: &TableId) -> String {
    let user = quote(&server.endpoint.user);
    format!(
        "Run GRANT SELECT ON {} TO {user}; GRANT USAGE ON SCHEMA {} TO {user}",
        qualified(table),
        quote(&table.namespace)
    )
}
