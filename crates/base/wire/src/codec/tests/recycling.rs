//! Recycled memory is bounded, and shows nothing of an earlier batch.

use super::{packed, unpacked};
use crate::codec::workspace::{KEPT_BYTES_MAX, Lease};
use crate::codec::{Codec, CodecError, Inflater, release_memory};
use std::sync::Mutex;

const CODECS: [Codec; 4] = [Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd];
const LIMIT: usize = 1 << 20;

/// `release_memory` reaches the threads of other tests, so the tests that depend on kept memory run one at a time.
static TURN: Mutex<()> = Mutex::new(());

/// Returns every byte that a reader of `data` sees, also before an error.
fn visible(codec: Codec, data: &[u8]) -> (Vec<u8>, Result<usize, CodecError>) {
    let mut bytes = Vec::new();
    let read = Inflater::new(codec, data).read(LIMIT, |piece| bytes.extend_from_slice(piece));
    (bytes, read)
}

#[test]
fn damaged_data_reads_the_same_whatever_was_decompressed_before() {
    let _turn = TURN.lock();
    for codec in CODECS {
        let earlier = b"AB".map(|byte| packed(codec, &[byte; 2_000]));
        let whole = packed(codec, b"one two three, one two three, three two one, one one one one one one one one.");
        for at in 0..whole.len() {
            for byte in [0, 1, whole[at] ^ 1, whole[at] ^ 0x10, whole[at].wrapping_add(40), 0xff] {
                let data = [&whole[..at], &[byte], &whole[at + 1..]].concat();
                let [first, second] = earlier.each_ref().map(|earlier| {
                    unpacked(codec, earlier, LIMIT).unwrap();
                    visible(codec, &data)
                });
                assert_eq!(first, second, "{codec}: {byte} at {at}");
            }
        }
    }
}

#[test]
fn references_to_unwritten_bytes_are_refused() {
    let _turn = TURN.lock();
    let lz4 = |offset: u8| {
        [&packed(Codec::Lz4, b"")[..7], &[6, 0, 0, 0, 0x18, b'x', offset, 0, 0x10, b'y', 0, 0, 0, 0]].concat()
    };
    assert_eq!(unpacked(Codec::Lz4, &lz4(1), LIMIT).unwrap(), b"xxxxxxxxxxxxxy");
    let cases = [
        (Codec::Lz4, lz4(0)),
        (Codec::Lz4, lz4(2)),
        // These announce 20 bytes and write one, and copy from offset 0.
        (Codec::Snappy, vec![20, 0, b'x']),
        (Codec::Snappy, vec![5, 0, b'x', 1, 0]),
        // The first symbol copies three bytes from distance 1.
        (Codec::Gzip, [&packed(Codec::Gzip, b"")[..10], &[0x03, 0x02, 0], &[0; 8]].concat()),
    ];
    for (codec, data) in cases {
        unpacked(codec, &packed(codec, &b"secret".repeat(100)), LIMIT).unwrap();
        assert_eq!(visible(codec, &data), (Vec::new(), Err(CodecError::Damaged(codec))), "{data:?}");
    }
}

#[test]
fn a_batch_that_was_read_in_part_leaves_nothing_to_the_next() {
    let _turn = TURN.lock();
    for codec in CODECS {
        let next = packed(codec, b"next");
        let earlier = packed(codec, &b"secret".repeat(50_000));
        assert_eq!(Inflater::new(codec, &earlier[..earlier.len() - 1]).read(6, |_| ()), Ok(6));
        assert_eq!(unpacked(codec, &next, LIMIT).unwrap(), b"next");
    }
}

#[test]
fn the_buffer_is_reused_until_it_is_released() {
    let _turn = TURN.lock();
    for codec in CODECS {
        unpacked(codec, &packed(codec, &[1; 1_000]), LIMIT).unwrap();
        assert!(Lease::take().buffer().starts_with(&[1; 1_000]), "{codec}");
        std::thread::scope(|scope| scope.spawn(release_memory).join().unwrap());
        assert!(Lease::take().buffer().is_empty(), "{codec}");
    }
}

#[test]
fn a_huge_block_or_window_is_freed_after_its_batch() {
    let _turn = TURN.lock();
    let data = vec![0; KEPT_BYTES_MAX + 1];
    let block = snap::raw::Encoder::new().compress_vec(&data).unwrap();
    assert_eq!(Inflater::new(Codec::Snappy, block).read(usize::MAX, |_| ()), Ok(data.len()));
    assert!(Lease::take().buffer().is_empty());
    // The frame declares a window of 64 MiB and stores one byte.
    assert_eq!(unpacked(Codec::Zstd, b"\x28\xb5\x2f\xfd\0\x80\x09\0\0x", LIMIT).unwrap(), b"x");
    assert!(Lease::take().workspace().zstd_decoder.is_none());
}
