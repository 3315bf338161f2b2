//! The `.rsm-manifest` object, version 1. The plug-in refuses unknown fields, so nothing can be added.

use super::chunks::{ChunkIndex, Stored, decode_sizes, encode_sizes};
use super::indexes::{INDEX_BYTES_MAX, IndexKind, Spans};
use super::segment::{Malformed, SegmentFacts, SegmentRef};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use ottla_objects::cipher::WrappedKey;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use std::io;
use std::ops::Range;

/// Largest manifest that is read or written.
pub const MANIFEST_BYTES_MAX: u64 = 1 << 20;

/// What is needed to read the other two objects of a segment.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Manifest {
    /// The chunks of the `.log` object.
    pub chunks: ChunkIndex,
    /// The files of the `.indexes` object.
    pub spans: Spans,
    /// Whether the chunks are compressed.
    pub is_compressed: bool,
    /// The data key, if chunks and indexes are encrypted.
    pub key: Option<WrappedKey>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Document {
    version: String,
    chunk_index: ChunksText,
    segment_indexes: SpansText,
    compression: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    encryption: Option<KeyText>,
    #[serde(skip_deserializing)]
    remote_log_segment_metadata: Value,
}

#[derive(Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "camelCase", rename_all_fields = "camelCase")]
enum ChunksText {
    Fixed {
        original_chunk_size: u32,
        original_file_size: u32,
        transformed_chunk_size: u32,
        final_transformed_chunk_size: u32,
    },
    Variable {
        original_chunk_size: u32,
        original_file_size: u32,
        transformed_chunks: String,
    },
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct SpansText {
    offset: SpanText,
    timestamp: SpanText,
    producer_snapshot: SpanText,
    leader_epoch: SpanText,
    /// It may be null, but not absent: a damaged name must not hide aborted transactions.
    #[serde(deserialize_with = "Option::deserialize")]
    transaction: Option<SpanText>,
}

#[derive(Serialize, Deserialize, Clone, Copy)]
struct SpanText {
    position: u32,
    size: u32,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct KeyText {
    data_key: String,
    aad: String,
}

impl Manifest {
    /// Reads and checks a manifest.
    pub fn read(bytes: &[u8]) -> Result<Manifest, Malformed> {
        if bytes.len() as u64 > MANIFEST_BYTES_MAX {
            return Err("the manifest is larger than 1 MiB".into());
        }
        let document: Document = serde_json::from_slice(bytes)
            .map_err(|error| Malformed(format!("the manifest is malformed at byte {}", error.column())))?;
        if document.version != "1" {
            return Err("the manifest has another version than 1".into());
        }
        Ok(Manifest {
            chunks: document.chunk_index.read()?,
            spans: document.segment_indexes.read()?,
            is_compressed: document.compression,
            key: document.encryption.as_ref().map(KeyText::read).transpose()?,
        })
    }

    /// Returns the object, which also holds the segment's metadata.
    pub fn write(&self, segment: &SegmentRef, facts: &SegmentFacts) -> io::Result<Vec<u8>> {
        let document = Document {
            version: "1".to_owned(),
            chunk_index: ChunksText::of(&self.chunks)?,
            segment_indexes: SpansText::of(&self.spans),
            compression: self.is_compressed,
            encryption: self.key.as_ref().map(KeyText::of),
            remote_log_segment_metadata: metadata(segment, facts, &self.spans),
        };
        Ok(serde_json::to_vec(&document)?)
    }
}

fn metadata(segment: &SegmentRef, facts: &SegmentFacts, spans: &Spans) -> Value {
    let epochs: Map<String, Value> =
        facts.leader_epochs.iter().map(|(epoch, start)| (epoch.0.to_string(), start.0.into())).collect();
    json!({
        "remoteLogSegmentId": {
            "topicIdPartition": {
                "topicId": segment.topic_id.to_string(),
                "topicPartition": { "topic": &*segment.topic, "partition": segment.partition },
            },
            "id": segment.id.to_string(),
        },
        "startOffset": segment.start_offset.0,
        "endOffset": segment.end_offset.0,
        "maxTimestampMs": facts.max_timestamp,
        "brokerId": facts.broker_id,
        "eventTimestampMs": facts.event_timestamp,
        "segmentLeaderEpochs": epochs,
        "txnIdxEmpty": spans.of(IndexKind::Aborted).is_empty(),
    })
}

impl ChunksText {
    fn of(index: &ChunkIndex) -> io::Result<ChunksText> {
        let original_chunk_size = index.chunk_size();
        let original_file_size = index.size();
        Ok(match index.stored() {
            Stored::Fixed { each, last } => ChunksText::Fixed {
                original_chunk_size,
                original_file_size,
                transformed_chunk_size: *each,
                final_transformed_chunk_size: *last,
            },
            Stored::Ends(ends) => {
                let transformed_chunks = BASE64_STANDARD.encode(encode_sizes(ends)?);
                ChunksText::Variable { original_chunk_size, original_file_size, transformed_chunks }
            }
        })
    }

    fn read(self) -> Result<ChunkIndex, Malformed> {
        match self {
            ChunksText::Fixed {
                original_chunk_size,
                original_file_size,
                transformed_chunk_size: each,
                final_transformed_chunk_size: last,
            } => ChunkIndex::new(original_chunk_size, original_file_size, Stored::Fixed { each, last }),
            ChunksText::Variable { original_chunk_size, original_file_size, transformed_chunks } => {
                let count = original_file_size.div_ceil(original_chunk_size.max(1));
                let ends = decode_sizes(&base64(&transformed_chunks)?, count)?;
                ChunkIndex::new(original_chunk_size, original_file_size, Stored::Ends(ends))
            }
        }
    }
}

impl SpansText {
    fn of(spans: &Spans) -> SpansText {
        let text = |span: Range<u64>| SpanText { position: span.start as u32, size: (span.end - span.start) as u32 };
        let [offset, timestamp, producer_snapshot, leader_epoch, aborted] =
            IndexKind::ALL.map(|kind| text(spans.of(kind)));
        SpansText {
            offset,
            timestamp,
            producer_snapshot,
            leader_epoch,
            transaction: (aborted.size > 0).then_some(aborted),
        }
    }

    fn read(self) -> Result<Spans, Malformed> {
        let none = SpanText { position: self.leader_epoch.position.saturating_add(self.leader_epoch.size), size: 0 };
        let texts =
            [self.offset, self.timestamp, self.producer_snapshot, self.leader_epoch, self.transaction.unwrap_or(none)];
        let spans = texts.map(|text| u64::from(text.position)..u64::from(text.position) + u64::from(text.size));
        let mut end = 0;
        for span in &spans {
            if span.start != end || span.end - span.start > INDEX_BYTES_MAX {
                return Err("the manifest has impossible positions of indexes".into());
            }
            end = span.end;
        }
        Ok(Spans(spans))
    }
}

impl KeyText {
    fn of(key: &WrappedKey) -> KeyText {
        let data_key = format!("{}:{}", key.pair_id, BASE64_STANDARD.encode(&key.wrapped));
        KeyText { data_key, aad: BASE64_STANDARD.encode(&key.aad) }
    }

    fn read(&self) -> Result<WrappedKey, Malformed> {
        let (pair_id, wrapped) = self.data_key.split_once(':').ok_or("the manifest's data key names no key pair")?;
        Ok(WrappedKey { pair_id: pair_id.to_owned(), wrapped: base64(wrapped)?, aad: base64(&self.aad)? })
    }
}

fn base64(text: &str) -> Result<Vec<u8>, Malformed> {
    BASE64_STANDARD.decode(text).map_err(|_| "the manifest has malformed base64".into())
}
