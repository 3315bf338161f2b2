//! What all operators of a query share: the streams between them, their failures, and the evaluation of expressions.

use super::null_groups::NullGroups;
use super::row::SqlRow;
use crate::budget::QueryBudget;
use crate::expression::{EvaluationRules, Expression};
use crate::formats::CodecError;
use crate::plan::{Grouping, OutputColumn, QueryPlan};
use crate::types::Computed;
use ottla_client::data::DataFault;
use ottla_connector::Value;
use ottla_streams::{Data, Failure, Forward, KStream, KTable, Place, ProcessError, Record};
use std::sync::Arc;

pub(super) type RowStream = KStream<SqlRow, SqlRow>;
pub(super) type RowTable = KTable<SqlRow, SqlRow>;

/// Takes the results of a step.
pub(super) type RowSink = Forward<SqlRow, SqlRow>;

type StepCode = Box<dyn Fn(Record<'_, SqlRow, SqlRow>, &mut RowSink) -> Computed<()> + Send + Sync>;

/// Rows on their way through a query.
pub(super) enum RowFlow {
    /// The records of a stream, or the changes of a table that no store has yet.
    Records(RowStream),
    Table(RowTable),
}

/// A plan with the rule for its failing expressions.
#[derive(Clone)]
pub(super) struct Evaluator {
    pub(super) plan: Arc<QueryPlan>,
    /// `errors.as.null`.
    pub(super) is_lenient: bool,
    pub(super) has_null_groups: bool,
    pub(super) null_groups: Arc<NullGroups>,
    /// None in a stored query.
    pub(super) budget: Option<Arc<QueryBudget>>,
}

impl RowFlow {
    pub(super) fn records(self) -> RowStream {
        match self {
            RowFlow::Records(records) => records,
            RowFlow::Table(table) => changes(&table, SqlRow::clone),
        }
    }

    pub(super) fn table(self, store: &str) -> RowTable {
        match self {
            RowFlow::Records(changes) => changes.to_table().named(store),
            RowFlow::Table(table) => table,
        }
    }
}

/// Returns the changes of a table. `key` turns the key of a window into a row.
pub(super) fn changes<K: Data>(table: &KTable<K, SqlRow>, key: fn(&K) -> SqlRow) -> RowStream {
    table.to_stream().map(move |own, row| (key(own), row.clone().unwrap_or_default())).mark_as_partitioned()
}

/// Adds a step that can fail. Whether its new keys need a repartition topic is for the plan to decide, not for the library.
pub(super) fn step(rows: &RowStream, name: &str, code: StepCode) -> RowStream {
    let run = move |record: Record<'_, SqlRow, SqlRow>, (), out: &mut RowSink| {
        if let Err(why) = code(record, out) {
            out.fail(why);
        }
    };
    rows.process(&(), run).named(name).mark_as_partitioned()
}

/// The library recognizes an outage by this error, and then tries the record again instead of skipping it.
pub(super) fn failure(error: CodecError, topic: &str) -> Failure {
    match error {
        CodecError::Bad(why) => why.into(),
        CodecError::Unavailable(why) => Place::value(topic).error(DataFault::unavailable(why)).into(),
    }
}

impl Evaluator {
    pub(super) fn grouping(&self) -> &Grouping {
        self.plan.grouping.as_ref().expect("only a plan with groups has these operators")
    }

    pub(super) fn tolerated(&self, result: Computed<Value>) -> Computed<Value> {
        result.or_else(|why| if self.is_lenient { Ok(Value::Null) } else { Err(why) })
    }

    pub(super) fn value(&self, expression: &Expression, row: &[Value]) -> Computed<Value> {
        expression.evaluate(row, self.rules())
    }

    fn rules(&self) -> EvaluationRules<'_> {
        EvaluationRules { is_lenient: self.is_lenient, budget: self.budget.as_deref() }
    }

    pub(super) fn values<'e>(
        &self,
        all: impl IntoIterator<Item = &'e Expression>,
        row: &[Value],
    ) -> Computed<Vec<Value>> {
        let all = all.into_iter();
        let mut values = Vec::with_capacity(all.size_hint().0);
        for expression in all {
            values.push(self.value(expression, row)?);
        }
        Ok(values)
    }

    /// Returns whether a condition is true, and not false or null. A missing condition is true.
    pub(super) fn holds(&self, condition: Option<&Expression>, row: &[Value]) -> Computed<bool> {
        condition.map_or(Ok(true), |condition| condition.holds(row, self.rules()))
    }

    pub(super) fn outputs(&self, row: &[Value]) -> Computed<SqlRow> {
        let mut values = Vec::with_capacity(self.plan.outputs.len());
        for OutputColumn { name, value } in &self.plan.outputs {
            values.push(self.value(value, row).map_err(|why| crate::types::bad(format!("the column {name}: {why}")))?);
        }
        Ok(SqlRow::Values(values))
    }
}

/// Replaces each row of a table by what `compute` returns for it, and deletes those for which that is None. A deletion is passed on
/// only if the table had the row. A row that fails stays as [`SqlRow::Failed`].
pub(super) fn recomputed<K: Data>(
    table: &KTable<K, SqlRow>,
    compute: impl Fn(&K, &[Value]) -> Computed<Option<SqlRow>> + Send + Sync + 'static,
    has_condition: bool,
) -> KTable<K, SqlRow> {
    let computed = table.map_values(move |key, row| match compute(key, row.values()) {
        Ok(row) => row.unwrap_or(SqlRow::Values(Vec::new())),
        Err(why) => SqlRow::Failed(why.0),
    });
    if has_condition { computed.filter(|_, row| !matches!(row, SqlRow::Values(it) if it.is_empty())) } else { computed }
}

/// Reports the failed rows of a table, and returns the table without them.
pub(super) fn without_failed(table: &RowTable, name: &str) -> RowTable {
    let report = |record: Record<'_, SqlRow, SqlRow>, _: &mut RowSink| match record.value {
        SqlRow::Failed(why) => Err(crate::types::bad(why)),
        SqlRow::Null | SqlRow::Values(_) => Ok(()),
    };
    step(&table.updates(), name, Box::new(report));
    table.filter(|_, row| !matches!(row, SqlRow::Failed(_)))
}

/// Returns a sentence about a failed record. Unlike the library's, it names no operator, which the query's author never sees.
pub(crate) fn record_failure(error: &ProcessError) -> String {
    let ProcessError { topic, partition, offset, cause, .. } = error;
    format!("the record at offset {offset} of {topic}-{partition} fails: {cause}")
}
