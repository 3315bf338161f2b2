//! PostgreSQL's catalog as ordinary rows. Each topic, stream, table and view lies in the schema `public`.
//!
//! The columns of an undeclared topic come from samples. So the tables of columns have only the relations that their query can select.

use super::sources::PostgresSources;
use crate::catalog::Relation;
use crate::error::{Checked, ErrorClass, Span, SqlError};
use crate::expression::{BindingRules, ColumnScope, ScopeColumn};
use crate::finite::{QuerySources, SystemRows};
use crate::plan::{PlannedSource, postgres_name};
use crate::syntax::tree::{Comparison, Identifier, Select, SourceName, SourceRows, Term, TermForm};
use crate::syntax::{is_null_parameter, literal_text};
use crate::types::SqlType;
use crate::types::postgres::{PgType, name_parts};
use ottla_connector::Value;
use std::collections::{BTreeMap, BTreeSet};

const DATABASE: &str = "ottla";
const SAMPLED_TOPICS_MAX: usize = 100;
const PUBLIC_OID: i64 = 2200;
const CATALOG_OID: i64 = 11;
/// Lower numbers belong to the objects of PostgreSQL itself.
const FIRST_OID: u32 = 16_384;

/// The columns of each table. A column is a text, with `#` a number, with `*` an array of numbers, or with `?` a boolean.
/// Behind `=` is its value in all rows, or nothing for null. The code supplies the others.
const TABLES: [(&str, &str); 22] = [
    ("pg_namespace", "#oid nspname #nspowner=10"),
    ("pg_database", "datname #oid=1 #datdba=10 #encoding=6 datcollate=C datctype=C ?datallowconn=t ?datistemplate=f"),
    (
        "pg_class",
        "#oid relname relkind #relnamespace=2200 #relowner=10 #relam=0 #reltablespace=0 #reltoastrelid=0 #reloftype=0 #relchecks=0 \
         ?relhasindex=f ?relhasrules=f ?relhastriggers=f ?relhasoids=f ?relhassubclass=f relpersistence=p relreplident=d reloptions=",
    ),
    (
        "pg_attribute",
        "#attrelid attname #attnum #atttypid #attlen #atttypmod=-1 #attcollation=0 ?attnotnull=f ?atthasdef=f ?attisdropped=f attstorage=x #attstattarget=-1",
    ),
    (
        "pg_type",
        "#oid typname #typlen #typelem #typarray typinput #typnamespace=11 typtype=b typdelim=, #typbasetype=0 #typtypmod=-1 #typrelid=0 #typcollation=0 ?typnotnull=f typdefault=",
    ),
    ("information_schema.schemata", "schema_name"),
    ("information_schema.tables", "table_name table_type table_catalog table_schema=public"),
    (
        "information_schema.columns",
        "table_name column_name #ordinal_position data_type udt_name table_catalog table_schema=public is_nullable=YES",
    ),
    ("pg_am", "#oid amname"),
    ("pg_attrdef", "#oid #adrelid #adnum adbin"),
    ("pg_collation", "#oid collname #collnamespace"),
    ("pg_constraint", "#oid conname contype #conrelid #confrelid #conindid #connamespace #contypid"),
    ("pg_description", "#objoid #classoid #objsubid description"),
    ("pg_enum", "#oid #enumtypid #enumsortorder enumlabel"),
    ("pg_extension", "#oid extname extversion #extnamespace"),
    (
        "pg_index",
        "#indexrelid #indrelid ?indisprimary ?indisunique ?indisvalid #indnatts *indkey *indclass *indoption indpred",
    ),
    ("pg_inherits", "#inhrelid #inhparent #inhseqno"),
    ("pg_opclass", "#oid opcname ?opcdefault"),
    ("pg_proc", "#oid proname #pronamespace #prorettype"),
    ("pg_rewrite", "#oid rulename #ev_class"),
    ("pg_tablespace", "#oid spcname"),
    ("pg_trigger", "#oid tgname #tgrelid"),
];

/// A topic, or a relation of the catalog.
struct ListedRelation {
    oid: i64,
    shown: String,
    exact: String,
    is_declared: bool,
    is_view: bool,
}

fn text(text: impl Into<String>) -> Value {
    Value::String(text.into())
}

impl PostgresSources<'_> {
    pub(super) fn system_rows(&self, name: &str, select: &Select) -> Checked<Option<SystemRows>> {
        let Some((_, declaration)) = TABLES.iter().find(|(own, _)| *own == name) else { return Ok(None) };
        let mut table = SystemRows { columns: Vec::new(), rows: self.own_values(name, select)? };
        for column in declaration.split_whitespace() {
            let (name, fixed) = column.split_once('=').map_or((column, None), |(name, value)| (name, Some(value)));
            let (of, fixed) = match name.as_bytes()[0] {
                b'#' => (SqlType::BigInt, fixed.and_then(|it| it.parse().ok()).map(Value::Int64)),
                b'?' => (SqlType::Boolean, fixed.map(|it| Value::Boolean(it == "t"))),
                b'*' => (SqlType::array(SqlType::BigInt), None),
                _ => (SqlType::String, fixed.map(|it| if it.is_empty() { Value::Null } else { text(it) })),
            };
            table.columns.push((name.trim_start_matches(['#', '*', '?']).to_owned(), of));
            table.rows.iter_mut().for_each(|row| row.extend(fixed.clone()));
        }
        Ok(Some(table))
    }

    /// Returns the rows of a table with the values that differ between them.
    fn own_values(&self, table: &str, select: &Select) -> Checked<Vec<Vec<Value>>> {
        let number = |number: u32| Value::Int64(number.into());
        let database = || text(DATABASE);
        let of_type = |of: PgType| {
            let (item, array) = if of.is_array { (of.item().oid(), 0) } else { (0, of.array().oid()) };
            let input = if of.is_array { "array_in".to_owned() } else { of.name() + "in" };
            vec![
                number(of.oid()),
                text(of.name()),
                Value::Int64(of.length().into()),
                number(item),
                number(array),
                text(input),
            ]
        };
        Ok(match table {
            "pg_namespace" => vec![
                vec![Value::Int64(CATALOG_OID), text("pg_catalog")],
                vec![Value::Int64(PUBLIC_OID), text("public")],
            ],
            "information_schema.schemata" => vec![vec![text("pg_catalog")], vec![text("public")]],
            "pg_database" => vec![vec![database()]],
            "pg_type" => PgType::all().map(of_type).collect(),
            "pg_class" => Vec::from_iter(
                self.listed()?
                    .into_iter()
                    .map(|it| vec![Value::Int64(it.oid), text(it.shown), text(if it.is_view { "m" } else { "r" })]),
            ),
            "information_schema.tables" => Vec::from_iter(
                self.listed()?
                    .into_iter()
                    .map(|it| vec![text(it.shown), text(if it.is_view { "VIEW" } else { "BASE TABLE" }), database()]),
            ),
            "pg_attribute" => self.column_rows(table, select, |relation, name, at, of| {
                vec![Value::Int64(relation.oid), name, at, number(of.oid()), Value::Int64(of.length().into())]
            })?,
            "information_schema.columns" => self.column_rows(table, select, |relation, name, at, of| {
                let shown = if of.is_array { "ARRAY".to_owned() } else { of.shown() };
                vec![text(&relation.shown), name, at, text(shown), text(of.name()), database()]
            })?,
            _ => Vec::new(),
        })
    }

    /// A declaration hides its topic, and a topic of the same name.
    fn listed(&self) -> Checked<Vec<ListedRelation>> {
        let declared = Vec::from_iter(self.definer.catalog.relations());
        let hidden = BTreeSet::from_iter(
            declared.iter().flat_map(|it| [it.topic.clone(), it.name.clone(), postgres_name(&it.name)]),
        );
        let topics = self.topics.names()?.into_iter().filter(|name| !hidden.contains(name) && !name.starts_with('_'));
        let mut all = BTreeMap::from_iter(topics.map(|name| (name.clone(), (name, None))));
        all.extend(declared.iter().map(|it| (postgres_name(&it.name), (it.name.clone(), Some(it.is_view)))));
        let mut taken = BTreeSet::new();
        let listed = |(shown, (exact, is_view)): (String, (String, Option<bool>))| {
            let first = i64::from(FIRST_OID + (crc_fast::crc32_iso_hdlc(shown.as_bytes()) >> 2));
            let oid = (first..).find(|oid| taken.insert(*oid)).unwrap_or(first);
            ListedRelation { oid, shown, exact, is_declared: is_view.is_some(), is_view: is_view == Some(true) }
        };
        Ok(all.into_iter().map(listed).collect())
    }

    /// `row` gets a relation, and the name, the position and the type of one of its columns.
    fn column_rows(
        &self,
        table: &str,
        select: &Select,
        row: impl Fn(&ListedRelation, Value, Value, PgType) -> Vec<Value>,
    ) -> Checked<Vec<Vec<Value>>> {
        let mut relations = self.listed()?;
        relations.retain(|relation| select.filter.iter().all(|test| may_select(test, relation)));
        if relations.iter().filter(|it| !it.is_declared).count() > SAMPLED_TOPICS_MAX {
            let message = format!(
                "the columns of more than {SAMPLED_TOPICS_MAX} topics would have to be sampled; select one by its name"
            );
            return Err(SqlError::new(message).of_class(ErrorClass::Unsupported));
        }
        // `pg_attribute` hides no column in PostgreSQL, so the description of one relation must not seem empty.
        let is_list = table != "pg_attribute" || relations.len() > 1;
        let mut rows = Vec::new();
        for listed in &relations {
            let relation = match self.relation(&Identifier {
                typed: listed.exact.clone(),
                is_quoted: true,
                span: Span::default(),
            }) {
                // As in PostgreSQL, a list has only the columns that the user may read.
                Err(error) if error.is_of(ErrorClass::Denied) && is_list => continue,
                relation => relation?,
            };
            for ((name, of), at) in starred_columns(relation)?.into_iter().zip(1..) {
                let name = if listed.is_declared { postgres_name(&name) } else { name };
                rows.push(row(listed, text(name), Value::Int64(at), PgType::of(&of)));
            }
        }
        Ok(rows)
    }
}

/// Returns false only if a condition demands another relation.
fn may_select(test: &Term, relation: &ListedRelation) -> bool {
    match (&test.form, &test.operands[..]) {
        (TermForm::And, parts) => parts.iter().all(|part| may_select(part, relation)),
        (TermForm::Case, parts) => parts.chunks(2).filter_map(<[Term]>::last).any(|part| may_select(part, relation)),
        (TermForm::Comparison(_) | TermForm::In | TermForm::Like, [_, values @ ..])
            if values.iter().all(is_null_parameter) =>
        {
            false
        }
        (TermForm::Comparison(Comparison::Equal) | TermForm::In, [column, values @ ..]) => {
            values.iter().any(|value| constant_of(value).is_none_or(|wanted| may_equal(column, &wanted, relation)))
        }
        (TermForm::Like, [column, pattern]) if matches!(column_of(column), Some("relname" | "table_name")) => {
            constant_of(pattern).is_none_or(|it| it.split(['%', '_', '\\']).all(|part| relation.shown.contains(part)))
        }
        _ => true,
    }
}

fn may_equal(column: &Term, wanted: &str, relation: &ListedRelation) -> bool {
    match column_of(column) {
        // The last two belong to empty tables, so no row meets a condition on them.
        Some("attrelid" | "conrelid" | "indrelid") => {
            wanted.trim().parse().ok().is_none_or(|oid: i64| oid == relation.oid)
        }
        Some("relname" | "table_name") => wanted.trim_matches('"') == relation.shown || wanted.contains("\"\""),
        _ => true,
    }
}

fn column_of(term: &Term) -> Option<&str> {
    match (&term.form, &term.operands[..]) {
        (TermForm::Column(name) | TermForm::Dotted(name), _) => Some(&name.typed),
        (TermForm::Call(function), [name]) if function.typed == "quote_ident" => column_of(name),
        _ => None,
    }
}

/// A part that a name lacks is the empty text, which is the name of no relation.
fn constant_of(term: &Term) -> Option<String> {
    match (&term.form, &term.operands[..]) {
        (TermForm::Subscript, [Term { form: TermForm::Call(function), operands, .. }, index])
            if function.typed == "parse_ident" =>
        {
            let index = literal_text(index)?.parse::<usize>().ok()?.checked_sub(1)?;
            Some(name_parts(&literal_text(operands.first()?)?)?.into_iter().nth(index).unwrap_or_default())
        }
        _ => literal_text(term),
    }
}

/// Returns the columns of `SELECT *`.
fn starred_columns(relation: Relation) -> Checked<Vec<(String, SqlType)>> {
    let mut scope = ColumnScope::default();
    let rules = BindingRules { is_transient: true, ..BindingRules::default() };
    PlannedSource::add(&mut scope, &SourceName::unnamed(SourceRows::Named, Span::default()), relation, rules)?;
    let is_starred = |column: &ScopeColumn| column.is_listed || column.name.starts_with("WINDOW");
    Ok(scope.columns.into_iter().filter(is_starred).map(|column| (column.name, column.value.of)).collect())
}
