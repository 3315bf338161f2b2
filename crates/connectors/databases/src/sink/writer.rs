//! Writes each batch of a partition in one transaction, together with the records that earlier batches have left.

use super::change::{Action, Change, join_key_changes};
use super::children::TableFamily;
use super::event::{Event, Operation, Signature};
use super::null_key::allow_null_key;
use super::offsets::{Claim, StoredOffsets};
use super::patience::{RETRY_INTERVAL, WriterPatience, is_full};
use super::schemaless::JsonTypes;
use super::settings::Mode;
use super::shared_keys::displaced_offsets;
use super::sieve::RowSieve;
use super::statements::Script;
use super::table::{Shape, Table};
use super::target::{SHAPES_MAX, SinkTarget};
use super::transaction::TransactionScope::OnePartition;
use super::transaction::{Leftovers, Rejection, Setback, apply};
use super::unavailable::{departure, departure_length, is_arrival};
use crate::connection::{Cause, Failure, Lease, Session};
use ottla_connector::data::BadRecord;
use ottla_connector::refusals::Refusals;
use ottla_connector::{Batch, Done, Fault, Record, Writer, host, sleep};
use ottla_host::CollectTree;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

/// How often a transaction is begun before the task fails.
const ATTEMPTS_MAX: u64 = 8;

pub(crate) struct TableWriter {
    target: Arc<SinkTarget>,
    /// None if the target stores no offsets.
    claim: Option<Claim>,
    /// None stands for a table that is not created yet.
    shapes: Vec<(Signature, Option<Arc<Shape>>)>,
    /// The tables that had a key with a null since they were described.
    null_keyed: BTreeSet<String>,
    json_types: JsonTypes,
    /// Whether the last record with a value came from a complete log. A tombstone may not show that.
    has_complete_log: bool,
    /// The records that are not applied yet. No stored or returned offset lies behind the first.
    held: Vec<(i64, Record)>,
    patience: WriterPatience,
    /// Whether the next batch is one that this writer has given back.
    has_given_back: bool,
}

/// How an attempt applies the changes. Each step follows a failure of the one before it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Care {
    Usual,
    /// With the tables described anew, because one may have been altered.
    Fresh,
    /// In ever smaller parts, to find the bad rows.
    Sifting,
}

/// How far a transaction takes the partition.
struct Progress<'a> {
    /// The offset behind its records.
    next: i64,
    refusals: &'a mut Refusals,
}

impl Writer for TableWriter {
    async fn put(&mut self, batch: &mut Batch) -> Done<i64> {
        self.patience.skips_rejected = batch.may_reject;
        self.admit(batch).await;
        let next = batch.records.first().map_or(batch.end, |(offset, _)| *offset);
        let mut rejected = Vec::new();
        let mut held = std::mem::take(&mut self.held);
        if self.patience.is_due(host().clock.monotonic(), held.len()) {
            rejected = Box::pin(self.store(&mut held, Progress { next, refusals: &mut batch.refusals })).await?;
        }
        batch.held = held.iter().map(|(offset, _)| *offset).collect();
        if !rejected.is_empty() {
            rejected.iter().try_for_each(|rejection| batch.reject(rejection.offset, &rejection.why))?;
            let mut skipped = rejected.iter().map(|rejection| rejection.offset).collect_tree::<BTreeSet<_>>();
            skipped.extend(Box::pin(self.spared_deletes(&held, &skipped)).await?);
            held.retain(|(offset, _)| !skipped.contains(offset));
            self.held = held;
            self.has_given_back = true;
            return Ok(batch.give_back());
        }
        self.held = held;
        let safe = batch.put_off();
        Ok(self.held.first().map_or(safe, |(offset, _)| *offset))
    }
}

impl TableWriter {
    pub(super) fn new(target: Arc<SinkTarget>, claim: Option<Claim>) -> TableWriter {
        TableWriter {
            target,
            claim,
            shapes: Vec::new(),
            null_keyed: BTreeSet::new(),
            json_types: JsonTypes::default(),
            has_complete_log: false,
            held: Vec::new(),
            patience: WriterPatience::default(),
            has_given_back: false,
        }
    }

    /// Moves the records of a batch behind the held ones, or leaves them in the batch while too many are held.
    async fn admit(&mut self, batch: &mut Batch) {
        // The runtime ends a batch before the records that the target refuses in a row.
        self.held.retain(|(offset, _)| *offset < batch.end);
        if std::mem::take(&mut self.has_given_back) {
            return self.patience.forget_attempt();
        }
        if !batch.records.is_empty() && is_full(&self.held) {
            return sleep(RETRY_INTERVAL).await;
        }
        self.patience.note_batch(&batch.records);
        if let Some(claim) = &self.claim {
            batch.records.retain(|(offset, _)| !claim.stored.is_applied(*offset));
        }
        self.json_types.add_schemas(&mut batch.records);
        self.held.append(&mut batch.records);
    }

    /// Applies the records that need not wait, and removes them. Returns bad records, which stay.
    async fn store(&mut self, held: &mut Vec<(i64, Record)>, mut progress: Progress<'_>) -> Done<Vec<Rejection>> {
        let Leftovers { offsets, blocked } = match Box::pin(self.commit(held, &mut progress)).await? {
            Ok(leftovers) => leftovers,
            Err(rejected) => return Ok(rejected),
        };
        held.retain(|(offset, _)| *offset >= progress.next || offsets.contains(offset));
        let overdue = self.patience.note_attempt(host().clock.monotonic(), held, blocked);
        overdue.iter().for_each(|rejection| rejection.note(progress.refusals));
        Ok(overdue)
    }

    /// Returns the offsets of the deletes that are skipped with the rejected create of their row's new key.
    /// Alone, such a delete could cascade to rows that the source still has, or wait for them for ever.
    async fn spared_deletes(&mut self, records: &[(i64, Record)], rejected: &BTreeSet<i64>) -> Done<Vec<i64>> {
        let mut spared = Vec::new();
        for offset in rejected {
            let (before, rest) = records.split_at(records.partition_point(|(earlier, _)| earlier < offset));
            let is_pair = |(_, create): &(i64, Record)| is_arrival(create) && departure(before, create).is_some();
            if !self.can_move() || !rest.first().is_some_and(is_pair) {
                continue;
            }
            let leaving = &before[before.len() - departure_length(before)..];
            let (deletes, _) = self.changes(leaving).await?;
            if let Some(delete) = deletes.first().filter(|delete| delete.shape.ties.may_cascade()) {
                tracing::warn!(
                    table = delete.shape.table,
                    offset,
                    "a row keeps its old key, because its new key is rejected"
                );
                spared.extend(leaving.iter().map(|(offset, _)| *offset));
            }
        }
        Ok(spared)
    }

    fn can_move(&self) -> bool {
        self.target.options.mode == Mode::Upsert && self.target.options.deletes
    }

    /// Returns the changes that can be applied now, and lowers `next` to the first of the others.
    fn ready_changes(&mut self, records: &[(i64, Record)], mut changes: Vec<Change>, next: &mut i64) -> Vec<Change> {
        let doubtful = self.patience.doubtful_start(host().clock.monotonic(), &changes);
        let unfinished = self.can_move().then(|| self.patience.unfinished_start(records, &changes)).flatten();
        *next = doubtful.into_iter().chain(unfinished).fold(*next, i64::min);
        changes.retain(|change| change.offset < *next);
        if !self.can_move() {
            return changes;
        }
        let displaced = displaced_offsets(&self.target.options.placeholder, records, &changes);
        changes.retain(|change| !displaced.contains(&change.offset));
        join_key_changes(records, changes)
    }

    /// Returns the offsets to store. They stay before refused records that may come again.
    fn advanced(&self, progress: &Progress<'_>, changes: &[Change], waiting: &BTreeSet<i64>) -> Option<StoredOffsets> {
        let capped = progress.refusals.cap(progress.next);
        let ends_run = |change: &Change| {
            change.offset >= capped
                && !waiting.contains(&change.offset)
                && progress.refusals.is_ended_by(change.effect())
        };
        let end = if changes.iter().any(ends_run) { progress.next } else { capped };
        self.claim.as_ref().map(|claim| claim.stored.advanced(end, waiting))
    }

    fn advance(&self, to: Option<&StoredOffsets>) -> Option<String> {
        self.claim.as_ref().zip(to).map(|(claim, to)| claim.advance(to))
    }

    /// Stores records with their offsets and returns those that wait, or stores nothing and returns bad records.
    async fn commit(
        &mut self,
        records: &[(i64, Record)],
        progress: &mut Progress<'_>,
    ) -> Done<Result<Leftovers, Vec<Rejection>>> {
        let target = self.target.clone();
        let (mut care, mut attempts) = (Care::Usual, 0);
        loop {
            let (changes, rejected) = self.changes(records).await?;
            if !rejected.is_empty() {
                return Ok(Err(rejected));
            }
            let changes = Arc::new(self.ready_changes(records, changes, &mut progress.next));
            let stored = self.advanced(progress, &changes, &BTreeSet::new());
            let is_stored = |(claim, to): (&Claim, &StoredOffsets)| claim.stored.next.or(Some(0)) == to.next;
            if changes.is_empty() && self.claim.as_ref().zip(stored.as_ref()).is_none_or(is_stored) {
                return Ok(Ok(Leftovers::default()));
            }
            let session = if attempts == 0 {
                target.share(&changes, self.advance(stored.as_ref())).await?
            } else {
                Some(target.pool.take().await?)
            };
            let Some(mut session) = session else {
                return Ok(Ok(self.note_commit(&changes, progress, Leftovers::default())));
            };
            let failure = match Box::pin(self.transact(&mut session, &changes, progress, care)).await {
                Ok(leftovers) => {
                    session.release().await;
                    return Ok(Ok(self.note_commit(&changes, progress, leftovers)));
                }
                Err(Setback::Fenced) => return Err(self.fenced()),
                Err(Setback::Rejected(rejected)) => return roll_back(session).await.map(|()| Err(rejected)),
                Err(Setback::Outdated) => None,
                Err(Setback::Failed(failure)) => Some(failure),
            };
            attempts += 1;
            let is_conflict = failure.as_ref().is_some_and(|failure| failure.cause == Cause::Conflict);
            care = self.next_care(care, attempts, failure)?;
            roll_back(session).await?;
            if is_conflict {
                sleep(Duration::from_millis(host().chance.below("table sink", 20 * attempts))).await;
            } else {
                self.shapes.clear();
                self.null_keyed.clear();
                target.forget_shapes().await;
            }
        }
    }

    /// `failure` is None if the tables have changed.
    fn next_care(&self, care: Care, attempts: u64, failure: Option<Failure>) -> Done<Care> {
        let Some(failure) = failure else {
            let changing = || Fault::Retry("the foreign keys or triggers of a table keep changing".to_owned());
            return if attempts < ATTEMPTS_MAX { Ok(care) } else { Err(changing()) };
        };
        match (failure.cause, care) {
            (Cause::Conflict, _) if attempts < ATTEMPTS_MAX => Ok(care),
            (Cause::Row | Cause::NoTable | Cause::Definition, Care::Usual) => Ok(Care::Fresh),
            (Cause::Row, Care::Fresh) => Ok(Care::Sifting),
            _ => Err(self.fault(failure)),
        }
    }

    fn note_commit(&mut self, changes: &[Change], progress: &mut Progress<'_>, leftovers: Leftovers) -> Leftovers {
        let stored = self.advanced(progress, changes, &leftovers.offsets);
        if let Some((claim, stored)) = self.claim.as_mut().zip(stored) {
            claim.stored = stored;
        }
        for change in changes.iter().filter(|change| !leftovers.offsets.contains(&change.offset)) {
            progress.refusals.note_accepted(change.offset, change.effect());
        }
        leftovers
    }

    fn fenced(&self) -> Fault {
        Fault::Retry(format!("another writer has taken the partition over in {}", self.target.options.offsets_table))
    }

    fn fault(&self, failure: Failure) -> Fault {
        let remedy = format!(
            "Make the table fit the records, with a unique index on the key that {} names",
            self.target.options.class.words().key
        );
        failure.with_remedy("write the records", &remedy)
    }

    /// Converts the records. Tables are created here, because that would end a transaction of MySQL.
    async fn changes(&mut self, records: &[(i64, Record)]) -> Done<(Vec<Change>, Vec<Rejection>)> {
        let (mut changes, mut rejected) = (Vec::<Change>::with_capacity(records.len()), Vec::new());
        self.shapes.retain(|(_, shape)| shape.is_some());
        for (offset, record) in records {
            let change = match Event::of(&self.target.options, *offset, record) {
                Ok(Some(mut event)) => {
                    event.has_complete_log |= record.value.is_null() && self.has_complete_log;
                    self.has_complete_log = event.has_complete_log;
                    self.change(*offset, &event).await?
                }
                Ok(None) => Ok(None),
                Err(bad) => Err(bad),
            };
            match (change, changes.last().filter(|last| record.value.is_null() && last.action == Action::Delete)) {
                // A tombstone repeats the delete event before it.
                (Ok(Some(change)), Some(delete)) if change.row() == delete.row() => {}
                (Ok(change), _) => changes.extend(change),
                (Err(BadRecord(why)), _) => rejected.push(Rejection::bad(*offset, why)),
            }
        }
        Ok((changes, rejected))
    }

    async fn change(&mut self, offset: i64, event: &Event<'_>) -> Done<Result<Option<Change>, BadRecord>> {
        let shape = match self.shapes.iter().rfind(|(signature, _)| event.has(signature)) {
            Some((_, Some(shape))) => Some(shape.clone()),
            Some((_, None)) if event.operation != Operation::Write => None,
            _ => match self.table(event) {
                Ok(table) => {
                    let shape = Box::pin(self.find_shape(table, event)).await?;
                    let has_marks = event.has_complete_log && self.claim.is_some();
                    if let Some(shape) = shape.as_ref().filter(|_| event.operation == Operation::Delete && !has_marks) {
                        shape.ties.warn_of_cascades(&shape.table, event.partition());
                    }
                    if let Some(shape) = shape.as_ref().filter(|_| event.has_complete_log) {
                        shape.ties.warn_of_second_key(&shape.table);
                    }
                    self.remember(event.signature(), shape.clone());
                    shape
                }
                Err(bad) => return Ok(Err(bad)),
            },
        };
        let change = shape.map(|shape| Change::new(self.target.literals(), offset, event, shape)).transpose();
        if let Ok(Some(Change { shape, has_null_key, .. })) = &change {
            let options = &self.target.options;
            if event.has_complete_log && options.deletes && !shape.family.is_marked_here.load(SeqCst) {
                Box::pin(self.mark(&shape.family)).await?;
            }
            let is_write = event.operation == Operation::Write;
            if *has_null_key && is_write && options.creates && self.null_keyed.insert(shape.table.clone()) {
                Box::pin(self.prepare_null_key(event, &shape.table)).await?;
            }
        }
        Ok(change)
    }

    async fn mark(&self, family: &TableFamily) -> Done {
        if let Some(claim) = &self.claim {
            let mut session = self.target.pool.take().await?;
            session.execute(&claim.mark(&family.full_name)).await?;
            session.release().await;
        }
        family.is_marked_here.store(true, SeqCst);
        Ok(())
    }

    /// If the table keeps its primary key, it refuses the record. Another writer may also have replaced the key just now.
    async fn prepare_null_key(&self, event: &Event<'_>, table: &str) -> Done {
        let mut session = self.target.pool.take().await?;
        match allow_null_key(&mut session, &event.table(&self.target.options), table).await {
            Ok(()) => {}
            Err(failure) if matches!(failure.cause, Cause::Server | Cause::Conflict) => return Err(failure.into()),
            Err(failure) => tracing::warn!(table, error = failure.message, "the primary key was not replaced"),
        }
        session.release().await;
        Ok(())
    }

    /// Another writer may describe the table while this one waits for a session.
    async fn find_shape(&self, table: Table<'_>, event: &Event<'_>) -> Done<Option<Arc<Shape>>> {
        let target = &self.target;
        if let Some(shape) = target.known_shape(event).await {
            return Ok(Some(shape));
        }
        let permit = target.pool.permit().await?;
        if let Some(shape) = target.known_shape(event).await {
            return Ok(Some(shape));
        }
        let mut session = target.pool.lease(permit).await?;
        let mut shape = table.prepare(&mut session, event.operation).await?;
        // If the catalogue cannot be read, the ties have warned of that.
        if let Some(shape) = shape.as_mut().filter(|shape| shape.ties.version.is_some()) {
            let claim = self.claim.as_ref();
            shape.family = TableFamily::read(&mut session, &table.parts, &table.name, &target.marks, claim).await?;
        }
        let shape = shape.map(Arc::new);
        if let Some(shape) = &shape {
            target.remember_shape(event.signature(), shape.clone()).await;
        }
        session.release().await;
        Ok(shape)
    }

    fn table(&self, event: &Event<'_>) -> Result<Table<'_>, BadRecord> {
        let literals = self.target.literals();
        let parts = event.table(&self.target.options);
        let name = parts.sql(literals.dialect, &self.target.options);
        let fields = event.fields(&self.target.options)?;
        if name.contains('\0') || fields.iter().any(|field| field.name.is_empty() || field.name.contains('\0')) {
            return Err(BadRecord("the name of the table or of a field is empty or holds the character NUL".into()));
        }
        Ok(Table { literals, parts, name, fields })
    }

    fn remember(&mut self, signature: Signature, shape: Option<Arc<Shape>>) {
        if shape.is_some() {
            // This shape may have created a table that an earlier delete did not find.
            self.shapes.retain(|(_, shape)| shape.is_some());
        }
        self.shapes.drain(..(self.shapes.len() + 1).saturating_sub(SHAPES_MAX));
        self.shapes.push((signature, shape));
    }

    async fn transact(
        &self,
        session: &mut Session,
        changes: &[Change],
        progress: &mut Progress<'_>,
        care: Care,
    ) -> Result<Leftovers, Setback> {
        let mut leftovers = Leftovers::default();
        let advance = |progress: &Progress<'_>, waiting: &BTreeSet<i64>| {
            self.advance(self.advanced(progress, changes, waiting).as_ref())
        };
        match care {
            Care::Usual | Care::Fresh => {
                OnePartition.begin(session, advance(progress, &leftovers.offsets).as_deref().as_slice()).await?;
                let mut script = Script::new(self.target.literals());
                script.add_changes(changes);
                apply(session, &script).await?;
            }
            // The offsets are known only at the end, so the first statement merely locks them.
            Care::Sifting => {
                let lock = self.advance(self.claim.as_ref().map(|claim| &claim.stored));
                OnePartition.begin(session, lock.as_deref().as_slice()).await?;
                let sieve = RowSieve::new(session, self.target.literals(), progress.refusals, changes, &self.patience);
                leftovers = sieve.sift().await?;
                if let Some(advance) = advance(progress, &leftovers.offsets) {
                    session.texts::<1>(&advance).await?;
                }
            }
        }
        OnePartition.end(session, "COMMIT").await?;
        Ok(leftovers)
    }
}

async fn roll_back(mut session: Lease<'_>) -> Done {
    OnePartition.end(&mut session, "ROLLBACK").await?;
    session.release().await;
    Ok(())
}
