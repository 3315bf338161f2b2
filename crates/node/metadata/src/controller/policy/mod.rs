//! The settings `ottla.rules.*`, which take the place of Kafka's policy classes (KIP-108, KIP-133).
//!
//! A topic may be older than a rule. So a change is refused only if it leads further out of the bounds than the topic was.

pub(super) mod protection;

use ottla_host::setting::Fault;
use ottla_java::pattern::Pattern;
use ottla_wire::error::ErrorCode;

use super::Refusal;
use crate::image::Image;
use crate::mirror::{Mirror, MirrorTopic};
use crate::own_names::is_own_topic;
use crate::settings::broker::rules::{
    self, DELETE_ENABLE, EXEMPT_PATTERN, INSYNC_MIN, NAME_PATTERN, PARTITIONS_MAX, REPLICAS_MIN, RETENTION_BYTES_MAX,
    RETENTION_BYTES_MIN, RETENTION_MS_MAX, RETENTION_MS_MIN,
};
use crate::settings::describe::Configs;
use crate::settings::{Layers, TopicConfig};

/// The rules that hold for one command.
pub(super) struct Policy<'a> {
    /// Without the values of one node, so that every controller decides alike.
    layers: Layers<'a>,
    names: Result<Option<Pattern>, Fault>,
    exempt: Option<Pattern>,
}

/// The numbers of a topic that rules limit. Each is None if the command does not concern it.
#[derive(Default)]
pub(super) struct Shape {
    pub(super) partitions: Option<usize>,
    pub(super) replicas: Option<usize>,
    pub(super) config: Option<TopicConfig>,
}

#[derive(Clone, Copy)]
enum Side {
    Least,
    Most,
}

struct Bound {
    rule: &'static str,
    side: Side,
    what: &'static str,
    read: fn(&Shape) -> Option<i64>,
}

const BOUNDS: [Bound; 8] = [
    Bound { rule: PARTITIONS_MAX, side: Side::Most, what: "the number of partitions", read: Shape::partitions },
    Bound { rule: REPLICAS_MIN, side: Side::Least, what: "the replication factor", read: Shape::replicas },
    // A partition never waits for more replicas than it has.
    Bound { rule: INSYNC_MIN, side: Side::Least, what: "the replication factor", read: Shape::replicas },
    Bound { rule: INSYNC_MIN, side: Side::Least, what: "min.insync.replicas", read: Shape::min_insync },
    Bound { rule: RETENTION_MS_MIN, side: Side::Least, what: "retention.ms", read: Shape::retention_ms },
    Bound { rule: RETENTION_MS_MAX, side: Side::Most, what: "retention.ms", read: Shape::retention_ms },
    Bound { rule: RETENTION_BYTES_MIN, side: Side::Least, what: "retention.bytes", read: Shape::retention_bytes },
    Bound { rule: RETENTION_BYTES_MAX, side: Side::Most, what: "retention.bytes", read: Shape::retention_bytes },
];

impl<'a> Policy<'a> {
    pub(super) fn new(layers: &Layers<'a>) -> Policy<'a> {
        let layers = Layers { broker: None, ..layers.clone() };
        let pattern = |rule| rules::pattern(rule, &layers.broker_value(rule).unwrap_or_default());
        // Apache Kafka stores these settings unchecked. A pattern that cannot be read allows nothing.
        Policy { names: pattern(NAME_PATTERN), exempt: pattern(EXEMPT_PATTERN).unwrap_or(None), layers }
    }

    /// Returns the shape of a topic with these overrides.
    pub(super) fn shape(&self, overrides: &Configs) -> Shape {
        Shape::of(&Layers { topic: Some(overrides), ..self.layers.clone() })
    }

    pub(super) fn check_creation(&self, topic: &str, overrides: &Configs, shape: &Shape) -> Result<(), Refusal> {
        check_schema_validation(topic, shape)?;
        if !self.applies(topic, MirrorTopic::of(overrides)) {
            return Ok(());
        }
        let mut broken = self.broken_bounds(&Shape::default(), shape);
        match &self.names {
            Ok(Some(pattern)) if pattern.matches(topic) != Ok(true) => {
                broken.insert(0, self.broken(NAME_PATTERN, "the name does not match"));
            }
            Ok(_) => {}
            Err(fault) => broken.push(self.broken(NAME_PATTERN, &fault.0)),
        }
        verdict(&format!("Topic {topic}"), &broken)
    }

    pub(super) fn check_change(
        &self,
        image: &Image,
        topic: &str,
        before: &Shape,
        after: &Shape,
    ) -> Result<(), Refusal> {
        check_schema_validation(topic, after)?;
        let broken = self.broken_bounds(before, after);
        if broken.is_empty() || !self.applies(topic, MirrorTopic::find(image, topic)) {
            return Ok(());
        }
        verdict(&format!("Topic {topic}"), &broken)
    }

    /// Checks a change of the settings that topics inherit from brokers.
    pub(super) fn check_defaults(before: &Layers<'_>, after: &Layers<'_>) -> Result<(), Refusal> {
        verdict("The default for topics", &Policy::new(after).broken_bounds(&Shape::of(before), &Shape::of(after)))
    }

    /// An unfinished restore can always be undone.
    pub(super) fn check_deletion(&self, image: &Image, topic: &str) -> Result<(), Refusal> {
        protection::check_deletion(image, topic)?;
        let is_restore =
            |name: &str| Mirror::all(image).iter().any(|mirror| mirror.name == name && mirror.is_restore());
        if self.text(DELETE_ENABLE).eq_ignore_ascii_case("true")
            || self.is_exempt(topic)
            || MirrorTopic::find(image, topic).is_some_and(|own| own.state.is_copy() && is_restore(&own.mirror))
        {
            return Ok(());
        }
        let why = format!("it can be deleted once {EXEMPT_PATTERN} matches it");
        verdict(&format!("Deleting topic {topic}"), &[self.broken(DELETE_ENABLE, &why)])
    }

    /// The cluster needs its own topics, and a mirror or a restore must be like its source. Whoever may make such a copy may
    /// also change the rules.
    fn applies(&self, topic: &str, mirror: Option<MirrorTopic>) -> bool {
        !(is_own_topic(topic) || mirror.is_some_and(|own| own.state.is_copy()) || self.is_exempt(topic))
    }

    fn is_exempt(&self, topic: &str) -> bool {
        self.exempt.as_ref().is_some_and(|pattern| pattern.matches(topic) == Ok(true))
    }

    fn broken_bounds(&self, before: &Shape, after: &Shape) -> Vec<String> {
        let broken = |bound: &Bound| {
            let value = (bound.read)(after)?;
            let is_beyond = |limit: i64| match bound.side {
                Side::Least => value < limit,
                Side::Most => value > limit,
            };
            let is_broken =
                is_beyond(self.text(bound.rule).parse().ok()?) && (bound.read)(before).is_none_or(is_beyond);
            let shown = if value == i64::MAX { "unlimited".to_owned() } else { value.to_string() };
            is_broken.then(|| self.broken(bound.rule, &format!("{} would be {shown}", bound.what)))
        };
        BOUNDS.iter().filter_map(broken).collect()
    }

    fn broken(&self, rule: &str, why: &str) -> String {
        format!("the rule {rule}={:.1000} ({why:.1000})", self.text(rule))
    }

    fn text(&self, rule: &str) -> String {
        self.layers.broker_value(rule).unwrap_or_default().trim().to_owned()
    }
}

impl Shape {
    fn of(layers: &Layers<'_>) -> Shape {
        Shape { config: Some(TopicConfig::effective(layers)), ..Shape::default() }
    }

    fn partitions(&self) -> Option<i64> {
        self.partitions?.try_into().ok()
    }

    fn replicas(&self) -> Option<i64> {
        self.replicas?.try_into().ok()
    }

    fn min_insync(&self) -> Option<i64> {
        self.config.as_ref().map(|config| config.min_insync_replicas.into())
    }

    fn retention_ms(&self) -> Option<i64> {
        self.with_retention().map(|config| config.limit(config.retention_ms))
    }

    fn retention_bytes(&self) -> Option<i64> {
        self.with_retention().map(|config| config.limit(config.retention_bytes))
    }

    /// A topic that is only compacted holds a state, which has no retention.
    fn with_retention(&self) -> Option<&TopicConfig> {
        self.config.as_ref().filter(|config| config.delete || !config.compact)
    }
}

fn check_schema_validation(topic: &str, shape: &Shape) -> Result<(), Refusal> {
    let checked = shape.config.as_ref().filter(|config| config.schema_validation.is_some());
    if checked.is_some_and(|config| is_own_topic(topic) || config.accepts_dead_letters) {
        let text = format!(
            "Topic {topic} cannot have schema validation, because the cluster writes its own records or dead letters to it."
        );
        return Err(Refusal::new(ErrorCode::INVALID_CONFIG, text));
    }
    Ok(())
}

fn verdict(subject: &str, broken: &[String]) -> Result<(), Refusal> {
    if broken.is_empty() {
        return Ok(());
    }
    Err(Refusal::new(ErrorCode::POLICY_VIOLATION, format!("{subject} breaks {}.", broken.join(" and "))))
}
