//! The operators that read topics.

use super::executor::{EarlyEnd, Flow, ReadEvent, RowExecutor, RowTaker};
use crate::bare::{BareQuery, CheckedSchemas, ColumnTimes, FetchedRecord, ResultColumn, ResultSink};
use crate::catalog::Relation;
use crate::error::SqlError;
use crate::finite::operators::{RecordBounds, TopicScan};
use crate::formats::{CodecError, widened_columns};
use crate::plan::QueryPlan;
use crate::syntax::tree::Select;
use crate::topology::{SourceRow, SqlRow};
use crate::types::{RowKey, bad, row_bytes};
use ottla_connector::Value;
use std::collections::BTreeMap;
use std::ops::ControlFlow;

/// Passes the results of a topology to the next operator.
struct TopologyResults<'a, 'e> {
    executor: &'a RowExecutor<'e>,
    take: RowTaker<'a>,
    flow: Flow,
}

impl RowExecutor<'_> {
    pub(super) fn scan(&self, scan: &TopicScan, take: RowTaker<'_>) -> Flow {
        if scan.is_of_table() {
            return self.scan_table(scan, take);
        }
        self.each_record(scan, &mut |SourceRow { row, .. }| match row {
            SqlRow::Values(row) => take(row),
            SqlRow::Null | SqlRow::Failed(_) => {
                self.left_out.borrow_mut().tombstones += 1;
                Ok(())
            }
        })
    }

    /// Returns the last row of each key, in the order of the keys.
    fn scan_table(&self, scan: &TopicScan, take: RowTaker<'_>) -> Flow {
        let mut table = BTreeMap::new();
        let mut held = self.memory();
        self.each_record(scan, &mut |SourceRow { key, row, .. }| {
            let SqlRow::Values(key) = key else {
                self.left_out.borrow_mut().keyless += u64::from(!scan.needs_keys);
                let unplaced = || bad("it has no key, like a TRUNCATE or the change of a table without a primary key");
                return if scan.needs_keys { Err(unplaced().into()) } else { Ok(()) };
            };
            let key_bytes = row_bytes(&key);
            let old = match row {
                SqlRow::Values(row) if self.may_meet(&scan.prefilter, &row) => {
                    held.add(key_bytes + row_bytes(&row)).map(|()| table.insert(RowKey(key), row))?
                }
                SqlRow::Values(_) | SqlRow::Null | SqlRow::Failed(_) => table.remove(&RowKey(key)),
            };
            held.remove(old.map_or(0, |old| key_bytes + row_bytes(&old)));
            Ok(())
        })?;
        table.into_iter().try_for_each(|(key, row)| {
            held.remove(row_bytes(&key.0) + row_bytes(&row));
            self.settle(take(row))
        })
    }

    fn each_record(&self, scan: &TopicScan, take: &mut dyn FnMut(SourceRow) -> Flow) -> Flow {
        let relation = &scan.source.relation;
        let mut reader = self.surroundings.reader(&scan.source);
        let row_bytes_max = scan.source.row_estimate();
        let mut checked = CheckedSchemas::default();
        self.read(&[&relation.topic], &scan.bounds, None, &mut |record| {
            let FetchedRecord { topic, partition, offset, value, .. } = record;
            self.budget.admit(row_bytes_max(*value))?;
            let read = reader.read(record);
            let mut left_out = self.left_out.borrow_mut();
            left_out.doubts.check(&scan.source, record, &mut checked, &*self.surroundings.schemas)?;
            if !reader.was_usual() && left_out.doubts.check_json(&scan.source, *value) {
                widen(relation, *value)?;
            }
            drop(left_out);
            let flow = match read {
                Ok(row) => take(row),
                Err(CodecError::Bad(why)) => Err(why.into()),
                Err(outage @ CodecError::Unavailable(_)) => Err(SqlError::new(outage).into()),
            };
            self.settle_of(flow, || format!("the record at offset {offset} of {topic}-{partition}"))
        })
    }

    fn read(
        &self,
        topics: &[&str],
        bounds: &RecordBounds,
        times: Option<&ColumnTimes>,
        take: &mut dyn FnMut(FetchedRecord<'_>) -> Flow,
    ) -> Flow {
        self.records.read(topics, bounds, times, &mut |event| match event {
            ReadEvent::Record(record) => take(record),
            ReadEvent::Fetching(share) => {
                self.out.borrow_mut().progress(share);
                self.pause()
            }
            ReadEvent::Warning(sentence) => {
                self.out.borrow_mut().warn(&sentence);
                Ok(())
            }
        })
    }

    pub(super) fn run_topology(&self, plan: &QueryPlan, select: &Select, take: RowTaker<'_>) -> Flow {
        let mut query = BareQuery::start(plan.clone(), select, self.surroundings, self.skips, self.budget.clone())?;
        let mut results = TopologyResults { executor: self, take, flow: Ok(()) };
        let mut flow = Ok(());
        for sources in plan.reading_order() {
            let topics: Vec<&str> = sources.iter().map(|source| source.relation.topic.as_str()).collect();
            flow = flow.and_then(|()| {
                self.read(&topics, &RecordBounds::default(), query.times.clone().as_deref(), &mut |record| {
                    if let Err(error) = query.process(record, &mut results) {
                        let mut own = sources.iter().filter(|source| source.relation.topic == record.topic);
                        own.try_for_each(|source| widen(&source.relation, *record.value))?;
                        return Err(error.into());
                    }
                    std::mem::replace(&mut results.flow, Ok(()))
                })
            });
        }
        let flow = flow.and_then(|()| Ok(query.finish(&mut results)?));
        if !matches!(flow, Err(EarlyEnd::Failed(_))) {
            query.report_losses(&mut results);
        }
        flow.and(results.flow)
    }
}

/// Ends the run if a record of plain JSON has a number that its column cannot hold.
fn widen(relation: &Relation, value: Option<&[u8]>) -> Flow {
    let value = value.filter(|_| relation.is_inferred());
    let Some(columns) = value.and_then(|json| widened_columns(&relation.value.columns, json)) else { return Ok(()) };
    let mut wider = relation.clone();
    wider.value.columns = columns;
    Err(EarlyEnd::Widened(wider.into()))
}

impl ResultSink for TopologyResults<'_, '_> {
    fn columns(&mut self, _: Vec<ResultColumn>, _: bool) {}

    fn row(&mut self, row: &[Value]) -> ControlFlow<()> {
        self.flow = self.executor.settle((self.take)(row.to_vec()));
        if self.flow.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    }

    fn deletion(&mut self, _: &[Value]) -> ControlFlow<()> {
        unreachable!("a finite topology shows only its last rows")
    }

    fn pause(&mut self, _: bool) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    fn done(&mut self, _: &str) {}

    fn warn(&mut self, sentence: &str) {
        self.executor.out.borrow_mut().warn(sentence);
    }
}
