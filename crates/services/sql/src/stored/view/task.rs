//! The steps of a running view: it reads records and the clock, and decides when to commit.

use super::cluster::{ViewCluster, places_of};
use super::horizon::{ObservedEnd, SourceHorizon};
use super::progress::{PartitionProgress, ViewProgress, ViewStatus};
use super::store::{DurableStore, commit};
use crate::bare::as_fetched;
use crate::settings::{COMMIT_INTERVAL, DEAD_LETTERS, TOLERANCE};
use crate::stored::query::StoredQuery;
use crate::view::{InputRecord, Publication, ViewEngine};
use ottla_client::admin::LogOffsets;
use ottla_client::{At, Batch, Consumer, Event, Position, Record, Start, TopicPartition, Wait};
use ottla_connector::data::BadRecord;
use ottla_connector::{Done, Fault};
use ottla_host::Monotonic;
use ottla_streams::{Cause, Decision, Failure, ProcessError};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::sync::watch;

/// The time between two commits of a view that is behind, unless its interval is set.
const BACKLOG_INTERVAL: Duration = Duration::from_secs(1);
/// The wait for a fetch while a commit is due and a partition has further records.
const FETCH_WAIT: Duration = Duration::from_millis(10);
/// The time between two looks for new partitions.
const DISCOVERY_INTERVAL: Duration = Duration::from_secs(5);
/// An idle view commits this often, so that neither its offsets nor its transactional id expire.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(3600);
const IDLE_FETCH_WAIT: Duration = Duration::from_secs(10);
/// The time between two checks while `NOW()` or the first result waits for a transaction.
const HELD_WAIT: Duration = Duration::from_millis(100);
/// The wait for the ends of the sources. A partition without a leader must not hold up the records of the others.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);
/// `NOW()` may lag by this time at a commit, unless the lag delays a change or the view has unread records.
const CLOCK_LAG_MS: i64 = 1000;
const BATCH_RECORDS_MAX: usize = 2000;
/// The records of a batch between two looks at the clock.
const TIMED_RECORDS: usize = 8;

/// What the task has committed since its start.
#[derive(Clone, PartialEq, Default)]
pub(super) struct ViewReport {
    pub(super) is_running: bool,
    pub(super) is_catching_up: bool,
    pub(super) read: u64,
    pub(super) skipped: u64,
    pub(super) last_skip: Option<String>,
    pub(super) status: ViewStatus,
    /// Since when the task has worked without a commit or a pause. This field and the next one also change between commits.
    pub(super) busy_since_ms: Option<i64>,
    /// Since when the task has known of a record that it has not read.
    pub(super) behind_since_ms: Option<i64>,
}

pub(super) struct ViewTask<'a> {
    cluster: &'a ViewCluster,
    query: &'a StoredQuery,
    pub(super) engine: ViewEngine<DurableStore>,
    progress: ViewProgress,
    consumer: Consumer,
    /// The ends that the sources had at the start. Until the view has reached all, its result stays as it is. Otherwise an alarm
    /// for silence would fire for records that it has not read yet.
    goals: BTreeMap<TopicPartition, i64>,
    horizon: SourceHorizon,
    reads_clock: bool,
    /// The ends of the sources are not requested before this time.
    probe_at: Monotonic,
    has_changes: bool,
    /// The least and the most time between two commits of a view that has changes.
    intervals: [Duration; 2],
    committed_at: Monotonic,
    renewed_at: Monotonic,
    discovered_at: Monotonic,
    report: ViewReport,
}

impl<'a> ViewTask<'a> {
    pub(super) fn start(
        cluster: &'a ViewCluster,
        query: &'a StoredQuery,
        engine: ViewEngine<DurableStore>,
        mut progress: ViewProgress,
    ) -> Done<Self> {
        let interval = Duration::from_millis(query.settings.number(&COMMIT_INTERVAL).cast_unsigned());
        let reader =
            cluster.consuming.reader().set("isolation.level", "read_committed").set("auto.offset.reset", "none");
        let reader = reader.set("fetch.min.bytes", 1).set("max.poll.records", BATCH_RECORDS_MAX);
        let consumer = cluster.stop.wait(reader.fetch_pause(interval / 2).idle_fetch_wait(IDLE_FETCH_WAIT).start())?;
        // No row is published before the goals are reached. If they include open transactions, the clock can move at once, which
        // keeps the expired rows of a backlog out of the state.
        progress.clock.now_ms = progress.clock.now_ms.max(cluster.now_ms());
        let reads_clock = engine.due_ms() < i64::MAX;
        let ends = LogOffsets::of(progress.partitions().map(|(place, _)| place), At::Latest);
        let now = cluster.consuming.host().clock.monotonic();
        let mut task = ViewTask {
            goals: cluster.offsets(&if reads_clock { ends } else { ends.committed() })?,
            intervals: [interval, if query.settings.is_set(&COMMIT_INTERVAL) { interval } else { BACKLOG_INTERVAL }],
            cluster,
            query,
            engine,
            progress,
            consumer,
            horizon: SourceHorizon::default(),
            reads_clock,
            probe_at: now,
            has_changes: true,
            committed_at: now,
            renewed_at: now,
            discovered_at: now,
            report: ViewReport { is_running: true, ..ViewReport::default() },
        };
        Vec::from_iter(task.progress.partitions())
            .into_iter()
            .for_each(|(place, it)| task.assign(&place, it.position()));
        Ok(task)
    }

    fn assign(&mut self, place: &TopicPartition, position: Position) {
        self.consumer.assign(&[place.clone()].into(), Start::Offset(position.offset));
        self.consumer.seek_to(place, position);
    }

    fn now(&self) -> Monotonic {
        self.cluster.consuming.host().clock.monotonic()
    }

    /// Runs until a fault, or until the task has to stop. Each restart checks the sources again, and so names what they have lost.
    pub(super) fn run(&mut self, reports: &watch::Sender<ViewReport>) -> Done {
        self.commit(reports)?;
        loop {
            self.consumer.limit_memory(self.engine.rows.store().local.fetch_bytes_max());
            let wait = self.wait();
            self.show_pace(None, reports);
            let event = self.cluster.stop.wait(self.consumer.next_event_within(wait))?;
            self.show_pace(Some(self.cluster.now_ms()), reports);
            if let Some(loss) = self.consumer.take_losses().first() {
                return Err(Fault::Retry(loss.to_string()));
            }
            let is_drained = event.is_none();
            if let Some(Event::Records(held)) = event {
                self.take(&held, reports)?;
                held.done();
            }
            if !self.has_changes && self.awaits_ends() {
                self.has_changes = self.note_positions();
                self.advance()?;
            }
            if self.now() >= self.discovered_at + DISCOVERY_INTERVAL {
                self.discover()?;
            }
            let age = self.now().since(self.committed_at);
            let is_complete = is_drained && (age >= self.intervals[0] || !self.goals.is_empty()) && self.is_caught_up();
            if self.has_changes && (is_complete || age >= self.intervals[1] || self.engine.is_full()) {
                self.commit(reports)?;
            }
        }
    }

    /// Changes the report without waking its reader.
    fn show_pace(&self, busy_since_ms: Option<i64>, reports: &watch::Sender<ViewReport>) {
        reports.send_if_modified(|report| {
            report.busy_since_ms = busy_since_ms;
            report.behind_since_ms = self.horizon.behind_since_ms();
            false
        });
    }

    /// Returns whether a change of the result waits until the view has reached the ends of its sources.
    fn awaits_ends(&self) -> bool {
        !self.goals.is_empty() || self.engine.due_ms() <= self.cluster.now_ms()
    }

    /// Returns for how long nothing has to be done without a record.
    fn wait(&self) -> Duration {
        let now = self.now();
        if !self.has_changes && self.awaits_ends() {
            return HELD_WAIT;
        } else if !self.has_changes {
            let clock_ms = self.engine.due_ms().saturating_sub(self.cluster.now_ms()).max(0);
            return Duration::from_millis(clock_ms.cast_unsigned())
                .min((self.discovered_at + DISCOVERY_INTERVAL).since(now));
        }
        match (self.committed_at + self.intervals[0]).since(now) {
            rest if !rest.is_zero() && self.goals.is_empty() => rest,
            _ if self.is_caught_up() => Duration::ZERO,
            _ => FETCH_WAIT,
        }
    }

    /// Returns whether the view has taken all that the last fetches have found.
    fn is_caught_up(&self) -> bool {
        self.progress
            .partitions()
            .all(|(place, _)| self.consumer.lag(&place).map_or_else(|| self.has_reached(&place), |lag| lag == 0))
    }

    fn has_reached(&self, place: &TopicPartition) -> bool {
        self.goals.get(place).is_none_or(|goal| self.consumer.position(place).is_some_and(|it| it.offset >= *goal))
    }

    /// Gives the horizon the ends that the last fetches have found.
    fn note_fetched_ends(&mut self) {
        let now = self.now();
        let now_ms = self.cluster.now_ms();
        for (place, partition) in self.progress.partitions() {
            let end = self.consumer.ends(&place).map(|ends| ObservedEnd {
                offset: ends.high_watermark,
                at_ms: now_ms.saturating_sub(now.since(ends.at).as_millis().try_into().unwrap_or(i64::MAX)),
            });
            self.horizon.note(place, partition.position().offset, end);
        }
    }

    /// Requests the present ends. A waiting fetch shows neither an open transaction nor an outage.
    fn probe_ends(&mut self) {
        let at_ms = self.cluster.now_ms();
        let client = &self.cluster.consuming;
        let wanted = LogOffsets::of(self.progress.partitions().map(|(place, _)| place), At::Latest);
        let request = Box::pin(async { client.admin().describe(wanted).await });
        let mut ends = client.host().within(PROBE_TIMEOUT, request).wait().and_then(Result::ok).unwrap_or_default();
        for (place, partition) in self.progress.partitions() {
            let end = ends.remove(&place).and_then(|found| found.ok()?);
            if end.is_none() {
                self.probe_at = client.host().clock.monotonic() + DISCOVERY_INTERVAL;
            }
            let end = end.map(|end| ObservedEnd { offset: end.offset, at_ms });
            self.horizon.note(place, partition.position().offset, end);
        }
    }

    /// Moves `NOW()` to the time up to which the view has read its sources.
    fn advance(&mut self) -> Done {
        self.note_fetched_ends();
        let wall_ms = self.cluster.now_ms();
        let due_ms = Some(self.engine.due_ms()).filter(|due_ms| *due_ms <= wall_ms);
        let needed_ms = due_ms.unwrap_or(0).max(wall_ms - CLOCK_LAG_MS);
        if self.reads_clock && self.horizon.lacks_end(needed_ms) && self.now() >= self.probe_at {
            self.probe_ends();
        }
        let now_ms = self.horizon.read_ms().max(self.progress.clock.now_ms);
        self.has_changes |= self.engine.due_ms() <= now_ms;
        self.progress.clock.now_ms = now_ms;
        self.engine.advance(now_ms)
    }

    /// A join can make each record slow. Such a batch takes several commits, so that no transaction times out, and the task can stop.
    fn take(&mut self, batch: &Batch, reports: &watch::Sender<ViewReport>) -> Done {
        let Some(mut partition) = self.progress.partition(batch.place()).copied() else { return Ok(()) };
        self.report.read += batch.len() as u64;
        let step_max = self.intervals[1].max(BACKLOG_INTERVAL);
        let mut step_end = self.now() + step_max;
        for (count, record) in (1..).zip(batch.records()) {
            let stamp = partition.stamp(record.timestamp);
            if let Err(why) = as_fetched(&record, |record| self.engine.read(&InputRecord { record, stamp }))? {
                self.skip(&record, &why)?;
            }
            if count % TIMED_RECORDS == 0 && count < batch.len() && self.now() >= step_end {
                self.progress.note(batch.place(), partition, record.behind());
                self.commit_progress(false, reports)?;
                step_end = self.now() + step_max;
            }
        }
        self.progress.note(batch.place(), partition, batch.end());
        self.has_changes = true;
        Ok(())
    }

    fn skip(&mut self, record: &Record<'_>, why: &BadRecord) -> Done {
        let Record { topic, partition, offset, .. } = *record;
        let cause = Cause::Closure(Failure::new(why.to_string()));
        let error = ProcessError { operator: String::new(), topic: topic.to_owned(), partition, offset, cause };
        let sentence = crate::topology::record_failure(&error);
        match self.query.on_error() {
            Decision::Skip => {}
            Decision::DeadLetter => {
                let headers = as_fetched(record, |record| error.headers(record.headers));
                self.engine.rows.store().forward(self.query.settings.text(&DEAD_LETTERS), record, &headers)?;
            }
            Decision::Fail | Decision::Retry => {
                return Err(Fault::stuck(format!(
                    "{sentence}. If a column needs a wider type, REFRESH the view. To skip such records, SET '{}'='all' or '{}', and repeat its statement with OR REPLACE",
                    TOLERANCE.name, DEAD_LETTERS.name
                )));
            }
        }
        self.progress.status.skipped += 1;
        self.report.skipped += 1;
        self.report.last_skip = Some(sentence);
        Ok(())
    }

    /// Reads new partitions from their start. An outage is left to the consumer, which outlasts it.
    fn discover(&mut self) -> Done {
        self.discovered_at = self.now();
        self.has_changes |= self.note_positions() || self.now() >= self.renewed_at + RENEWAL_INTERVAL;
        if !self.has_changes {
            self.engine.rows.maintain()?;
        }
        self.note_fetched_ends();
        self.check_own_topics()?;
        for name in Vec::from_iter(self.progress.inputs.keys().cloned()) {
            let Some(found) = self.cluster.describe(&[&name]).ok().and_then(|mut all| all.pop()) else { continue };
            let topic = found.ok_or_else(|| Fault::Retry(format!("the topic {name} does not exist")))?;
            let known = self.progress.inputs.entry(name).or_default();
            if known.topic_id != topic.id.to_string() {
                return Err(Fault::Retry(format!("the topic {} was deleted and created again", topic.name)));
            }
            let added = places_of(&topic).split_off(known.partitions.len().min(topic.partitions.len()));
            known.partitions.extend(added.iter().map(|_| PartitionProgress::default()));
            added.iter().for_each(|place| self.assign(place, Position::at(0)));
        }
        Ok(())
    }

    /// The producer would go on writing to a new topic of the same name, which lacks all earlier rows. The next start mends that.
    fn check_own_topics(&mut self) -> Done {
        let names = [&*self.query.target.topic, &self.engine.rows.store().changelog.topic];
        let ids = [&self.progress.result_id, &self.progress.changelog_id];
        for ((name, id), found) in names.into_iter().zip(ids).zip(self.cluster.describe(&names).unwrap_or_default()) {
            if found.is_none_or(|topic| topic.id.to_string() != *id) {
                return Err(Fault::Retry(format!("the topic {name} was deleted")));
            }
        }
        Ok(())
    }

    /// Passes the markers of transactions behind the last records. Returns whether there were any.
    fn note_positions(&mut self) -> bool {
        let mut has_moved = false;
        for (place, known) in Vec::from_iter(self.progress.partitions()) {
            let position = self.consumer.position(&place).filter(|position| position.offset > known.position().offset);
            if let Some(position) = position {
                self.progress.note(&place, known, position);
                has_moved = true;
            }
        }
        has_moved
    }

    /// The view must have taken all records that the consumer has handed out.
    fn commit(&mut self, reports: &watch::Sender<ViewReport>) -> Done {
        self.note_positions();
        self.commit_progress(self.is_caught_up(), reports)
    }

    fn commit_progress(&mut self, is_caught_up: bool, reports: &watch::Sender<ViewReport>) -> Done {
        self.committed_at = self.now();
        self.advance()?;
        if self
            .progress
            .partitions()
            .all(|(place, it)| self.goals.get(&place).is_none_or(|goal| it.position().offset >= *goal))
        {
            self.goals.clear();
        }
        let status = &mut self.progress.status;
        self.engine.settle(is_caught_up, Publication::of(self.goals.is_empty(), status.is_published))?;
        status.is_published |= self.goals.is_empty();
        status.failed = self.engine.rows.failed()?;
        status.due_ms = Some(self.engine.due_ms()).filter(|due_ms| *due_ms < i64::MAX);
        if self.goals.is_empty() {
            status.current_ms = self.horizon.behind_since_ms().unwrap_or_else(|| self.cluster.now_ms());
        }
        if is_caught_up {
            self.progress.caught_up_ms = self.cluster.now_ms();
        }
        if self.committed_at >= self.renewed_at + RENEWAL_INTERVAL {
            self.renewed_at = self.committed_at;
            self.engine.rows.store().group_offsets.clear();
        }
        commit(&mut self.engine.rows, &mut self.progress)?;
        self.has_changes = !self.goals.is_empty() && !is_caught_up;
        self.report.is_catching_up = !self.goals.is_empty();
        self.report.status.clone_from(&self.progress.status);
        self.report.busy_since_ms = Some(self.cluster.now_ms());
        self.report.behind_since_ms = self.horizon.behind_since_ms();
        reports.send_replace(self.report.clone());
        Ok(())
    }
}
