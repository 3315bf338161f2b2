//! What `SET` changes. A stored query keeps the settings of the session that has created it.

use crate::error::{Checked, SqlError, suggestion};
use crate::syntax::quoted_text;
use ottla_host::real::process_reserves;
use ottla_host::reserves::MemoryUse;
use ottla_host::setting::{Kind, Setting, Valid};
use std::collections::BTreeMap;
use std::sync::LazyLock;

const CENTURY_MS: i64 = 36_500 * 86_400_000;
const FORMATS: Valid =
    Valid::OneOfAnyCase(&["JSON", "AVRO", "PROTOBUF", "PROTOBUF_NOSR", "JSON_SR", "DELIMITED", "KAFKA", "NONE"]);

pub(crate) const OFFSET_RESET: Setting = Setting::new("auto.offset.reset", Kind::String, "earliest")
    .valid(Valid::OneOfAnyCase(&["earliest", "latest"]))
    .doc("Where a stored query or `EMIT CHANGES` begins in a stream. A table is always read from its start.");
pub(crate) const TOLERANCE: Setting = Setting::new("errors.tolerance", Kind::String, "none")
    .valid(Valid::OneOfAnyCase(&["none", "all"]))
    .doc("With `all`, a query skips a record that cannot be read or computed. With `none`, it stops.");
pub(crate) const DEAD_LETTERS: Setting = Setting::new("errors.deadletterqueue.topic.name", Kind::String, "")
    .doc("If a record cannot be read or computed, a stored query writes it to this topic, and goes on.");
pub(crate) const ERRORS_AS_NULL: Setting = Setting::new("errors.as.null", Kind::Boolean, "false")
    .doc("Whether an expression that fails is `NULL`, as in ksqlDB, instead of making its record fail.");
pub(crate) const TASKS: Setting = Setting::new("tasks.max", Kind::Int, "1")
    .valid(Valid::AtLeast(1))
    .doc("Connect tasks that share the partitions of a stored query.");
pub(crate) const IDLE: Setting = Setting::new("source.idle.ms", Kind::Int, "2000")
    .valid(Valid::AtLeast(0))
    .doc("Time after which a stored query no longer waits for a partition that gets no later rows.");
pub(crate) const HISTORY: Setting = Setting::new("table.history", Kind::Boolean, "false")
    .doc("Whether a stored table writes every change in timestamp order from its start. A stream that joins the table turns this on. To turn it off, end the join and set `false`. The default is `true` if a later statement of the same script joins a stream with the table.");
pub(crate) const HISTORY_CHECK: Setting = Setting::new("table.history.check", Kind::Boolean, "true")
    .doc("Whether a stream's row fails if the joined stored table did not write every change at the row's time. With `false`, the join uses the last row that the table had written. Unless this is set, bare queries behave as with `false`, and count the affected rows.");
pub(crate) const JOIN_GRACE: Setting = Setting::new("table.join.grace.ms", Kind::Long, "86400000")
    .valid(Valid::Between(0, CENTURY_MS))
    .doc("How long a stored join keeps the replaced rows of a table, so that a stream's row that comes out of order joins the row of its own time. With 0, a row joins the row of its stamp.");
pub(crate) const JOIN_WAIT: Setting = Setting::new("table.join.wait.ms", Kind::Long, "0")
    .valid(Valid::Between(0, CENTURY_MS))
    .doc("How far the time of a table must have passed a stream's row before a stored query joins that row, unless the table is idle. Set it if the table's changes come out of order.");
pub(crate) const GUARANTEE: Setting = Setting::new("processing.guarantee", Kind::String, "exactly_once_v2")
    .valid(Valid::OneOf(&["exactly_once_v2", "at_least_once"]))
    .doc("How often a record counts in a stored query after a failure.");
pub(crate) const COMMIT_INTERVAL: Setting = Setting::new("commit.interval.ms", Kind::Long, "100")
    .valid(Valid::AtLeast(0))
    .doc("Time between two commits of a stored query, at which its results become visible. Unless it is set, a query with a backlog commits once a second.");
pub(crate) const CACHE: Setting = Setting::new("statestore.cache.max.bytes", Kind::Long, "10485760")
    .valid(Valid::AtLeast(0))
    .doc("Memory in which the changes of a row wait for the commit, so that only the last is written. With 0, every change is written.");
pub(crate) const MEMORY: Setting = Setting::new("select.memory.max.bytes", Kind::Long, "1073741824")
    .valid(Valid::AtLeast(1))
    .doc("Memory for the groups, joins and rows of a bare `SELECT`. The default is lower in a process with less than about 1.5 GiB.");
/// The default of [`MEMORY`] in a process that is too small for the declared one.
static FITTED_MEMORY: LazyLock<Option<String>> = LazyLock::new(|| {
    let share = process_reserves().memory_for(MemoryUse::Query);
    (share < MEMORY.default.text()?.parse().ok()?).then(|| share.to_string())
});
pub(crate) const STALE_ROWS: Setting = Setting::new("select.stale.rows", Kind::String, "warn")
    .valid(Valid::OneOfAnyCase(&["warn", "fail"]))
    .doc("What a bare `SELECT` does if it reads a view or a stored table that has failed, is paused or is behind.");
pub(crate) const NULLS: Setting = Setting::new("null.semantics", Kind::String, "standard")
    .valid(Valid::OneOf(&["standard", "ksqldb"]))
    .doc("With `ksqldb`, a comparison with `NULL` is false, `||` skips `NULL`, and the sum and the mean of no values are 0.");
pub(crate) const DISTINCT_STATE: Setting = Setting::new("count.distinct.state", Kind::String, "all_rows")
    .valid(Valid::OneOf(&["all_rows", "rows", "array"]))
    .doc("`COUNT_DISTINCT` in a stored query keeps a row for each value. With `array` it keeps an array for each group, which is faster for a few values and slow for many. With `rows` it keeps arrays only in hopping windows and sessions.");
pub(crate) const SUM_TYPE: Setting = Setting::new("sum.type", Kind::String, "wide")
    .valid(Valid::OneOf(&["wide", "argument"]))
    .doc("With `wide`, a stored `SUM` of `INT` is a `BIGINT`, and one of `DECIMAL` has 38 digits. With `argument`, it has the type of its argument, as in ksqlDB. That is the default if the result has a schema already, or the format `KAFKA`. Set `wide` before `OR REPLACE` to widen a query.");
pub(crate) const TIME_HEADER: Setting = Setting::new("time.header", Kind::String, "auto")
    .valid(Valid::OneOf(&["auto", "text"]))
    .doc("With `text`, the header `__ottla.time` is always ASCII. With `auto`, it stays binary between two stored queries that have always exchanged it that way.");
pub(crate) const KEY_FORMAT: Setting = Setting::new("ksql.persistence.default.format.key", Kind::String, "KAFKA")
    .valid(FORMATS)
    .doc("Key format of a declaration that names none.");
pub(crate) const VALUE_FORMAT: Setting = Setting::new("ksql.persistence.default.format.value", Kind::String, "")
    .valid(FORMATS)
    .doc("Value format of a declaration that names none.");
pub(crate) const WRAP_SINGLE: Setting =
    Setting::new("ksql.persistence.wrap.single.values", Kind::Boolean, "true").doc("Default of `WRAP_SINGLE_VALUE`.");
pub(crate) const TOPIC_PREFIX: Setting = Setting::new("ksql.output.topic.name.prefix", Kind::String, "")
    .doc("Text before the name of a result's topic, unless `KAFKA_TOPIC` names it.");

/// The settings of a session.
pub const SETTINGS: [Setting; 23] = [
    OFFSET_RESET,
    TOLERANCE,
    DEAD_LETTERS,
    ERRORS_AS_NULL,
    TASKS,
    IDLE,
    HISTORY,
    HISTORY_CHECK,
    JOIN_GRACE,
    JOIN_WAIT,
    GUARANTEE,
    COMMIT_INTERVAL,
    CACHE,
    MEMORY,
    STALE_ROWS,
    NULLS,
    DISTINCT_STATE,
    SUM_TYPE,
    TIME_HEADER,
    KEY_FORMAT,
    VALUE_FORMAT,
    WRAP_SINGLE,
    TOPIC_PREFIX,
];

/// Settings of ksqlDB that allow what is always allowed here.
const ALWAYS_ON: [&str; 2] = ["ksql.query.pull.table.scan.enabled", "ksql.suppress.enabled"];

/// The values for a stored query that names none. They differ from the defaults of a session, so a new query names those.
const OF_STORED_QUERY: [(&Setting, &str); 4] =
    [(&NULLS, "ksqldb"), (&DISTINCT_STATE, "array"), (&JOIN_GRACE, "0"), (&SUM_TYPE, "argument")];

/// The checked values that were set.
#[derive(Clone, Default, PartialEq, Debug)]
pub(crate) struct QuerySettings(BTreeMap<&'static str, String>);

impl QuerySettings {
    /// Returns the settings to which [`QuerySettings::statements`] are applied.
    pub(crate) fn of_stored_query() -> QuerySettings {
        QuerySettings(OF_STORED_QUERY.iter().map(|(row, value)| (row.name, (*value).to_owned())).collect())
    }

    /// Sets a value, or returns to the default. ksqlDB's prefix and its older name of the cache are understood.
    pub(crate) fn set(&mut self, name: &str, value: Option<&str>) -> Checked<()> {
        if ALWAYS_ON.contains(&name) {
            return Ok(());
        }
        let own = name.strip_prefix("ksql.streams.").unwrap_or(name);
        let own = if own == "cache.max.bytes.buffering" { CACHE.name } else { own };
        let row = SETTINGS.iter().find(|row| row.name == own).ok_or_else(|| {
            let hint = Some(suggestion(own, SETTINGS.map(|row| row.name))).filter(|hint| !hint.is_empty());
            let hint = hint.unwrap_or_else(|| "; SHOW PROPERTIES lists all".to_owned());
            SqlError::new(format!("the setting {name} is not supported{hint}"))
        })?;
        match value {
            Some(value) => self.0.insert(row.name, row.check(value).map_err(SqlError::new)?.to_string()),
            None => self.0.remove(row.name),
        };
        Ok(())
    }

    /// Returns these values, and those of `earlier` that are not among them.
    pub(crate) fn over(&self, earlier: &QuerySettings) -> QuerySettings {
        QuerySettings(earlier.0.clone().into_iter().chain(self.0.clone()).collect())
    }

    pub(crate) fn text(&self, row: &Setting) -> &str {
        let fitted = if row.name == MEMORY.name { FITTED_MEMORY.as_deref() } else { None };
        self.0.get(row.name).map(String::as_str).or(fitted).or(row.default.text()).unwrap_or_default()
    }

    /// Returns whether the budget of a query comes from the limit of the process.
    pub(crate) fn has_fitted_memory(&self) -> bool {
        FITTED_MEMORY.is_some() && !self.is_set(&MEMORY)
    }

    pub(crate) fn number(&self, row: &Setting) -> i64 {
        self.text(row).parse().expect("the value was checked against the kind of its setting")
    }

    pub(crate) fn is_set(&self, row: &Setting) -> bool {
        self.0.contains_key(row.name)
    }

    pub(crate) fn is(&self, row: &Setting, value: &str) -> bool {
        self.text(row).eq_ignore_ascii_case(value)
    }

    /// Returns the statements that set these values.
    pub(crate) fn statements(&self) -> impl Iterator<Item = String> {
        let mut all = self.0.clone();
        for (row, implied) in OF_STORED_QUERY {
            if *all.entry(row.name).or_insert_with(|| self.text(row).to_owned()) == implied {
                all.remove(row.name);
            }
        }
        all.into_iter().map(|(name, value)| format!("SET {} = {}", quoted_text(name), quoted_text(&value)))
    }
}
