//! Turns rows into the bytes of a file, piece by piece.

use super::columns::Columns;
use super::{Format, Shape, Typed};
use crate::files::FileWriter;
use crate::format::avro::Container;
use bytes::Bytes;
use flate2::write::GzEncoder;
use parquet::basic::Compression;
use parquet::file::metadata::KeyValue;
use parquet::file::properties::WriterProperties;
use std::io::{self, Write};
use std::sync::Arc;

/// A row group of Parquet closes when its columns take this much memory.
pub(super) const GROUP_BYTES: usize = 8 << 20;

pub(in crate::sink) enum Framer {
    Plain(Vec<u8>),
    Gzip(Box<GzEncoder<Vec<u8>>>),
    Avro(Container, Vec<u8>),
    Parquet(Box<Parquet>),
}

pub(in crate::sink) struct Parquet {
    typed: Arc<Typed>,
    columns: Columns,
    file: FileWriter,
}

impl Framer {
    /// `sync` separates the blocks of an Avro file. It is random, so that no record can contain it.
    pub(in crate::sink) fn new(format: &Format, shape: &Shape, sync: [u8; 16]) -> io::Result<Framer> {
        let typed = || shape.clone().expect("a file of Avro or Parquet has a schema");
        Ok(match format {
            Format::Json(gzip) | Format::Bytes { gzip, .. } => match gzip {
                Some(level) => Framer::Gzip(Box::new(GzEncoder::new(Vec::new(), *level))),
                None => Framer::Plain(Vec::new()),
            },
            Format::Avro(codec) => {
                let container = Container { codec: *codec, sync };
                let header = container.header(&typed().avro.text, &[]);
                Framer::Avro(container, header)
            }
            Format::Parquet(compression) => Framer::Parquet(Box::new(Parquet::new(typed(), *compression)?)),
        })
    }

    pub(in crate::sink) fn push(&mut self, rows: &[u8], count: usize) -> io::Result<()> {
        match self {
            Framer::Plain(out) => out.write_all(rows),
            Framer::Gzip(encoder) => encoder.write_all(rows),
            Framer::Avro(container, out) => container.block(count, rows, out),
            Framer::Parquet(parquet) => parquet.push(rows, count),
        }
    }

    /// Returns the bytes that are complete.
    pub(in crate::sink) fn drain(&mut self) -> io::Result<Bytes> {
        let out = match self {
            Framer::Plain(out) | Framer::Avro(_, out) => out,
            Framer::Gzip(encoder) => encoder.get_mut(),
            Framer::Parquet(parquet) => return Ok(parquet.file.drain()?),
        };
        Ok(std::mem::take(out).into_boxed_slice().into())
    }

    /// Returns the rest of the file.
    pub(in crate::sink) fn finish(self) -> io::Result<Bytes> {
        match self {
            Framer::Plain(out) | Framer::Avro(_, out) => Ok(out.into_boxed_slice().into()),
            Framer::Gzip(encoder) => Ok(encoder.finish()?.into()),
            Framer::Parquet(mut parquet) => {
                parquet.close_group()?;
                Ok(parquet.file.finish()?.bytes)
            }
        }
    }
}

impl Parquet {
    fn new(typed: Arc<Typed>, compression: Compression) -> io::Result<Parquet> {
        let columns = Columns::new(&typed.avro.schema)?;
        let metadata = [("parquet.avro.schema", typed.avro.text.as_str()), ("writer.model.name", "avro")];
        let metadata = metadata.map(|(key, value)| KeyValue::new(key.to_owned(), value.to_owned()));
        let properties =
            WriterProperties::builder().set_compression(compression).set_key_value_metadata(Some(metadata.into()));
        Ok(Parquet { file: FileWriter::of(columns.message.clone(), properties)?, columns, typed })
    }

    fn push(&mut self, rows: &[u8], count: usize) -> io::Result<()> {
        self.columns
            .push(&self.typed.avro.schema, rows, count)
            .ok_or_else(|| io::Error::other("a temporary file is damaged"))?;
        if self.columns.size() >= GROUP_BYTES { self.close_group() } else { Ok(()) }
    }

    fn close_group(&mut self) -> io::Result<()> {
        if self.columns.size() > 0 {
            self.file.write_leaves(self.columns.take())?;
        }
        Ok(())
    }
}
