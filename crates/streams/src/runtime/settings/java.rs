//! Settings of Kafka Streams that name Java classes, or that the program states in code. One that changes results is honoured or
//! stops the start.

use super::{Given, Protocol};
use crate::chain::Handler;
use crate::plan::{Kind, Plan};
use crate::runtime::engine::Extractor;
use crate::{Cause, Decision, Optimize, ProcessError};
use ottla_host::setting::Fault;
use std::collections::BTreeSet;
use std::sync::Arc;

const APPLICATION_ID: &str = "application.id";
const OPTIMIZATION: &str = "topology.optimization";
const EXTRACTOR: &str = "default.timestamp.extractor";
/// Names of the settings for handlers. The first one that is set wins.
const DESERIALIZATION: &[&str] = &["deserialization.exception.handler", "default.deserialization.exception.handler"];
const PRODUCTION: &[&str] = &["production.exception.handler", "default.production.exception.handler"];
const PROCESSING: &[&str] = &["processing.exception.handler"];

const PARTITIONER: &str = "joins and queries need Kafka's partitioner; call .to(topic).partitioned_by(…) for a result";
/// Settings with their only accepted values, and the remedy for other values.
const REFUSED: &[(&str, &[&str], &str)] = &[
    ("partitioner", &["murmur2_random"], PARTITIONER),
    ("producer.partitioner", &["murmur2_random"], PARTITIONER),
    ("group.protocol", &["classic", "consumer", "streams"], "set group.protocol=classic or streams"),
    ("dsl.store.format", &["default"], "stores keep no headers; copy them into the value with process_values(…)"),
    (
        "processor.wrapper.class",
        &["org.apache.kafka.streams.processor.internals.NoOpProcessorWrapper"],
        "call peek(…) or process(…) in the topology",
    ),
    (
        "default.client.supplier",
        &["org.apache.kafka.streams.processor.internals.DefaultKafkaClientSupplier"],
        "set up the clients with the prefixes consumer., producer. and admin.",
    ),
    ("__internal.override.topic.prefix__", &[], "internal topics begin with the name in Streams::new(…)"),
];

/// Whether this module reads a setting.
pub(super) fn is_read(name: &str) -> bool {
    let lists = [&[APPLICATION_ID, OPTIMIZATION, EXTRACTOR], DESERIALIZATION, PRODUCTION, PROCESSING];
    lists.iter().any(|list| list.contains(&name)) || REFUSED.iter().any(|(refused, ..)| *refused == name)
}

/// Returns why a setting has no effect.
pub(super) fn why_ignored(name: &str) -> &'static str {
    match name {
        _ if name.contains(".serde") => "the types in stream::<K, V>(…) and table::<K, V>(…) choose the formats",
        "default.dsl.store" | "dsl.store.suppliers.class" => {
            "call .stored(Store::in_memory()) to keep a table in memory"
        }
        "rocksdb.config.setter" => "state is not kept in RocksDB",
        _ => "this library and its clients do not have it",
    }
}

fn refusal(name: &str, value: &str, remedy: &str) -> Fault {
    Fault(format!("{name}={value} cannot be honoured: {remedy}"))
}

impl Given {
    fn trimmed(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(|value| value.trim()).filter(|value| !value.is_empty())
    }

    /// Refuses settings that contradict the program, or that need something that this library lacks.
    pub(in crate::runtime) fn check_against(&self, application: &str, plan: &Plan) -> Result<(), Fault> {
        for (name, accepted, remedy) in REFUSED {
            let is_refused = |value: &&str| !accepted.iter().any(|accepted| accepted.eq_ignore_ascii_case(value));
            if let Some(value) = self.trimmed(name).filter(is_refused) {
                return Err(refusal(name, value, remedy));
            }
        }
        if let Some(id) = self.trimmed(APPLICATION_ID).filter(|id| *id != application) {
            let remedy =
                format!("the program is named {application}; call Streams::new({id:?}, …), or remove the setting");
            return Err(refusal(APPLICATION_ID, id, &remedy));
        }
        if self.protocol() == Protocol::Streams && plan.patterns().next().is_some() {
            let remedy =
                "a streams group cannot read topics by a pattern; name the topics, or set group.protocol=classic";
            return Err(refusal("group.protocol", "streams", remedy));
        }
        let Some(text) = self.trimmed(OPTIMIZATION) else { return Ok(()) };
        let wanted = optimizations(text)?;
        if wanted != plan.optimized {
            let remedy =
                format!("the topology is built otherwise; call build_optimized({wanted:?}), or remove the setting");
            return Err(refusal(OPTIMIZATION, text, &remedy));
        }
        Ok(())
    }

    pub(super) fn extractor(&self) -> Result<Extractor, Fault> {
        let Some(class) = self.trimmed(EXTRACTOR) else { return Ok(Extractor::SkipInvalid) };
        match class.strip_prefix("org.apache.kafka.streams.processor.") {
            Some("LogAndSkipOnInvalidTimestamp") => Ok(Extractor::SkipInvalid),
            Some("FailOnInvalidTimestamp") => Ok(Extractor::FailOnInvalid),
            Some("UsePartitionTimeOnInvalidTimestamp") => Ok(Extractor::PartitionTimeOnInvalid),
            Some("WallclockTimestampExtractor") => Ok(Extractor::WallClock),
            _ => Err(refusal(EXTRACTOR, class, "call stream_with_time(topic, …), and remove the setting")),
        }
    }

    /// Returns the handler of a program without `on_error`. A record that does not stop it goes to the dead letters, if there are any.
    pub(in crate::runtime) fn handler(&self, plan: &Plan, has_letters: bool) -> Result<Handler, Fault> {
        let continues = |names| Ok::<_, Fault>(self.continues(names)?.unwrap_or(has_letters));
        let (reading, processing, writing) =
            (continues(DESERIALIZATION)?, continues(PROCESSING)?, continues(PRODUCTION)?);
        let (mut sources, mut sinks) = (BTreeSet::new(), BTreeSet::new());
        for processor in &plan.processors {
            match processor.kind {
                Kind::Source(_) | Kind::Pattern(_) | Kind::GlobalSource(_) => sources.insert(processor.name.clone()),
                Kind::Sink(_) => sinks.insert(processor.name.clone()),
                Kind::Inner => continue,
            };
        }
        Ok(Arc::new(move |error: &ProcessError| {
            let (is_source, is_sink) = (sources.contains(&*error.operator), sinks.contains(&*error.operator));
            let continues = match error.cause {
                Cause::Data(_) if is_source => reading,
                Cause::Data(_) if is_sink => writing,
                Cause::Send(_) => writing,
                // None of Kafka's handlers decides about an invalid timestamp.
                Cause::Closure(_) if is_source => has_letters,
                Cause::Data(_) | Cause::Closure(_) | Cause::Full { .. } | Cause::Panic(_) => processing,
            };
            decision(error, continues, has_letters)
        }))
    }

    /// Returns whether the handler class of a setting continues after a failure, or None if it is not set.
    fn continues(&self, names: &[&str]) -> Result<Option<bool>, Fault> {
        let Some((name, class)) = names.iter().find_map(|name| Some((name, self.trimmed(name)?))) else {
            return Ok(None);
        };
        match class.strip_prefix("org.apache.kafka.streams.errors.") {
            Some("LogAndContinueExceptionHandler" | "LogAndContinueProcessingExceptionHandler") => Ok(Some(true)),
            Some(
                "LogAndFailExceptionHandler"
                | "LogAndFailProcessingExceptionHandler"
                | "DefaultProductionExceptionHandler",
            ) => Ok(Some(false)),
            _ => Err(refusal(name, class, "call on_error(…) with a closure that decides in the same way")),
        }
    }
}

fn decision(error: &ProcessError, continues: bool, has_letters: bool) -> Decision {
    match (continues, has_letters) {
        (false, _) => Decision::Fail,
        (true, true) => Decision::DeadLetter,
        (true, false) => {
            tracing::warn!(%error, "the record is skipped");
            Decision::Skip
        }
    }
}

fn optimizations(text: &str) -> Result<Optimize, Fault> {
    let mut wanted = Optimize::default();
    for name in text.split(',').map(str::trim) {
        match name {
            "none" => {}
            "all" => wanted = Optimize::ALL,
            "reuse.ktable.source.topics" => wanted.reuse_source_topics = true,
            "merge.repartition.topics" => wanted.merge_repartition_topics = true,
            "single.store.self.join" => wanted.single_store_self_join = true,
            _ => return Err(refusal(OPTIMIZATION, text, &format!("{name} is none of Kafka's optimizations"))),
        }
    }
    Ok(wanted)
}
