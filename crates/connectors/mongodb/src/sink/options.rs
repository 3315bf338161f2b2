//! The checked settings of a sink, with those that `topic.override.TOPIC.*` changes for single topics.

use super::settings::SinkSettings;
use super::shape::Shape;
use mongodb::bson::{Document, doc};
use ottla_connector::{Done, Fault, Properties, Settings};
use std::collections::BTreeMap;
use std::time::Duration;

const OVERRIDE: &str = "topic.override.";
const BATCH_SIZE: usize = 5000;
/// The most records that the original gets at once, so that rests allow about the same rate.
const LIMITED_BATCH_SIZE: usize = 500;

pub(super) struct Options {
    common: TopicOptions,
    by_topic: BTreeMap<String, TopicOptions>,
    /// Overrides that name no setting.
    unknown: Vec<String>,
    pub(super) name: String,
    pub(super) database: String,
    /// Empty if no offsets are stored.
    pub(super) offsets: String,
    pub(super) needs_transactions: bool,
    pub(super) has_dead_letters: bool,
}

pub(super) struct TopicOptions {
    pub(super) shape: Shape,
    /// The settings `database` and `collection`, joined by a dot.
    pub(super) target: String,
    /// The options of the command that creates a time series.
    pub(super) series: Option<Document>,
    pub(super) batch_size: usize,
    pub(super) rest: Option<Rest>,
    /// None if `errors.tolerance` decides.
    pub(super) is_tolerant: Option<bool>,
    pub(super) logs_errors: bool,
}

/// A pause after some batches.
#[derive(Clone, Copy)]
pub(super) struct Rest {
    pub(super) every: u32,
    pub(super) time: Duration,
}

impl Options {
    pub(super) fn new(settings: &SinkSettings, given: &Properties) -> Done<Options> {
        let value = |name: &str| given.get(name).map_or("", |value| value.trim());
        let mut options = Options {
            common: TopicOptions::new(settings)?,
            by_topic: BTreeMap::new(),
            unknown: Vec::new(),
            name: value("name").to_owned(),
            database: settings.database.clone(),
            offsets: settings.offsets.clone(),
            needs_transactions: value("exactly.once.support").eq_ignore_ascii_case("required"),
            has_dead_letters: !value("errors.deadletterqueue.topic.name").is_empty(),
        };
        for (topic, config) in options.overridden(given)? {
            let own =
                SinkSettings::read(&config).map_err(Fault::stuck).and_then(|settings| TopicOptions::new(&settings));
            let own = own.map_err(|fault| fault.map(|why| format!("for the topic {topic}: {why}")))?;
            options.by_topic.insert(topic, own);
        }
        Ok(options)
    }

    /// Returns the whole config of each topic that has overrides. The name of a topic may have dots.
    fn overridden(&mut self, given: &Properties) -> Done<BTreeMap<String, Properties>> {
        let mut configs = BTreeMap::new();
        for (name, value) in given {
            let Some(rest) = name.strip_prefix(OVERRIDE) else { continue };
            let split = |row: &'static str| Some((rest.strip_suffix(row)?.strip_suffix('.')?, row));
            let Some((topic, setting)) =
                SinkSettings::ROWS.iter().filter_map(|row| split(row.name)).min_by_key(|(topic, _)| topic.len())
            else {
                self.unknown.push(name.clone());
                continue;
            };
            if ["connection.", "server.", "offsets."].iter().any(|prefix| setting.starts_with(prefix)) {
                return Err(Fault::Stuck(format!(
                    "{name} cannot differ between topics. Create another connector for {topic}"
                )));
            }
            configs.entry(topic.to_owned()).or_insert_with(|| given.clone()).insert(setting.to_owned(), value.clone());
        }
        Ok(configs)
    }

    pub(super) fn of(&self, topic: &str) -> &TopicOptions {
        self.by_topic.get(topic).unwrap_or(&self.common)
    }

    pub(super) fn has_time_series(&self) -> bool {
        self.by_topic.values().chain([&self.common]).any(|options| options.series.is_some())
    }

    pub(super) fn warn_of_unknown_overrides(&self) {
        for setting in &self.unknown {
            tracing::warn!(
                setting,
                "this override names no setting of the MongoDB sink and has no effect; correct or remove it"
            );
        }
    }
}

impl TopicOptions {
    fn new(settings: &SinkSettings) -> Done<TopicOptions> {
        let rest = Some(Rest { every: settings.rest_every, time: settings.rest_time })
            .filter(|rest| rest.every > 0 && !rest.time.is_zero());
        Ok(TopicOptions {
            shape: Shape::new(settings)?,
            target: format!("{}.{}", settings.database, settings.collection),
            series: series(settings)?,
            batch_size: match settings.batch_size {
                0 if rest.is_some() => LIMITED_BATCH_SIZE,
                0 => BATCH_SIZE,
                size => size.min(BATCH_SIZE),
            },
            rest,
            is_tolerant: settings.tolerance.as_ref().map(|tolerance| !tolerance.eq_ignore_ascii_case("none")),
            logs_errors: settings.logs_errors,
        })
    }
}

fn series(settings: &SinkSettings) -> Done<Option<Document>> {
    let mut series = doc! { "timeField": &settings.time_field };
    for (name, value) in
        [("metaField", settings.meta_field.clone()), ("granularity", settings.granularity.to_lowercase())]
    {
        if !value.is_empty() {
            series.insert(name, value);
        }
    }
    match (settings.time_field.as_str(), settings.expiry_seconds) {
        ("", 0) if series.len() == 1 => Ok(None),
        ("", _) => Err(Fault::stuck("timeseries.timefield must be set, because other settings of a time series are")),
        (_, 0) => Ok(Some(doc! { "timeseries": series })),
        (_, seconds) => Ok(Some(doc! { "timeseries": series, "expireAfterSeconds": seconds })),
    }
}
