//! The one task of a worker that reads the progress of all stages and the ends of their inputs.

use super::TimeRules;
use super::saved::SavedTime;
use super::survey::{ProbeSample, SampleHistory, TimeSurvey};
use crate::runtime::progress::{ProgressReader, progress_topic};
use ottla_client::admin::LogOffsets;
use ottla_client::{At, Client, Partitions, RequestError, Start, TopicPartition};
use ottla_host::tasks::TaskHandle;
use ottla_host::{CollectTree, Host};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, watch};

/// The time between two probes when nothing has changed for a while.
const QUIET_INTERVAL_MS: i64 = 1000;
/// The longest wait for a record of progress. An instance of an earlier build commits without one.
const REST_MAX: Duration = Duration::from_secs(30);

/// Returns the time in the metadata of a committed offset.
type MetadataDecoder = fn(&str) -> Option<SavedTime>;
type ProbeResult = Result<ProbeSample, RequestError>;

pub(in crate::runtime) struct TimeProbe {
    task: Arc<dyn TaskHandle>,
    /// The milliseconds between two probes. None while only the commit of another task can change anything.
    interval_ms: watch::Sender<Option<i64>>,
    results: mpsc::Receiver<ProbeResult>,
    arrived: Option<ProbeResult>,
    history: SampleHistory,
    /// When rows have last come, or a sample has differed from the one before.
    changed_at: i64,
    /// Why the last probe has failed.
    pub(in crate::runtime) failure: Option<String>,
}

struct ProbeTask {
    client: Client,
    decode: MetadataDecoder,
    readers: Vec<ProgressReader>,
    /// The progress topics that can end a rest, each with an end that the last sample includes.
    awaited: BTreeMap<TopicPartition, i64>,
}

fn now_ms(host: &Host) -> i64 {
    i64::try_from(host.clock.monotonic().0 / 1_000_000).unwrap_or(i64::MAX)
}

impl TimeProbe {
    pub(in crate::runtime) fn start(client: &Client, rules: &TimeRules, decode: MetadataDecoder) -> TimeProbe {
        let mut applications = rules.stages.inputs_by_application();
        let writers = applications.keys().filter(|_| rules.stages.has_writers());
        let awaited = writers.map(|name| (TopicPartition::new(progress_topic(name), 0), -1)).collect_tree();
        let table_writers = rules.hosting.table_writers.iter();
        applications.extend(table_writers.map(|it| (it.application.clone(), it.topology.inputs(&it.application))));
        let readers = applications.into_iter().map(|(name, inputs)| ProgressReader::new(client.clone(), name, inputs));
        let task = ProbeTask { client: client.clone(), decode, readers: readers.collect(), awaited };
        let (interval_ms, intervals) = watch::channel(None);
        let (sender, results) = mpsc::channel(1);
        let task = client.host().tasks.spawn("probe of watermarks", Box::pin(task.run(intervals, sender)));
        let history = SampleHistory::default();
        TimeProbe { task, interval_ms, results, arrived: None, history, changed_at: 0, failure: None }
    }

    /// Sets when the next probe is due. `is_idle` says whether all tasks are.
    pub(in crate::runtime) fn pace(&self, host: &Host, rules: &TimeRules, is_idle: bool) {
        let is_quiet = now_ms(host) - self.changed_at > 2 * rules.idle_ms + QUIET_INTERVAL_MS;
        let may_rest = is_idle && self.failure.is_none();
        let wanted = if is_quiet { (!may_rest).then_some(QUIET_INTERVAL_MS) } else { Some(rules.probe_interval_ms()) };
        self.interval_ms.send_if_modified(|known| std::mem::replace(known, wanted) != wanted);
    }

    pub(in crate::runtime) fn is_resting(&self) -> bool {
        self.interval_ms.borrow().is_none()
    }

    /// Notes that rows have come, so that the next probe comes soon.
    pub(in crate::runtime) fn note_activity(&mut self, host: &Host) {
        self.changed_at = now_ms(host);
    }

    /// Waits for the end of the next probe.
    pub(in crate::runtime) async fn ended(&mut self) {
        let Some(result) = self.results.recv().await else { return std::future::pending().await };
        self.arrived = Some(result);
    }

    /// Returns what the last probe has found, once.
    pub(in crate::runtime) fn take(&mut self, rules: &TimeRules) -> Option<TimeSurvey<'_>> {
        let result = self.arrived.take().or_else(|| self.results.try_recv().ok())?;
        self.failure = result.as_ref().err().map(ToString::to_string);
        let sample = result.ok()?;
        if self.history.is_new(&sample) {
            self.changed_at = sample.ended_at;
        }
        Some(self.history.survey(sample, &rules.stages, rules.patience_ms()))
    }
}

impl Drop for TimeProbe {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl ProbeTask {
    async fn run(mut self, mut intervals: watch::Receiver<Option<i64>>, results: mpsc::Sender<ProbeResult>) {
        while let Ok(room) = results.reserve().await {
            let began_at = now_ms(self.client.host());
            room.send(Box::pin(self.sample(began_at)).await);
            loop {
                let interval_ms = *intervals.borrow_and_update();
                tokio::select! {
                    biased;
                    Ok(()) = intervals.changed() => {}
                    () = self.pause(began_at, interval_ms) => break,
                }
            }
        }
    }

    /// The order of the requests matters: each row that a committed watermark covers was acknowledged before that commit, so it
    /// stands before the ends that are read afterwards.
    async fn sample(&mut self, began_at: i64) -> ProbeResult {
        let mut sample = ProbeSample { began_at, ..ProbeSample::default() };
        let mut inputs = Partitions::new();
        let decode = self.decode;
        for reader in &mut self.readers {
            let progress = reader.read().await?;
            let saved = progress.offsets.into_iter().map(|(place, it)| (place, (it.offset, decode(&it.metadata))));
            sample.offsets.insert(reader.application.clone(), saved.collect_tree());
            inputs.extend(progress.inputs);
        }
        let ends = self.client.admin().describe(LogOffsets::of(inputs, At::Latest)).await?.into_iter();
        sample.ends = ends.map(|(place, end)| (place, end.ok().flatten().map(|end| end.offset))).collect_tree();
        sample.ended_at = now_ms(self.client.host());
        Ok(sample)
    }

    async fn pause(&mut self, began_at: i64, interval_ms: Option<i64>) {
        if interval_ms.is_none() {
            Box::pin(self.await_commit()).await;
        }
        let left_ms = began_at + interval_ms.unwrap_or(QUIET_INTERVAL_MS) - now_ms(self.client.host());
        self.client.host().sleep(Duration::from_millis(left_ms.try_into().unwrap_or(0))).await;
    }

    /// Waits for a record in a progress topic. Returns None at once if any application has no such topic.
    async fn await_commit(&mut self) -> Option<()> {
        if self.awaited.is_empty() {
            return std::future::pending().await;
        }
        let wanted = LogOffsets::of(self.awaited.keys().cloned(), At::Latest).committed();
        let ends = self.client.admin().describe(wanted).await.ok()?.into_iter();
        let ends = ends.map(|(place, end)| Some((place, end.ok()??.offset))).collect::<Option<_>>()?;
        if std::mem::replace(&mut self.awaited, ends) != self.awaited {
            return Some(());
        }
        let reader = self.client.reader().set("isolation.level", "read_committed").idle_fetch_wait(REST_MAX);
        let mut reader = reader.start().await.ok()?;
        for (place, end) in &self.awaited {
            reader.assign(&[place.clone()].into(), Start::Offset(*end));
        }
        self.client.host().within(REST_MAX, reader.next_batch()).await.map(drop)
    }
}
