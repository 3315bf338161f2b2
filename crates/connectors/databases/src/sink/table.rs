//! Finds a table, and creates it or adds columns to it until it has all fields.

use super::children::TableFamily;
use super::event::{Operation, Wanted};
use super::literal::{Conversion, Family, Literals, Target};
use super::meaning::{Abilities, ColumnTypes, Meaning, parameter_text};
use super::name::{TableName, folded};
use super::null_key::comment_clause;
use super::schemaless::is_untyped;
use super::settings::{KeyMode, Words};
use super::ties::{TableTies, Tie};
use crate::connection::{Cause, Dialect, Failure, Session};
use crate::marks::SNAPSHOT_ONLY;
use ottla_connector::{Done, Fault, Value};

/// Other writers may create the table or its columns at the same time, so a failed statement is not final.
const ATTEMPTS_MAX: usize = 3;

/// The fields of events with one signature, bound to the columns of their table.
pub(super) struct Shape {
    /// The name in SQL.
    pub(super) table: String,
    /// The first `keys` columns are the key, and its generated columns come first.
    pub(super) columns: Vec<Column>,
    pub(super) keys: usize,
    pub(super) ties: TableTies,
    pub(super) family: TableFamily,
    /// Whether a deferrable index has all columns of the key. PostgreSQL then refuses `ON CONFLICT`.
    pub(super) has_deferrable_key: bool,
}

pub(super) struct Column {
    /// The name in SQL.
    pub(super) name: String,
    /// PostgreSQL's name of the type, without a length.
    pub(super) cast: String,
    pub(super) target: Target,
    pub(super) access: Access,
    pub(super) field: Wanted,
}

/// Which statements may set a column.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Access {
    Free,
    /// Only an insert may set PostgreSQL's `GENERATED ALWAYS AS IDENTITY`.
    Identity,
    Generated,
}

/// A table as the database has it. One that does not exist has no columns.
#[derive(Default)]
pub(super) struct Found {
    pub(super) columns: Vec<FoundColumn>,
    /// The names of the columns in deferrable unique indexes.
    pub(super) deferrable: Vec<String>,
    /// They are read only before a table is changed.
    pub(super) abilities: Abilities,
}

pub(super) struct FoundColumn {
    pub(super) name: String,
    pub(super) type_name: String,
    pub(super) cast: String,
    pub(super) access: Access,
}

impl Shape {
    pub(super) fn key(&self) -> &[Column] {
        &self.columns[..self.keys]
    }

    /// Returns the first column of the key if a row can collide with that of another key.
    pub(super) fn guard(&self) -> Option<&Column> {
        let is_plain = self.key().iter().all(|column| column.access == Access::Free);
        self.key().first().filter(|_| self.ties.has(Tie::SecondUniqueIndex) && is_plain)
    }
}

pub(super) async fn describe(session: &mut Session, table: &str) -> Result<Found, Failure> {
    let found = match session.dialect() {
        Dialect::Postgres => describe_postgres(session, table).await,
        Dialect::MySql => describe_mysql(session, table).await,
    };
    found.or_else(|failure| if failure.cause == Cause::NoTable { Ok(Found::default()) } else { Err(failure) })
}

/// Domains and arrays can wrap each other. The innermost type names a column, behind `_` if there is an array.
async fn describe_postgres(session: &mut Session, table: &str) -> Result<Found, Failure> {
    let sql = format!(
        "SELECT attname, \
           (WITH RECURSIVE inner_type(id, modifier, prefix, depth) AS (SELECT atttypid, atttypmod, ''::text, 0 UNION ALL \
              SELECT CASE typtype WHEN 'd' THEN typbasetype ELSE typelem END, greatest(modifier, typtypmod), \
                CASE typtype WHEN 'd' THEN prefix ELSE '_' END, depth + 1 \
              FROM inner_type JOIN pg_type t ON t.oid = id WHERE typtype = 'd' OR typcategory = 'A') \
            SELECT prefix || ltrim(typname, '_') || CASE WHEN modifier < 0 THEN '' ELSE '()' END \
            FROM inner_type JOIN pg_type t ON t.oid = id ORDER BY depth DESC LIMIT 1), \
           format_type(atttypid, -1), attgenerated, attidentity, \
           EXISTS (SELECT FROM pg_index WHERE indrelid = attrelid AND indisunique AND NOT indimmediate AND attnum = ANY(indkey)) \
         FROM pg_attribute \
         WHERE attrelid = to_regclass({}) AND attnum > 0 AND NOT attisdropped",
        Dialect::Postgres.literal(table)
    );
    let mut found = Found::default();
    for [name, type_name, cast, generated, identity, deferrable] in session.texts(&sql).await? {
        let access = match (generated.as_str(), identity.as_str()) {
            ("", "a") => Access::Identity,
            ("", _) => Access::Free,
            _ => Access::Generated,
        };
        found.deferrable.extend((deferrable == "t").then(|| name.clone()));
        found.columns.push(FoundColumn { name, type_name, cast, access });
    }
    Ok(found)
}

async fn describe_mysql(session: &mut Session, table: &str) -> Result<Found, Failure> {
    let column = |[name, type_name, _, _, _, extra]: [String; 6]| FoundColumn {
        name,
        type_name,
        cast: String::new(),
        access: if extra.contains(" GENERATED") { Access::Generated } else { Access::Free },
    };
    let columns = session.texts(&format!("SHOW COLUMNS FROM {table}")).await?.into_iter().map(column).collect();
    Ok(Found { columns, ..Found::default() })
}

async fn abilities(session: &mut Session) -> Result<Abilities, Failure> {
    if session.dialect() == Dialect::Postgres {
        let types = session.texts::<1>("SELECT 1 FROM pg_type WHERE typname = 'geometry' AND typtype = 'b'").await?;
        return Ok(Abilities { has_postgis: !types.is_empty(), ..Abilities::default() });
    }
    // The first is MySQL's from 8.0.17, and the second MariaDB's.
    let exact = session.texts("SHOW COLLATION WHERE Collation IN ('utf8mb4_0900_bin', 'utf8mb4_nopad_bin')").await?;
    let charset = session.texts::<1>("SELECT @@character_set_database").await?;
    Ok(Abilities {
        has_postgis: false,
        exact_collation: exact.into_iter().map(|[name]| name).max(),
        has_narrow_charset: charset != [["utf8mb4"]],
    })
}

/// A table and the fields that it must have.
pub(super) struct Table<'a> {
    pub(super) literals: Literals<'a>,
    pub(super) parts: TableName,
    /// The name in SQL.
    pub(super) name: String,
    pub(super) fields: Vec<Wanted>,
}

impl Table<'_> {
    /// Returns None if rows are deleted from a table that its first written row will create.
    pub(super) async fn prepare(&self, session: &mut Session, operation: Operation) -> Done<Option<Shape>> {
        let (options, name) = (self.literals.options, &self.name);
        let Words { create, evolve, name_format, .. } = options.class.words();
        let remedy = format!("Mend the table, or correct {name_format}, in which a dot ends the name of a schema");
        let mut attempts = 0;
        loop {
            let mut found = describe(session, name)
                .await
                .map_err(|failure| failure.with_remedy(&format!("find the table {name}"), &remedy))?;
            if self.change(&found).is_some() {
                found.abilities = abilities(session).await?;
            }
            let Some(statement) = self.change(&found) else {
                return Ok(Some(self.bind(&found, TableTies::read(session, &self.parts, name).await)));
            };
            match found.columns.is_empty() {
                true if !options.creates => {
                    return Err(Fault::Stuck(format!(
                        "the table {name} is missing. Create it, set {create}, or correct {name_format}"
                    )));
                }
                true if operation != Operation::Write => return Ok(None),
                false if !options.evolves => {
                    return Err(Fault::Stuck(format!(
                        "the table {name} lacks a column. Set {evolve}, or run: {statement}"
                    )));
                }
                _ => attempts += 1,
            }
            match session.execute(&statement).await {
                Ok(_) if attempts <= ATTEMPTS_MAX => {
                    tracing::info!(table = name, "the table is created or has further columns")
                }
                Ok(_) => {
                    return Err(Fault::Stuck(format!(
                        "the table {name} lacks columns although they were added. {remedy}"
                    )));
                }
                Err(failure) if attempts < ATTEMPTS_MAX && failure.cause != Cause::Server => {}
                Err(failure) => return Err(failure.with_remedy(&format!("create or alter the table {name}"), &remedy)),
            }
        }
    }

    /// Returns the statement that gives the table all fields, or None if it has them.
    pub(super) fn change(&self, found: &Found) -> Option<String> {
        let name = &self.name;
        if found.columns.is_empty() {
            let mut parts: Vec<String> = self
                .needed()
                .map(|field| self.definition(found, field, field.is_key || !field.schema.is_optional))
                .collect();
            let keys: Vec<String> =
                self.fields.iter().filter(|field| field.is_key).map(|field| self.quoted(field)).collect();
            parts.extend((!keys.is_empty()).then(|| format!("PRIMARY KEY ({})", keys.join(", "))));
            // The abilities are those of the session's database. One that the name gives may have any default.
            let names_database = self.literals.dialect == Dialect::MySql && name.contains("`.`");
            let may_be_narrow = found.abilities.has_narrow_charset || names_database;
            let charset = if may_be_narrow { " CHARACTER SET utf8mb4" } else { "" };
            let may_be_null = self.literals.options.key == KeyMode::RecordKey
                && self.fields.iter().any(|field| field.is_key && field.schema.is_optional);
            let comment = if may_be_null { comment_clause(self.literals.dialect, name) } else { String::new() };
            return Some(format!("CREATE TABLE {name} ({}){charset}{comment}", parts.join(", ")));
        }
        // An added column may be null, because the rows that are there have no value for it.
        let missing = self.needed().filter(|field| self.column(found, field).is_none());
        let added: Vec<String> = missing.map(|field| format!("ADD {}", self.definition(found, field, false))).collect();
        (!added.is_empty()).then(|| format!("ALTER TABLE {name} {}", added.join(", ")))
    }

    /// Returns the fields that need a column. One that only snapshots have would be outdated after the next change.
    /// A field of plain JSON gets its column with its first value, which shows the type.
    fn needed(&self) -> impl Iterator<Item = &Wanted> {
        let has_values = |schema| parameter_text(schema, SNAPSHOT_ONLY).is_none() && !is_untyped(schema);
        self.fields.iter().filter(move |field| field.is_key || has_values(&field.schema))
    }

    fn column<'f>(&self, found: &'f Found, field: &Wanted) -> Option<&'f FoundColumn> {
        let name = folded(self.literals.dialect, self.literals.options, &field.name);
        let exact = found.columns.iter().find(|column| column.name == name);
        // A column in another case counts unless a second field has exactly its name.
        let is_free = |column: &FoundColumn| {
            self.fields.iter().all(|other| other.name != column.name || other.name == field.name)
        };
        exact.or_else(|| {
            found.columns.iter().find(|column| column.name.to_lowercase() == name.to_lowercase() && is_free(column))
        })
    }

    fn quoted(&self, field: &Wanted) -> String {
        self.literals.dialect.quote(&folded(self.literals.dialect, self.literals.options, &field.name))
    }

    fn definition(&self, found: &Found, field: &Wanted, is_required: bool) -> String {
        let Literals { dialect, options } = self.literals;
        let types = ColumnTypes { dialect, postgis: &options.postgis, abilities: &found.abilities };
        let meaning_of = |field: &Wanted| if field.is_typed { field.meaning } else { Meaning::Plain };
        let meaning = meaning_of(field);
        let key = self.fields.iter().filter(|field| field.is_key);
        let key: Vec<String> = key.map(|field| types.of(&field.schema, meaning_of(field))).collect();
        let kind = match &field.figure {
            Some(name) if dialect == Dialect::Postgres => name.to_uppercase(),
            _ if field.is_key => types.of_key(&field.schema, meaning, &key),
            _ => types.of(&field.schema, meaning),
        };
        let mut definition = format!("{} {kind}{}", self.quoted(field), if is_required { " NOT NULL" } else { "" });
        let target = Target::named(dialect, &kind);
        let (to, mut default) = (Conversion { schema: &field.schema, meaning, target }, String::new());
        if !field.is_key
            && field.schema.default != Value::Null
            && self.literals.push(&mut default, to, &field.schema.default).is_ok()
        {
            // MySQL's long types take only an expression as their default.
            let is_long = kind.starts_with("LONG") || kind == "JSON" || target.family == Family::Geometry;
            definition.extend(if is_long { [" DEFAULT (", &default, ")"] } else { [" DEFAULT ", &default, ""] });
        }
        definition
    }

    /// Generated columns are left to the database.
    pub(super) fn bind(&self, found: &Found, ties: TableTies) -> Shape {
        let (dialect, mut columns) = (self.literals.dialect, Vec::new());
        for field in &self.fields {
            let Some(column) =
                self.column(found, field).filter(|column| field.is_key || column.access != Access::Generated)
            else {
                continue;
            };
            let target = Target::named(dialect, &column.type_name);
            let mut field = field.clone();
            if !field.is_typed && matches!(target.family, Family::Text | Family::Opaque | Family::Binary) {
                field.meaning = Meaning::Plain;
            }
            columns.push(Column {
                name: dialect.quote(&column.name),
                cast: column.cast.clone(),
                target,
                access: column.access,
                field,
            });
        }
        columns.sort_by_key(|column| column.access != Access::Generated);
        let keys = columns.iter().filter(|column| column.field.is_key).count();
        let is_deferrable = |column: &Column| found.deferrable.iter().any(|name| dialect.quote(name) == column.name);
        let has_deferrable_key = columns[..keys].iter().all(is_deferrable);
        Shape { table: self.name.clone(), columns, keys, ties, family: TableFamily::default(), has_deferrable_key }
    }
}
