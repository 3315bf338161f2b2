//! Avro's container files. Other programs compress them and add fields, so they are read by their own schema.

use ottla_schema::avro::{AvroSchema, Cursor, Kind, TypeId, write_bytes, write_long};
use std::borrow::Cow;
use std::io::{self, Read};

const MAGIC: &[u8] = b"Obj\x01";
const SYNC: &[u8; 16] = b"ottla-lake-sync.";
/// The most bytes of a block after decompression.
const BLOCK_BYTES_MAX: u64 = 64 << 20;
/// The most bytes that decompression adds to a file.
const GROWTH_BYTES_MAX: usize = 256 << 20;
/// The most values of a record, and for each byte of a block. Nulls and records take no bytes, so that a small schema can
/// describe billions of them.
const RECORD_VALUES_MAX: usize = 1 << 20;
const VALUES_PER_BYTE: usize = 8;
/// No manifest nests deeper.
const DEPTH_MAX: usize = 12;

/// A manifest or a manifest list that cannot be read.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{0} is malformed")]
pub(crate) struct Malformed(pub(super) &'static str);

/// A decoded value. A union is its branch, and a map is left out.
#[derive(Debug)]
pub(super) enum Datum<'a> {
    Null,
    Flag(bool),
    Whole(i64),
    Bytes(&'a [u8]),
    List(Vec<Datum<'a>>),
    Record(Vec<(&'a str, Datum<'a>)>),
}

impl<'a> Datum<'a> {
    /// Returns a field, which is null if the record lacks it.
    pub(super) fn get(&self, name: &str) -> &Datum<'a> {
        self.fields().iter().find(|(known, _)| *known == name).map_or(&Datum::Null, |(_, datum)| datum)
    }

    pub(super) fn fields(&self) -> &[(&'a str, Datum<'a>)] {
        if let Datum::Record(fields) = self { fields } else { &[] }
    }

    pub(super) fn items(&self) -> &[Datum<'a>] {
        if let Datum::List(items) = self { items } else { &[] }
    }

    pub(super) fn whole(&self) -> Option<i64> {
        if let Datum::Whole(whole) = self { Some(*whole) } else { None }
    }

    pub(super) fn bytes(&self) -> Option<Vec<u8>> {
        if let Datum::Bytes(bytes) = self { Some(bytes.to_vec()) } else { None }
    }

    pub(super) fn text(&self) -> Option<String> {
        String::from_utf8(self.bytes()?).ok()
    }
}

/// Appends a value of a union of null and `long`.
pub(super) fn write_optional(number: Option<i64>, out: &mut Vec<u8>) {
    write_long(number.is_some().into(), out);
    number.into_iter().for_each(|number| write_long(number, out));
}

/// Returns a file with one block of `count` encoded records.
pub(super) fn container(schema: &str, properties: &[(&str, String)], count: usize, records: &[u8]) -> Vec<u8> {
    let container = Container { codec: Codec::Null, sync: *SYNC };
    let mut out = container.header(schema, properties);
    if count > 0 {
        container.block(count, records, &mut out).expect("a block without compression cannot fail");
    }
    out
}

/// The compression of blocks.
#[derive(Clone, Copy)]
pub(crate) enum Codec {
    Null,
    Deflate,
    Snappy,
    Zstandard,
}

/// Writes the parts of one file.
pub(crate) struct Container {
    pub(crate) codec: Codec,
    pub(crate) sync: [u8; 16],
}

impl Codec {
    /// Returns the codec with a name, or none.
    pub(crate) fn named(name: &str) -> Codec {
        [Codec::Deflate, Codec::Snappy, Codec::Zstandard]
            .into_iter()
            .find(|codec| codec.name() == name)
            .unwrap_or(Codec::Null)
    }

    fn name(self) -> &'static str {
        match self {
            Codec::Null => "null",
            Codec::Deflate => "deflate",
            Codec::Snappy => "snappy",
            Codec::Zstandard => "zstandard",
        }
    }

    fn compress(self, block: &[u8]) -> io::Result<Cow<'_, [u8]>> {
        let mut out = Vec::new();
        match self {
            Codec::Null => return Ok(block.into()),
            Codec::Deflate => {
                _ = flate2::bufread::DeflateEncoder::new(block, flate2::Compression::default()).read_to_end(&mut out)?
            }
            Codec::Zstandard => out = zstd::bulk::compress(block, zstd::DEFAULT_COMPRESSION_LEVEL)?,
            Codec::Snappy => {
                out = snap::raw::Encoder::new().compress_vec(block)?;
                out.extend(crc(block));
            }
        }
        Ok(out.into())
    }
}

impl Container {
    pub(crate) fn header(&self, schema: &str, properties: &[(&str, String)]) -> Vec<u8> {
        let mut out = MAGIC.to_vec();
        write_long(properties.len() as i64 + 2, &mut out);
        let given = properties.iter().map(|(name, value)| (*name, value.as_str()));
        for (name, value) in [("avro.schema", schema), ("avro.codec", self.codec.name())].into_iter().chain(given) {
            write_bytes(name.as_bytes(), &mut out);
            write_bytes(value.as_bytes(), &mut out);
        }
        write_long(0, &mut out);
        out.extend(self.sync);
        out
    }

    /// Appends a block of `count` encoded records.
    pub(crate) fn block(&self, count: usize, records: &[u8], out: &mut Vec<u8>) -> io::Result<()> {
        write_long(count as i64, out);
        write_bytes(&self.codec.compress(records)?, out);
        out.extend(self.sync);
        Ok(())
    }
}

/// Returns what `convert` makes of each record of a file.
pub(super) fn read<T>(file: &[u8], convert: impl Fn(&Datum<'_>) -> Option<T>) -> Result<Vec<T>, Malformed> {
    let mut cursor = Cursor::new(file.strip_prefix(MAGIC).ok_or(Malformed("its start"))?);
    let properties = read_properties(&mut cursor).ok_or(Malformed("its header"))?;
    let property = |name: &[u8]| properties.iter().find(|[known, _]| *known == name).map(|[_, value]| *value);
    let schema = property(b"avro.schema").and_then(|text| AvroSchema::parse(str::from_utf8(text).ok()?, &[]).ok());
    let schema = schema.ok_or(Malformed("its schema"))?;
    let mut all = Vec::new();
    let sync = cursor.fixed(SYNC.len()).ok_or(Malformed("its header"))?;
    let mut bytes_left = file.len() + GROWTH_BYTES_MAX;
    while cursor.remaining() > 0 {
        let count = cursor.count().ok_or(Malformed("a block"))?;
        let block = cursor.bytes().and_then(|block| decompress(property(b"avro.codec").unwrap_or(b"null"), block));
        let block = block.ok_or(Malformed("a block"))?;
        bytes_left = bytes_left.checked_sub(block.len()).ok_or(Malformed("its size"))?;
        let mut records = Cursor::new(&block);
        let mut decoder = Decoder { schema: &schema, values: 0, values_max: 0 };
        for _ in 0..count {
            decoder.values_max = (decoder.values + RECORD_VALUES_MAX).min(block.len() * VALUES_PER_BYTE);
            let record = decoder.decode(schema.root(), &mut records, 0);
            all.push(record.as_ref().and_then(&convert).ok_or(Malformed("a record"))?);
        }
        // A count that is too low would hide files of the table.
        if records.remaining() > 0 || cursor.fixed(SYNC.len()) != Some(sync) {
            return Err(Malformed("the end of a block"));
        }
    }
    Ok(all)
}

fn read_properties<'a>(cursor: &mut Cursor<'a>) -> Option<Vec<[&'a [u8]; 2]>> {
    let mut properties = Vec::new();
    read_blocks(cursor, |cursor| {
        properties.push([cursor.bytes()?, cursor.bytes()?]);
        Some(())
    })?;
    Some(properties)
}

fn read_blocks<'a>(cursor: &mut Cursor<'a>, mut item: impl FnMut(&mut Cursor<'a>) -> Option<()>) -> Option<()> {
    loop {
        match cursor.block()?.items {
            0 => return Some(()),
            items if items > cursor.remaining() as u64 => return None,
            items => (0..items).try_for_each(|_| item(cursor))?,
        }
    }
}

fn crc(block: &[u8]) -> [u8; 4] {
    let mut checksum = flate2::Crc::new();
    checksum.update(block);
    checksum.sum().to_be_bytes()
}

fn decompress<'a>(codec: &[u8], block: &'a [u8]) -> Option<Cow<'a, [u8]>> {
    let mut out = Vec::new();
    match codec {
        b"null" => return Some(block.into()),
        b"deflate" => flate2::read::DeflateDecoder::new(block).take(BLOCK_BYTES_MAX).read_to_end(&mut out).ok()?,
        b"zstandard" => zstd::Decoder::new(block).ok()?.take(BLOCK_BYTES_MAX).read_to_end(&mut out).ok()?,
        b"snappy" => {
            let (block, checksum) = block.split_last_chunk::<4>()?;
            out.resize(snap::raw::decompress_len(block).ok().filter(|length| *length as u64 <= BLOCK_BYTES_MAX)?, 0);
            snap::raw::Decoder::new().decompress(block, &mut out).ok().filter(|_| crc(&out) == *checksum)?
        }
        _ => return None,
    };
    Some(out.into())
}

/// Decodes the values of one block, and counts them.
struct Decoder<'a> {
    schema: &'a AvroSchema,
    values: usize,
    values_max: usize,
}

impl<'a> Decoder<'a> {
    fn decode(&mut self, id: TypeId, cursor: &mut Cursor<'a>, depth: usize) -> Option<Datum<'a>> {
        self.values += 1;
        let inner = (depth < DEPTH_MAX && self.values <= self.values_max).then_some(depth + 1)?;
        let schema = self.schema;
        Some(match &schema[id].kind {
            Kind::Null => Datum::Null,
            Kind::Boolean => Datum::Flag(cursor.boolean()?),
            Kind::Int | Kind::Long | Kind::Enum { .. } => Datum::Whole(cursor.long()?),
            Kind::Float => Datum::Bytes(cursor.fixed(4)?),
            Kind::Double => Datum::Bytes(cursor.fixed(8)?),
            Kind::Fixed(size) => Datum::Bytes(cursor.fixed(*size)?),
            Kind::Bytes | Kind::String => Datum::Bytes(cursor.bytes()?),
            Kind::Union(branches) => self.decode(*branches.get(cursor.count()?)?, cursor, inner)?,
            Kind::Record { fields, .. } => {
                let fields =
                    fields.iter().map(|field| Some((field.name.as_str(), self.decode(field.of, cursor, inner)?)));
                Datum::Record(fields.collect::<Option<_>>()?)
            }
            Kind::Array(of) => {
                let mut items = Vec::new();
                read_blocks(cursor, |cursor| self.decode(*of, cursor, inner).map(|item| items.push(item)))?;
                Datum::List(items)
            }
            Kind::Map(of) => {
                read_blocks(cursor, |cursor| cursor.bytes().and_then(|_| self.decode(*of, cursor, inner)).map(drop))?;
                Datum::Null
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::{Malformed, SYNC, container, read};

    #[test]
    fn file_that_would_hide_records_is_malformed() {
        let numbers = |file: &[u8]| read(file, |datum| datum.whole());
        let file = |count| container(r#""int""#, &[], count, &[2, 4]);
        assert_eq!(numbers(&file(2)), Ok(vec![1, 2]));
        assert_eq!(numbers(&file(1)), Err(Malformed("the end of a block")));
        assert_eq!(numbers(file(0).strip_suffix(SYNC).unwrap()), Err(Malformed("its header")));
    }

    #[test]
    fn values_without_bytes_are_bounded() {
        let mut schema = r#"{"type":"record","name":"r0","fields":[]}"#.to_owned();
        for level in 1..7 {
            let more = (0..10).map(|at| format!(r#",{{"name":"f{at}","type":"r{}"}}"#, level - 1)).collect::<String>();
            schema =
                format!(r#"{{"type":"record","name":"r{level}","fields":[{{"name":"f","type":{schema}}}{more}]}}"#);
        }
        assert_eq!(read(&container(&schema, &[], 1, &[0]), |_| Some(())), Err(Malformed("a record")));
    }
}
