//! Describes tables by PostgreSQL's catalogue, and converts their rows.

use super::server::{Server, VERSION_12};
use super::types::{self, Form, Styles, TypeKind, TypeRow, Types};
use super::unlogged;
use super::wire::Connection;
use super::wire::pgoutput::Relation;
use crate::changes::{Column, OnFailure, Table, TableId};
use crate::marks::SNAPSHOT_ONLY;
use ottla_connector::{Done, Fault, Schema, Value};
use std::sync::Arc;

/// A table with the conversion for each of its columns.
pub(super) struct Shape {
    pub(super) table: Arc<Table>,
    /// None if no record needs the column.
    pub(super) forms: Vec<Option<Form>>,
    /// What a row of the log shows in place of NULL.
    pub(super) nulls: Vec<Value>,
    /// The columns for which a bad value has been logged.
    reported: Vec<bool>,
}

/// A table before its types are looked up.
#[derive(Clone)]
pub(super) struct Layout {
    pub(super) oid: u32,
    pub(super) id: TableId,
    attributes: Vec<Attribute>,
    /// The columns of the primary key, or else of the first unique index.
    key: Vec<String>,
    /// Whether two rows can have one key until the end of their transaction.
    pub(super) is_key_deferrable: bool,
}

#[derive(Clone, Default)]
struct Attribute {
    name: String,
    type_oid: u32,
    modifier: i32,
    is_required: bool,
    /// Whether it is a generated column that the publication omits.
    is_unlogged: bool,
    /// An expression in SQL, or empty.
    default: String,
    comment: String,
    /// The name of its type if that is composite, or else empty.
    composite: String,
}

/// Returns the captured tables with their OIDs. Partitioned tables and their partitions are all listed.
pub(super) async fn captured(connection: &mut Connection, server: &Server) -> Done<Vec<(TableId, u32)>> {
    let query = "SELECT nspname, relname, c.oid FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace \
        WHERE relkind IN ('r', 'p') ORDER BY 1, 2";
    let mut tables = Vec::new();
    for [schema, name, oid] in connection.rows(query).await? {
        tables.push((TableId::new(schema, name), oid.parse()?));
    }
    tables.retain(|(table, _)| server.captures(table));
    Ok(tables)
}

/// Returns whether a transaction that may have altered a table is still invisible. Its locks outlive that state.
pub(super) async fn is_being_altered(connection: &mut Connection, oid: u32, xid: u32) -> Done<bool> {
    let query = format!(
        "SELECT 1 FROM pg_locks GROUP BY virtualtransaction \
         HAVING bool_or(transactionid = '{xid}' AND mode = 'ExclusiveLock') \
           AND bool_or(relation = {oid} AND mode NOT IN ('AccessShareLock', 'RowShareLock', 'RowExclusiveLock'))"
    );
    Ok(!connection.rows::<1>(&query).await?.is_empty())
}

impl Layout {
    /// Returns a table as it is now. It has no columns if it has been dropped.
    pub(super) async fn read(connection: &mut Connection, server: &Server, oid: u32, id: TableId) -> Done<Layout> {
        let is_unlogged = unlogged::generated_condition(server);
        let is_plain = if server.version >= VERSION_12 { "attgenerated = ''" } else { "true" };
        // With the table's OID, `pg_get_expr` would wait for its lock. A default names no column, and so needs no table.
        let query = format!(
            "SELECT attname, atttypid, atttypmod, attnotnull OR typnotnull, pg_get_expr(adbin, 0), \
               col_description(attrelid, attnum), CASE WHEN typcategory = 'C' THEN format_type(atttypid, NULL) END, \
               {is_unlogged} \
             FROM pg_attribute JOIN pg_type t ON t.oid = atttypid \
               LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum AND {is_plain} \
             WHERE attrelid = {oid} AND attnum > 0 AND NOT attisdropped ORDER BY attnum"
        );
        let mut attributes = Vec::new();
        for [name, type_oid, modifier, required, default, comment, composite, unlogged] in
            connection.rows(&query).await?
        {
            let (type_oid, modifier) = (type_oid.parse()?, modifier.parse()?);
            attributes.push(Attribute {
                name,
                type_oid,
                modifier,
                is_required: required == "t",
                is_unlogged: unlogged == "t",
                default,
                comment,
                composite,
            });
        }
        let (key, is_key_deferrable) = key(connection, oid).await?;
        Ok(Layout { oid, id, attributes, key, is_key_deferrable })
    }

    /// Returns the cast for a literal of a column. The server infers all types but composite ones.
    pub(super) fn cast(&self, at: usize) -> String {
        let composite = &self.attributes[at].composite;
        if composite.is_empty() { String::new() } else { format!("::{composite}") }
    }

    /// Returns the table as the log describes it, which may be older. The log lacks NOT NULL, defaults and comments.
    pub(super) fn as_logged(&self, relation: &Relation<'_>) -> Layout {
        let attributes = relation.columns.iter().map(|column| {
            let known = self.attributes.iter().find(|attribute| attribute.name == column.name).cloned();
            let (name, type_oid, modifier) = (column.name.to_owned(), column.type_oid, column.modifier);
            let known = known.unwrap_or_default();
            let is_required = known.is_required || (column.is_in_identity && relation.identity != b'f');
            Attribute { name, type_oid, modifier, is_required, is_unlogged: false, ..known }
        });
        let identity = relation.columns.iter().filter(|column| column.is_in_identity && relation.identity != b'f');
        let identity: Vec<String> = identity.map(|column| column.name.to_owned()).collect();
        let is_logged = |name: &String| relation.columns.iter().any(|column| column.name == name);
        let is_identity = identity.len() == self.key.len() && identity.iter().all(|name| self.key.contains(name));
        let had_other_primary_key = relation.identity == b'd' && !identity.is_empty() && !is_identity;
        let is_current = !self.key.is_empty() && self.key.iter().all(is_logged) && !had_other_primary_key;
        let key = if is_current { self.key.clone() } else { identity };
        let is_key_deferrable = is_current && self.is_key_deferrable;
        Layout { oid: self.oid, id: self.id.clone(), attributes: attributes.collect(), key, is_key_deferrable }
    }

    /// Returns a generated column of the key that the log lacks.
    pub(super) fn unlogged_key(&self, relation: &Relation<'_>) -> Option<String> {
        let generated =
            self.attributes.iter().filter(|attribute| attribute.is_unlogged).map(|attribute| &attribute.name);
        generated
            .filter(|name| self.key.contains(name))
            .find(|name| relation.columns.iter().all(|column| column.name != *name))
            .cloned()
    }

    pub(super) async fn shape(&self, connection: &mut Connection, server: &Server) -> Done<Shape> {
        let types =
            read_types(connection, self.attributes.iter().map(|attribute| attribute.type_oid).collect()).await?;
        // Without a column of its key, a record would also stand for other rows.
        let for_keys = Styles { includes_unknown: true, ..server.styles.clone() };
        let (mut columns, mut forms, mut nulls) = (Vec::new(), Vec::new(), Vec::new());
        for attribute in &self.attributes {
            let (column, form) =
                attribute.column(&types, if self.key.contains(&attribute.name) { &for_keys } else { &server.styles });
            let is_needed = self.key.contains(&column.name) || server.common.captures_column(&self.id, &column.name);
            if is_needed && form.is_none() {
                let (table, column, kind) = (&self.id, &column.name, &column.type_name);
                tracing::warn!(%table, column, kind, "records omit a column of an unknown type; see include.unknown.datatypes");
            }
            let has_zero =
                attribute.is_required && column.schema.as_ref().is_some_and(|schema| schema.default == Value::Null);
            nulls
                .push(form.as_ref().filter(|_| has_zero).map_or(Value::Null, |form| types::zero(form, &server.styles)));
            // A key is needed to order the rows, even if records omit it.
            forms.push(form.or(self.key.contains(&column.name).then_some(Form::Text)).filter(|_| is_needed));
            columns.push(column);
        }
        let key: Vec<usize> =
            self.key.iter().filter_map(|name| columns.iter().position(|column| column.name == *name)).collect();
        // Rows with NULL are not unique, so such an index cannot order the chunks.
        let is_unique = key.iter().all(|at| self.attributes[*at].is_required);
        let (key, message_key) = if is_unique { (key, Vec::new()) } else { (Vec::new(), key) };
        let reported = vec![false; columns.len()];
        Ok(Shape { table: Arc::new(Table { id: self.id.clone(), columns, key, message_key }), forms, nulls, reported })
    }
}

impl Attribute {
    fn column(&self, types: &Types, styles: &Styles) -> (Column, Option<Form>) {
        let (name, typed) = (types.name(self.type_oid), types.resolve(self.type_oid, self.modifier, styles));
        let schema = typed.form.as_ref().map(|form| {
            let default = types::default(&self.default, name, form, styles);
            let mut schema = Schema { default, ..form.schema(styles) };
            schema.parameters.extend(self.is_unlogged.then(|| (SNAPSHOT_ONLY.to_owned(), "true".to_owned())));
            if self.is_required { schema } else { schema.optional() }
        });
        let type_name = match (name, self.default.starts_with("nextval(")) {
            ("int2", true) => "smallserial",
            ("int4", true) => "serial",
            ("int8", true) => "bigserial",
            _ => name,
        };
        let column = Column {
            name: self.name.clone(),
            schema,
            type_name: type_name.to_uppercase(),
            length: Some(typed.length),
            scale: Some(typed.scale),
            comment: Some(self.comment.clone()).filter(|comment| !comment.is_empty()),
        };
        (column, typed.form)
    }
}

impl Shape {
    /// Converts the value of a column. A value that its schema cannot express is null, unless the task must fail.
    pub(super) fn value(&mut self, at: usize, text: &str, server: &Server) -> Done<Value> {
        let Some(form) = &self.forms[at] else { return Ok(Value::Null) };
        if let Some(value) = form.value(text, &server.styles) {
            return Ok(value);
        }
        let (table, Column { name, type_name, .. }) = (&self.table.id, &self.table.columns[at]);
        let problem = format!("the schema of {table}.{name} cannot express a value of its type {type_name}");
        let (remedy, on_failure) = match form.is_deep_array(text) {
            true => (
                "An array may have only one dimension; column.exclude.list leaves the column out",
                server.common.on_deep_array,
            ),
            false => ("NaN and Infinity need decimal.handling.mode=string or double", server.common.on_bad_value),
        };
        if self.table.key.contains(&at) {
            return Err(Fault::Stuck(format!("{problem}, and null would become the key of another row. {remedy}")));
        }
        match on_failure {
            OnFailure::Fail => {
                let skip = "To write null instead, set event.converting.failure.handling.mode=warn";
                return Err(Fault::Stuck(format!("{problem}. {remedy}. {skip}")));
            }
            OnFailure::Warn if !self.reported[at] => tracing::warn!("{problem}, so such values are null. {remedy}"),
            OnFailure::Warn | OnFailure::Skip => {}
        }
        self.reported[at] = true;
        Ok(Value::Null)
    }
}

/// Returns the columns of the key, and whether it is deferrable.
async fn key(connection: &mut Connection, oid: u32) -> Done<(Vec<String>, bool)> {
    // The columns of INCLUDE have no operator class.
    let query = format!(
        "SELECT array_agg(attname::text ORDER BY place), bool_and(indimmediate) \
         FROM pg_index JOIN pg_class c ON c.oid = indexrelid \
           CROSS JOIN generate_subscripts(indclass, 1) place \
           JOIN pg_attribute ON attrelid = indrelid AND attnum = indkey[place] \
         WHERE indrelid = {oid} AND indisunique AND indisvalid AND indpred IS NULL AND indexprs IS NULL \
         GROUP BY relname, indisprimary ORDER BY indisprimary DESC, relname LIMIT 1"
    );
    Ok(connection
        .rows(&query)
        .await?
        .pop()
        .map(|[names, immediate]| (texts(&names), immediate == "f"))
        .unwrap_or_default())
}

async fn read_types(connection: &mut Connection, oids: Vec<u32>) -> Done<Types> {
    let oids: Vec<String> = oids.iter().map(u32::to_string).collect();
    let query = format!(
        "WITH RECURSIVE used(oid) AS (SELECT unnest('{{{}}}'::oid[]) \
           UNION SELECT CASE WHEN typbasetype = 0 THEN typelem ELSE typbasetype END \
           FROM pg_type t JOIN used ON t.oid = used.oid) \
         SELECT t.oid, typname, typtype::text || typcategory::text, typbasetype, typtypmod, typelem, typdelim, \
           (SELECT array_agg(enumlabel::text ORDER BY enumsortorder) FROM pg_enum WHERE enumtypid = t.oid) \
         FROM pg_type t JOIN used ON t.oid = used.oid",
        oids.join(",")
    );
    let mut types = Types::default();
    for [oid, name, class, base, modifier, item, delimiter, labels] in connection.rows(&query).await? {
        let kind = match class.as_bytes() {
            [b'd', _] => TypeKind::Domain { base: base.parse()?, modifier: modifier.parse()? },
            [b'e', _] => TypeKind::Enum(texts(&labels)),
            [_, b'A'] => TypeKind::Array { item: item.parse()?, delimiter: delimiter.parse()? },
            _ => TypeKind::Plain,
        };
        types.0.insert(oid.parse()?, TypeRow { name, kind });
    }
    Ok(types)
}

fn texts(array: &str) -> Vec<String> {
    types::array(array, ',').into_iter().flatten().flatten().map(String::from).collect()
}
