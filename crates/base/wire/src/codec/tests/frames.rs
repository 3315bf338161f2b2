//! Frames with the options that other writers use, and each field of them that can be wrong.

use super::{packed, unpacked};
use crate::codec::{Codec, CodecError, with_lz4_header_checksum};
use lz4_flex::frame::{BlockMode, BlockSize, FrameEncoder, FrameInfo};
use std::io::Write;

const LIMIT: usize = 1 << 20;

fn lz4(info: FrameInfo, data: &[u8]) -> Vec<u8> {
    let mut encoder = FrameEncoder::with_frame_info(info, Vec::new());
    encoder.write_all(data).unwrap();
    encoder.finish().unwrap()
}

fn is_damaged(codec: Codec, data: &[u8]) -> bool {
    unpacked(codec, data, LIMIT) == Err(CodecError::Damaged(codec))
}

fn flipped(data: &[u8], at: usize) -> Vec<u8> {
    let mut data = data.to_vec();
    data[at] ^= 1;
    data
}

#[test]
fn lz4_is_read_with_every_block_size_checksum_and_content_size() {
    let data = b"0123456789".repeat(30_000);
    for size in [BlockSize::Max64KB, BlockSize::Max256KB, BlockSize::Max1MB, BlockSize::Max4MB] {
        for options in 0..8 {
            let info = FrameInfo::new().block_size(size).block_checksums(options & 1 != 0);
            let info = info.content_checksum(options & 2 != 0).content_size((options & 4 != 0).then_some(300_000));
            assert!(unpacked(Codec::Lz4, &lz4(info, &data), LIMIT).unwrap() == data, "{size:?} {options}");
        }
    }
}

#[test]
fn every_byte_of_an_lz4_frame_with_checksums_is_validated() {
    for data in [&b"stored"[..], &[7; 100]] {
        let info = FrameInfo::new().block_checksums(true).content_checksum(true);
        let frame = lz4(info.content_size(Some(data.len() as u64)), data);
        for at in 0..frame.len() {
            assert!(is_damaged(Codec::Lz4, &flipped(&frame, at)), "{at}");
            assert!(is_damaged(Codec::Lz4, &frame[..at]), "{at}");
        }
        assert!(is_damaged(Codec::Lz4, &with_lz4_header_checksum(&flipped(&frame, 6))), "another content size");
        assert_eq!(unpacked(Codec::Lz4, &[&frame[..], b"ignored"].concat(), LIMIT).unwrap(), data);
    }
}

#[test]
fn lz4_blocks_are_independent_and_within_their_declared_size() {
    assert!(is_damaged(Codec::Lz4, &lz4(FrameInfo::new().block_mode(BlockMode::Linked), b"hello")));
    let mut frame = lz4(FrameInfo::new().block_size(BlockSize::Max256KB), &vec![0; 65_537]);
    assert!(!is_damaged(Codec::Lz4, &frame));
    frame[5] = 0x40;
    assert!(is_damaged(Codec::Lz4, &with_lz4_header_checksum(&frame)));
}

#[test]
fn an_empty_lz4_block_may_only_follow_the_content() {
    let frame = packed(Codec::Lz4, b"hello");
    let with_empty_block = |at: usize| [&frame[..at], &[0, 0, 0, 0x80], &frame[at..]].concat();
    assert_eq!(unpacked(Codec::Lz4, &with_empty_block(frame.len() - 4), LIMIT).unwrap(), b"hello");
    assert!(is_damaged(Codec::Lz4, &with_empty_block(7)));
}

#[test]
fn every_byte_of_a_gzip_header_with_all_fields_and_of_the_trailer_is_validated() {
    let mut member = b"\x1f\x8b\x08\x1e\0\0\0\0\0\xff\x02\0xyname\0comment\0".to_vec();
    let mut crc = flate2::Crc::new();
    crc.update(&member);
    member.extend((crc.sum() as u16).to_le_bytes());
    let header_size = member.len();
    member.extend(&packed(Codec::Gzip, b"hello")[10..]);
    assert_eq!(unpacked(Codec::Gzip, &member, LIMIT).unwrap(), b"hello");
    for at in (0..header_size).chain(member.len() - 8..member.len()) {
        assert!(is_damaged(Codec::Gzip, &flipped(&member, at)), "{at}");
    }
}

#[test]
fn gzip_and_zstd_have_one_or_more_whole_frames() {
    for codec in [Codec::Gzip, Codec::Zstd] {
        let frames = [packed(codec, b"one "), packed(codec, b""), packed(codec, b"two")].concat();
        assert_eq!(unpacked(codec, &frames, LIMIT).unwrap(), b"one two");
        assert!(is_damaged(codec, &[&frames[..], &[0]].concat()));
        assert!(is_damaged(codec, &[]));
    }
}

#[test]
fn zstd_without_a_content_size_is_read() {
    let data = b"0123456789".repeat(30_000);
    let frame = zstd::encode_all(&data[..], 3).unwrap();
    assert!(unpacked(Codec::Zstd, &frame, LIMIT).unwrap() == data);
}

#[test]
fn zstd_window_above_128_mib_is_refused() {
    // The header has a window and a content size of 100,000 bytes. One block repeats a byte so often.
    let frame = |window_log: u8| {
        let header = [0x28, 0xb5, 0x2f, 0xfd, 0x80, (window_log - 10) << 3];
        [&header[..], &100_000_u32.to_le_bytes(), &(100_000_u32 << 3 | 3).to_le_bytes()[..3], b"x"].concat()
    };
    assert_eq!(unpacked(Codec::Zstd, &frame(27), LIMIT).unwrap().len(), 100_000);
    assert!(is_damaged(Codec::Zstd, &frame(28)));
}
