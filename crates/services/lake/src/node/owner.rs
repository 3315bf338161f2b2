//! The task that reads a topic and decides when its table is committed and tidied.

use super::gaps::Gaps;
use super::positions::{locate, move_to, probe, unreadable};
use crate::error::TableError;
use crate::format::progress::Next;
use crate::records::Input;
use crate::table::status::Status;
use crate::table::{Caches, Context, Job, Writer};
use ottla_balance::table_report::{WriterReport, WriterState};
use ottla_client::{Client, ConsumeError, Consumer, Start, TopicPartition};
use ottla_host::{Backoff, CollectTree, Host, Monotonic, panics};
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::sync::watch;

/// After a quiet interval, the first record waits this long for others.
const GATHER: Duration = Duration::from_millis(500);
/// An idle table is loaded and tidied this often.
const IDLE_CHECK: Duration = Duration::from_secs(60);
/// After this time without a record, the owner checks that the leaders of the topic respond.
const SILENCE: Duration = Duration::from_secs(15);
/// Offsets that have passed without records, such as the markers of transactions, are committed this often.
const EMPTY_COMMIT: Duration = Duration::from_secs(3600);
/// While merges are left, this much time is given to reading between two rounds.
const BETWEEN_MERGES: Duration = Duration::from_secs(1);
/// Positions are looked at this long after a commit, because the marker of a transaction follows its records.
const SETTLE: Duration = Duration::from_secs(2);
const RETRY: Backoff = Backoff { first: Duration::from_millis(50), longest: Duration::from_secs(10) };
/// Conflicts are usual while a table moves to another node. More failures in a row than these are reported.
const QUIET_FAILURES: u32 = 5;
/// More failures of maintenance in a row than these are logged. The status shows each one.
const QUIET_TIDY_FAILURES: u32 = 2;
const BATCH_RECORDS: usize = 2000;
const FETCH_BYTES: std::ops::RangeInclusive<usize> = (128 << 10)..=(2 << 20);

pub(super) struct Owner {
    pub(super) context: Arc<Context>,
    pub(super) client: Client,
    pub(super) job: Job,
    pub(super) status: watch::Sender<Status>,
    /// Whether the last line of the log about the table says that it does not run.
    pub(super) has_logged_failure: AtomicBool,
}

/// One writer with its consumer, until the first error.
struct Session<'a> {
    owner: &'a Owner,
    host: &'a Host,
    writer: Writer<'a>,
    consumer: Consumer,
    gaps: Gaps<'a>,
    /// When the records that were taken are committed.
    commit_at: Option<Monotonic>,
    committed_at: Option<Monotonic>,
    tidy_at: Monotonic,
    probe_at: Monotonic,
    follows_failure: bool,
    tidy_failures: u32,
    tidy_problem: Option<String>,
    /// Whether it has committed, or has found nothing to commit.
    has_proved: bool,
}

impl Owner {
    /// Runs until the sender of `stop` is dropped.
    pub(super) async fn run(self, mut stop: watch::Receiver<()>) {
        let host = &self.context.host;
        let mut caches = Caches::default();
        let mut failures = 0;
        loop {
            let notices = caches.late_schemas.notices.subscribe();
            let session = tokio::select! {
                biased;
                session = panics::contain(Box::pin(self.session(&mut caches, &mut stop, &mut failures))) => session,
                never = self.report_waits(notices) => match never {},
            };
            let error = match session {
                Ok(Ok(())) => return,
                Ok(Err(error)) => error,
                Err(panic) => {
                    caches = Caches::default();
                    TableError::Refused(format!("the writer has failed, which is a bug of Ottla: {panic}"))
                }
            };
            failures += 1;
            // Keys from a catalog may have expired early, and the next session gets new ones.
            let may_be_expiry =
                failures == 1 && self.context.catalog.is_foreign() && matches!(error, TableError::Store(_));
            let is_quiet = may_be_expiry || (failures <= QUIET_FAILURES && matches!(error, TableError::Conflict));
            if !is_quiet {
                self.report_failure(&error, failures);
            }
            let pause =
                if error.needs_person() && !is_quiet { RETRY.longest } else { RETRY.jittered(failures, &*host.chance) };
            if host.within(pause, stop.changed()).await.is_some() {
                return;
            }
        }
    }

    /// Shows the waits within a session in the status. The next commit clears it.
    async fn report_waits(&self, mut notices: watch::Receiver<String>) -> Infallible {
        while notices.changed().await.is_ok() {
            self.report_failure(&TableError::Unavailable(notices.borrow_and_update().clone()), 0);
        }
        std::future::pending().await
    }

    /// A wait is logged once, after some attempts, because short ones are usual while brokers start and stop.
    fn report_failure(&self, error: &TableError, failures: u32) {
        let state = if error.needs_person() { WriterState::Stopped } else { WriterState::Waiting };
        let now_ms = self.context.host.clock.wall().0;
        let since_ms = self.status.borrow().report.behind_since_ms.unwrap_or(now_ms);
        let is_lasting = failures > QUIET_FAILURES || (failures > 1 && now_ms - since_ms > SILENCE.as_millis() as i64);
        self.status.send_modify(|status| {
            if state == WriterState::Stopped && status.report.state != state {
                tracing::error!("the table {} has stopped: {error}", status.report.table);
                self.has_logged_failure.store(true, Relaxed);
            } else if state == WriterState::Waiting && is_lasting && !self.has_logged_failure.load(Relaxed) {
                tracing::warn!(
                    "the table {} waits, and its topic keeps the records meanwhile: {error}",
                    status.report.table
                );
                self.has_logged_failure.store(true, Relaxed);
            }
            status.report.state = state;
            status.report.problem = Some(error.to_string());
            status.report.behind_since_ms.get_or_insert(now_ms);
        });
    }

    async fn session(
        &self,
        caches: &mut Caches,
        stop: &mut watch::Receiver<()>,
        failures: &mut u32,
    ) -> Result<(), TableError> {
        let mut session = tokio::select! {
            biased;
            _ = stop.changed() => return Ok(()),
            session = Box::pin(self.begin(caches, *failures)) => session?,
        };
        loop {
            let result = session.turn(stop).await;
            if result.is_err() {
                session.publish_contents();
            }
            if !result? {
                return session.writer.commit().await;
            }
            if session.has_proved {
                *failures = 0;
            }
        }
    }

    async fn begin<'a>(&'a self, caches: &'a mut Caches, failures: u32) -> Result<Session<'a>, TableError> {
        let mut writer = Box::pin(Writer::open(&self.context, &self.job, caches)).await?;
        let positions = Box::pin(locate(&self.client, &self.job, &mut writer)).await?;
        let share = self.context.memory_bytes / 8 / self.context.tables.load(Relaxed).max(1);
        let reader = self.client.reader().set("isolation.level", "read_committed").set("auto.offset.reset", "none");
        let reader = reader
            .set("allow.auto.create.topics", false)
            .set("max.poll.records", BATCH_RECORDS)
            .idle_fetch_wait(Duration::from_secs(10));
        let fetch_bytes = share.clamp(*FETCH_BYTES.start(), *FETCH_BYTES.end());
        let reader = reader.set("fetch.max.bytes", fetch_bytes).fetch_ahead(Some(2 * fetch_bytes));
        let mut consumer = reader.start().await.map_err(unreadable)?;
        for (partition, position) in positions {
            let place = TopicPartition::new(&self.job.topic, partition);
            consumer.assign(&[place.clone()].into(), Start::Offset(position.offset));
            consumer.seek_to(&place, position);
        }
        let host = &self.context.host;
        let gaps = Box::pin(Gaps::new(&self.client, &self.job, &mut writer, host.clock.wall().0)).await?;
        // A table that has failed counts as running again after its first commit, or when it has nothing to read.
        let tidy_at = host.clock.monotonic() + SETTLE;
        let session = Session {
            owner: self,
            host,
            writer,
            consumer,
            gaps,
            commit_at: None,
            committed_at: None,
            tidy_at,
            probe_at: host.clock.monotonic() + SILENCE,
            follows_failure: failures > 0,
            tidy_failures: 0,
            tidy_problem: None,
            has_proved: false,
        };
        if self.status.borrow().report.state == WriterState::Starting {
            session.publish();
        }
        Ok(session)
    }
}

impl Session<'_> {
    /// Takes one batch, and does what is due. Returns false when the owner is stopped.
    async fn turn(&mut self, stop: &mut watch::Receiver<()>) -> Result<bool, TableError> {
        let deadline = self.commit_at.map_or(self.tidy_at, |at| at.min(self.tidy_at)).min(self.probe_at);
        let fetched = tokio::select! {
            biased;
            _ = stop.changed() => return Ok(false),
            batch = self.consumer.next_batch() => batch.map(Option::<&_>::cloned),
            () = self.host.tasks.sleep_until(deadline) => Ok(None),
        };
        match fetched {
            Ok(Some(batch)) => self.take(&batch.records().map(Input::from).collect::<Vec<_>>()).await?,
            Ok(None) => {}
            Err(ConsumeError::OutOfRange { place, .. }) => return Box::pin(self.go_back(&place)).await,
            Err(error) => return self.writer.commit().await.and(Err(unreadable(error))),
        }
        let now = self.host.clock.monotonic();
        if self.commit_at.is_some_and(|at| at <= now) {
            Box::pin(self.commit()).await?;
            Box::pin(self.tidy()).await?;
        } else if self.tidy_at <= now {
            Box::pin(self.look_after_idle()).await?;
            Box::pin(self.tidy()).await?;
        } else if self.probe_at <= now {
            self.probe_at = now + SILENCE;
            if self.commit_at.is_none() {
                probe(self.host, &self.owner.client, &self.owner.job).await?;
            }
        }
        // Other tables and the client share the thread.
        tokio::task::yield_now().await;
        Ok(true)
    }

    async fn take(&mut self, records: &[Input<'_>]) -> Result<(), TableError> {
        let job = &self.owner.job;
        self.check_topic()?;
        self.probe_at = self.host.clock.monotonic() + SILENCE;
        if self.commit_at.is_none() {
            // A writer drops its uncommitted rows when another one adds a column, so its next attempt commits at once.
            let is_retry = self.follows_failure && self.committed_at.is_none();
            let gather = if is_retry { Duration::ZERO } else { GATHER.min(job.settings.interval) };
            let gathered = self.host.clock.monotonic() + gather;
            self.commit_at = Some(self.committed_at.map_or(gathered, |at| gathered.max(at + job.settings.interval)));
            let now_ms = self.host.clock.wall().0;
            let since = records.first().map(|first| first.timestamp).filter(|time| (0..now_ms).contains(time));
            self.owner
                .status
                .send_modify(|status| _ = status.report.behind_since_ms.get_or_insert(since.unwrap_or(now_ms)));
        }
        if let Some(first) = records.first()
            && let Some(next) = self.writer.position(first.partition)
            && let Some(offsets) = self.gaps.suspect(next.offset, records, self.host.clock.wall().0)
        {
            Box::pin(self.check_gap(first.partition, offsets)).await?;
        }
        self.writer.take(records).await
    }

    /// Ends the session, because the log does not continue the table. The next one begins where a truncated log differs.
    async fn go_back(&mut self, place: &TopicPartition) -> Result<bool, TableError> {
        self.writer.commit().await?;
        self.check_topic()?;
        if let Some(next) = self.writer.position(place.partition) {
            let losses = self.consumer.take_losses().into_iter().filter(|loss| loss.place == *place);
            let offset = losses.map(|loss| loss.reset_to).fold(next.offset, i64::min);
            move_to(&self.owner.job, &mut self.writer, place.partition, offset);
            self.writer.commit().await?;
        }
        Err(TableError::Conflict)
    }

    async fn check_gap(&mut self, partition: i32, offsets: Range<i64>) -> Result<(), TableError> {
        if let Some(topic_id) = self.consumer.topic_id(&self.owner.job.topic)
            && self.writer.needs_tombstones()
            && self.gaps.is_compacted(topic_id, partition, offsets).await?
        {
            self.writer.miss_tombstones();
        }
        Ok(())
    }

    /// Fails if the consumer reads another topic of the same name.
    fn check_topic(&self) -> Result<(), TableError> {
        let job = &self.owner.job;
        let is_same = self.consumer.topic_id(&job.topic).is_some_and(|id| id.to_string() == job.topic_id);
        if is_same { Ok(()) } else { Err(unreadable("it has been deleted")) }
    }

    /// Returns the positions of the consumer that are ahead of the writer, because offsets have passed without records.
    fn passed(&self) -> BTreeMap<i32, Next> {
        let job = &self.owner.job;
        let passed = |partition| {
            let position = self.consumer.position(&TopicPartition::new(&job.topic, partition))?;
            let known = self.writer.position(partition);
            let epoch = position.leader_epoch.or(known.map(|next| next.epoch)).unwrap_or(-1);
            known
                .is_none_or(|next| next.offset < position.offset)
                .then_some((partition, Next { offset: position.offset, epoch }))
        };
        job.share().filter_map(passed).filter(|_| self.check_topic().is_ok()).collect_tree()
    }

    async fn commit(&mut self) -> Result<(), TableError> {
        self.committed_at = Some(self.host.clock.monotonic());
        for (partition, next) in self.passed() {
            if let Some(known) =
                self.writer.position(partition).filter(|_| self.gaps.is_late(partition, self.host.clock.wall().0))
            {
                Box::pin(self.check_gap(partition, known.offset..next.offset)).await?;
            }
            self.writer.skip_to(partition, next, 0);
        }
        self.writer.commit().await?;
        self.commit_at = None;
        self.publish();
        Ok(())
    }

    async fn look_after_idle(&mut self) -> Result<(), TableError> {
        if self.commit_at.is_some() {
            return Ok(());
        }
        self.writer.check().await?;
        let age_ms = self.writer.contents().committed_ms.map_or(0, |time| self.host.clock.wall().0 - time);
        if age_ms >= EMPTY_COMMIT.as_millis() as i64 && !self.passed().is_empty() {
            self.commit().await?;
        }
        Ok(())
    }

    /// Rows are still committed if maintenance fails.
    async fn tidy(&mut self) -> Result<(), TableError> {
        let outcome = self.writer.tidy().await;
        let now = self.host.clock.monotonic();
        let is_fresh = self.committed_at.is_some_and(|at| now - at < SETTLE);
        let idle = IDLE_CHECK.min(Duration::from_millis(self.owner.job.settings.snapshot_retention_ms.unsigned_abs()));
        self.tidy_at = now
            + if matches!(outcome, Ok(true)) {
                BETWEEN_MERGES
            } else if is_fresh {
                SETTLE
            } else {
                idle
            };
        let problem = match &outcome {
            Ok(_) | Err(TableError::Conflict) => None,
            Err(error) => Some(format!("maintenance fails, so files pile up: {error}")),
        };
        self.tidy_failures = if problem.is_some() { self.tidy_failures + 1 } else { 0 };
        if let Some(problem) = problem.as_ref().filter(|_| self.tidy_failures == QUIET_TIDY_FAILURES + 1) {
            tracing::warn!("table {}: {problem}", self.owner.job.settings.name);
        }
        self.tidy_problem = problem;
        if outcome.is_err() {
            self.writer.check().await?;
        }
        if self.commit_at.is_none() {
            self.has_proved = true;
            self.publish();
        }
        Ok(())
    }

    /// Reports that the table runs and has all that was read.
    fn publish(&self) {
        let job = &self.owner.job;
        let contents = self.writer.contents();
        let absent = contents
            .absent_columns
            .first()
            .map(|name| format!("no record has had the column {name} of ottla.lake.partition.by"));
        let passed = self.passed();
        let position =
            |partition| (partition, passed.get(&partition).copied().or_else(|| self.writer.committed(partition)));
        let known = self.owner.status.borrow().report.clone();
        if self.owner.has_logged_failure.swap(false, Relaxed) {
            tracing::info!("the table {} runs again", known.table);
        }
        let report = WriterReport {
            state: WriterState::Running,
            problem: self.tidy_problem.clone().or(absent),
            behind_since_ms: None,
            contents: Some(contents),
            ..known
        };
        let status = Status { report, positions: job.share().map(position).collect_tree() };
        self.owner.status.send_if_modified(|known| std::mem::replace(known, status) != *known);
    }

    /// Reports what the table has when the session fails.
    fn publish_contents(&self) {
        self.owner.status.send_modify(|status| {
            status.report.contents = Some(self.writer.contents());
            status
                .positions
                .iter_mut()
                .for_each(|(partition, next)| *next = self.writer.committed(*partition).or(*next));
        });
    }
}
