//! `INSERT INTO … VALUES`.

use super::dispatch::SqlSession;
use crate::bare::ResultSink;
use crate::define::{Definer, given_row};
use crate::error::{Checked, SqlError};
use crate::syntax::tree::RowSyntax;
use crate::topology::RecordWriter;
use ottla_client::admin::Operation;
use ottla_client::{NewRecord, Wait};

impl SqlSession {
    /// Checks all rows before it writes the first.
    pub(super) fn insert(&self, definer: Definer<'_>, rows: &[RowSyntax], out: &mut dyn ResultSink) -> Checked<()> {
        let Some(first) = rows.first() else { return Ok(()) };
        let mut target = definer.with_latest_schemas(definer.writable(&first.target)?)?;
        let types = definer.catalog.types();
        let given = rows.iter().map(|row| given_row(row, &target, &types)).collect::<Checked<Vec<_>>>()?;
        self.check_change(&target.topic, Operation::Write)?;
        target.register_schemas(definer.schemas)?;
        let writer = RecordWriter::new(&target, definer.schemas)?;
        let framing = self.framing(&target, out)?;
        let mut framed = Vec::new();
        for row in given {
            let time = row.time;
            let (key, value) = row.record(&target).map_err(|why| first.target.span.error(why))?;
            let mut written = writer.write(&key, &value)?;
            framed.push((time, framing.frame(&mut written)?, written));
        }
        let mut records = Vec::new();
        for (time, headers, written) in &framed {
            let record = headers
                .iter()
                .fold(NewRecord::to(&target.topic), |record, it| record.raw_header(&it.name, it.value.as_deref()));
            let record = time.or(written.timestamp).into_iter().fold(record, NewRecord::timestamp);
            let key = written.key.bytes.as_deref();
            let chosen = target
                .partitioner
                .zip(key)
                .and_then(|(partitioner, key)| partitioner.partition(key, target.partitions));
            records.push(chosen.into_iter().fold(record, NewRecord::partition).key(&written.key).value(&written.value));
        }
        let producer = self.topics.client.producer().start().wait().map_err(SqlError::new)?;
        producer.send_all(&records).wait().map_err(SqlError::new)?;
        out.done(&format!(
            "Inserted {} {} into {}.",
            rows.len(),
            if rows.len() == 1 { "row" } else { "rows" },
            target.name
        ));
        Ok(())
    }
}
