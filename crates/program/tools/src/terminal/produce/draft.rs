//! A record that was read from the input, or the reason why a line is none.

use crate::failure::Failure;
use crate::survey::printable;
use ottla_client::data::Part;
use ottla_search::export::OwnedHeader;
use std::borrow::Cow;

/// A record with its final bytes.
#[derive(Default)]
pub(super) struct Draft<'a> {
    pub(super) key: Option<Vec<u8>>,
    pub(super) value: Option<Cow<'a, [u8]>>,
    pub(super) headers: Vec<OwnedHeader>,
    /// The parts that begin with their id, and whose header with an id is that of the record which was copied.
    pub(super) detached_ids: Vec<Part>,
    pub(super) timestamp: Option<i64>,
    /// The partition from which it was exported, and the number of partitions of that topic.
    pub(super) partition: Option<i32>,
    pub(super) partitions: Option<i32>,
}

/// Why a line gives no record.
pub(super) enum Fault {
    /// The line is wrong. The check goes on to name further lines.
    Line(String),
    /// No further line can be judged.
    Run(Failure),
}

/// Gets the number of each line on which a record begins, with that record. An error ends the pass.
pub(super) type Taker<'t> = &'t mut dyn FnMut(u64, Result<Draft<'_>, Fault>) -> Result<(), Failure>;

impl<'a> Draft<'a> {
    pub(super) fn of_value(value: impl Into<Cow<'a, [u8]>>) -> Draft<'a> {
        Draft { value: Some(value.into()), ..Draft::default() }
    }

    /// Replaces the key if one is given. The new key chooses the partition.
    pub(super) fn with_key(self, key: Option<&[u8]>) -> Draft<'a> {
        match key {
            Some(key) => Draft { key: Some(key.to_vec()), partition: None, ..self },
            None => self,
        }
    }
}

impl<E: std::error::Error> From<E> for Fault {
    fn from(error: E) -> Fault {
        Fault::Line(error.to_string())
    }
}

impl Fault {
    /// Returns the failure that names the place of a wrong record.
    pub(super) fn at(self, place: &str) -> Failure {
        match self {
            Fault::Line(why) => Failure::new(format!("{place}: {}", printable(&why))),
            Fault::Run(failure) => failure,
        }
    }

    /// The fault of a record that lacks the field of --key.
    pub(super) fn no_key(field: &str) -> Fault {
        Fault::Line(format!("{field} is missing or empty, and --key needs it."))
    }
}
