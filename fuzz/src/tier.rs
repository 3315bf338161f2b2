//! The objects of a remote segment.

use ottla_tier::layout::SegmentRef;
use ottla_tier::layout::chunks::{Packing, decode_sizes};
use ottla_tier::layout::custom::Custom;
use ottla_tier::layout::indexes::IndexKind;
use ottla_tier::layout::manifest::Manifest;
use ottla_tier::layout::scan::{Place, Step};
use ottla_tier::layout::seek::{SeekIndex, read_aborted};
use ottla_wire::ids::{Offset, Uuid};

/// Reads a manifest or custom metadata, and uses what a manifest states on the same bytes.
pub fn tier_manifest(data: &[u8]) {
    let _ = Custom::read(data);
    let _ = decode_sizes(data, 3);
    let Ok(manifest) = Manifest::read(data) else { return };
    for kind in IndexKind::ALL {
        let _ = manifest.spans.extract(kind, &data.to_vec().into(), 0, None);
    }
    for chunks in [0..1, 1..3, u32::MAX - 1..u32::MAX] {
        let original = manifest.chunks.original_range(&chunks);
        let stored = manifest.chunks.stored_range(&chunks);
        assert!(stored.start <= stored.end);
        if original.end - original.start <= crate::LIMIT as u64 {
            let packing = Packing { is_compressed: manifest.is_compressed, key: None };
            let _ = packing.unpack(&manifest.chunks, &chunks, &mut data.to_vec());
        }
    }
}

/// Reads the bytes as each index and as the batches of a segment.
pub fn tier_segment(data: &[u8]) {
    let segment = SegmentRef {
        topic: "t".into(),
        topic_id: Uuid::ZERO,
        partition: 0,
        id: Uuid::ZERO,
        start_offset: Offset(100),
        end_offset: Offset(i64::MAX),
        size: data.len() as u32,
        custom_metadata: None,
    };
    let _ = read_aborted(&segment, data);
    let index = SeekIndex::read(data, data);
    for mut place in [Place::start_of(&segment), index.place_before(&segment, index.offset_before(&segment, i64::MAX))]
    {
        let rest = |place: Place| data.get(place.position as usize..).unwrap_or_default();
        while let Ok(step) = place.step(&segment, rest(place)) {
            match step {
                Step::Batch { next, .. } => place = next,
                Step::Short { .. } => panic!("the whole segment is known"),
                Step::End => break,
            }
        }
    }
}
