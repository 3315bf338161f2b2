//! The operators that read topics.

use super::executor::{EarlyEnd, Flow, ReadEvent, RowExecutor, RowTaker};
use crate::bare::{BareQuery, CheckedSchemas, FetchedRecord, ResultColumn, ResultSink};
use crate::expression::may_meet;
use crate::finite::operators::{RecordBounds, TopicScan};
use crate::plan::{PlannedSource, QueryPlan, SourceField};
use crate::syntax::tree::Select;
use crate::topology::{SourceRow, SqlRow};
use crate::types::{RowKey, row_bytes};
use ottla_connector::Value;
use std::collections::BTreeMap;
use std::ops::ControlFlow;

/// A view whose selected rows take less memory is returned in the order of its keys.
const SORTED_BYTES_MAX: usize = 4 << 20;

/// Passes the results of a topology to the next operator.
struct TopologyResults<'a, 'e> {
    executor: &'a RowExecutor<'e>,
    take: RowTaker<'a>,
    flow: Flow,
}

impl RowExecutor<'_> {
    pub(super) fn scan(&self, scan: &TopicScan, take: RowTaker<'_>) -> Flow {
        if scan.is_of_whole_view() {
            return self.scan_view(scan, take);
        } else if scan.is_of_table() {
            return self.scan_table(scan, take);
        }
        self.each_record(scan, |SourceRow { row, .. }| match row {
            SqlRow::Values(row) => take(row),
            SqlRow::Null | SqlRow::Failed(_) => {
                self.left_out.borrow_mut().tombstones += 1;
                Ok(())
            }
        })
    }

    /// Returns the rows of a view. A large view is never held in memory, so its rows have no order.
    fn scan_view(&self, scan: &TopicScan, take: RowTaker<'_>) -> Flow {
        let mut first_rows = Vec::new();
        let mut bytes = 0;
        let bytes_max = SORTED_BYTES_MAX.min(self.budget.bytes_max() / 8);
        let mut held = self.memory();
        self.each_record(scan, |SourceRow { key, row, .. }| {
            let SqlRow::Values(row) = row else { return Ok(()) };
            if bytes > bytes_max {
                held.remove(bytes);
                first_rows.drain(..).try_for_each(|(_, row)| self.settle(take(row)))?;
                return take(row);
            }
            if may_meet(&scan.prefilter, &row, self.rules()) {
                let own_bytes = row_bytes(key.values()) + row_bytes(&row);
                held.add(own_bytes)?;
                bytes += own_bytes;
                first_rows.push((RowKey(key.values().to_vec()), row));
            }
            Ok(())
        })?;
        drop(held);
        first_rows.sort_by(|(left, _), (right, _)| left.cmp(right));
        first_rows.into_iter().try_for_each(|(_, row)| self.settle(take(row)))
    }

    /// Returns the last row of each key, in the order of the keys.
    fn scan_table(&self, scan: &TopicScan, take: RowTaker<'_>) -> Flow {
        let mut table = BTreeMap::new();
        let mut held = self.memory();
        self.each_record(scan, |SourceRow { key, row, .. }| {
            let SqlRow::Values(key) = key else {
                self.left_out.borrow_mut().keyless += 1;
                return Ok(());
            };
            let key_bytes = row_bytes(&key);
            let old = match row {
                SqlRow::Values(row) if may_meet(&scan.prefilter, &row, self.rules()) => {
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

    fn each_record(&self, scan: &TopicScan, mut take: impl FnMut(SourceRow) -> Flow) -> Flow {
        let mut reader = self.surroundings.reader(&scan.source);
        let mut checked = CheckedSchemas::default();
        let shows_key =
            scan.source.fields.iter().any(|field| matches!(field, SourceField::KeyText | SourceField::Key(_)));
        self.each_fetched(scan, |record| {
            let read = reader.read(record);
            if shows_key {
                self.left_out.borrow_mut().doubts.check_key(&scan.source, record);
            }
            if !reader.was_usual() {
                self.check_value(&scan.source, record, &mut checked)?;
            }
            take(read?)
        })
    }

    /// Names or skips a record for which `take` fails.
    pub(super) fn each_fetched(&self, scan: &TopicScan, mut take: impl FnMut(FetchedRecord<'_>) -> Flow) -> Flow {
        let row_bytes_max = scan.source.row_estimate();
        let mut take_event = |event: ReadEvent<'_>| {
            self.handle(event, |record| {
                let FetchedRecord { topic, partition, offset, value, .. } = record;
                self.budget.admit(row_bytes_max(*value))?;
                self.settle_of(take(record), || format!("the record at offset {offset} of {topic}-{partition}"))
            })
        };
        let topic = &scan.source.relation.topic;
        if scan.is_of_whole_view() {
            return self.records.read_view(topic, &mut take_event);
        }
        self.records.read(&[topic], &scan.bounds, None, &mut take_event)
    }

    /// Ends the run if a record needs wider columns.
    pub(super) fn check_value(
        &self,
        source: &PlannedSource,
        record: FetchedRecord<'_>,
        checked: &mut CheckedSchemas,
    ) -> Flow {
        let wider =
            self.left_out.borrow_mut().doubts.check_value(source, record, checked, &*self.surroundings.schemas)?;
        wider.map_or(Ok(()), |wider| Err(EarlyEnd::Widened(wider.into())))
    }

    #[inline]
    fn handle(&self, event: ReadEvent<'_>, mut take: impl FnMut(FetchedRecord<'_>) -> Flow) -> Flow {
        match event {
            ReadEvent::Record(record) => take(record),
            ReadEvent::Fetching(share) => {
                self.out.borrow_mut().progress(share);
                self.pause()
            }
            ReadEvent::Warning(sentence) => {
                self.out.borrow_mut().warn(&sentence);
                Ok(())
            }
        }
    }

    pub(super) fn run_topology(&self, plan: &QueryPlan, select: &Select, take: RowTaker<'_>) -> Flow {
        let mut query = BareQuery::start(plan.clone(), select, self.surroundings, self.skips, self.budget.clone())?;
        let mut results = TopologyResults { executor: self, take, flow: Ok(()) };
        let mut checked = Vec::from_iter(plan.sources.iter().map(|_| CheckedSchemas::default()));
        let mut flow = Ok(());
        for sources in plan.reading_order() {
            let topics: Vec<&str> = sources.iter().map(|source| source.relation.topic.as_str()).collect();
            let times = query.times.clone();
            let mut take_event = |event: ReadEvent<'_>| {
                self.handle(event, |record| {
                    for (at, source) in
                        plan.sources.iter().enumerate().filter(|(_, it)| it.relation.topic == record.topic)
                    {
                        self.left_out.borrow_mut().doubts.check_key(source, record);
                        if !query.is_usual(at, record) {
                            self.check_value(source, record, &mut checked[at])?;
                        }
                    }
                    _ = query.process(record, &mut results)?;
                    std::mem::replace(&mut results.flow, Ok(()))
                })
            };
            flow = flow
                .and_then(|()| self.records.read(&topics, &RecordBounds::default(), times.as_deref(), &mut take_event));
        }
        let flow = flow.and_then(|()| Ok(query.finish(&mut results)?));
        if !matches!(flow, Err(EarlyEnd::Failed(_) | EarlyEnd::Widened(_))) {
            query.report_losses(&mut results);
        }
        flow.and(results.flow)
    }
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
