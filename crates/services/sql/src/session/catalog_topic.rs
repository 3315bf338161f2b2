//! The compacted topic that has the catalog of a cluster.

use super::topics::ClusterTopics;
use crate::bare::ResultSink;
use crate::define::{SqlCatalog, TopicShape};
use crate::error::{Checked, SqlError};
pub use crate::stored::CATALOG_TOPIC;
use crate::stored::{EndedQueries, StoredQuery, unknown_gaps};
use crate::syntax::tree::RelationKind;
use ottla_client::admin::Configs;
use ottla_client::{NewRecord, Wait};
use ottla_search::Cursor;
use ottla_wire::ErrorCode;
use std::ops::ControlFlow;

const REPLICAS: usize = 3;
/// Each record that a stored query writes has this header.
const RESULT_HEADER: &[u8] = b"__ottla.time";

/// The catalog as of an offset.
#[derive(Default)]
pub(super) struct CatalogSnapshot {
    pub(super) catalog: SqlCatalog,
    end: i64,
}

impl ClusterTopics {
    pub(super) fn read_catalog(&self) -> Checked<CatalogSnapshot> {
        let mut snapshot = CatalogSnapshot::default();
        let Some(topic) = self.describe(CATALOG_TOPIC)? else { return Ok(snapshot) };
        let mut offsets = self.offsets(&topic)?.wanted;
        offsets.0.truncate(1);
        snapshot.end = offsets.0.first().map_or(0, |(_, offsets)| offsets.end);
        self.scan(CATALOG_TOPIC, &offsets, &mut |record| {
            snapshot.catalog.apply(&String::from_utf8_lossy(record.key.unwrap_or_default()), record.value);
            ControlFlow::Continue(())
        })?;
        Ok(snapshot)
    }

    /// Refuses to read the history of a stored table for its rows. Without the catalog, a compacted topic that a query writes shows
    /// such a table. A login that may not see the topic's settings has only the warning about the catalog.
    pub(super) fn refuse_hidden_table(&self, topic: &str) -> Checked<()> {
        if !self.is_catalog_hidden.get() {
            return Ok(());
        }
        let settings = match self.client.admin().describe(Configs::topic(topic)).wait() {
            Err(error) if error.code() == Some(ErrorCode::TOPIC_AUTHORIZATION_FAILED) => return Ok(()),
            settings => settings?,
        };
        let is_compacted =
            settings.iter().any(|it| it.name == "cleanup.policy" && it.value.iter().any(|it| it.contains("compact")));
        let mut is_table = false;
        if is_compacted {
            self.scan(topic, &self.offsets(&self.existing(topic)?)?.wanted, &mut |first| {
                is_table = first.headers.iter().any(|header| header.key == RESULT_HEADER);
                ControlFlow::Break(())
            })?;
        }
        if is_table {
            return Err(SqlError::new(format!(
                "the topic {topic} has the changes of a stored table; for its rows, write AS OF NOW behind its name, or get the right Read on {CATALOG_TOPIC}"
            )));
        }
        Ok(())
    }

    /// Writes or deletes an entry. If another session has changed that entry since the snapshot, its change wins: it is written
    /// once more, and this one fails. So two sessions never both start a query under one name.
    pub(super) fn write_catalog(&self, snapshot: &mut CatalogSnapshot, key: &str, value: Option<&str>) -> Checked<()> {
        let own = self.append(key, value.map(str::as_bytes))?;
        let mut rival = None;
        self.scan(CATALOG_TOPIC, &Cursor(vec![(0, snapshot.end..own.unwrap_or(0))]), &mut |record| {
            if record.key != Some(key.as_bytes()) {
                return ControlFlow::Continue(());
            }
            rival = Some(record.value.map(<[u8]>::to_vec));
            ControlFlow::Break(())
        })?;
        if let Some(rival) = rival {
            self.append(key, rival.as_deref())?;
            return Err(SqlError::new(format!("another session has just changed the {key}; run the statement again")));
        }
        snapshot.end = own.map_or(i64::MAX, |own| own + 1);
        snapshot.catalog.apply(key, value.map(str::as_bytes));
        Ok(())
    }

    /// Notes the delay and the gap of a query that has stopped. The catalog still has the query, so readers know them at each moment.
    pub(super) fn keep_ended(
        &self,
        snapshot: &mut CatalogSnapshot,
        query: &StoredQuery,
        out: &mut dyn ResultSink,
    ) -> Checked<()> {
        let (chains, topic) = (snapshot.catalog.chains(), &query.target.topic);
        let known = (chains.ended.delay_ms(topic), chains.ended.history(topic));
        let mut new = (chains.result_delay_ms(query)?.max(known.0), known.1.clone());
        if query.target.kind == RelationKind::Table {
            // The note stays for ever, so this waits through an outage as long as any other request.
            let read = chains.origins(topic.clone(), &self.schemas).and_then(|it| Ok(it.gaps(&self.client).wait()?));
            let (histories, _) = read.unwrap_or_else(|why| {
                out.warn(&format!("It is unknown whether {topic} has every change of its table, so joins by time will not rely on it for the time until now: {why}."));
                unknown_gaps(&self.client)
            });
            histories.iter().for_each(|history| new.1.include(history));
        }
        if new == known {
            return Ok(());
        }
        self.write_catalog(snapshot, &EndedQueries::key(topic), Some(&EndedQueries::value(new.0, &new.1)))
    }

    /// Removes that note of a topic that does not exist.
    pub(super) fn forget_ended(&self, snapshot: &mut CatalogSnapshot, topic: &str) -> Checked<()> {
        if !snapshot.catalog.chains().ended.has(topic) {
            return Ok(());
        }
        self.write_catalog(snapshot, &EndedQueries::key(topic), None)
    }

    fn append(&self, key: &str, value: Option<&[u8]>) -> Checked<Option<i64>> {
        let failed = |why: &dyn std::fmt::Display| {
            SqlError::new(format!("the catalog in {CATALOG_TOPIC} cannot be written: {why}"))
        };
        if self.describe(CATALOG_TOPIC).map_err(|why| failed(&why))?.is_none() {
            let brokers = self.client.admin().list(ottla_client::admin::Brokers::all()).wait()?.len();
            let shape = TopicShape { partitions: 1, replicas: Some(brokers.clamp(1, REPLICAS) as i16) };
            self.create(CATALOG_TOPIC, shape, &[("cleanup.policy", "compact".to_owned())])?;
        }
        let producer = self.client.producer().set("acks", "all").start().wait().map_err(|why| failed(&why))?;
        let receipt = producer.send(NewRecord::to(CATALOG_TOPIC).partition(0).key(key).value(value)).wait();
        Ok(receipt.map_err(|why| failed(&why))?.offset)
    }
}
