//! Decides at the end of each period which resources of the broker were saturated, and who used most of each.

use super::presence::Report;
use ottla_log::LogDir;
use ottla_metadata::condition::{LoadSource, SaturatedResource, Saturation};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

/// A resource is saturated if it was busy for this part of a period. The rest of a busy thread's time goes to the runtime.
const BUSY_MIN: f64 = 0.75;
/// A disk counts as fully busy with so many reads in flight.
const READS_OF_BUSY_DISK: u32 = 4;
/// Sources that a period counts by name. At that number, the cheaper half is forgotten.
const SOURCES_MAX: usize = 1_000;

/// How long a log directory has been busy since the start.
#[derive(Clone, Copy, Default)]
pub(crate) struct DiskTimes {
    reading: Duration,
    writing: Duration,
}

#[derive(Clone, Copy, Default, PartialEq)]
struct LoadCost {
    worked: Duration,
    bytes_loaded: u64,
    bytes_written: u64,
    handshakes: u64,
}

/// The costs of the current period, and the result of the previous one.
#[derive(Default)]
pub(super) struct LoadLedger {
    costs: BTreeMap<LoadSource, LoadCost>,
    total: LoadCost,
    /// At the start of the period.
    disks: Vec<DiskTimes>,
    pub(super) saturations: Vec<Saturation>,
}

impl DiskTimes {
    pub(crate) fn of(dir: &LogDir) -> DiskTimes {
        DiskTimes { reading: dir.readers().usage().busy / READS_OF_BUSY_DISK, writing: dir.appends().stalled_time() }
    }
}

impl LoadCost {
    fn add(&mut self, other: LoadCost) {
        self.worked += other.worked;
        self.bytes_loaded += other.bytes_loaded;
        self.bytes_written += other.bytes_written;
        self.handshakes += other.handshakes;
    }

    /// Returns the use of a resource in the unit of its quota.
    fn of(&self, resource: SaturatedResource) -> f64 {
        match resource {
            SaturatedResource::Processors => self.worked.as_secs_f64() * 100.0,
            SaturatedResource::DiskReads => self.bytes_loaded as f64,
            SaturatedResource::DiskWrites => self.bytes_written as f64,
        }
    }
}

impl LoadLedger {
    pub(super) fn add(&mut self, report: &Report) {
        let bytes_written = report.topics.values().map(|volume| volume.bytes_written).sum();
        let cost = LoadCost { worked: report.worked, bytes_loaded: report.bytes_loaded, bytes_written, handshakes: 0 };
        if report.is_link {
            self.count(LoadSource::Replication, cost);
        } else if cost != LoadCost::default() {
            let user = report.name.principal.name().to_owned();
            self.count(LoadSource::Client { user, id: report.name.id.clone() }, cost);
        }
    }

    pub(super) fn add_handshake(&mut self, address: IpAddr, worked: Duration) {
        let source = LoadSource::Handshakes { address: address.to_canonical().to_string() };
        self.count(source, LoadCost { worked, handshakes: 1, ..LoadCost::default() });
    }

    /// Judges a period of this length, and begins the next one.
    pub(super) fn end_period(&mut self, length: Duration, processors: Option<usize>, disks: Vec<DiskTimes>) {
        self.disks.resize(disks.len(), DiskTimes::default());
        let of_busiest_disk = |time: fn(&DiskTimes) -> Duration| {
            disks.iter().zip(&self.disks).map(|(now, before)| time(now).saturating_sub(time(before))).max()
        };
        let busy = [
            (SaturatedResource::Processors, processors.map(|count| self.total.worked.div_f64(count as f64))),
            (SaturatedResource::DiskReads, of_busiest_disk(|disk| disk.reading)),
            (SaturatedResource::DiskWrites, of_busiest_disk(|disk| disk.writing)),
        ];
        let saturated = busy.into_iter().filter(|(_, time)| *time >= Some(length.mul_f64(BUSY_MIN)));
        let saturations = saturated.map(|(resource, _)| self.blame(resource, length)).collect();
        *self = LoadLedger { saturations, disks, ..LoadLedger::default() };
    }

    fn count(&mut self, source: LoadSource, cost: LoadCost) {
        if self.costs.len() >= SOURCES_MAX {
            let mut times: Vec<_> = self.costs.values().map(|cost| cost.worked).collect();
            let median = *times.select_nth_unstable(SOURCES_MAX / 2).1;
            self.costs.retain(|_, cost| cost.worked > median);
        }
        self.total.add(cost);
        self.costs.entry(source).or_default().add(cost);
    }

    fn blame(&self, resource: SaturatedResource, period: Duration) -> Saturation {
        let users = self.costs.iter().filter(|(_, cost)| cost.of(resource) > 0.0);
        let Some((source, cost)) = users.max_by(|(_, one), (_, other)| one.of(resource).total_cmp(&other.of(resource)))
        else {
            return Saturation { resource, share_percent: 0, rate: 0, source: LoadSource::Unknown };
        };
        let amount = if cost.handshakes > 0 { cost.handshakes as f64 } else { cost.of(resource) };
        Saturation {
            resource,
            share_percent: (100.0 * cost.of(resource) / self.total.of(resource)).round() as u8,
            rate: (amount / period.as_secs_f64()).round() as u64,
            source: source.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{DiskTimes, Duration, LoadCost, LoadLedger, LoadSource, SOURCES_MAX};

    const SECOND: Duration = Duration::from_secs(1);

    fn work(ledger: &mut LoadLedger, id: &str, worked: Duration, bytes_loaded: u64) {
        let source = LoadSource::Client { user: "ann".to_owned(), id: id.to_owned() };
        ledger.count(source, LoadCost { worked, bytes_loaded, ..LoadCost::default() });
    }

    /// Ends a period of ten seconds on two processors.
    fn judged(ledger: &mut LoadLedger, disk: DiskTimes) -> Vec<String> {
        ledger.end_period(10 * SECOND, Some(2), vec![DiskTimes::default(), disk]);
        ledger.saturations.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn each_saturated_resource_names_its_largest_user_for_one_period() {
        let mut ledger = LoadLedger::default();
        work(&mut ledger, "bulk", 12 * SECOND, 0);
        work(&mut ledger, "replay", 4 * SECOND, 5_000);
        let disk = DiskTimes { reading: 9 * SECOND, writing: 9 * SECOND };
        let expected =
            ["processors 75 120 client ann bulk", "disk-reads 100 500 client ann replay", "disk-writes 0 0 unknown"];
        assert_eq!(judged(&mut ledger, disk), expected);
        work(&mut ledger, "bulk", 14 * SECOND, 0);
        assert_eq!(judged(&mut ledger, disk), [""; 0]);
    }

    #[test]
    fn many_small_clients_do_not_hide_a_storm_of_handshakes() {
        let mut ledger = LoadLedger::default();
        for number in 0..5_000 {
            work(&mut ledger, &number.to_string(), SECOND / 1_000, 0);
            ledger.add_handshake([10, 0, 0, 7].into(), 3 * SECOND / 1_000);
        }
        assert!(ledger.costs.len() <= SOURCES_MAX);
        assert_eq!(judged(&mut ledger, DiskTimes::default()), ["processors 75 500 handshakes 10.0.0.7"]);
    }
}
