//! Who is connected, and what each client writes and reads.
//!
//! A request adds only to the [`Presence`] of its own connection, so it shares no memory with other threads. Those counts
//! move to the broker's [`Roster`] at intervals, when somebody reads it, and when the connection ends.

pub(crate) mod listing;
mod loads;
mod presence;
mod roster;
mod series;
pub(crate) mod telemetry;
#[cfg(test)]
mod tests;
mod usage;
pub(crate) mod zones;

pub(crate) use loads::DiskTimes;
use loads::LoadLedger;
use ottla_host::{Host, Monotonic};
use ottla_metadata::condition::Saturation;
use ottla_metadata::settings::config::subnets::RackSubnets;
use parking_lot::{Mutex, MutexGuard};
use presence::Report;
pub(crate) use presence::{Presence, Software, Volume};
use roster::Roster;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use telemetry::Telemetry;
pub(crate) use usage::Usage;
use zones::ZoneLedger;

/// Rates are averages over one to two of these.
const PERIOD: Duration = Duration::from_secs(15);

/// The clients of one broker.
pub(crate) struct Clients {
    host: Host,
    /// Lock order: this lock, then that of a presence.
    state: Mutex<State>,
    pub(crate) telemetry: Arc<Telemetry>,
}

#[derive(Default)]
struct State {
    /// By the number of the connection.
    open: BTreeMap<u64, Arc<Presence>>,
    counted: Counted,
}

#[derive(Default)]
struct Counted {
    roster: Roster,
    loads: LoadLedger,
    /// None until somebody asks for it.
    usage: Option<Usage>,
    /// None if the broker has no rack.
    zones: Option<ZoneLedger>,
}

impl Clients {
    pub(crate) fn new(host: Host, rack: Option<&str>) -> Clients {
        let zones = rack.map(|rack| ZoneLedger::new(rack, host.clock.monotonic()));
        let state = State { counted: Counted { zones, ..Counted::default() }, ..State::default() };
        Clients { host, state: Mutex::new(state), telemetry: Arc::default() }
    }

    /// Takes the present `ottla.rack.subnets`. The bytes so far count by the former subnets.
    pub(crate) fn set_subnets(&self, subnets: &RackSubnets) {
        let is_new = self.state.lock().counted.zones.as_ref().is_some_and(|zones| zones.subnets != *subnets);
        if is_new && let Some(zones) = &mut self.gather().counted.zones {
            zones.subnets = subnets.clone();
        }
    }

    /// Begins to count a connection.
    pub(crate) fn connect(&self, connection: u64, presence: Arc<Presence>) {
        self.state.lock().open.insert(connection, presence);
    }

    /// Takes the last counts of a connection.
    pub(crate) fn disconnect(&self, connection: u64) {
        let mut state = self.state.lock();
        if let Some(presence) = state.open.remove(&connection) {
            state.counted.take_from_closed(&presence, self.host.clock.monotonic());
        }
    }

    /// Returns what `read` finds in the current roster. New connections wait meanwhile.
    pub(crate) fn read<T>(&self, read: impl FnOnce(&Roster) -> T) -> T {
        read(&self.gather().counted.roster)
    }

    /// Returns what `read` finds in the current flows between racks, or None if the broker has no rack.
    pub(crate) fn read_zones<T>(&self, read: impl FnOnce(&ZoneLedger) -> T) -> Option<T> {
        self.state.lock().counted.zones.as_ref()?;
        self.gather().counted.zones.as_ref().map(read)
    }

    /// Returns what was written and read since the previous call. The first call begins the count.
    pub(crate) fn take_usage(&self) -> Usage {
        self.gather().counted.usage.replace(Usage::default()).unwrap_or_default()
    }

    /// Counts a TLS handshake, which comes before its client has a name.
    pub(crate) fn note_handshake(&self, address: IpAddr, worked: Duration) {
        self.state.lock().counted.loads.add_handshake(address, worked);
    }

    /// Returns the resources that were saturated in the last whole period.
    pub(crate) fn saturations(&self) -> Vec<Saturation> {
        self.state.lock().counted.loads.saturations.clone()
    }

    /// Moves the window of the rates, for as long as the task runs. `disks` returns the times of the log directories.
    pub(crate) async fn keep_rates(self: Arc<Clients>, disks: impl Fn() -> Vec<DiskTimes>) {
        let processors = self.host.tasks.processors();
        loop {
            let begun = self.host.clock.monotonic();
            self.host.sleep(PERIOD).await;
            let disks = disks();
            let counted = &mut self.gather().counted;
            let now = self.host.clock.monotonic();
            counted.end_period(now);
            counted.loads.end_period(now.since(begun), processors, disks);
        }
    }

    fn gather(&self) -> MutexGuard<'_, State> {
        let mut state = self.state.lock();
        let now = self.host.clock.monotonic();
        let State { open, counted } = &mut *state;
        counted.roster.clear_connections();
        for presence in open.values() {
            counted.take_from_open(presence, now);
        }
        state
    }
}

impl Counted {
    fn end_period(&mut self, now: Monotonic) {
        self.roster.end_period(now);
        if let Some(zones) = &mut self.zones {
            zones.end_period(now);
        }
    }

    fn take_from_open(&mut self, presence: &Presence, now: Monotonic) {
        let Some(report) = presence.report() else { return };
        self.roster.series.note_use(&report.name.id, report.since, now);
        self.roster.series.note_open(&report.name.id, now);
        if let Some(client) = self.add(&report, now) {
            client.connections += 1;
        }
    }

    fn take_from_closed(&mut self, presence: &Presence, now: Monotonic) {
        let Some(report) = presence.report() else { return };
        self.roster.series.note_use(&report.name.id, report.since, now);
        self.add(&report, now);
        self.roster.series.note_closed(&report.name.id, now);
    }

    /// Returns the entry that got the counts of `report`, unless that comes from a link between nodes.
    fn add(&mut self, report: &Report, now: Monotonic) -> Option<&mut roster::Client> {
        if let Some(zones) = &mut self.zones {
            zones.add(report, &self.roster.series, now);
        }
        self.loads.add(report);
        if report.is_link {
            return None;
        }
        if let Some(usage) = &mut self.usage {
            usage.add(report);
        }
        Some(self.roster.add(report, now))
    }
}
