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
use ottla_streams::is_table_change;
use ottla_wire::ErrorCode;
use std::ops::ControlFlow;

const REPLICAS: usize = 3;
/// Each record that a stored query writes has this header.
const RESULT_HEADER: &[u8] = b"__ottla.time";
/// So many last offsets of each partition are searched for that header.
const NEWEST_OFFSETS: i64 = 100;

/// The catalog as of an offset.
#[derive(Clone, Default)]
pub(super) struct CatalogSnapshot {
    pub(super) catalog: SqlCatalog,
    pub(super) end: i64,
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

    /// Returns whether a topic has the changes of a stored table, as far as that shows without the catalog. Their stamps say so.
    /// For those of an earlier version, the topic must be compacted, which only a login that may see its settings can know.
    pub(super) fn has_table_changes(&self, topic: &str, Cursor(all): &Cursor) -> Checked<bool> {
        let newest = all.iter().map(|(partition, it)| (*partition, it.start.max(it.end - NEWEST_OFFSETS)..it.end));
        let mut is_result = false;
        let mut is_marked = false;
        self.scan(topic, &Cursor(newest.collect()), &mut |record| {
            let stamp = record.headers.iter().find(|header| header.key == RESULT_HEADER).and_then(|it| it.value);
            is_result |= stamp.is_some();
            is_marked = stamp.is_some_and(|stamp| is_table_change(stamp, topic, record.timestamp));
            if is_marked || !is_result { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        })?;
        if is_marked || !is_result {
            return Ok(is_marked);
        }
        let settings = match self.client.admin().describe(Configs::topic(topic)).wait() {
            Err(error) if error.code() == Some(ErrorCode::TOPIC_AUTHORIZATION_FAILED) => return Ok(false),
            settings => settings?,
        };
        Ok(settings.iter().any(|it| it.name == "cleanup.policy" && it.value.iter().any(|it| it.contains("compact"))))
    }

    /// Writes or deletes an entry. If another session has changed that entry since the snapshot, its change wins: it is written
    /// once more, and this one fails. So two sessions never both start a query under one name.
    pub(super) fn write_catalog(&self, snapshot: &mut CatalogSnapshot, key: &str, value: Option<&str>) -> Checked<()> {
        let own = self.append(key, value.map(str::as_bytes))?;
        if snapshot.catalog.entries().any(|old| old.relation.as_ref().is_some_and(|it| it.is_view) && old.key() == key)
        {
            self.note_changed_view();
        }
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
