//! Figures over time, in memory: one hour in steps of 10 s and one day in steps of 2 min, at two bytes a point.

use super::Total;
use super::facts::{Facts, Gap, PartitionFacts, Subject, TopicFacts};
use ottla_host::WallClock;
use std::collections::{BTreeMap, VecDeque};

/// The step in ms and the number of points of the fine track and of the coarse one.
const TRACKS: [(i64, i64); 2] = [(10_000, 360), (120_000, 720)];
/// Memory for points. Beyond it, the quietest series lose their fine steps, and then all.
const BYTES_MAX: usize = 20 << 20;
/// A value holds until the next one, unless that comes later than this.
const GAP_MS: i64 = 360_000;

/// Bytes per second that are written to a cluster, or records per second that are written to a topic.
pub(crate) const WRITTEN: &str = "written";
/// Bytes per second that all groups read, or records per second that one group reads.
pub(crate) const READ: &str = "read";
/// Age in ms of a group's oldest unread record.
pub(crate) const BEHIND: &str = "behind";
/// Unread records of a group, or of all groups.
pub(crate) const LAG: &str = "lag";
/// Time in ms that a broker takes for a small request.
pub(crate) const RESPONSE: &str = "response";
/// Time in ms of the slowest 1 % of produce requests, on one broker or on the slowest one.
pub(crate) const PRODUCE: &str = "produce";

/// A figure of a subject, or of the whole cluster.
pub(crate) type Series = (Option<Subject>, &'static str);

/// The times of the points of a plot.
#[derive(Clone, Copy)]
pub(crate) struct Window {
    pub(crate) step_ms: i64,
    pub(crate) points: i64,
}

/// All series. One that is missing is zero at each time that has a round.
pub(crate) struct History {
    series: BTreeMap<Series, Tracks>,
    /// Zero at the times that have a round, and NaN in gaps.
    known: Tracks,
    latest: Option<WallClock>,
    bytes_max: usize,
}

/// A track is None when its memory was needed.
struct Tracks {
    tracks: [Option<Track>; 2],
    /// The latest round that had a value for it.
    seen: WallClock,
}

/// Points from step `first` on. The value is zero before them, and the last one holds after them.
#[derive(Default)]
struct Track {
    first: i64,
    points: VecDeque<u16>,
}

impl Default for History {
    fn default() -> History {
        History { series: BTreeMap::new(), known: Tracks::new(), latest: None, bytes_max: BYTES_MAX }
    }
}

impl History {
    /// Adds the values of a round. A series without a value is zero. A round that is not the newest is ignored.
    pub(crate) fn record(&mut self, at: WallClock, values: Vec<(Series, f32)>) {
        match self.latest {
            Some(latest) if at <= latest => return,
            Some(latest) if at.0 - latest.0 > GAP_MS => self.known.set(WallClock(latest.0 + TRACKS[1].0), f32::NAN),
            Some(_) => {}
            None => self.known.set(WallClock(0), f32::NAN),
        }
        self.latest = Some(at);
        self.known.set(at, 0.0);
        for (series, value) in values.into_iter().filter(|(_, value)| *value != 0.0) {
            self.series.entry(series).or_insert_with(Tracks::new).set(at, value);
        }
        self.series.retain(|_, tracks| {
            let is_recent = at.0 - tracks.seen.0 <= TRACKS[1].0 * TRACKS[1].1;
            if tracks.seen < at {
                tracks.put(at, 0.0);
            }
            is_recent
        });
        self.shrink();
    }

    /// Returns the points of a series up to `now`, the oldest first. NaN is a time without a value.
    pub(crate) fn points(&self, series: &Series, window: Window, now: WallClock) -> Vec<f32> {
        let tracks = self.series.get(series);
        let point = |back: i64| {
            let at = window.time(now, back);
            let is_fine = window.step_ms < TRACKS[1].0 && now.0 - at < TRACKS[0].0 * TRACKS[0].1;
            match self.latest {
                Some(latest) if at - latest.0 <= GAP_MS && !self.known.get(at, is_fine).is_nan() => {
                    tracks.map_or(0.0, |tracks| tracks.get(at, is_fine))
                }
                Some(_) | None => f32::NAN,
            }
        };
        (0..window.points).rev().map(point).collect()
    }

    fn shrink(&mut self) {
        let mut bytes: usize = self.series.values().map(Tracks::bytes).sum();
        if bytes <= self.bytes_max {
            return;
        }
        let mut quietest: Vec<&mut Tracks> =
            self.series.iter_mut().filter(|(key, _)| key.0.is_some()).map(|(_, it)| it).collect();
        quietest.sort_by_cached_key(|tracks| tracks.peak());
        for index in 0..TRACKS.len() {
            for tracks in &mut quietest {
                // The margin spares the next rounds this work.
                if bytes <= self.bytes_max / 10 * 9 {
                    return;
                }
                bytes -= tracks.tracks[index].take().map_or(0, |track| track.bytes());
            }
        }
    }
}

impl Window {
    /// Returns the time in ms of the point that lies `back` steps before the newest one.
    pub(crate) fn time(self, now: WallClock, back: i64) -> i64 {
        if back == 0 { now.0 } else { (now.0.div_euclid(self.step_ms) - back + 1) * self.step_ms - 1 }
    }
}

impl Tracks {
    fn new() -> Tracks {
        Tracks { tracks: [Some(Track::default()), Some(Track::default())], seen: WallClock(0) }
    }

    fn set(&mut self, at: WallClock, value: f32) {
        self.seen = at;
        self.put(at, value);
    }

    fn put(&mut self, at: WallClock, value: f32) {
        // Without the sign, 16 bits hold the exponent and 8 bits of the fraction. NaN stays NaN.
        let point = (value.abs().to_bits() >> 15) as u16;
        for (track, (step_ms, length)) in self.tracks.iter_mut().zip(TRACKS) {
            if let Some(track) = track {
                track.put(at.0.div_euclid(step_ms), point, length);
            }
        }
    }

    fn get(&self, at: i64, is_fine: bool) -> f32 {
        let mut tracks = self.tracks.iter().zip(TRACKS).skip(usize::from(!is_fine));
        let point = tracks.find_map(|(track, (step_ms, _))| Some(track.as_ref()?.get(at.div_euclid(step_ms))));
        point.map_or(f32::NAN, |point| f32::from_bits(u32::from(point) << 15))
    }

    fn bytes(&self) -> usize {
        self.tracks.iter().flatten().map(Track::bytes).sum()
    }

    fn peak(&self) -> u16 {
        self.tracks[1].iter().flat_map(|track| &track.points).copied().max().unwrap_or(0)
    }
}

impl Track {
    fn put(&mut self, step: i64, point: u16, length: i64) {
        let last = self.points.back().copied();
        // Points older than the track's length are dropped, except the one that still holds.
        while self.points.len() > 1 && self.first < step - length {
            self.points.pop_front();
            self.first += 1;
        }
        if last.unwrap_or(0) == point {
            return;
        }
        self.first = if last.is_some() { self.first.max(step - length).min(step) } else { step };
        let before = (step - self.first) as usize;
        if self.points.capacity() <= before {
            self.points.reserve_exact((before + 16).min(length as usize + 1) - self.points.len());
        }
        self.points.resize(before, last.unwrap_or(0));
        self.points.push_back(point);
    }

    fn get(&self, step: i64) -> u16 {
        let Ok(index) = usize::try_from(step - self.first) else { return 0 };
        self.points.get(index).or(self.points.back()).copied().unwrap_or(0)
    }

    fn bytes(&self) -> usize {
        self.points.capacity() * size_of::<u16>()
    }
}

/// Returns the values that a round adds to the history. A figure that lacks a part is a gap, because a dip would be false.
pub(crate) fn values(facts: &Facts) -> Vec<(Series, f32)> {
    let (mut values, traffic) = (Vec::new(), Traffic::of(facts));
    let mut add = |subject: Option<Subject>, figure: &'static str, value: Option<f64>| {
        if value != Some(0.0) {
            values.push(((subject, figure), value.map_or(f32::NAN, |value| value as f32)));
        }
    };
    add(None, WRITTEN, traffic.written.exact());
    add(None, READ, traffic.read.exact());
    add(None, LAG, traffic.lag.exact().map(|lag| lag as f64));
    add(None, PRODUCE, facts.produce_ms());
    for broker in &facts.brokers {
        add(Some(Subject::Broker(broker.id)), PRODUCE, broker.produce_ms());
        add(Some(Subject::Broker(broker.id)), RESPONSE, broker.response_ms);
    }
    for topic in &facts.topics {
        add(Some(Subject::Topic(topic.name.clone())), WRITTEN, topic.rate().exact());
    }
    for group in facts.groups.iter().filter(|group| !group.positions.is_empty()) {
        let subject = || Some(Subject::Group(group.name.clone()));
        let progress = group.progress().committed();
        add(subject(), BEHIND, progress.behind_ms().exact().map(|ms| ms as f64));
        add(subject(), LAG, progress.lag().exact().map(|lag| lag as f64));
        add(subject(), READ, progress.rate().exact());
    }
    values
}

/// What goes through a cluster, without its internal topics.
pub(crate) struct Traffic {
    /// Bytes per second, as records per second times the mean size of a kept record.
    pub(crate) written: Total<f64>,
    pub(crate) read: Total<f64>,
    /// The lag of all committed offsets.
    pub(crate) lag: Total<i64>,
}

impl Traffic {
    pub(crate) fn of(facts: &Facts) -> Traffic {
        let topics = facts.topics.iter().filter(|topic| !topic.is_internal);
        let written = topics.flat_map(|topic| {
            let size = record_bytes(topic);
            topic.partitions.iter().map(move |partition| flow(partition.rate, size))
        });
        let read = facts.groups.iter().flat_map(|group| group.by_topic()).flat_map(|positions| {
            let is_read = positions.iter().any(|position| position.rate > Some(0.0));
            let size = is_read.then(|| record_bytes(facts.topic(&positions[0].topic)?)).flatten();
            positions.iter().map(move |position| flow(position.rate, size))
        });
        let lags = facts.groups.iter().flat_map(|group| &group.positions).map(|position| position.lag);
        let lacks_groups = facts.gaps.contains(&Gap::Groups);
        Traffic {
            written: Total::sum(written).partial_if(!facts.has_rates),
            read: Total::sum(read).partial_if(!facts.has_rates || lacks_groups),
            lag: Total::sum(lags).partial_if(lacks_groups),
        }
    }
}

/// Returns bytes per second. No records are no bytes, whatever their size.
fn flow(rate: Option<f32>, size: Option<f64>) -> Option<f64> {
    let rate = f64::from(rate?);
    if rate > 0.0 { Some(rate * size?) } else { Some(0.0) }
}

/// Returns the mean size of a record. After DeleteRecords, as in the repartition topics of Streams, the size of a log
/// includes records before its start. The growth of size and end then gives the better mean.
fn record_bytes(topic: &TopicFacts) -> Option<f64> {
    let offsets = Total::sum(topic.partitions.iter().map(PartitionFacts::local_offsets)).bound()?;
    let kept = topic.bytes().bound()? as f64 / offsets.max(1) as f64;
    let growths = || topic.partitions.iter().filter_map(PartitionFacts::growth);
    let new_offsets: i64 = growths().map(|grown| grown.offsets).sum();
    let has_deleted = topic.partitions.iter().filter_map(|partition| partition.log).any(|log| log.start > 0);
    if !has_deleted || new_offsets == 0 {
        return Some(kept);
    }
    Some(kept.min(growths().map(|grown| grown.bytes).sum::<i64>() as f64 / new_offsets as f64))
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: i64 = 1_800_000_000_000;

    fn series(name: &str) -> Series {
        (Some(Subject::Topic(name.into())), WRITTEN)
    }

    fn record(history: &mut History, second: i64, values: &[(&str, f32)]) {
        history.record(
            WallClock(START + second * 1000),
            values.iter().map(|(name, value)| (series(name), *value)).collect(),
        );
    }

    fn points(history: &History, name: &str, second: i64, step_ms: i64) -> String {
        format!("{:?}", history.points(&series(name), Window { step_ms, points: 5 }, WallClock(START + second * 1000)))
    }

    #[test]
    fn value_holds_until_the_next_round_and_a_missing_one_is_zero() {
        let mut history = History::default();
        record(&mut history, 0, &[("a", 4.0)]);
        record(&mut history, 21, &[("a", 6.0), ("b", 1.0)]);
        record(&mut history, 33, &[]);
        assert_eq!(points(&history, "a", 35, 10_000), "[NaN, 4.0, 4.0, 6.0, 0.0]");
        assert_eq!(points(&history, "b", 35, 10_000), "[NaN, 0.0, 0.0, 1.0, 0.0]");
    }

    #[test]
    fn deleted_records_in_a_kept_segment_do_not_inflate_the_traffic() {
        let mut facts = crate::cluster::sample::facts("topic t\npartition log=1099..1100 bytes=110000 rate=10");
        let start = crate::cluster::facts::Extent { bytes: 100_000, offsets: 1000 };
        std::sync::Arc::make_mut(&mut facts.topics[0]).partitions[0].growth_start = Some(start);
        assert_eq!(Traffic::of(&facts).written, Total::Exactly(1000.0));
    }

    #[test]
    fn traffic_counts_only_local_offsets_for_the_size_and_is_a_bound_without_a_leader() {
        let written = |text| Traffic::of(&crate::cluster::sample::facts(text)).written;
        assert_eq!(written("topic t\npartition log=0..1000 local=990 bytes=500 rate=2"), Total::Exactly(100.0));
        assert_eq!(
            written("topic t\npartition log=0..10 bytes=500 rate=2\npartition leaderless"),
            Total::AtLeast(100.0)
        );
    }

    #[test]
    fn time_without_rounds_is_a_gap() {
        let mut history = History::default();
        record(&mut history, 0, &[("a", 4.0)]);
        record(&mut history, 480, &[("a", 4.0)]);
        assert_eq!(points(&history, "a", 480, 120_000), "[4.0, NaN, NaN, NaN, 4.0]");
    }

    #[test]
    fn constant_series_has_one_point_and_a_busy_one_is_bounded() {
        let mut history = History::default();
        for minute in 0..3000 {
            record(&mut history, minute * 60, &[("same", 7.0), ("busy", (minute % 7) as f32)]);
        }
        let lengths =
            |name| history.series[&series(name)].tracks.each_ref().map(|track| track.as_ref().unwrap().points.len());
        assert_eq!((lengths("same"), lengths("busy")), ([1, 1], [361, 721]));
        assert_eq!(points(&history, "same", 2999 * 60, 3_600_000), "[7.0, 7.0, 7.0, 7.0, 7.0]");
    }

    #[test]
    fn quietest_series_loses_its_fine_steps_first() {
        let mut history = History { bytes_max: 1500, ..History::default() };
        for step in 0..360 {
            record(
                &mut history,
                step * 10,
                &[("loud", 1000.0 * (step % 2 + 1) as f32), ("quiet", (step % 2 + 1) as f32)],
            );
        }
        assert_eq!(points(&history, "loud", 3590, 10_000), "[2000.0, 1000.0, 2000.0, 1000.0, 2000.0]");
        assert_eq!(points(&history, "quiet", 3590, 10_000), "[2.0, 2.0, 2.0, 2.0, 2.0]");
    }
}
