//! Which records a `read_committed` consumer shows of the batches that it has fetched.

use ottla_wire::batch::{Batches, ControlKind, Record, ValidBatch};
use std::collections::BTreeSet;

/// Shows each record, and whether it stays after the aborted transactions are left out. They are given as first offset and
/// producer. Returns the offset behind the last whole batch, or `from` if there is none.
pub(crate) fn show(
    bytes: &[u8],
    mut aborted: Vec<(i64, i64)>,
    from: i64,
    mut one: impl FnMut(&Record<'_>, bool),
) -> i64 {
    aborted.sort_unstable();
    let mut aborted = aborted.into_iter().peekable();
    let (mut aborting, mut next) = (BTreeSet::new(), from);
    for found in Batches::new(bytes) {
        // The last batch may be cut.
        let Ok((header, batch)) = found else { break };
        let producer = header.producer_id().0;
        while let Some((_, producer)) = aborted.next_if(|(first, _)| *first < header.next_offset().0) {
            aborting.insert(producer);
        }
        assert!(header.next_offset().0 > next, "a batch that ends at {:?} follows {next}", header.last_offset());
        next = header.next_offset().0;
        for record in ValidBatch::trusted(batch).unwrap().records(&mut Vec::new(), 1 << 20).unwrap() {
            let record = record.unwrap();
            if header.is_control() {
                if ControlKind::parse(record.key).unwrap() == ControlKind::Abort {
                    aborting.remove(&producer);
                }
            } else if record.offset.0 >= from {
                one(&record, !(header.is_transactional() && aborting.contains(&producer)));
            }
        }
    }
    next
}
