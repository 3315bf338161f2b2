//! Values that the plug-in's own tests fix, and hostile bytes. `tests/storage/plugin.rs` has whole objects of the plug-in.

use super::SegmentRef;
use super::chunks::{ChunkIndex, Stored, decode_sizes, encode_sizes};
use super::custom::Custom;
use super::indexes::{IndexKind, Indexes};
use super::manifest::Manifest;
use super::names::{PluginKeys, local_key};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use ottla_wire::ids::{Offset, Uuid};

const MANIFEST: &str = include_str!("../../tests/data/plugin/plain.rsm-manifest");
const PATH: &str = "topic-AAAAAAAAAAAAAAAAAAAAAQ/7/00000000000000001234-AAAAAAAAAAAAAAAAAAAAAA";

fn segment(custom: &Custom) -> SegmentRef {
    SegmentRef {
        topic: "topic".into(),
        topic_id: Uuid::METADATA_TOPIC,
        partition: 7,
        id: Uuid::ZERO,
        start_offset: Offset(1234),
        end_offset: Offset(2000),
        size: 1,
        custom_metadata: custom.to_bytes(),
    }
}

#[test]
fn custom_metadata_moves_log_and_indexes_but_not_the_manifest() {
    let keys =
        PluginKeys::of("prefix/", &segment(&Custom { prefix: Some("other/".into()), ..Custom::default() })).unwrap();
    assert_eq!(keys.log.as_str(), format!("other/{PATH}.log"));
    assert_eq!(keys.indexes.as_str(), format!("other/{PATH}.indexes"));
    assert_eq!(keys.manifest.as_str(), format!("prefix/{PATH}.rsm-manifest"));
}

#[test]
fn custom_metadata_cannot_name_a_file_outside_of_the_store() {
    assert!(
        PluginKeys::of("", &segment(&Custom { path: Some("../../data/t-0/0".into()), ..Custom::default() })).is_err()
    );
}

#[test]
fn local_layout_has_kafkas_names() {
    assert_eq!(
        local_key(&segment(&Custom::default()), Some(IndexKind::LeaderEpochs)).unwrap().as_str(),
        "kafka-tiered-storage/topic-7-AAAAAAAAAAAAAAAAAAAAAQ/00000000000000001234-AAAAAAAAAAAAAAAAAAAAAA.leader_epoch_checkpoint"
    );
}

#[test]
fn sizes_of_chunks_have_the_plugins_encoding() {
    assert_eq!(BASE64_STANDARD.encode(encode_sizes(&[10, 30, 60]).unwrap()), "KLUv/SAPeQAAAAAAAwAAAAoBAAoAAAAe");
    for ends in [vec![], vec![5], vec![5, 6], vec![1, 258, 259], vec![1, 1 << 17, 1 << 18], vec![1, 1 << 25, 1 << 26]] {
        assert_eq!(decode_sizes(&encode_sizes(&ends).unwrap(), ends.len() as u32), Ok(ends));
    }
}

#[test]
fn last_chunk_has_its_own_size() {
    let index = ChunkIndex::new(100, 250, Stored::Fixed { each: 110, last: 30 }).unwrap();
    assert_eq!(
        [index.stored_range(&(1..2)), index.stored_range(&(2..9)), index.original_range(&(2..9))],
        [110..220, 220..250, 200..250]
    );
    assert_eq!(ChunkIndex::fixed(100, 200, 28).stored(), &Stored::Fixed { each: 128, last: 128 });
}

#[test]
fn manifest_with_impossible_values_is_refused() {
    assert!(Manifest::read(MANIFEST.as_bytes()).is_ok());
    for (intact, damaged) in [
        (r#""version":"1""#, r#""version":"2""#),
        (r#""originalChunkSize":300"#, r#""originalChunkSize":0"#),
        (r#""transformedChunkSize":300"#, r#""transformedChunkSize":2000000000"#),
        (r#""position":26"#, r#""position":27"#),
        (r#""size":34"#, r#""size":2000000000"#),
        (r#""size":34"#, r#""size":-1"#),
        (r#""transaction""#, r#""transactiom""#),
        (r#""brokerId""#, &format!("\"{}\"", "a".repeat(1 << 20))),
    ] {
        assert!(Manifest::read(MANIFEST.replace(intact, damaged).as_bytes()).is_err(), "{intact}");
    }
}

#[test]
fn changed_byte_of_an_index_is_found() {
    let indexes = Indexes { offset: "offsets".into(), aborted: "aborted".into(), ..Indexes::default() };
    let (object, spans) = indexes.join(None);
    assert_eq!(spans.extract(IndexKind::Aborted, &object.slice(7..), 7, None).unwrap(), "aborted");
    let damaged = [b"offsets", b"aborTed", &object[14..]].concat();
    assert!(spans.extract(IndexKind::Aborted, &damaged.into(), 0, None).is_err());
}
