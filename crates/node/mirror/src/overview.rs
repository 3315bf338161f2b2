//! The mirrors of a cluster as a client sees them: settings and topics, joined with the latest reports.

use crate::status::{self, IMPORTING, Key, PartitionReport, PartitionState, SyncReport, Trouble};
use ottla_client::admin::{self, ConfigKind, PartitionDescription, TopicDescription, Topics};
use ottla_client::{Admin, Client, RequestError, Route, Table, TableError, Topic, TopicPartition};
use ottla_host::{CollectTree, WallClock};
use ottla_messages::api::ApiKey;
use ottla_messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use ottla_metadata::mirror::{Mirror, MirrorTopic, State};
use ottla_metadata::settings::mirror::TOPIC_ROWS;
use ottla_wire::ErrorCode;
use std::collections::BTreeMap;

/// Age from which a report counts as missing. Six reports in a row have then failed to come.
const REPORT_AGE_MAX_MS: i64 = 30_000;
/// Topics in one DescribeConfigs request.
const TOPICS_MAX: usize = 1_000;

/// The topic of the reports, which is followed from its first use on as long as this lives.
#[derive(Default)]
pub struct Reports(Option<Table>);

/// The latest reports at one moment.
#[derive(Clone, Default, Debug)]
pub struct Snapshot(BTreeMap<Key, Vec<u8>>);

/// A mirror with its topics.
#[derive(Clone, Debug)]
pub struct MirrorView {
    /// Its name and keys. Secrets are empty.
    pub mirror: Mirror,
    /// Its topics by name, stopped ones included.
    pub topics: Vec<TopicView>,
    /// The last report of its sync task, unless that is two minutes old.
    pub sync: Option<SyncReport>,
}

/// A mirror topic.
#[derive(Clone, Debug)]
pub struct TopicView {
    /// Its name.
    pub name: String,
    /// Its mirror settings.
    pub settings: MirrorTopic,
    /// Its partitions by number.
    pub partitions: Vec<PartitionView>,
}

/// A mirror partition.
#[derive(Clone, Debug)]
pub struct PartitionView {
    /// Its number.
    pub partition: i32,
    /// Whether it has a leader.
    pub has_leader: bool,
    /// The state that the controller has given it.
    pub state: State,
    /// Its last report, however old.
    pub last: Option<PartitionReport>,
    /// Whether that report is recent, and from the present leader epoch.
    pub is_current: bool,
}

/// How far some partitions are behind the source.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct Lag {
    /// The sum of the records that are known to be missing here.
    pub records: i64,
    /// The longest known lag in time.
    pub ms: u64,
    /// The wall time up to which the partitions with a known lag are copied. Unlike `ms`, it allows for the age of the reports.
    pub copied_until_ms: Option<i64>,
    /// The number of partitions whose lag in records is known.
    pub known: usize,
    /// The number of partitions whose lag in records is unknown.
    pub unknown: usize,
    /// The number of partitions whose lag in time is unknown, as it is until they have caught up for the first time.
    pub untimed: usize,
    /// Whether the source may have more records, because a partition does not fetch at the moment.
    pub is_outdated: bool,
}

impl Reports {
    /// Returns all that was reported before this call. A cluster that has never had a mirror has no reports.
    ///
    /// # Errors
    /// The topic cannot be read.
    pub async fn snapshot(&mut self, client: &Client) -> Result<Snapshot, TableError> {
        let Some(table) = self.table(client).await? else { return Ok(Snapshot::default()) };
        let rows = table.rows::<Vec<u8>, Vec<u8>>().expect("a table has bytes in each key and value");
        // A later release may write keys of other kinds.
        let known = rows.into_iter().filter_map(|(key, value)| Some((serde_json::from_slice(&key).ok()?, value)));
        Ok(Snapshot(known.collect_tree()))
    }

    /// Returns [`Snapshot::sync`], and decodes no other report.
    ///
    /// # Errors
    /// The topic cannot be read.
    pub async fn sync(&mut self, client: &Client, mirror: &str) -> Result<Option<SyncReport>, TableError> {
        let key = status::encode(&Key::Sync { mirror: mirror.to_owned() });
        let value = self.table(client).await?.and_then(|table| table.get::<Vec<u8>>(key).ok()?);
        Ok(value.and_then(|value| serde_json::from_slice(&value).ok()))
    }

    /// Returns the table with all that was reported before this call, if the topic exists.
    async fn table(&mut self, client: &Client) -> Result<Option<&Table>, TableError> {
        let table = match self.0.take() {
            Some(table) => {
                table.catch_up().await?;
                table
            }
            None => match client.admin().describe(Topic::named(status::TOPIC)).await {
                Err(error) if error.code() == Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) => return Ok(None),
                Err(error) => return Err(error.into()),
                Ok(_) => Box::pin(client.table(status::TOPIC)).await?,
            },
        };
        Ok(Some(self.0.insert(table)))
    }
}

impl Snapshot {
    /// Returns the last report of a mirror's sync task, however old.
    #[must_use]
    pub fn sync(&self, mirror: &str) -> Option<SyncReport> {
        serde_json::from_slice(self.0.get(&Key::Sync { mirror: mirror.to_owned() })?).ok()
    }

    /// Returns whether a mirror keeps the schema registry here from taking new schemas.
    #[must_use]
    pub fn holds_registry(&self, mirror: &str) -> bool {
        self.0.keys().any(|key| key.mirror() == mirror && matches!(key, Key::Copied { what, .. } if what == IMPORTING))
    }

    fn partition(&self, mirror: &str, topic: &str, partition: i32) -> Option<PartitionReport> {
        let key = Key::Partition { mirror: mirror.to_owned(), topic: topic.to_owned(), partition };
        serde_json::from_slice(self.0.get(&key)?).ok()
    }

    pub(crate) fn rows(&self) -> &BTreeMap<Key, Vec<u8>> {
        &self.0
    }
}

/// Returns the mirrors of a cluster, with empty texts in place of secrets.
///
/// # Errors
/// The settings of the cluster cannot be described.
pub async fn mirrors(admin: &Admin) -> Result<Vec<Mirror>, RequestError> {
    let described = admin.describe(admin::Configs::all_brokers()).await?;
    let settings = described.into_iter().map(|setting| (setting.name, setting.value.unwrap_or_default()));
    Ok(Mirror::all_of(&settings.collect_tree()))
}

/// Returns the topics that have mirror settings.
///
/// # Errors
/// A topic's settings cannot be described, so that it may be a mirror topic.
pub async fn mirror_topics(admin: &Admin) -> Result<Vec<(TopicDescription, MirrorTopic)>, RequestError> {
    let topics = admin.list(Topics::all().without_internal()).await?;
    let mut found = Vec::new();
    for some in topics.chunks(TOPICS_MAX) {
        let mut settings = mirror_settings(admin, some).await?;
        found.extend(some.iter().filter_map(|topic| Some((topic.clone(), settings.remove(&topic.name)?))));
    }
    Ok(found)
}

/// Describes only the mirror settings, because tools ask again and again while they wait.
async fn mirror_settings(
    admin: &Admin,
    topics: &[TopicDescription],
) -> Result<BTreeMap<String, MirrorTopic>, RequestError> {
    let mut request = DescribeConfigsRequest::default();
    for topic in topics {
        request.resources.push(DescribeConfigsResource {
            resource_type: ConfigKind::Topic as i8,
            resource_name: topic.name.as_str().into(),
            configuration_keys: Some(TOPIC_ROWS.iter().map(|row| row.name.into()).collect()),
        });
    }
    let reply = admin.ask_in(None, &Route::Controller, &request).await?;
    let unreadable = |error| RequestError::Unreadable { peer: "a broker".into(), api: ApiKey::DescribeConfigs, error };
    let mut found = BTreeMap::new();
    for result in reply.body().map_err(unreadable)?.results {
        let code = ErrorCode::from_code(result.error_code);
        if code.is_error() && code != ErrorCode::UNKNOWN_TOPIC_OR_PARTITION {
            return Err(RequestError::Refused {
                subject: format!("topic {}", result.resource_name),
                code,
                message: None,
            });
        }
        let values = result.configs.into_iter().filter_map(|it| Some((it.name.into_owned(), it.value?.into_owned())));
        found.extend(MirrorTopic::of(&values.collect_tree()).map(|topic| (result.resource_name.into_owned(), topic)));
    }
    Ok(found)
}

impl MirrorView {
    /// Joins a mirror with those of `topics` that belong to it, and with their reports.
    #[must_use]
    pub fn of(
        mirror: Mirror,
        topics: &[(TopicDescription, MirrorTopic)],
        reports: &Snapshot,
        now: WallClock,
    ) -> MirrorView {
        let view = |(topic, settings): &(TopicDescription, MirrorTopic)| {
            let partition = |found: &PartitionDescription| {
                PartitionView::of(found, settings, reports.partition(&mirror.name, &topic.name, found.partition), now)
            };
            let partitions = topic.partitions.iter().map(partition).collect();
            TopicView { name: topic.name.clone(), settings: settings.clone(), partitions }
        };
        let topics = topics.iter().filter(|(_, settings)| settings.mirror == mirror.name).map(view).collect();
        let sync = reports.sync(&mirror.name).filter(|report| is_recent(report.time_ms, now, 4 * REPORT_AGE_MAX_MS));
        MirrorView { mirror, topics, sync }
    }

    /// Returns the troubles of the partitions, each with the partitions that have it.
    #[must_use]
    pub fn troubles(&self) -> BTreeMap<Trouble, Vec<TopicPartition>> {
        let mut troubles: BTreeMap<Trouble, Vec<TopicPartition>> = BTreeMap::new();
        for (place, partition) in self.partitions() {
            if let Some(trouble) = partition.trouble() {
                troubles.entry(trouble).or_default().push(place);
            }
        }
        troubles
    }

    /// Returns the partitions of all topics.
    pub fn partitions(&self) -> impl Iterator<Item = (TopicPartition, &PartitionView)> {
        self.topics.iter().flat_map(|topic| {
            topic.partitions.iter().map(|partition| (TopicPartition::new(&topic.name, partition.partition), partition))
        })
    }

    /// Returns the lag of all partitions that are not stopped.
    #[must_use]
    pub fn lag(&self) -> Lag {
        Lag::of(self.topics.iter().flat_map(|topic| &topic.partitions))
    }
}

fn is_recent(time_ms: i64, now: WallClock, age_max_ms: i64) -> bool {
    now.0.saturating_sub(time_ms) < age_max_ms
}

impl PartitionView {
    fn of(
        found: &PartitionDescription,
        settings: &MirrorTopic,
        last: Option<PartitionReport>,
        now: WallClock,
    ) -> PartitionView {
        let is_current = last.as_ref().is_some_and(|report| {
            report.leader_epoch >= found.leader_epoch.0 && is_recent(report.time_ms, now, REPORT_AGE_MAX_MS)
        });
        let state = settings.state_at(found.leader_epoch);
        PartitionView { partition: found.partition, has_leader: found.leader.is_some(), state, last, is_current }
    }

    /// Returns the report of the present leader, unless it is missing or the partition is stopped.
    #[must_use]
    pub fn report(&self) -> Option<&PartitionReport> {
        self.last.as_ref().filter(|_| self.is_current && self.state != State::Stopped)
    }

    /// Returns whether the partition waits for the operator.
    #[must_use]
    pub fn has_failed(&self) -> bool {
        self.report().is_some_and(|report| report.state == PartitionState::Failed)
    }

    /// Returns the name of the state, which is `failed` for a partition that has failed.
    #[must_use]
    pub fn state_name(&self) -> &'static str {
        if self.has_failed() { "failed" } else { self.state.name() }
    }

    /// Returns what keeps the partition from advancing. A missing report is a trouble too.
    #[must_use]
    pub fn trouble(&self) -> Option<Trouble> {
        match self.report() {
            Some(report) => report.trouble.clone(),
            None if self.state == State::Stopped => None,
            None if self.has_leader => Some(Trouble::new(
                "The leader has not reported, so the lag is unknown.",
                "If this lasts, check the topic _ottla_mirrors and the clocks of the machines.",
            )),
            None => Some(Trouble::new("There is no leader here.", "`ottla explain` names the cause.")),
        }
    }
}

impl Lag {
    /// Sums up the partitions that are not stopped.
    pub fn of<'a>(partitions: impl IntoIterator<Item = &'a PartitionView>) -> Lag {
        let mut lag = Lag::default();
        for partition in partitions.into_iter().filter(|partition| partition.state != State::Stopped) {
            let ms = partition.report().and_then(|report| report.lag_ms);
            lag.untimed += usize::from(ms.is_none());
            lag.ms = lag.ms.max(ms.unwrap_or(0));
            let copied_until_ms =
                partition.report().zip(ms).map(|(report, ms)| report.time_ms.saturating_sub_unsigned(ms));
            lag.copied_until_ms = lag.copied_until_ms.into_iter().chain(copied_until_ms).min();
            let Some((report, records)) = partition.report().and_then(|report| Some((report, report.lag_records?)))
            else {
                lag.unknown += 1;
                continue;
            };
            lag.known += 1;
            lag.records = lag.records.saturating_add(records.max(0));
            lag.is_outdated |= report.trouble.is_some() || !partition.state.fetches();
        }
        lag
    }

    /// Returns the lag in records as text: `12`, `at least 12`, `unknown`, or `-` if nothing is copied.
    #[must_use]
    pub fn records_text(&self) -> String {
        let is_lower_bound = self.unknown > 0 || self.is_outdated;
        self.text(is_lower_bound, self.records == 0, &self.records.to_string())
    }

    /// Returns the lag in time as text, such as `0.4 s`. The other texts are those of [`Lag::records_text`].
    #[must_use]
    pub fn seconds_text(&self) -> String {
        self.text(self.untimed > 0, self.ms < 1000, &format!("{}.{} s", self.ms / 1000, self.ms % 1000 / 100))
    }

    fn text(&self, is_lower_bound: bool, is_small: bool, number: &str) -> String {
        match (is_lower_bound, is_small) {
            (false, _) if self.known == 0 => "-".to_owned(),
            (false, _) => number.to_owned(),
            (true, true) => "unknown".to_owned(),
            (true, false) => format!("at least {number}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::tests::configs;
    use ottla_wire::ids::{BrokerId, LeaderEpoch};

    /// Returns a mirroring partition in epoch 7 at 100 s, whose last report has this epoch, time and lag.
    fn partition(leader_epoch: i32, time_s: i64, records: i64) -> PartitionView {
        let found = PartitionDescription {
            partition: 0,
            leader: Some(BrokerId(1)),
            leader_epoch: LeaderEpoch(7),
            replicas: Vec::new(),
            isr: Vec::new(),
            offline: Vec::new(),
            eligible: None,
            last_eligible: None,
        };
        let settings = MirrorTopic::of(&configs("ottla.mirror.name=a ottla.mirror.state=mirroring")).unwrap();
        let lag = PartitionReport { lag_records: Some(records), lag_ms: Some(250), ..PartitionReport::default() };
        let report = PartitionReport { leader_epoch, time_ms: time_s * 1000, ..lag };
        PartitionView::of(&found, &settings, Some(report), WallClock(100_000))
    }

    fn texts(partitions: &[PartitionView]) -> [String; 2] {
        [Lag::of(partitions).records_text(), Lag::of(partitions).seconds_text()]
    }

    #[test]
    fn missing_report_is_never_shown_as_zero() {
        assert_eq!(texts(&[partition(7, 99, 0), partition(7, 99, 0)]), ["0", "0.2 s"]);
        assert_eq!(texts(&[partition(7, 99, 0), partition(6, 99, 0)]), ["unknown", "unknown"]);
        assert_eq!(texts(&[partition(7, 99, 5), partition(7, 60, 0)]), ["at least 5", "unknown"]);
        assert!(partition(7, 60, 0).trouble().is_some());
    }

    #[test]
    fn copy_is_complete_only_up_to_the_oldest_report_less_its_lag() {
        assert_eq!(Lag::of(&[partition(7, 99, 0), partition(7, 96, 0)]).copied_until_ms, Some(95_750));
    }

    #[test]
    fn records_are_unknown_while_the_source_is_away() {
        let mut away = partition(7, 99, 0);
        away.last.as_mut().unwrap().trouble = Some(Trouble::new("Away.", "Wait."));
        assert_eq!(texts(&[away]), ["unknown", "0.2 s"]);
    }
}
