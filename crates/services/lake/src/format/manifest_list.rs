//! A manifest list: the manifests of one snapshot.

use super::avro::{self, Malformed};
use ottla_schema::avro::{write_bytes, write_long};

const SCHEMA: &str = r#"{"type":"record","name":"manifest_file","fields":[
{"name":"manifest_path","type":"string","field-id":500},{"name":"manifest_length","type":"long","field-id":501},
{"name":"partition_spec_id","type":"int","field-id":502},{"name":"content","type":"int","field-id":517},
{"name":"sequence_number","type":"long","field-id":515},{"name":"min_sequence_number","type":"long","field-id":516},
{"name":"added_snapshot_id","type":"long","field-id":503},
{"name":"added_files_count","type":"int","field-id":504},{"name":"existing_files_count","type":"int","field-id":505},
{"name":"deleted_files_count","type":"int","field-id":506},{"name":"added_rows_count","type":"long","field-id":512},
{"name":"existing_rows_count","type":"long","field-id":513},{"name":"deleted_rows_count","type":"long","field-id":514},
{"name":"partitions","default":null,"field-id":507,"type":["null",{"type":"array","element-id":508,"items":
{"type":"record","name":"r508","fields":[{"name":"contains_null","type":"boolean","field-id":509},
{"name":"contains_nan","type":["null","boolean"],"default":null,"field-id":518},
{"name":"lower_bound","type":["null","bytes"],"default":null,"field-id":510},
{"name":"upper_bound","type":["null","bytes"],"default":null,"field-id":511}]}}]}]}"#;

/// The names of [`ManifestFile::counts`]. Older writers have `data_` in the first three.
const COUNTS: [&str; 6] = [
    "added_files_count",
    "existing_files_count",
    "deleted_files_count",
    "added_rows_count",
    "existing_rows_count",
    "deleted_rows_count",
];

#[derive(Clone, PartialEq, Default, Debug)]
pub(crate) struct ManifestFile {
    pub(crate) path: String,
    pub(crate) bytes: i64,
    pub(crate) spec: i32,
    pub(crate) has_deletes: bool,
    pub(crate) sequence: i64,
    pub(crate) min_sequence: i64,
    /// The snapshot that has added it.
    pub(crate) snapshot: i64,
    /// The files that are added, existing and deleted, and then their rows.
    pub(crate) counts: [i64; 6],
    /// One for each field of the spec, if they are known.
    pub(crate) ranges: Option<Vec<FieldRange>>,
}

/// The values that a partition field has in a manifest.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct FieldRange {
    pub(crate) has_null: bool,
    pub(crate) lower: Option<Vec<u8>>,
    pub(crate) upper: Option<Vec<u8>>,
}

pub(crate) fn encode<'a>(
    manifests: impl ExactSizeIterator<Item = &'a ManifestFile>,
    snapshot: i64,
    sequence: i64,
) -> Vec<u8> {
    let count = manifests.len();
    let mut out = Vec::new();
    for manifest in manifests {
        write_bytes(manifest.path.as_bytes(), &mut out);
        let kind = [manifest.bytes, manifest.spec.into(), manifest.has_deletes.into()];
        let numbers = [manifest.sequence, manifest.min_sequence, manifest.snapshot];
        kind.into_iter().chain(numbers).chain(manifest.counts).for_each(|number| write_long(number, &mut out));
        write_long(manifest.ranges.is_some().into(), &mut out);
        manifest.ranges.iter().for_each(|ranges| write_ranges(ranges, &mut out));
    }
    let properties = [
        ("snapshot-id", snapshot.to_string()),
        ("sequence-number", sequence.to_string()),
        ("format-version", "2".to_owned()),
    ];
    avro::container(SCHEMA, &properties, count, &out)
}

fn write_ranges(ranges: &[FieldRange], out: &mut Vec<u8>) {
    for range in ranges {
        write_long(1, out);
        out.extend([range.has_null.into(), 0]);
        for bound in [&range.lower, &range.upper] {
            write_long(bound.is_some().into(), out);
            bound.iter().for_each(|bound| write_bytes(bound, out));
        }
    }
    write_long(0, out);
}

pub(crate) fn decode(bytes: &[u8]) -> Result<Vec<ManifestFile>, Malformed> {
    avro::read(bytes, |manifest| {
        let whole = |name: &str| manifest.get(name).whole();
        let ranges = manifest.get("partitions");
        let range = |range: &avro::Datum<'_>| FieldRange {
            has_null: !matches!(range.get("contains_null"), avro::Datum::Flag(false)),
            lower: range.get("lower_bound").bytes(),
            upper: range.get("upper_bound").bytes(),
        };
        Some(ManifestFile {
            path: manifest.get("manifest_path").text()?,
            bytes: whole("manifest_length")?,
            spec: whole("partition_spec_id")?.try_into().ok()?,
            has_deletes: whole("content") == Some(1),
            sequence: whole("sequence_number")?,
            min_sequence: whole("min_sequence_number")?,
            snapshot: whole("added_snapshot_id")?,
            counts: COUNTS
                .map(|name| whole(name).or_else(|| whole(&name.replace("_files", "_data_files"))).unwrap_or(0)),
            ranges: matches!(ranges, avro::Datum::List(_)).then(|| ranges.items().iter().map(range).collect()),
        })
    })
}
