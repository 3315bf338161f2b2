//! A batch that is too large for its topic becomes several ones with the same records.

use super::sender::Load;
use ottla_wire::batch::{BatchBuilder, Header, INFLATED_BYTES_MAX, NewRecord, ValidBatch};
use ottla_wire::codec::Compression;
use ottla_wire::ids::Offset;

/// Returns the parts of a batch: of `batch_size` bytes if it is larger, of half its size otherwise. Each has at most half of
/// its records, so that repeated splits come down to single records.
pub(super) fn split(load: &Load, batch_size: usize, compression: Compression) -> Vec<(i32, Load)> {
    let whole = ValidBatch::trusted(&load.bytes).expect("the batch was built here");
    let bytes_max = if load.bytes.len() > batch_size { batch_size } else { load.bytes.len() / 2 };
    let count_max = whole.record_count() / 2;
    let begin = || {
        let builder = BatchBuilder::new(Offset(0)).compression(compression);
        if whole.is_transactional() { builder.transactional() } else { builder }
    };
    let (mut parts, mut builder, mut scratch) = (Vec::new(), begin(), Vec::new());
    let records =
        whole.records(&mut scratch, INFLATED_BYTES_MAX.max(load.bytes.len())).expect("the batch was built here");
    let mut headers: Vec<Header<'_>> = Vec::new();
    for record in records {
        let record = record.expect("the batch was built here");
        headers.clear();
        headers.extend(record.headers.iter());
        let copy = NewRecord { timestamp: record.timestamp, key: record.key, value: record.value, headers: &headers };
        if builder.count() > 0 && (builder.size() >= bytes_max || builder.count() >= count_max) {
            parts.push(std::mem::replace(&mut builder, begin()));
        }
        builder.append(&copy).expect("the record was in a larger batch");
    }
    parts.push(builder);
    let mut start = load.records.start;
    let part = |builder: BatchBuilder| {
        let count = builder.count();
        let records = start..start + count.unsigned_abs();
        start = records.end;
        (count, Load { bytes: builder.finish().into(), ticket: load.ticket.clone(), records, number: load.number })
    };
    parts.into_iter().map(part).collect()
}

#[cfg(test)]
mod tests {
    use super::{BatchBuilder, Compression, Load, NewRecord, Offset, ValidBatch, split};
    use crate::produce::ticket::Ticket;
    use ottla_wire::codec::Codec;
    use std::sync::Arc;

    #[test]
    fn parts_hold_the_records_in_their_order() {
        let compression = Compression::of(Codec::Lz4);
        let mut builder = BatchBuilder::new(Offset(0)).compression(compression).transactional();
        let values: Vec<Vec<u8>> = (0..5_u8).map(|value| vec![value; 100]).collect();
        for value in &values {
            builder.append(&NewRecord { timestamp: 7, value: Some(value), ..Default::default() }).unwrap();
        }
        let ticket = Arc::new(Ticket::new("a".into(), 0));
        let whole = Load { bytes: builder.finish().into(), ticket, records: 10..15, number: 3 };
        let parts = split(&whole, 16_384, compression);
        let mut found = Vec::new();
        for (count, part) in &parts {
            assert_eq!(part.records.len(), *count as usize);
            let batch = ValidBatch::trusted(&part.bytes).unwrap();
            assert!(batch.is_transactional());
            let mut scratch = Vec::new();
            found.extend(
                batch.records(&mut scratch, 1 << 20).unwrap().map(|record| record.unwrap().value.unwrap().to_vec()),
            );
        }
        assert_eq!(found, values);
        assert!(parts.len() > 1);
        assert_eq!((parts[0].1.records.start, parts.last().unwrap().1.records.end), (10, 15));
    }
}
