//! The counts and bounds of a manifest's entry, from the footer of its file.

use super::read::widen;
use crate::columns::{Layout, Path};
use crate::format::fields::Primitive;
use crate::format::manifest::ColumnMetrics;
use crate::format::partition::shortest_decimal;
use parquet::file::metadata::ParquetMetaData;
use parquet::file::statistics::Statistics;

/// The columns of the value that get metrics. Ours always get them.
const COLUMNS_MAX: usize = 100;

#[derive(Clone, PartialEq, PartialOrd)]
enum Bound {
    Whole(i128),
    Real(f64),
    Bytes(Vec<u8>),
}

/// Returns the metrics of the leaves that are in no list or map.
pub(crate) fn metrics(footer: &ParquetMetaData, layout: &Layout) -> Vec<ColumnMetrics> {
    let single = layout.paths.iter().enumerate().filter(|(_, path)| path.repeated == 0);
    let chosen = single.enumerate().filter(|(rank, (_, path))| *rank < COLUMNS_MAX || path.name.starts_with("_kafka_"));
    chosen.map(|(_, (index, path))| of_column(footer, index, path)).collect()
}

fn of_column(footer: &ParquetMetaData, index: usize, path: &Path) -> ColumnMetrics {
    let chunks = footer.row_groups().iter().map(|group| group.column(index));
    let nulls = chunks.clone().map(|chunk| Some(chunk.statistics()?.null_count_opt()?.cast_signed())).sum();
    let has_values = |chunk: &&parquet::file::metadata::ColumnChunkMetaData| {
        chunk.statistics().and_then(Statistics::null_count_opt) != Some(chunk.num_values().unsigned_abs())
    };
    let ranges: Option<Vec<[Bound; 2]>> =
        chunks.clone().filter(has_values).map(|chunk| range(chunk.statistics()?, path.primitive)).collect();
    let ranges = ranges.unwrap_or_default();
    let lower = ranges.iter().map(|[lower, _]| lower).reduce(|least, next| if next < least { next } else { least });
    let upper = ranges.iter().map(|[_, upper]| upper).reduce(|most, next| if next > most { next } else { most });
    ColumnMetrics {
        id: path.id,
        bytes: Some(chunks.clone().map(|chunk| chunk.compressed_size()).sum()),
        values: Some(chunks.map(|chunk| chunk.num_values()).sum()),
        nulls,
        lower: lower.map(|bound| serialize(bound, path.primitive)),
        upper: upper.map(|bound| serialize(bound, path.primitive)),
    }
}

fn range(statistics: &Statistics, primitive: Primitive) -> Option<[Bound; 2]> {
    // Iceberg sorts -0 before +0, so a bound of zero is widened to hold both.
    let real = |lower: f64, upper: f64| {
        let lower = if lower == 0.0 { -0.0 } else { lower };
        (!lower.is_nan() && !upper.is_nan()).then_some([lower, upper + 0.0].map(Bound::Real))
    };
    match statistics {
        Statistics::Boolean(of) => Some([of.min_opt()?, of.max_opt()?].map(|flag| Bound::Whole((*flag).into()))),
        Statistics::Int32(of) => Some([of.min_opt()?, of.max_opt()?].map(|whole| Bound::Whole((*whole).into()))),
        Statistics::Int64(of) => Some([of.min_opt()?, of.max_opt()?].map(|whole| Bound::Whole((*whole).into()))),
        Statistics::Float(of) => real((*of.min_opt()?).into(), (*of.max_opt()?).into()),
        Statistics::Double(of) => real(*of.min_opt()?, *of.max_opt()?),
        // Java's library compares UUIDs with a sign, and would skip files by the bounds of the specification.
        Statistics::Int96(_) | Statistics::FixedLenByteArray(_) if primitive == Primitive::Uuid => None,
        Statistics::Int96(_) | Statistics::FixedLenByteArray(_) => {
            Some([statistics.min_bytes_opt()?, statistics.max_bytes_opt()?].map(|bytes| Bound::Whole(widen(bytes))))
        }
        Statistics::ByteArray(of) => {
            Some([of.min_opt()?, of.max_opt()?].map(|bytes| Bound::Bytes(bytes.data().to_vec())))
        }
    }
}

/// Returns Iceberg's binary form of a single value.
fn serialize(bound: &Bound, primitive: Primitive) -> Vec<u8> {
    match (bound, primitive) {
        (Bound::Whole(whole), Primitive::Decimal { .. }) => shortest_decimal(&whole.to_be_bytes()).to_vec(),
        (Bound::Whole(whole), Primitive::Boolean) => vec![*whole as u8],
        (Bound::Whole(whole), Primitive::Int | Primitive::Date) => (*whole as i32).to_le_bytes().to_vec(),
        (Bound::Whole(whole), _) => (*whole as i64).to_le_bytes().to_vec(),
        (Bound::Real(real), Primitive::Float) => (*real as f32).to_le_bytes().to_vec(),
        (Bound::Real(real), _) => real.to_le_bytes().to_vec(),
        (Bound::Bytes(bytes), _) => bytes.clone(),
    }
}
