//! The metrics of a node. Those that Confluent's registry has are named as the JMX exporter names them.

use crate::store::{Selection, Store};
use ottla_host::Monotonic;
use ottla_host::metric::{Metric, Registry, Scrape, SharedCounter, Unit};
use ottla_host::real::ProcessMetrics;
use ottla_net::http::StatusCode;
use ottla_schema::Format;

const ROLE: Metric = Metric::gauge("kafka_schema_registry_master_slave_role", Unit::State, "1 on the node that writes");
const SUCCESSES: Metric = count("kafka_schema_registry_api_success_count", "Requests with a status below 400");
const FAILURES: Metric = count("kafka_schema_registry_api_failure_count", "Other requests");
const REGISTERED: Metric = count("kafka_schema_registry_registered_count", "Registered versions");
const DELETED: Metric = count("kafka_schema_registry_deleted_count", "Soft-deleted versions");
const CREATED_BY_FORMAT: [(Format, Metric); 3] = [
    (Format::Avro, count("kafka_schema_registry_avro_schemas_created", "Registered Avro versions")),
    (Format::Json, count("kafka_schema_registry_json_schemas_created", "Registered JSON Schema versions")),
    (Format::Protobuf, count("kafka_schema_registry_protobuf_schemas_created", "Registered Protobuf versions")),
];
const DELETED_BY_FORMAT: [(Format, Metric); 3] = [
    (Format::Avro, count("kafka_schema_registry_avro_schemas_deleted", "Soft-deleted Avro versions")),
    (Format::Json, count("kafka_schema_registry_json_schemas_deleted", "Soft-deleted JSON Schema versions")),
    (Format::Protobuf, count("kafka_schema_registry_protobuf_schemas_deleted", "Soft-deleted Protobuf versions")),
];
const SUBJECTS: Metric = Metric::gauge("ottla_registry_subjects", Unit::Count, "Subjects that are not deleted");
const HAS_LEADER: Metric =
    Metric::gauge("ottla_registry_leader_known", Unit::State, "0 while writes wait for an election");

const fn count(name: &'static str, doc: &'static str) -> Metric {
    Metric::counter(name, Unit::Count, doc)
}

/// The requests that a node has served.
#[derive(Default)]
pub(super) struct Meters {
    successes: SharedCounter,
    failures: SharedCounter,
}

impl Meters {
    pub(super) fn count(&self, status: StatusCode) {
        if status.as_u16() < 400 { &self.successes } else { &self.failures }.add(1);
    }

    /// Returns Prometheus' text. `leads` is None while no leader is known.
    pub(super) fn text(&self, store: &Store, leads: Option<bool>, now: Monotonic) -> String {
        let subjects = store.versions.subjects().filter(|name| store.versions.has(name, Selection::Live)).count();
        let mut values = vec![
            (ROLE, u64::from(leads == Some(true))),
            (HAS_LEADER, u64::from(leads.is_some())),
            (SUCCESSES, self.successes.get()),
            (FAILURES, self.failures.get()),
            (SUBJECTS, subjects as u64),
            (REGISTERED, store.created.values().sum()),
            (DELETED, store.deleted.values().sum()),
        ];
        for (metrics, counts) in [(CREATED_BY_FORMAT, &store.created), (DELETED_BY_FORMAT, &store.deleted)] {
            values.extend(metrics.map(|(format, metric)| (metric, counts.get(format.name()).copied().unwrap_or(0))));
        }
        let registry = Registry::new();
        registry.register(Box::new(ProcessMetrics));
        registry.register(Box::new(move |scrape: &mut Scrape<'_>| {
            values.iter().for_each(|(metric, value)| scrape.put(metric, &[], *value as f64));
        }));
        registry.text(now)
    }
}
