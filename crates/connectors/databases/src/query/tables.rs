//! Which tables are read, and by which columns.

use super::settings::QuerySettings;
use crate::connection::{Dialect, Session};
use crate::sink::OFFSETS_TABLE;
use ottla_connector::{Done, Fault};
use ottla_java::pattern::Pattern;
use std::collections::BTreeMap;
use std::fmt;

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct TableName {
    /// PostgreSQL's schema or MySQL's database.
    pub(super) schema: String,
    pub(super) name: String,
}

impl TableName {
    pub(super) fn sql(&self, dialect: Dialect) -> String {
        format!("{}.{}", dialect.quote(&self.schema), dialect.quote(&self.name))
    }
}

impl fmt::Display for TableName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.schema, self.name)
    }
}

/// The settings with regular expressions for qualified names.
pub(super) struct Patterns {
    included: Vec<Pattern>,
    excluded: Vec<Pattern>,
    incrementing: Mapping,
    timestamps: Mapping,
}

struct Mapping {
    setting: &'static str,
    columns: Vec<(Pattern, Vec<String>)>,
}

fn whole(setting: &str, pattern: &str) -> Done<Pattern> {
    Pattern::new(pattern).map_err(|error| Fault::Stuck(format!("{setting} has the wrong pattern {pattern}: {error}")))
}

fn matches(pattern: &Pattern, table: &TableName) -> Done<bool> {
    pattern.matches(&table.to_string()).map_err(|error| Fault::Stuck(format!("for the table {table}, {error}")))
}

impl Mapping {
    fn new(setting: &'static str, pairs: &[String]) -> Done<Mapping> {
        let mut columns = Vec::new();
        for pair in pairs {
            let (pattern, names) =
                pair.rsplit_once(':').ok_or_else(|| Fault::Stuck(format!("{setting} lacks a colon in {pair}")))?;
            let names = names.trim().trim_matches(['[', ']']).split('|').map(|name| name.trim().to_owned());
            columns.push((whole(setting, pattern.trim())?, names.collect()));
        }
        Ok(Mapping { setting, columns })
    }

    /// Returns None if the setting is empty.
    fn of(&self, table: &TableName) -> Done<Option<&[String]>> {
        let mut found = Vec::new();
        for (pattern, names) in &self.columns {
            found.extend(matches(pattern, table)?.then_some(names));
        }
        match found[..] {
            [names] => Ok(Some(names)),
            _ if self.columns.is_empty() => Ok(None),
            _ => Err(Fault::Stuck(format!("{} must have exactly one entry that matches {table}", self.setting))),
        }
    }
}

/// The columns that find new rows, as the user has named them.
#[derive(Clone, Default)]
pub(super) struct OffsetNames {
    /// It is empty for the column that the database increments.
    pub(super) number: Option<String>,
    pub(super) timestamps: Vec<String>,
}

impl Patterns {
    pub(super) fn new(settings: &QuerySettings) -> Done<Patterns> {
        let all =
            |setting, patterns: &[String]| patterns.iter().map(|pattern| whole(setting, pattern)).collect::<Done<_>>();
        Ok(Patterns {
            included: all("table.include.list", &settings.included)?,
            excluded: all("table.exclude.list", &settings.excluded)?,
            incrementing: Mapping::new("incrementing.column.mapping", &settings.incrementing_mapping)?,
            timestamps: Mapping::new("timestamp.columns.mapping", &settings.timestamp_mapping)?,
        })
    }

    pub(super) fn offset_names(&self, settings: &QuerySettings, table: Option<&TableName>) -> Done<OffsetNames> {
        let mapped =
            |mapping: &Mapping| table.map_or(Ok(None), |table| Ok::<_, Fault>(mapping.of(table)?.map(<[_]>::to_vec)));
        let mut names = OffsetNames::default();
        if settings.uses_numbers() {
            names.number =
                Some(mapped(&self.incrementing)?.map_or_else(|| settings.incrementing.clone(), |names| names.concat()));
        }
        if settings.uses_timestamps() {
            names.timestamps = mapped(&self.timestamps)?.unwrap_or_else(|| settings.timestamps.clone());
        }
        Ok(names)
    }

    /// Returns the tables that the settings choose.
    pub(super) fn choose(&self, settings: &QuerySettings, listed: Vec<TableName>) -> Done<Vec<TableName>> {
        let lists = |list: &[String], table: &TableName| {
            list.iter()
                .map(|entry| entry.replace(['"', '`'], ""))
                .any(|entry| entry == table.name || entry == table.to_string())
        };
        let any = |patterns: &[Pattern], table: &TableName| {
            patterns.iter().try_fold(false, |found, pattern| Ok::<_, Fault>(found || matches(pattern, table)?))
        };
        let mut tables = Vec::new();
        for table in listed {
            let is_chosen = match settings.whitelist.as_slice() {
                [] if table.name == OFFSETS_TABLE => false,
                [] if self.included.is_empty() => !lists(&settings.blacklist, &table),
                [] => any(&self.included, &table)? && !any(&self.excluded, &table)?,
                names => lists(names, &table),
            };
            tables.extend(is_chosen.then_some(table));
        }
        let mut by_topic = BTreeMap::new();
        for table in &tables {
            if let Some(other) = by_topic.insert(&table.name, table) {
                return Err(Fault::Stuck(format!(
                    "{other} and {table} would share a topic. Choose one by its qualified name in table.whitelist"
                )));
            }
        }
        if tables.is_empty() {
            return Err(Fault::Retry(
                "no table matches. Check table.whitelist or table.include.list, table.types, and the user's privileges"
                    .into(),
            ));
        }
        Ok(tables)
    }
}

/// Returns the tables of the chosen types and schemas, without those of the system.
pub(super) async fn list(session: &mut Session, settings: &QuerySettings) -> Done<Vec<TableName>> {
    let dialect = session.dialect();
    let like =
        |pattern: &Option<String>| dialect.literal(pattern.as_deref().filter(|it| !it.is_empty()).unwrap_or("%"));
    let sql = match dialect {
        Dialect::Postgres => format!(
            "SELECT nspname, relname, CASE relkind WHEN 'r' THEN 'TABLE' WHEN 'v' THEN 'VIEW' WHEN 'p' THEN 'PARTITIONED TABLE' \
                 WHEN 'm' THEN 'MATERIALIZED VIEW' WHEN 'f' THEN 'FOREIGN TABLE' END \
             FROM pg_class JOIN pg_namespace n ON n.oid = relnamespace WHERE relkind IN ('r', 'v', 'p', 'm', 'f') \
                 AND nspname !~ '^pg_' AND nspname <> 'information_schema' AND nspname LIKE {}",
            like(&settings.schemas)
        ),
        Dialect::MySql => format!(
            "SELECT table_schema, table_name, IF(table_type = 'SYSTEM VERSIONED', 'TABLE', REPLACE(table_type, 'BASE ', '')) \
             FROM information_schema.tables \
             WHERE table_schema NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema') AND table_schema LIKE {}",
            like(&settings.catalogs)
        ),
    };
    let tables = session.texts(&sql).await?.into_iter();
    let chosen = tables.filter(|[_, _, kind]| settings.types.iter().any(|wanted| wanted.eq_ignore_ascii_case(kind)));
    Ok(chosen.map(|[schema, name, _]| TableName { schema, name }).collect())
}

/// Returns the columns of the primary key.
pub(super) async fn primary_key(session: &mut Session, table: &TableName) -> Done<Vec<String>> {
    let dialect = session.dialect();
    if dialect == Dialect::MySql {
        let indexes = session.texts::<5>(&format!("SHOW INDEX FROM {}", table.sql(dialect))).await?;
        return Ok(indexes
            .into_iter()
            .filter_map(|[_, _, index, _, column]| (index == "PRIMARY").then_some(column))
            .collect());
    }
    let sql = format!(
        "SELECT attname FROM pg_constraint JOIN pg_attribute ON attrelid = conrelid AND attnum = ANY(conkey) \
         WHERE contype = 'p' AND conrelid = to_regclass({}) ORDER BY array_position(conkey, attnum)",
        dialect.literal(&table.sql(dialect))
    );
    Ok(session.texts(&sql).await?.into_iter().map(|[name]| name).collect())
}
