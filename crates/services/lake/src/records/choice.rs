//! What `auto` chooses from the first records. The table stores it.

use super::change::{is_envelope, is_truncate};
use super::registry::Frames;
use super::{Decoder, Input, Refusal};
use crate::columns::{Item, Tape};
use crate::error::TableError;
use crate::format::metadata::Properties;
use crate::settings::{Format, Mode, TableSettings, name_of, named};

const FORMAT: &str = "ottla.format";
const MODE: &str = "ottla.mode";
const KEY_FORMAT: &str = "ottla.key-format";
/// The most records that are looked at.
const SAMPLE_MAX: usize = 100;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Choice {
    pub(crate) format: Format,
    pub(crate) mode: Mode,
    /// Whether keys are frames of the registry.
    pub(crate) has_key_schema: bool,
    /// Whether the records were only tombstones and truncates, which do not show how rows and their keys look.
    pub(crate) is_provisional: bool,
}

impl Choice {
    /// Returns what a table has stored. A `format` that is set overrides it.
    pub(crate) fn stored(properties: &Properties, settings: &TableSettings) -> Result<Option<Choice>, TableError> {
        let text = |name| properties.get(name).map_or("", String::as_str);
        let Some((format, mode)) = named(&Format::NAMES, text(FORMAT)).zip(named(&Mode::NAMES, text(MODE))) else {
            return Ok(None);
        };
        if settings.mode.is_some_and(|wanted| wanted != mode) {
            return Err(TableError::Refused(format!(
                "the table was filled with ottla.lake.mode={}; set that again, or set ottla.lake.table to fill a new table",
                text(MODE)
            )));
        }
        Ok(Some(Choice {
            format: settings.format.unwrap_or(format),
            mode,
            has_key_schema: text(KEY_FORMAT) == "registry",
            is_provisional: false,
        }))
    }

    pub(crate) fn properties(self) -> Properties {
        let key_format = if self.has_key_schema { "registry" } else { "bytes" };
        let all = [
            (FORMAT, name_of(&Format::NAMES, &self.format)),
            (MODE, name_of(&Mode::NAMES, &self.mode)),
            (KEY_FORMAT, key_format),
        ];
        all.map(|(name, value)| (name.to_owned(), value.to_owned())).into()
    }

    /// Chooses by the first records that have a value.
    pub(crate) async fn of(
        records: &[Input<'_>],
        decoder: &mut Decoder,
        settings: &TableSettings,
        is_compacted: bool,
    ) -> Result<Choice, TableError> {
        let sample: Vec<&Input<'_>> = records.iter().filter(|record| record.value.is_some()).take(SAMPLE_MAX).collect();
        let framed = match settings.format {
            None | Some(Format::Registry) if decoder.has_registry() => {
                count(&sample, decoder, Format::Registry).await?
            }
            Some(_) | None => Counts::default(),
        };
        let json = count(&sample, decoder, Format::Json).await?;
        let others = sample.len().saturating_sub(framed.read + json.read);
        let most = [(others, Format::Bytes), (json.read, Format::Json), (framed.read, Format::Registry)];
        let format = settings.format.or(most.into_iter().max_by_key(|(count, _)| *count).map(|(_, format)| format));
        let format = format.filter(|_| !sample.is_empty()).or(settings.format).unwrap_or(Format::Json);
        let is_frame = |record: &&Input<'_>| matches!(record.value, Some([0, _, _, _, _, _, ..]));
        if format == Format::Bytes && settings.format.is_none() && sample.iter().all(is_frame) {
            tracing::warn!(
                "the table {} takes its records as bytes. If they have schemas, let ottla.lake.schema.registry.url name their \
                 registry, and set ottla.lake.format=registry",
                settings.name
            );
        }
        let Counts { changes, truncates, .. } = match format {
            Format::Registry => framed,
            Format::Json => json,
            Format::Bytes => Counts::default(),
        };
        let rows = sample.len() - truncates;
        let has_changes = changes * 2 > rows || (rows == 0 && truncates > 0);
        let mode = settings.mode.unwrap_or(if is_compacted || has_changes { Mode::Upsert } else { Mode::Append });
        let subject = format!("{}-key", decoder.topic);
        let has_key_schema = match decoder.keys.as_mut().filter(|_| format == Format::Registry) {
            Some(keys) => {
                keys.has_subject(&subject).await.map_err(TableError::Unavailable)?
                    || are_frames(&sample, keys, &decoder.topic).await?
            }
            None => false,
        };
        Ok(Choice { format, mode, has_key_schema, is_provisional: rows == 0 })
    }
}

#[derive(Default)]
struct Counts {
    /// The records that have a format. Only objects count as JSON.
    read: usize,
    /// Those that are Debezium's envelopes and have a key.
    changes: usize,
    /// Debezium's truncates, which have no key.
    truncates: usize,
}

async fn count(sample: &[&Input<'_>], decoder: &mut Decoder, format: Format) -> Result<Counts, TableError> {
    let mut counts = Counts::default();
    let mut tape = Tape::default();
    for record in sample {
        tape.clear();
        match decoder.value(format, record, &mut tape).await {
            Ok(Some(decoded)) if decoded.schema.is_some() || matches!(tape.item(decoded.root), Item::Struct) => {
                counts.read += 1;
                counts.truncates += usize::from(record.key.is_none() && is_truncate(&tape, decoded.root));
                counts.changes += usize::from(record.key.is_some() && is_envelope(&tape, decoded.root));
            }
            // Such a record belongs in the errors table with its reason, and not in a column of bytes.
            Ok(_) | Err(Refusal::Bad(_)) if format == Format::Registry && decoder.knows_schema(record) => {
                counts.read += 1
            }
            Ok(_) | Err(Refusal::Bad(_)) => {}
            Err(Refusal::Unavailable(why)) => return Err(TableError::Unavailable(why)),
        }
    }
    Ok(counts)
}

/// Returns whether there are keys, and all are frames with known schemas. Their subjects may have any names.
async fn are_frames(sample: &[&Input<'_>], keys: &mut Frames, topic: &str) -> Result<bool, TableError> {
    for record in sample {
        let Some(key) = record.key else { continue };
        match keys.decode(topic, record, key).await {
            Ok(_) => {}
            Err(Refusal::Bad(_)) => return Ok(false),
            Err(Refusal::Unavailable(why)) => return Err(TableError::Unavailable(why)),
        }
    }
    Ok(sample.iter().any(|record| record.key.is_some()))
}
