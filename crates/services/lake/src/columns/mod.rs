//! Values become columns: a record is read into a [`Tape`], a [`Builder`] finds or makes the column of each value, and a
//! [`Batch`] holds the result in Parquet's levels.

mod batch;
mod builder;
mod column;
mod conform;
mod connect;
mod convert;
mod json;
mod leaf;
mod names;
mod rest;
mod shaping;
mod tape;

pub(crate) use batch::{Ancestor, Batch, Layout, Path};
pub(crate) use builder::Builder;
pub(crate) use column::Declared;
pub(crate) use convert::convert;
pub(crate) use leaf::{Cell, Leaf, Values};
pub(crate) use names::{HEADERS, KEY, OFFSET, PARTITION, REASON, TIMESTAMP, TYPE, VALUE, column_of, kafka_fields};
pub(crate) use shaping::{FieldType, Shaping};
pub(crate) use tape::{Item, Tape};

#[cfg(test)]
mod tests;
