//! Facts from text, for tests. The console's tests include this file too.
//!
//! A line is a noun, its names, and `key=value` pairs or flags. A `disk`, `timings`, `condition` or `certificate` belongs to the
//! broker above it, a `partition` to the topic, an `at` or `history` to the group, and a `copy` to the mirror. `timings` has a broker's text, with `;` between lines.

use super::facts::{
    BrokerCondition, BrokerFacts, ConnectorFacts, DiskFacts, EligibleLeaders, Facts, FlowFacts, Gap, GroupFacts,
    GroupKind, LogFacts, PartitionFacts, Position, QueryFacts, QuorumFacts, Server, TopicFacts, TopicSettings, UNKNOWN,
};
use ottla_balance::tables::TableState;
use ottla_balance::tiering::{Rules, Standing};
use ottla_balance::timings::Window;
use ottla_client::admin::TimingsDescription;
use ottla_host::WallClock;
use ottla_metadata::mirror::{Mirror, MirrorTopic, State};
use ottla_mirror::overview::{MirrorView, PartitionView, TopicView};
use ottla_mirror::status::{PartitionReport, PartitionState, SyncReport, Trouble};
use ottla_wire::ids::{BrokerId, LeaderEpoch};
use std::sync::Arc;

/// 2026-12-23 03:00:00 UTC.
const NOW: WallClock = WallClock(1_797_994_800_000);

struct Line<'a>(Vec<&'a str>);

impl Line<'_> {
    fn text(&self, key: &str) -> Option<&str> {
        self.0.iter().find_map(|word| word.strip_prefix(key)?.strip_prefix('='))
    }

    fn has(&self, flag: &str) -> bool {
        self.0.contains(&flag)
    }

    /// Reads a number. Lengths of time become ms.
    fn number(&self, key: &str) -> Option<i64> {
        let text = self.text(key)?;
        let units = [
            ("s", 1000),
            ("min", 60_000),
            ("h", 3_600_000),
            ("d", 86_400_000),
            ("MB", 1_000_000),
            ("GB", 1_000_000_000),
            ("", 1),
        ];
        Some(
            units
                .iter()
                .find_map(|(unit, factor)| Some(text.strip_suffix(unit)?.parse::<i64>().ok()? * factor))
                .unwrap(),
        )
    }

    fn brokers(&self, key: &str) -> Option<Vec<BrokerId>> {
        Some(self.text(key)?.split(',').filter_map(|id| id.parse().ok()).map(BrokerId).collect())
    }
}

pub(crate) fn facts(text: &str) -> Facts {
    let mut facts = Facts { at: NOW, has_rates: true, ..Facts::default() };
    for line in text.lines().map(|line| Line(line.split_whitespace().collect())).filter(|line| !line.0.is_empty()) {
        match line.0[0] {
            "broker" => facts.brokers.push(broker(&line)),
            "disk" => facts.brokers.last_mut().unwrap().disks.push(disk(&line)),
            "timings" => {
                let reading = TimingsDescription::parse(&line.0[1..].join(" ").replace("; ", "\n"));
                facts.brokers.last_mut().unwrap().timings = Some(Window::between(&Default::default(), &reading));
            }
            "condition" => {
                facts.brokers.last_mut().unwrap().condition =
                    BrokerCondition::parse(&line.0[1..].join(" ").replace(" + ", "\n"))
            }
            "certificate" => {
                let end = WallClock(facts.at.0 + line.number("left").unwrap());
                facts.brokers.last_mut().unwrap().certificates.push((line.0[1].to_owned(), end));
            }
            "quorum" => facts.quorum = Some(quorum(&line)),
            "controllers" => facts.quorum_fault = Some(line.0[1..].join(" ")),
            "eligible" if line.has("on") => facts.eligible_leaders = EligibleLeaders::On,
            "eligible" if line.has("off") => facts.eligible_leaders = EligibleLeaders::Off,
            "eligible" if line.has("barred") => facts.eligible_leaders = EligibleLeaders::Barred,
            "topic" => facts.topics.push(Arc::new(topic(&line))),
            "partition" => {
                let partitions = std::iter::repeat_n(partition(&line), line.number("times").unwrap_or(1) as usize);
                Arc::make_mut(facts.topics.last_mut().unwrap()).partitions.extend(partitions);
            }
            "group" => facts.groups.push(Arc::new(group(&line))),
            "at" => {
                let position = position(&line, &facts);
                Arc::make_mut(facts.groups.last_mut().unwrap()).positions.push(position);
            }
            "history" => {
                let history = line.0[1..].join(" ").parse().unwrap();
                Arc::make_mut(facts.groups.last_mut().unwrap()).history = Some(Arc::new(history));
            }
            "connector" => {
                facts.connect.connectors.push(connector(&line));
                facts.connect.is_listed = true;
            }
            "query" => facts.queries.get_or_insert_default().push(query(&line)),
            "no-workers" => facts.connect.lacks_workers = true,
            "no-cluster-right" => facts.gaps.extend([Gap::Names, Gap::Disks, Gap::Quorum]),
            "table" => drop(facts.tables.insert(line.0[1].into(), table(&line))),
            "mirror" => facts.mirrors.push(mirror(&line)),
            "copy" => facts.mirrors.last_mut().unwrap().topics.push(copy(&line)),
            "stopped" => facts.connect.stopped.push(line.0[1].to_owned()),
            "silent-registry" => facts.is_registry_silent = true,
            "workers" => facts.connect.fault = Some(line.0[1..].join(" ")),
            "open-registry" => facts.without_login.push(Server::Registry),
            "fault" => facts.fault = Some(line.0[1..].join(" ")),
            noun => panic!("{noun} is no noun of facts"),
        }
    }
    assert!(facts.topics.is_sorted_by_key(|topic| &topic.name) && facts.groups.is_sorted_by_key(|group| &group.name));
    facts.name_query_groups();
    facts
}

fn broker(line: &Line<'_>) -> BrokerFacts {
    let id = line.0[1].parse().unwrap();
    let response_ms = (!line.has("down") && !line.has("silent")).then_some(0.3 + f64::from(id) / 10.0);
    let response_ms = line.number("response").map(|ms| ms as f64).or(response_ms);
    let earlier_response_ms = line.number("before").map(|ms| ms as f64);
    let (address, rack) = (format!("kafka-{id}:9092"), line.text("rack").map(str::to_owned));
    BrokerFacts {
        id,
        address,
        rack,
        clock_ahead_ms: line.number("clock"),
        is_condition_unread: line.has("unread"),
        is_down: line.has("down"),
        response_ms,
        earlier_response_ms,
        ..BrokerFacts::default()
    }
}

fn disk(line: &Line<'_>) -> DiskFacts {
    let (total_bytes, free_bytes) = (line.number("total"), line.number("free"));
    let (used_bytes, fill_rate) = (line.number("used").unwrap_or(0), line.number("fill").map(|rate| rate as f64));
    let (path, has_failed) = (line.0[1].to_owned(), line.has("failed"));
    DiskFacts { path, has_failed, used_bytes, total_bytes, free_bytes, fill_rate, ..DiskFacts::default() }
}

fn quorum(line: &Line<'_>) -> QuorumFacts {
    let silent = line.brokers("silent").unwrap_or_default();
    QuorumFacts {
        leader: 1,
        clock_ahead_ms: line.number("clock"),
        observers: Vec::new(),
        running_observers: line.brokers("observers").unwrap_or_default().iter().map(|id| id.0).collect(),
        voters: line.brokers("voters").unwrap().iter().map(|id| (id.0, !silent.contains(id))).collect(),
    }
}

fn topic(line: &Line<'_>) -> TopicFacts {
    let settings = TopicSettings {
        has_table: false,
        hold_ms: line.number("hold"),
        retention_ms: line.number("retention"),
        retention_bytes: line.number("retention.bytes"),
        is_compacted: line.has("compacted"),
        deletes: !line.has("compacted") || line.text("retention").is_some(),
        tiering: line.has("tiered").then_some(Rules { copies: true, slack: None, segment_bytes: 0 }),
        min_isr: line.number("min.isr").unwrap_or(1) as usize,
    };
    TopicFacts {
        name: line.0[1].into(),
        is_internal: line.0[1].starts_with("__"),
        settings: Some(settings),
        is_transactional: line.has("transactional"),
        copies_overdue_at: line.number("overdue").map(|ms| WallClock(NOW.0 - ms)),
        ..TopicFacts::default()
    }
}

fn partition(line: &Line<'_>) -> PartitionFacts {
    let replicas = line.brokers("replicas").unwrap_or_else(|| vec![BrokerId(1)]);
    let isr = line.brokers("isr").unwrap_or_else(|| replicas.clone());
    let (start, end) = line.text("log").unwrap_or("0..0").split_once("..").unwrap();
    let (start, end, leader) =
        (start.parse().unwrap(), end.parse().unwrap(), isr.first().copied().filter(|_| !line.has("leaderless")));
    let log = leader.filter(|_| !line.has("silent")).map(|_| LogFacts {
        start,
        stable: line.number("stable").unwrap_or(end),
        end,
        held_ms: line.number("held"),
        is_orphaned: line.has("orphaned"),
    });
    let bytes = line.number("bytes");
    let rate = log.map(|_| line.number("rate").unwrap_or(0) as f32);
    PartitionFacts {
        leader,
        replicas,
        isr,
        full: line.brokers("full").unwrap_or_default(),
        log,
        local_start: line.number("local"),
        copies: Standing {
            backlog: line.number("backlog"),
            lags: line.text("backlog").is_some(),
            ..Standing::default()
        },
        bytes,
        rate,
        ..PartitionFacts::default()
    }
}

fn group(line: &Line<'_>) -> GroupFacts {
    let members = line.number("members").unwrap_or(0) as usize;
    GroupFacts {
        name: line.0[1].into(),
        query_title: None,
        kind: GroupKind::of(line.text("kind").unwrap_or_default()),
        protocol: line.text("protocol").unwrap_or("consumer").to_owned(),
        state: line.text("state").unwrap_or(if members == 0 { "empty" } else { "stable" }).to_owned(),
        members: (line.text("state") != Some(UNKNOWN)).then_some(members),
        idle_members: line.number("idle").unwrap_or(0) as usize,
        is_unknown: line.text("state") == Some(UNKNOWN),
        positions: Vec::new(),
        uncommitted: Vec::from_iter(line.text("uncommitted").map(|topic| (topic.into(), 1))),
        letters_fault: line.text("letters").map(|topic| format!("The topic {topic} does not exist.")),
        history: None,
        delay_max_ms: line.number("delay.max"),
        pattern_delay_ms: line.number("delay.pattern"),
    }
}

fn position(line: &Line<'_>, facts: &Facts) -> Position {
    let (topic, partition, next) = (line.0[1], line.0[2].parse().unwrap(), line.number("next").unwrap());
    let lag = facts.partition(topic, partition).unwrap().log.map(|log| log.end - next.max(log.start));
    let (behind_ms, rate) =
        (line.number("behind").or(lag.filter(|lag| *lag == 0)), line.number("rate").map(|rate| rate as f32));
    Position {
        topic: topic.into(),
        partition,
        next,
        lag,
        behind_ms,
        back_off_ms: line.number("back-off").unwrap_or(0),
        rate,
        is_left: line.has("left"),
        is_estimated: line.has("estimated"),
        committed_at: line.number("committed").map(|ms| WallClock(NOW.0 - ms)),
        ..Position::default()
    }
}

fn connector(line: &Line<'_>) -> ConnectorFacts {
    let failed = line.number("failed");
    let task = |number| if Some(number) < failed { "FAILED" } else { "RUNNING" }.to_owned();
    ConnectorFacts {
        name: line.0[1].to_owned(),
        group: line.text("group").map_or_else(|| format!("connect-{}", line.0[1]), str::to_owned),
        state: line.text("state").unwrap_or(if failed.is_some() { "RUNNING" } else { "FAILED" }).to_owned(),
        tasks: (0..line.number("tasks").unwrap_or(0)).map(task).collect(),
        wait_note: line.text("awaits").map(|name| format!("It waits for {name}.")),
        flow: FlowFacts {
            read: line.number("read").unwrap_or(0),
            skipped: line.number("skipped").unwrap_or(0),
            skip_reason: line.text("reason").map(|text| text.replace('_', " ")),
            blocker: line.text("blocker").map(|text| text.replace('_', " ")),
            omission: line.text("omission").map(|text| text.replace('_', " ")),
        },
        worker_url: line.text("url").map(str::to_owned),
    }
}

fn query(line: &Line<'_>) -> QueryFacts {
    let ago = |key| line.number(key).map(|ms| WallClock(NOW.0 - ms));
    let (name, result_topic) = (line.0[1].to_owned(), line.0[2].to_owned());
    QueryFacts { name, title: result_topic.clone(), result_topic, created_at: ago("age"), last_result_at: ago("last") }
}

fn table(line: &Line<'_>) -> TableState {
    let state = ["running", "waiting", "stopped", "unknown", "off"].into_iter().find(|state| line.has(state)).unwrap();
    TableState {
        state,
        problem: line.text("problem").map(|text| text.replace('_', " ")),
        lost_offsets: line.number("lost"),
        delay_ms: line.number("delay"),
        ..TableState::default()
    }
}

fn mirror(line: &Line<'_>) -> MirrorView {
    let name = line.0[1].to_owned();
    let settings = [("bootstrap.servers".to_owned(), format!("{name}:9092"))].into();
    let obstacles = line.has("obstacle").then(|| Trouble::new("A topic exists.", "Delete it.").of_mirror());
    let sync = SyncReport { obstacles: obstacles.into_iter().collect(), ..SyncReport::default() };
    MirrorView { mirror: Mirror { name, settings }, topics: Vec::new(), sync: Some(sync) }
}

/// Returns a mirror topic with one partition. Without `records`, its leader has not reported.
fn copy(line: &Line<'_>) -> TopicView {
    let states = [State::Stopped, State::Paused];
    let state = states.into_iter().find(|state| line.has(state.name())).unwrap_or(State::Mirroring);
    let last = line.number("records").map(|records| PartitionReport {
        state: if line.has("failed") { PartitionState::Failed } else { PartitionState::Mirroring },
        trouble: line.has("failed").then(|| Trouble::new("The source lacks records.", "Recover it.")),
        lag_records: Some(records),
        lag_ms: line.number("lag").map(i64::unsigned_abs),
        ..PartitionReport::default()
    });
    let settings = MirrorTopic::of(&MirrorTopic::start("", LeaderEpoch(0), None)).unwrap();
    let partition = PartitionView { partition: 0, has_leader: true, state, is_current: last.is_some(), last };
    TopicView { name: line.0[1].to_owned(), settings: MirrorTopic { state, ..settings }, partitions: vec![partition] }
}
