//! The budgets for connections and memory, and their use.

use crate::net::limits::Limits;
use ottla_host::metric::{Metric, Scrape, Unit};
use ottla_host::reserves::Reserves;
use ottla_metadata::condition::IdMemory;

const fn of_budget(name: &'static str, unit: Unit, doc: &'static str) -> Metric {
    Metric::gauge(name, unit, doc).with_labels(&["budget"])
}

const CONNECTIONS: Metric = Metric::gauge(
    "ottla_connections_open",
    Unit::Count,
    "Connections to all listeners of the process, also those for HTTP",
);
const CONNECTIONS_MAX: Metric = Metric::gauge(
    "ottla_connections_limit",
    Unit::Count,
    "Open connections from which on new ones of clients are closed",
);
const EXCESS: Metric = Metric::counter(
    "ottla_connections_over_limit_total",
    Unit::Count,
    "Connections that have arrived beyond the limit",
);
const MEMORY: Metric = Metric::gauge(
    "ottla_memory_limit_bytes",
    Unit::Bytes,
    "Memory that the machine, the cgroup and the rlimits allow the process",
);
const LIMIT: Metric = of_budget(
    "ottla_request_memory_limit_bytes",
    Unit::Bytes,
    "Memory for the requests of `clients` or of the `cluster`",
);
const USED: Metric =
    of_budget("ottla_request_memory_used_bytes", Unit::Bytes, "Memory that requests and unsent responses hold");
const WAITING: Metric =
    of_budget("ottla_request_memory_waiting", Unit::Count, "Partial requests that have had to wait for memory");
const IDS_USED: Metric = of_budget(
    "ottla_ids_memory_used_bytes",
    Unit::Bytes,
    "Estimated memory of `producers`, `transactional-ids`, `groups` or `metadata`",
);
const IDS_LIMIT: Metric = of_budget(
    "ottla_ids_memory_limit_bytes",
    Unit::Bytes,
    "Memory of a kind of ids beyond which new ones begin to be refused",
);

/// Exports the budgets for ids.
pub(super) fn collect_ids(shares: &[IdMemory], scrape: &mut Scrape<'_>) {
    for memory in shares {
        scrape.put(&IDS_USED, &[memory.kind.name()], memory.used_bytes as f64);
        scrape.put(&IDS_LIMIT, &[memory.kind.name()], memory.share_bytes as f64);
    }
}

/// Exports the budgets.
pub(crate) fn collect(reserves: &Reserves, limits: &Limits, scrape: &mut Scrape<'_>) {
    scrape.put(&CONNECTIONS, &[], reserves.connections() as f64);
    scrape.put(&CONNECTIONS_MAX, &[], reserves.descriptors().clients as f64);
    scrape.put(&EXCESS, &[], reserves.excess_connections() as f64);
    scrape.put(&MEMORY, &[], reserves.memory_bytes() as f64);
    for (name, budget) in [("clients", &limits.client_memory), ("cluster", &limits.cluster_memory)] {
        scrape.put(&LIMIT, &[name], budget.limit() as f64);
        scrape.put(&USED, &[name], budget.used() as f64);
        scrape.put(&WAITING, &[name], budget.waiting() as f64);
    }
}
