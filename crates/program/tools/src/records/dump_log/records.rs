//! The records of a batch, a line each.

use super::segment::{SegmentOptions, timestamp_name};
use crate::failure::{Failure, While};
use crate::output;
use ottla_wire::batch::{
    ControlKind, EndTxn, LegacyHeader, LegacyRecord, Record, StoredHeader, TimestampType, ValidBatch,
};
use ottla_wire::ids::Offset;

/// Most bytes that one compressed batch may unfold to.
const BATCH_BYTES_MAX: usize = 1 << 30;

/// Prints the records of one batch and passes their offsets to `seen`. For a damaged batch, prints only a note.
pub(super) fn print(
    header: StoredHeader<'_>,
    bytes: &[u8],
    options: &SegmentOptions,
    mut seen: impl FnMut(Offset),
) -> Result<(), Failure> {
    if let Err(error) = header.verify(bytes) {
        output::note(format_args!("the records of this batch are left out: {error}"));
        return Ok(());
    }
    let doing = || format!("read the batch at offset {}", header.offset());
    let mut unfolded = Vec::new();
    match header {
        StoredHeader::Current(_) => {
            let batch = ValidBatch::trusted(bytes).during(doing)?;
            for record in batch.records(&mut unfolded, BATCH_BYTES_MAX).during(doing)? {
                let record = record.during(doing)?;
                seen(record.offset);
                output::line(line(&batch, &record, options)?);
            }
        }
        StoredHeader::Legacy(header) => {
            for legacy in header.records(bytes, &mut unfolded, BATCH_BYTES_MAX).during(doing)? {
                seen(legacy.record.offset);
                output::line(legacy_line(&header, &legacy, options)?);
            }
        }
    }
    Ok(())
}

fn line(batch: &ValidBatch<'_>, record: &Record<'_>, options: &SegmentOptions) -> Result<String, Failure> {
    let mut line = String::new();
    if options.metadata {
        let keys: Vec<_> = record.headers.iter().map(|header| String::from_utf8_lossy(header.key)).collect();
        let common = metadata(record, Some(batch.timestamp_type()));
        line = format!("{common} sequence: {} headerKeys: [{}]", record.sequence, keys.join(","));
        if batch.is_control() {
            line.push_str(&control(record)?);
        }
    }
    if batch.is_control() { Ok(line) } else { with_contents(line, record, options) }
}

fn legacy_line(header: &LegacyHeader, legacy: &LegacyRecord<'_>, options: &SegmentOptions) -> Result<String, Failure> {
    let LegacyRecord { record, crc, is_valid } = legacy;
    let line = match options.metadata {
        true => format!("{} isValid: {is_valid} crc: {crc}", metadata(record, header.timestamp_type())),
        false => String::new(),
    };
    with_contents(line, record, options)
}

/// Returns the fields that records of all formats have.
fn metadata(record: &Record<'_>, kind: Option<TimestampType>) -> String {
    let [key, value] = [record.key, record.value].map(|part| part.map_or(-1, |part| part.len() as i64));
    let Record { offset, timestamp, .. } = record;
    format!("| offset: {offset} {}: {timestamp} keySize: {key} valueSize: {value}", timestamp_name(kind))
}

/// Appends key and value to `line` if they are to be shown.
fn with_contents(mut line: String, record: &Record<'_>, options: &SegmentOptions) -> Result<String, Failure> {
    if options.contents {
        let mut prefix = if options.metadata { " " } else { "| " };
        let (key, payload) = options.decoder.show(record).map_err(Failure::new)?;
        if let Some(key) = key {
            line.push_str(&format!("{prefix}key: {key}"));
            prefix = " ";
        }
        if let Some(payload) = payload {
            line.push_str(&format!("{prefix}payload: {payload}"));
        }
    }
    Ok(line)
}

fn control(record: &Record<'_>) -> Result<String, Failure> {
    let doing = || format!("read the control record at offset {}", record.offset);
    let kind = ControlKind::parse(record.key).during(doing)?;
    Ok(match kind {
        ControlKind::Abort | ControlKind::Commit => {
            let end = EndTxn::parse(record.value).during(doing)?;
            let name = if kind == ControlKind::Abort { "ABORT" } else { "COMMIT" };
            format!(" endTxnMarker: {name} coordinatorEpoch: {}", end.coordinator_epoch)
        }
        other => super::decode::control(other, record.value.unwrap_or_default()),
    })
}
