//! The cluster that has the mirrors. Tools change its settings, and read the reports of its brokers.

use crate::connection::{Bootstrap, Properties, timeout};
use crate::failure::{Failure, While};
use ottla_client::admin::{Brokers, ConfigKind, Configs};
use ottla_client::config::client::DEFAULT_API_TIMEOUT_MS;
use ottla_client::{Admin, Client, RequestError, Route, Wait};
use ottla_host::{CollectTree, WallClock};
use ottla_messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use ottla_metadata::mirror::{self, Mirror, SOURCE_CLUSTER_ID, State, THROTTLED_RATE};
use ottla_mirror::overview::{self, MirrorView, Reports, Snapshot, TopicView};
use ottla_mirror::settings::{
    ADOPT_EMPTY, ADOPT_RELATED, ENDS, FENCE, Patterns, REQUEST, Rules, TOPICS_EXCLUDE, TOPICS_INCLUDE,
};
use ottla_mirror::status::{self, SyncReport, listed};
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// The pause between two looks at something that changes soon.
pub(super) const LOOK_AGAIN: Duration = Duration::from_millis(100);
/// How long a change may take to show at a broker.
const SHOWN_WITHIN: Duration = Duration::from_secs(30);
/// How long a round may take. The first one creates all topics and imports all schemas.
const ROUND_WITHIN: Duration = Duration::from_secs(600);
/// The time after which the user is told that a round is awaited.
const ROUND_PATIENCE: Duration = Duration::from_secs(15);
/// The most partitions whose state one request changes. The controller takes 10,000 records in a request.
const PARTITIONS_MAX: usize = 8_000;

/// New values of a mirror's keys. None removes a key.
pub(super) type Changes = BTreeMap<String, Option<String>>;

/// A connection to the cluster.
pub(super) struct Target {
    pub(super) client: Client,
    pub(super) admin: Admin,
    reports: Reports,
    /// Whether the user knows that the reports cannot be read.
    has_warned: bool,
}

impl Target {
    /// Connects, and checks that the cluster has mirrors at all. Apache Kafka would store their settings and do nothing.
    pub(super) fn connect(bootstrap: &Bootstrap) -> Result<Target, Failure> {
        let mut properties = bootstrap.properties()?;
        // Brokers show the ends of draining topics to this client id.
        properties.insert("client.id".to_owned(), "ottla-migrate".to_owned());
        let client = bootstrap.client(&properties, timeout(&properties, &DEFAULT_API_TIMEOUT_MS))?;
        let admin = client.admin();
        let mut troubles = Vec::new();
        for broker in admin.list(Brokers::all()).wait().map_err(refused)? {
            match has_mirrors(&admin, broker.id) {
                Ok(true) => return Ok(Target { client, admin, reports: Reports::default(), has_warned: false }),
                Ok(false) => troubles.push(Failure::new(format!(
                    "{} has no mirrors: --bootstrap-server names the cluster that gets the copies, and its brokers have \
                     to be of this release of Ottla",
                    bootstrap.servers(&properties)?
                ))),
                Err(error) => troubles.push(refused(error)),
            }
        }
        Err(troubles.pop().unwrap_or_else(|| Failure::new("the cluster lists no broker")))
    }

    pub(super) fn mirrors(&self) -> Result<Vec<Mirror>, Failure> {
        overview::mirrors(&self.admin).wait().map_err(refused)
    }

    /// Returns the mirror of this name, or a failure that names those which exist.
    pub(super) fn mirror(&self, name: &str) -> Result<Mirror, Failure> {
        let mirrors = self.mirrors()?;
        mirrors.iter().find(|mirror| mirror.name == name).cloned().ok_or_else(|| {
            let others = if mirrors.is_empty() { "none".to_owned() } else { listed(mirrors.iter().map(|it| &it.name)) };
            Failure::new(format!("there is no mirror {name}; this cluster has {others}"))
        })
    }

    pub(super) fn snapshot(&mut self) -> Result<Snapshot, Failure> {
        self.reports.snapshot(&self.client).wait().during(|| format!("read the reports in {}", status::TOPIC))
    }

    /// Returns mirrors with those of their topics that are selected.
    pub(super) fn views(&mut self, mirrors: Vec<Mirror>, selected: &Patterns) -> Result<Vec<MirrorView>, Failure> {
        let mut topics = overview::mirror_topics(&self.admin).wait().map_err(refused)?;
        topics.retain(|(topic, _)| selected.matches(&topic.name));
        // A failover must not depend on the reports. Without them, each lag is unknown.
        let reports = self.snapshot().unwrap_or_else(|failure| {
            if !std::mem::replace(&mut self.has_warned, true) {
                crate::output::note(format_args!("WARN {failure}"));
            }
            Snapshot::default()
        });
        Ok(mirrors.into_iter().map(|mirror| MirrorView::of(mirror, &topics, &reports, now())).collect())
    }

    pub(super) fn view(&mut self, name: &str, selected: &Patterns) -> Result<MirrorView, Failure> {
        let mirror = self.mirror(name)?;
        Ok(self.views(vec![mirror], selected)?.remove(0))
    }

    /// Looks at a mirror until `is_done` or for `time`, and returns the last view.
    pub(super) fn view_until(
        &mut self,
        name: &str,
        selected: &Patterns,
        time: Duration,
        is_done: &dyn Fn(&MirrorView) -> bool,
    ) -> Result<MirrorView, Failure> {
        let begun = Instant::now();
        loop {
            let view = self.view(name, selected)?;
            if is_done(&view) || begun.elapsed() >= time {
                return Ok(view);
            }
            std::thread::sleep(LOOK_AGAIN);
        }
    }

    /// Changes keys of a mirror in one request.
    pub(super) fn change(&self, name: &str, changes: &Changes) -> Result<(), Failure> {
        let mut configs = Configs::all_brokers();
        for (key, value) in changes {
            let key = mirror::key(name, key);
            configs = match value {
                Some(value) => configs.set(&key, value),
                None => configs.unset(&key),
            };
        }
        self.admin.alter(configs).wait().map_err(refused)
    }

    /// Changes keys of a mirror, and has its task begin a whole round at once. Returns the number of the request. The
    /// round adopts only what `changes` say.
    pub(super) fn request(&self, name: &str, mut changes: Changes) -> Result<i64, Failure> {
        let last = self.mirrors()?.iter().find(|mirror| mirror.name == name).map_or(0, request_of);
        let request = now().0.max(last.saturating_add(1));
        changes.insert(REQUEST.to_owned(), Some(request.to_string()));
        for key in [ADOPT_EMPTY, ADOPT_RELATED] {
            changes.entry(key.to_owned()).or_default();
        }
        self.change(name, &changes)?;
        let begun = Instant::now();
        while !self.mirrors()?.iter().any(|mirror| mirror.name == name && request_of(mirror) >= request) {
            if begun.elapsed() > SHOWN_WITHIN {
                return Err(Failure::new(format!("the brokers do not show the change of mirror {name}")));
            }
            std::thread::sleep(LOOK_AGAIN / 5);
        }
        Ok(request)
    }

    /// Like [`Target::request`], and returns the report of that round.
    pub(super) fn round(&mut self, name: &str, changes: Changes) -> Result<SyncReport, Failure> {
        let request = self.request(name, changes)?;
        let begun = Instant::now();
        let mut has_told = false;
        loop {
            let report = self.reports.sync(&self.client, name).wait();
            let problem = match report.during(|| format!("read the reports in {}", status::TOPIC)) {
                Ok(Some(report)) if report.request >= request => return Ok(report),
                Ok(Some(_) | None) => format!("The leader of {} runs it, and logs its troubles.", status::TOPIC),
                // The topic gets its leader a moment after the first mirror is created.
                Err(failure) if begun.elapsed() < ROUND_PATIENCE => failure.to_string(),
                Err(failure) => return Err(failure),
            };
            if begun.elapsed() > ROUND_WITHIN {
                return Err(Failure::new(format!("the sync task of mirror {name} does not report. {problem}")));
            }
            if begun.elapsed() > ROUND_PATIENCE && !std::mem::replace(&mut has_told, true) {
                crate::output::note(format_args!("Waiting for a round of the sync task of mirror {name}. {problem}"));
            }
            std::thread::sleep(LOOK_AGAIN);
        }
    }

    /// Sets the state of topics.
    pub(super) fn set_state(&self, topics: &[&TopicView], state: State) -> Result<(), Failure> {
        self.set_for_topics(topics, mirror::STATE, state.name())
    }

    /// Sets one mirror setting of topics, in as few requests as the controller takes.
    pub(super) fn set_for_topics(&self, topics: &[&TopicView], key: &str, value: &str) -> Result<(), Failure> {
        let mut rest = topics;
        while !rest.is_empty() {
            let mut records = 0;
            let fitting = rest.iter().take_while(|topic| {
                records += topic.partitions.len() + 3;
                records <= PARTITIONS_MAX
            });
            let (some, others) = rest.split_at(fitting.count().max(1));
            let configs: Vec<Configs> = some.iter().map(|topic| Configs::topic(&topic.name).set(key, value)).collect();
            self.admin
                .alter(configs)
                .wait()
                .map_err(refused)?
                .into_iter()
                .try_for_each(|result| result.map_err(refused))?;
            rest = others;
        }
        Ok(())
    }
}

/// Returns whether a broker knows the throttle of mirrors, which it describes only if that is named.
fn has_mirrors(admin: &Admin, broker: BrokerId) -> Result<bool, RequestError> {
    let resource = DescribeConfigsResource {
        resource_type: ConfigKind::Broker as i8,
        resource_name: broker.to_string().into(),
        configuration_keys: Some(vec![THROTTLED_RATE.into()]),
    };
    let request = DescribeConfigsRequest { resources: vec![resource], ..DescribeConfigsRequest::default() };
    let reply = admin.ask_in(None, &Route::Broker(broker), &request).wait()?;
    let Some(result) = reply.body().ok().and_then(|response| response.results.into_iter().next()) else {
        return Ok(false);
    };
    match ErrorCode::from_code(result.error_code) {
        ErrorCode::NONE => {
            Ok(result.configs.iter().any(|setting| setting.name == THROTTLED_RATE && !setting.is_sensitive))
        }
        code => Err(RequestError::Refused { subject: format!("the settings of broker {broker}"), code, message: None }),
    }
}

fn request_of(mirror: &Mirror) -> i64 {
    mirror.get(REQUEST).and_then(|text| text.parse().ok()).unwrap_or(0)
}

pub(super) fn now() -> WallClock {
    WallClock(jiff::Timestamp::now().as_millisecond())
}

/// Returns changes that set all of these keys.
pub(super) fn setting(properties: Properties) -> Changes {
    properties.into_iter().map(|(key, value)| (key, Some(value))).collect_tree()
}

/// Returns the changes that replace a mirror's settings. The keys that tools and brokers have written stay, unless
/// `properties` have them.
pub(super) fn replacing(mirror: &Mirror, properties: Properties) -> Changes {
    let stays = |key: &str| {
        [SOURCE_CLUSTER_ID, TOPICS_INCLUDE, TOPICS_EXCLUDE].contains(&key)
            || key.starts_with(FENCE)
            || key.starts_with(ENDS)
    };
    let removed = mirror.settings.keys().filter(|key| !stays(key)).map(|key| (key.clone(), None));
    removed.chain(setting(properties)).collect_tree()
}

/// Returns the checked keys of a mirror.
pub(super) fn rules(mirror: &Mirror) -> Result<Rules, Failure> {
    Rules::read(&mirror.settings).during(|| format!("read the settings of mirror {}", mirror.name))
}

/// Returns the patterns of `--topics`, or one for all topics.
pub(super) fn selection(option: Option<&str>) -> Result<Patterns, Failure> {
    let patterns = Patterns::parse("--topics", option.unwrap_or(".*")).map_err(Failure::of)?;
    if patterns.texts().is_empty() { Err(Failure::new("--topics names no topic")) } else { Ok(patterns) }
}

/// Returns a list of patterns with more of them.
pub(super) fn extended(list: &Patterns, more: &Patterns) -> String {
    let new = more.texts().iter().filter(|text| !list.texts().contains(text));
    list.texts().iter().chain(new).map(String::as_str).collect::<Vec<_>>().join(",")
}

/// Returns the change that adds patterns to `topics.include`.
pub(super) fn including(rules: &Rules, more: &Patterns) -> Changes {
    [(TOPICS_INCLUDE.to_owned(), Some(extended(&rules.topics.include, more)))].into()
}

/// Explains a failed request to the cluster.
pub(super) fn refused(error: RequestError) -> Failure {
    let is_denied = [ErrorCode::CLUSTER_AUTHORIZATION_FAILED, ErrorCode::TOPIC_AUTHORIZATION_FAILED];
    match error {
        error if error.code().is_some_and(|code| is_denied.contains(&code)) => Failure::new(format!(
            "{error}. Mirrors need DescribeConfigs on the cluster and its topics, Read on the topic {}, and for changes \
             AlterConfigs on the cluster and its topics.",
            status::TOPIC
        )),
        RequestError::Refused { message: Some(message), .. } => Failure::new(message),
        error => Failure::of(error),
    }
}
