//! The scripts in `scripts/`, and properties of random histories.
//!
//! In a script, segments are named by a letter, `0..10` are offsets, and `epochs=0@0,2@5` are epochs with their starts. A
//! record has 10 bytes, and the time of a segment is its end unless another is given.

mod properties;

use super::{
    Absence, CollectStep, Leader, TierRules, collect, copy, expired_start, garbage, resume_behind, resumed_start,
};
use crate::record::{Change, Deletion, DeletionState, Update};
use crate::{Lineage, RemoteLog, RemoteSegment, SegmentState};
use ottla_host::WallClock;
use ottla_host::planted::{Bug, plant};
use ottla_log::SegmentSize;
use ottla_log::epochs::{EpochStart, Epochs};
use ottla_log::log::SegmentFacts;
use ottla_metadata::TopicConfig;
use ottla_metadata::settings::Layers;
use ottla_sim::script::{Scripts, Words};
use ottla_wire::Uuid;
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

const SCRIPTS: Scripts = ottla_sim::scripts!("plan/scripts", Indented);
const DELAY: Duration = Duration::from_millis(1000);

#[derive(Default)]
struct Scene {
    remote: RemoteLog,
    settings: BTreeMap<String, String>,
    now: WallClock,
    epochs: Epochs,
    start: Offset,
    /// The bases of the local segments, and the log end.
    borders: Vec<i64>,
}

fn id(name: &str) -> Uuid {
    Uuid([name.as_bytes()[0]; 16])
}

fn name(id: Uuid) -> char {
    char::from(id.0[0])
}

fn epochs(words: &Words<'_>) -> Vec<EpochStart> {
    let entry = |(epoch, start): (&str, &str)| EpochStart {
        epoch: LeaderEpoch(epoch.parse().unwrap()),
        start: Offset(start.parse().unwrap()),
    };
    words.list("epochs").map(|text| entry(text.split_once('@').unwrap())).collect()
}

fn started(id: Uuid, start: i64, end: i64, epochs: Vec<EpochStart>) -> RemoteSegment {
    RemoteSegment {
        id,
        start: Offset(start),
        end: Offset(end),
        max_timestamp: end,
        broker: BrokerId(1),
        event_time: WallClock(0),
        epochs: epochs.into(),
        size: u32::try_from(10 * (end - start)).unwrap(),
        custom: None,
        state: SegmentState::CopyStarted,
        txn_index_empty: true,
    }
}

fn update(id: Uuid, state: SegmentState) -> Change {
    Change::Update(Update { id, state, broker: BrokerId(1), event_time: WallClock(0), custom: None })
}

fn or_none(items: impl IntoIterator<Item = String>) -> String {
    Some(items.into_iter().collect::<Vec<_>>().join(" ")).filter(|text| !text.is_empty()).unwrap_or("none".to_owned())
}

impl Scene {
    fn run(&mut self, line: &str) -> Option<String> {
        let words = Words::parse(line);
        match words.verb {
            "topic" => self.settings.extend(words.pairs().map(|(name, value)| (name.to_owned(), value.to_owned()))),
            "time" => self.now = WallClock(words.plain(0).parse().unwrap()),
            "log" => {
                self.start = Offset(words.need("start"));
                self.borders = words.list("local").map(|border| border.parse().unwrap()).collect();
                self.epochs = Epochs::from_entries(epochs(&words));
            }
            "started" | "copied" => self.add(&words),
            "finished" => self.remote.apply(update(id(words.plain(0)), SegmentState::CopyFinished)),
            "deleting" => self.remote.apply(update(id(words.plain(0)), SegmentState::DeleteStarted)),
            "deleted" => self.remote.apply(update(id(words.plain(0)), SegmentState::DeleteFinished)),
            "partition" => {
                let state = if words.plain(0) == "marked" { DeletionState::Marked } else { DeletionState::Started };
                self.remote.apply(Change::Deletion(Deletion { state, broker: BrokerId(1), event_time: self.now }));
            }
            _ => return Some(self.ask(&words) + "\n"),
        }
        None
    }

    fn add(&mut self, words: &Words<'_>) {
        let (start, end) = words.plain(1).split_once("..").unwrap();
        let start = start.parse().unwrap();
        let first = vec![EpochStart { epoch: LeaderEpoch(0), start: Offset(start) }];
        let epochs = if words.has("epochs") { epochs(words) } else { first };
        let segment = started(id(words.plain(0)), start, end.parse().unwrap(), epochs);
        let max_timestamp = words.number("time").unwrap_or(segment.max_timestamp);
        self.remote.apply(Change::Segment(RemoteSegment { event_time: self.now, max_timestamp, ..segment }));
        if words.verb == "copied" {
            self.remote.apply(update(id(words.plain(0)), SegmentState::CopyFinished));
        }
    }

    fn leader(&self, words: &Words<'_>) -> Leader {
        let mut settings = BTreeMap::from([("remote.storage.enable".to_owned(), "true".to_owned())]);
        settings.extend(self.settings.clone());
        let size = |pair: &[i64]| SegmentSize {
            base: Offset(pair[0]),
            end: Offset(pair[1]),
            size: 10 * pair[1].abs_diff(pair[0]),
        };
        let lineage = Lineage {
            epochs: Arc::new(self.epochs.clone()),
            start: self.start,
            local_start: Offset(self.borders[0]).max(self.start),
            end: Offset(self.borders[self.borders.len() - 1]),
        };
        Leader {
            lineage,
            epoch: self.epochs.latest().unwrap().epoch,
            segments: self.borders.windows(2).map(size).collect(),
            uncopied: self.borders[..self.borders.len() - 1].windows(2).map(|pair| facts(&size(pair))).collect(),
            copying: words.text("copying").map(id),
            rules: TierRules::of(&TopicConfig::effective(&Layers { topic: Some(&settings), ..Layers::default() })),
            leftover_delay: DELAY,
            now: self.now,
        }
    }

    fn ask(&mut self, words: &Words<'_>) -> String {
        match words.verb {
            "states" => or_none(self.remote.segments().map(|one| format!("{}={:?}", name(one.id), one.state))),
            "walk" => {
                let lineage = self.leader(words).lineage;
                let parts = self.remote.walk(&lineage, lineage.start);
                or_none(parts.map(|held| format!("{}:{}..{}", name(held.segment.id), held.from, held.end)))
            }
            "lost" => {
                let lineage = self.leader(words).lineage;
                let epochs = super::lost_epochs(&lineage, &self.remote);
                let epochs = or_none(epochs.iter().map(|entry| format!("{}@{}", entry.epoch, entry.start)));
                format!("gap {}, epochs {epochs}", super::has_gap(&lineage, &self.remote))
            }
            "copy" => self.copy(words),
            "expire" => {
                self.start = expired_start(&self.leader(words), &self.remote);
                let leader = self.leader(words);
                let doomed = or_none(garbage(&leader, &self.remote).map(|one| name(one.id).to_string()));
                format!("start {}, delete {doomed}", self.start)
            }
            "collect" => {
                let absence = if words.plain(0) == "witnessed" { Absence::Witnessed } else { Absence::Presumed };
                match collect(&self.remote, absence, DELAY, self.now, |_| false) {
                    Some(CollectStep::Delete(id)) => format!("Delete {}", name(id)),
                    step => or_none(step.map(|step| format!("{step:?}"))),
                }
            }
            "resume" => {
                let end = Offset(words.need("end"));
                or_none(resume_behind(&self.remote, end).map(|newest| {
                    let start = resumed_start(&self.remote, newest, Epochs::from_entries(epochs(words)), end);
                    format!("behind {} with {start}..{}", name(newest.id), newest.end)
                }))
            }
            verb => panic!("{verb} is no command"),
        }
    }

    fn copy(&self, words: &Words<'_>) -> String {
        let leader = self.leader(words);
        let segments: Vec<_> = leader.segments.iter().map(facts).collect();
        let copied = self.remote.copied_end(&leader.lineage);
        let stable = words.number("stable").map_or(leader.lineage.end, Offset);
        let next = copy(&segments, copied.unwrap_or(leader.lineage.local_start), stable, &leader.rules, self.now);
        format!(
            "copied {}, next {}",
            or_none(copied.map(|end| end.to_string())),
            or_none(next.map(|base| base.to_string()))
        )
    }
}

#[test]
fn scripts_hold() {
    SCRIPTS.check_all(Scene::default, Scene::run);
}

#[test]
fn scripts_catch_the_planted_bugs() {
    for (bug, script) in [
        (Bug::EarlyLocalDeletion, "copy"),
        (Bug::UnstableCopy, "copy"),
        (Bug::LateFinish, "states"),
        (Bug::IgnoredLineage, "lineage"),
        (Bug::DoubleCount, "retention"),
        (Bug::StaleCollection, "collect"),
        (Bug::EmptyLeader, "resume"),
    ] {
        let text = std::fs::read_to_string(format!("{}/{script}.txt", SCRIPTS.folder)).unwrap();
        let play = || {
            let mut scene = Scene::default();
            let commands = text.lines().filter(|line| line.starts_with(char::is_alphabetic));
            commands.filter_map(|line| scene.run(line)).collect::<String>()
        };
        let sound = play();
        let _planted = plant(bug);
        assert_ne!(play(), sound, "{bug:?}");
    }
}

fn facts(one: &SegmentSize) -> SegmentFacts {
    SegmentFacts { base: one.base, end: one.end, size: one.size, largest_timestamp: one.end.0 }
}
