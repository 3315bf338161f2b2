//! How a producer works, read from its settings. Settings that contradict each other are refused as in Kafka.

use super::partitioner::{OwnPartitioner, Partitioner};
use crate::config::{SettingError, Settings, client, producer};
use ottla_wire::codec::{Codec, Compression};
use std::time::Duration;

/// Requests on their way to one leader within which a broker recognises batches.
const IDEMPOTENT_IN_FLIGHT_MAX: usize = 5;

/// How a producer works.
#[derive(Clone, Debug)]
pub(crate) struct Options {
    /// -1 for all.
    pub(super) acks: i16,
    pub(super) is_idempotent: bool,
    /// None if batches leave as soon as their partition has none on its way.
    pub(super) linger: Option<Duration>,
    /// Bytes after which a batch leaves although others of its partition are on their way.
    pub(super) batch_size: usize,
    /// Bytes beyond which a batch takes no record.
    pub(super) batch_bytes_max: usize,
    pub(super) compression: Compression,
    /// Bytes of records that wait for their acknowledgement.
    pub(super) memory: usize,
    pub(super) max_block: Duration,
    pub(super) delivery: Duration,
    pub(super) request_bytes_max: usize,
    pub(super) in_flight_max: usize,
    pub(super) retries: u32,
    pub(super) partitioner: Partitioner,
    /// It chooses before `partitioner`.
    pub(crate) own_partitioner: Option<OwnPartitioner>,
    pub(super) is_adaptive: bool,
    /// The rack whose leaders come first, if there is one.
    pub(super) rack: Option<String>,
    pub(super) answer_within: Duration,
}

impl Options {
    pub(crate) fn read(settings: &Settings, is_transactional: bool) -> Result<Options, SettingError> {
        let acks = match settings.text(&producer::ACKS).as_str() {
            "0" => 0,
            "1" => 1,
            _ => -1,
        };
        let retries = u32::try_from(settings.number(&producer::RETRIES)).unwrap_or(0);
        let in_flight_max = settings.bytes(&producer::MAX_IN_FLIGHT).max(1);
        let batch_size = settings.bytes(&producer::BATCH_SIZE).max(1);
        let request_bytes_max = settings.bytes(&producer::MAX_REQUEST_SIZE);
        let batch_bytes_max = if settings.is_given(&producer::BATCH_SIZE) { batch_size } else { request_bytes_max };
        let (delivery, answer_within) = timeouts(settings)?;
        let mut options = Options {
            acks,
            is_idempotent: settings.flag(&producer::ENABLE_IDEMPOTENCE),
            linger: settings.is_given(&producer::LINGER_MS).then(|| settings.ms(&producer::LINGER_MS)),
            batch_size,
            batch_bytes_max,
            compression: compression(settings)?,
            memory: settings.bytes(&producer::BUFFER_MEMORY),
            max_block: settings.ms(&producer::MAX_BLOCK_MS),
            delivery,
            request_bytes_max,
            in_flight_max,
            retries,
            partitioner: partitioner(settings),
            own_partitioner: None,
            is_adaptive: settings.flag(&producer::PARTITIONER_ADAPTIVE),
            rack: rack(settings)?,
            answer_within,
        };
        if let Some(conflict) = options.conflict().filter(|_| options.is_idempotent) {
            if is_transactional || settings.is_given(&producer::ENABLE_IDEMPOTENCE) {
                return Err(SettingError::Conflict(conflict.to_owned()));
            }
            // As in Kafka, other settings turn idempotence off if it was not asked for.
            options.is_idempotent = false;
        }
        if is_transactional && !options.is_idempotent {
            let text = "Cannot set a transactional.id without also enabling idempotence.";
            return Err(SettingError::Conflict(text.to_owned()));
        }
        Ok(options)
    }

    /// What rules idempotence out, in Kafka's words.
    fn conflict(&self) -> Option<&'static str> {
        if self.retries == 0 {
            Some("Must set retries to non-zero when using the idempotent producer.")
        } else if self.acks != -1 {
            Some(
                "Must set acks to all in order to use the idempotent producer. Otherwise we cannot guarantee idempotence.",
            )
        } else if self.in_flight_max > IDEMPOTENT_IN_FLIGHT_MAX {
            Some("Must set max.in.flight.requests.per.connection to at most 5 to use the idempotent producer.")
        } else {
            None
        }
    }
}

/// The producer's own rack, if it prefers leaders there.
fn rack(settings: &Settings) -> Result<Option<String>, SettingError> {
    let rack = settings.text(&client::CLIENT_RACK);
    match (settings.flag(&producer::PARTITIONER_RACK_AWARE), rack.trim().is_empty()) {
        (false, _) => Ok(None),
        (true, false) => Ok(Some(rack)),
        (true, true) => {
            let text = "client.rack must be provided if partitioner.rack.aware is enabled";
            Err(SettingError::Conflict(text.to_owned()))
        }
    }
}

fn partitioner(settings: &Settings) -> Partitioner {
    if settings.flag(&producer::PARTITIONER_IGNORE_KEYS) {
        return Partitioner::Random;
    }
    Partitioner::named(&settings.text(&producer::PARTITIONER))
}

fn compression(settings: &Settings) -> Result<Compression, SettingError> {
    let codec = Codec::from_name(&settings.text(&producer::COMPRESSION_TYPE)).unwrap_or_default();
    let level = match codec {
        Codec::Gzip => &producer::COMPRESSION_GZIP_LEVEL,
        Codec::Zstd => &producer::COMPRESSION_ZSTD_LEVEL,
        Codec::None | Codec::Snappy | Codec::Lz4 => return Ok(Compression::of(codec)),
    };
    let has_common = !settings.is_given(level) && settings.number(&producer::COMPRESSION_LEVEL) > 0;
    let level = if has_common { &producer::COMPRESSION_LEVEL } else { level };
    let level = i32::try_from(settings.number(level)).unwrap_or(i32::MAX);
    Compression::at_level(codec, level).map_err(|error| SettingError::Conflict(error.to_string()))
}

/// Returns `delivery.timeout.ms` and `request.timeout.ms`. A delivery covers at least one request; a setting that was not given
/// adapts to the other.
fn timeouts(settings: &Settings) -> Result<(Duration, Duration), SettingError> {
    let (linger, request) = (settings.ms(&producer::LINGER_MS), settings.ms(&client::REQUEST_TIMEOUT_MS));
    let (delivery, least) = (settings.ms(&producer::DELIVERY_TIMEOUT_MS), linger + request);
    if delivery >= least || !settings.is_given(&producer::DELIVERY_TIMEOUT_MS) {
        return Ok((delivery.max(least), request));
    }
    if delivery > linger && !settings.is_given(&client::REQUEST_TIMEOUT_MS) {
        return Ok((delivery, delivery.saturating_sub(linger)));
    }
    Err(SettingError::Conflict(format!(
        "delivery.timeout.ms should be equal to or larger than linger.ms + request.timeout.ms: raise delivery.timeout.ms \
         (librdkafka's message.timeout.ms) to {}, or lower the other two",
        least.as_millis()
    )))
}

#[cfg(test)]
mod tests {
    use super::Options;
    use crate::config::{Given, SettingError, Settings, producer};

    fn read(given: &[(&str, &str)], is_transactional: bool) -> Result<Options, SettingError> {
        let mut all = Given::default();
        given.iter().for_each(|(name, value)| all.set(name, value));
        Options::read(&Settings::check(producer::ROWS, &all).unwrap(), is_transactional)
    }

    #[test]
    fn idempotence_gives_way_unless_it_was_asked_for() {
        assert!(read(&[], false).unwrap().is_idempotent);
        for other in [("acks", "1"), ("retries", "0"), ("max.in.flight.requests.per.connection", "6")] {
            assert!(!read(&[other], false).unwrap().is_idempotent);
            assert!(read(&[other, ("enable.idempotence", "true")], false).is_err());
            assert!(read(&[other], true).is_err());
        }
        assert!(read(&[("enable.idempotence", "false")], true).is_err());
    }

    #[test]
    fn preferred_rack_has_a_name() {
        let aware = ("partitioner.rack.aware", "true");
        assert!(read(&[aware], false).is_err());
        assert_eq!(read(&[aware, ("client.rack", "a")], false).unwrap().rack.as_deref(), Some("a"));
        assert_eq!(read(&[("client.rack", "a")], false).unwrap().rack, None);
    }

    #[test]
    fn delivery_covers_one_request_at_least() {
        let error = read(&[("delivery.timeout.ms", "1000"), ("request.timeout.ms", "2000")], false).unwrap_err();
        assert!(error.to_string().contains("to 2005"), "{error}");
        let options = read(&[("message.timeout.ms", "5000")], false).unwrap();
        assert_eq!((options.delivery.as_millis(), options.answer_within.as_millis()), (5000, 4995));
        let options = read(&[("request.timeout.ms", "200000")], false).unwrap();
        assert_eq!(options.delivery.as_millis(), 200_005);
    }

    #[test]
    fn batches_grow_while_they_wait_unless_their_size_was_given() {
        let free = read(&[], false).unwrap();
        assert_eq!((free.batch_size, free.batch_bytes_max, free.linger), (16_384, 1_048_576, None));
        assert_eq!(read(&[("batch.size", "100")], false).unwrap().batch_bytes_max, 100);
    }
}
