//! The start of a view's task: it makes the state, the sources and the result fit each other, or says why they cannot.

use super::cluster::{ViewCluster, places_of};
use super::definition::ViewDefinition;
use super::progress::{ViewProgress, ViewStatus};
use super::sources::SourceLogs;
use super::store::{DurableStore, commit};
use crate::catalog::Relation;
use crate::formats::SchemaStore;
use crate::settings::TOLERANCE;
use crate::stored::query::StoredQuery;
use crate::view::{PROGRESS_KEY, RowChange, ViewClock, ViewEngine, ViewRows};
use ottla_client::admin::{Configs, TopicDescription};
use ottla_client::{Offsets, Topic, TopicPartition};
use ottla_connector::{Done, Fault};
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

/// The newest hour keeps all its commits, so that a standby has a whole one, and a view can go back to an earlier one.
const CHANGELOG_SETTINGS: [(&str, &str); 5] = [
    ("cleanup.policy", "compact"),
    ("min.compaction.lag.ms", "3600000"),
    ("segment.bytes", "67108864"),
    ("segment.ms", "3600000"),
    ("max.message.bytes", "17825792"),
];

pub(super) struct ViewRecovery<'a> {
    pub(super) cluster: &'a ViewCluster,
    pub(super) query: &'a StoredQuery,
    pub(super) view: &'a ViewDefinition,
    pub(super) group: &'a str,
}

/// The topics that a view writes, as they are at its start.
struct OwnTopics {
    changelog_id: String,
    changelog: Range<i64>,
    result_id: String,
    result: BTreeMap<TopicPartition, Range<i64>>,
}

impl ViewRecovery<'_> {
    /// The producer of the store has fenced all earlier ones, so no other task changes the changelog or the result meanwhile.
    pub(super) fn run(
        &self,
        mut store: DurableStore,
        schemas: Arc<dyn SchemaStore>,
    ) -> Done<(ViewEngine<DurableStore>, ViewProgress)> {
        let own = self.own_topics(&store.changelog)?;
        let sources = SourceLogs::read(self.cluster, self.view)?;
        let last = store.restore(own.changelog.clone())?;
        let signature = self.query.view_plan(ViewClock::default()).map_err(Fault::stuck)?.signature;
        let mut rows = ViewRows::new(store);
        let resumed = self.resumed(last.as_ref(), &signature, (&own, &sources), &mut rows)?;
        let is_resumed = resumed.is_some();
        let mut progress = resumed.unwrap_or_else(|| self.new_progress(signature, last.as_ref()));
        sources.add_partitions(&mut progress, self.view);
        sources.pass_deleted(&mut progress, self.view, self.query.settings.is(&TOLERANCE, "all"))?;
        if last.as_ref().is_some_and(|last| last.changelog_id == own.changelog_id && last.result_id != own.result_id) {
            self.prepare_new_result(&own)?;
        }
        let read = &mut |take: &mut dyn FnMut(RowChange<'_>) -> Done| {
            own.result.iter().try_for_each(|(place, log)| {
                self.cluster
                    .read(place, log.clone(), |record| record.key.map_or(Ok(()), |key| take((key, record.value))))
            })
        };
        if !is_resumed {
            rows.adopt_topic(read)?;
        } else if !self.has_whole_result(last.as_ref(), &own, &progress)? {
            progress.status.is_published &= rows.repair_topic(read)?;
        }
        progress.result_ends = own.result.values().map(|log| log.end).collect();
        progress.result_id.clone_from(&own.result_id);
        progress.changelog_id.clone_from(&own.changelog_id);
        if !is_resumed {
            self.delete_computation(&mut rows, &progress, last.as_ref())?;
        }
        let mut engine = self.query.view_engine(progress.clock, schemas, rows)?;
        if is_resumed {
            sources.find_deletions(self.cluster, &mut engine, &progress, self.view)?;
        } else {
            engine.begin()?;
        }
        Ok((engine, progress))
    }

    fn own_topics(&self, changelog: &TopicPartition) -> Done<OwnTopics> {
        let name = &self.view.target.topic;
        let missing = || Fault::stuck(format!("the topic {name} does not exist; restore it, or REFRESH the view"));
        let result = self.cluster.describe(&[name])?.pop().flatten().ok_or_else(missing)?;
        let log = self.cluster.describe_once(&[&changelog.topic])?.pop().flatten();
        let log = log.map_or_else(|| self.create_changelog(&changelog.topic, &result), Ok)?;
        let mut logs = self.cluster.logs(&[places_of(&result), vec![changelog.clone()]].concat())?;
        let offsets = logs.remove(changelog).unwrap_or_default();
        if offsets.start > 0 {
            return Err(Fault::stuck(format!(
                "{changelog} has lost its first records; restore that topic, or delete it"
            )));
        }
        Ok(OwnTopics {
            changelog_id: log.id.to_string(),
            changelog: offsets,
            result_id: result.id.to_string(),
            result: logs,
        })
    }

    fn create_changelog(&self, name: &str, result: &TopicDescription) -> Done<TopicDescription> {
        let replicas = result.partitions.iter().filter_map(|it| it.replicas.len().try_into().ok()).min().unwrap_or(-1);
        let topic = Topic::named(name).partitions(1).replicas(replicas).set_all(CHANGELOG_SETTINGS);
        self.cluster.stop.wait(self.cluster.administering.admin().create_if_absent(topic))?;
        let found = self.cluster.describe(&[name])?.pop().flatten();
        found.ok_or_else(|| Fault::Retry(format!("the brokers do not know the new topic {name} yet")))
    }

    /// Returns the progress from which the view goes on, or None if it has to be computed anew.
    fn resumed(
        &self,
        last: Option<&ViewProgress>,
        signature: &str,
        (own, sources): (&OwnTopics, &SourceLogs),
        rows: &mut ViewRows<DurableStore>,
    ) -> Done<Option<ViewProgress>> {
        let cause = match last {
            None if own.result.values().all(Range::is_empty) => return Ok(None),
            None => "its state is gone",
            Some(last) if last.status.computation < self.view.computation => return Ok(None),
            Some(last) if last.status.computation > self.view.computation => {
                return Err(Fault::Retry(
                    "its state belongs to a later statement than its connector; REFRESH the view".to_owned(),
                ));
            }
            Some(last) if last.signature != signature => "this release plans it otherwise",
            Some(last) => {
                if let Some(topic) = sources.replaced(last).filter(|_| last.changelog_id == own.changelog_id) {
                    return Err(self.view.lost(&format!("the topic {topic} was deleted and created again")));
                }
                match self.intact_commit(last, &sources.intact_ends(self.cluster, last)?, own, rows)? {
                    Some(progress) => return Ok(Some(progress)),
                    None => "a source has lost the last records that it has counted",
                }
            }
        };
        if let Some(loss) = sources.loss(self.view) {
            return Err(self.view.lost(&format!("the view has to be computed again, because {cause}, but {loss}")));
        }
        tracing::warn!("the view is computed again, because {cause}");
        Ok(None)
    }

    /// Returns the last commit all of whose records the sources still have, and brings the state back to it.
    fn intact_commit(
        &self,
        last: &ViewProgress,
        ends: &BTreeMap<TopicPartition, i64>,
        own: &OwnTopics,
        rows: &mut ViewRows<DurableStore>,
    ) -> Done<Option<ViewProgress>> {
        let is_intact =
            |it: &ViewProgress| it.partitions().all(|(place, it)| Some(&it.position().offset) <= ends.get(&place));
        if is_intact(last) {
            return Ok(Some(last.clone()));
        }
        let changelog = rows.store().changelog.clone();
        let mut found = None;
        // Compaction may have reached the rows of the first commit that is left, but not those of a later one.
        let mut is_first = true;
        self.cluster.read(&changelog, own.changelog.clone(), |record| {
            if let Some(bytes) =
                record.value.filter(|_| record.key == Some(PROGRESS_KEY) && !std::mem::take(&mut is_first))
            {
                let earlier = ViewProgress::read(bytes)?;
                let is_own =
                    earlier.status.computation == last.status.computation && earlier.rollbacks == last.rollbacks;
                found = (is_own && is_intact(&earlier)).then_some(record.offset + 1).or(found);
            }
            Ok(())
        })?;
        let Some(end) = found else { return Ok(None) };
        tracing::warn!("the view goes back to an earlier commit, because a source has lost its last records");
        let earlier = rows.store().restore(own.changelog.start..end)?;
        self.cluster.read(&changelog, end..own.changelog.end, |record| {
            record.key.filter(|key| *key != PROGRESS_KEY).map_or(Ok(()), |key| rows.rewrite(key))
        })?;
        Ok(earlier.map(|earlier| ViewProgress { rollbacks: last.rollbacks + 1, ..earlier }))
    }

    fn new_progress(&self, signature: String, last: Option<&ViewProgress>) -> ViewProgress {
        let now_ms = last.map_or(0, |last| last.clock.now_ms).max(self.cluster.now_ms());
        ViewProgress {
            status: ViewStatus { computation: self.view.computation, ..ViewStatus::default() },
            signature,
            clock: ViewClock { first_ms: now_ms, now_ms },
            caught_up_ms: now_ms,
            rollbacks: last.map_or(0, |last| last.rollbacks + 1),
            ..ViewProgress::default()
        }
    }

    /// A client creates a deleted topic again with the broker's defaults, by which retention would delete the rows of the view.
    fn prepare_new_result(&self, own: &OwnTopics) -> Done {
        let Relation { topic, partitions, .. } = &self.view.target;
        if own.result.len() < usize::try_from(*partitions).unwrap_or(0) {
            return Err(Fault::stuck(format!(
                "the topic {topic} was created again with too few partitions; run `ottla topics --alter --topic {topic} --partitions {partitions}`, and RESUME the view"
            )));
        }
        tracing::warn!(topic, "the view writes all its rows again, because its topic was deleted and created again");
        if self.cluster.topic_settings(topic)?.get("cleanup.policy").is_none_or(|policy| policy == "compact") {
            return Ok(());
        }
        let compacted = Configs::topic(topic).set("cleanup.policy", "compact");
        match self.cluster.stop.wait(self.cluster.administering.admin().alter(compacted)) {
            Err(why) if !self.cluster.stop.has_fired() => Err(Fault::stuck(format!(
                "the topic {topic} was created again, and the view cannot make it compacted: {why}. Run `ottla configs --alter --topic {topic} --add-config cleanup.policy=compact`, and RESUME the view"
            ))),
            altered => altered.map(drop),
        }
    }

    /// Returns whether the result topic ends where the last commit says.
    fn has_whole_result(&self, last: Option<&ViewProgress>, own: &OwnTopics, progress: &ViewProgress) -> Done<bool> {
        let is_rolled_back = last.is_some_and(|last| {
            last.status.computation == self.view.computation && last.rollbacks != progress.rollbacks
        });
        let known =
            last.filter(|it| !is_rolled_back && it.result_id == own.result_id && it.changelog_id == own.changelog_id);
        let mut agrees = known.is_some();
        for (place, log) in own.result.iter().filter(|_| known.is_some()) {
            let end = known.and_then(|it| it.result_ends.get(place.partition as usize)).copied().unwrap_or(0);
            agrees &= log.start == 0 && end <= log.end;
            self.cluster.read(place, end.max(log.start)..log.end, |_| {
                agrees = false;
                Ok(())
            })?;
        }
        Ok(agrees)
    }

    /// Deletes the state of the last computation in as many commits as that takes, and the offsets of topics that only it has read.
    fn delete_computation(
        &self,
        rows: &mut ViewRows<DurableStore>,
        new: &ViewProgress,
        last: Option<&ViewProgress>,
    ) -> Done {
        let mut between = ViewProgress { status: ViewStatus::default(), inputs: BTreeMap::new(), ..new.clone() };
        let mut next = None;
        while let Some(key) = rows.delete_computation(next)? {
            commit(rows, &mut between)?;
            next = Some(key);
        }
        let unread = last.iter().flat_map(|last| last.partitions()).map(|(place, _)| place);
        let unread = Vec::from_iter(unread.filter(|place| !new.inputs.contains_key(&place.topic)));
        if !unread.is_empty() {
            let deletion = self.cluster.consuming.admin();
            if let Err(why) = self.cluster.stop.wait(deletion.delete(Offsets::of(self.group).partitions(unread))) {
                tracing::warn!(%why, "the group of the view keeps the offsets of a former source, which count as lag");
            }
        }
        Ok(())
    }
}
