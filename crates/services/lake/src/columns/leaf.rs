//! The values of one column of Parquet, with their levels.

use crate::format::fields::Primitive;

/// The values that are not null, in the widest form of their type, so that widening a column changes none of them.
#[derive(Clone, PartialEq, Debug)]
pub(crate) enum Values {
    Whole(Vec<i64>),
    Real(Vec<f64>),
    /// A decimal has 16 bytes in big-endian two's complement.
    Bytes {
        bytes: Vec<u8>,
        ends: Vec<usize>,
    },
}

#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) enum Cell<'a> {
    Whole(i64),
    Real(f64),
    Bytes(&'a [u8]),
}

/// Definition and repetition levels, one of each for every value, null and empty list.
#[derive(Clone, PartialEq, Default, Debug)]
pub(crate) struct Levels {
    pub(crate) definitions: Vec<i16>,
    pub(crate) repetitions: Vec<i16>,
}

#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Leaf {
    pub(crate) levels: Levels,
    pub(crate) values: Values,
}

/// A leaf with the place of each of its rows.
pub(crate) struct Rows<'a> {
    leaf: &'a Leaf,
    /// One for each row, and one for the end.
    starts: Vec<Start>,
}

#[derive(Clone, Copy)]
struct Start {
    level: usize,
    value: usize,
}

impl Values {
    pub(crate) fn of(primitive: Primitive) -> Values {
        use Primitive::{
            Binary, Boolean, Date, Decimal, Double, Float, Int, Long, String, Timestamp, TimestampTz, Uuid,
        };
        match primitive {
            Boolean | Int | Long | Date | Timestamp | TimestampTz => Values::Whole(Vec::new()),
            Float | Double => Values::Real(Vec::new()),
            Decimal { .. } | String | Uuid | Binary => Values::Bytes { bytes: Vec::new(), ends: Vec::new() },
        }
    }

    pub(crate) fn len(&self) -> usize {
        match self {
            Values::Whole(values) => values.len(),
            Values::Real(values) => values.len(),
            Values::Bytes { ends, .. } => ends.len(),
        }
    }

    pub(crate) fn get(&self, at: usize) -> Cell<'_> {
        match self {
            Values::Whole(values) => Cell::Whole(values[at]),
            Values::Real(values) => Cell::Real(values[at]),
            Values::Bytes { bytes, ends } => {
                Cell::Bytes(&bytes[at.checked_sub(1).map_or(0, |last| ends[last])..ends[at]])
            }
        }
    }

    /// Appends a value of the column's type, or an integer that a double holds.
    #[inline]
    pub(crate) fn push(&mut self, cell: Cell<'_>) {
        match (self, cell) {
            (Values::Whole(values), Cell::Whole(value)) => values.push(value),
            (Values::Real(values), Cell::Real(value)) => values.push(value),
            (Values::Real(values), Cell::Whole(value)) => values.push(value as f64),
            (Values::Bytes { bytes, ends }, Cell::Bytes(value)) => {
                bytes.extend_from_slice(value);
                ends.push(bytes.len());
            }
            (Values::Whole(_) | Values::Real(_) | Values::Bytes { .. }, _) => {
                unreachable!("a value is checked against its column before it is appended")
            }
        }
    }
}

impl Levels {
    #[inline]
    pub(crate) fn push(&mut self, definition: i16, repetition: i16) {
        self.definitions.push(definition);
        self.repetitions.push(repetition);
    }
}

impl Leaf {
    pub(crate) fn new(primitive: Primitive) -> Leaf {
        Leaf { levels: Levels::default(), values: Values::of(primitive) }
    }

    /// Returns the bytes that the leaf takes in memory.
    pub(crate) fn size(&self) -> usize {
        let bytes = if let Values::Bytes { bytes, .. } = &self.values { bytes.len() } else { 0 };
        4 * self.levels.definitions.len() + 8 * self.values.len() + bytes
    }

    /// Finds the rows. `defined` is the level of a value that is not null.
    pub(crate) fn rows(&self, defined: i16) -> Rows<'_> {
        let mut starts = Vec::new();
        let mut value = 0;
        for (level, (definition, repetition)) in
            self.levels.definitions.iter().zip(&self.levels.repetitions).enumerate()
        {
            if *repetition == 0 {
                starts.push(Start { level, value });
            }
            value += usize::from(*definition == defined);
        }
        starts.push(Start { level: self.levels.definitions.len(), value });
        Rows { leaf: self, starts }
    }
}

impl<'a> Rows<'a> {
    /// Returns the first value of a row.
    pub(crate) fn cell(&self, row: usize) -> Option<Cell<'a>> {
        let first = self.starts[row].value;
        (first < self.starts[row + 1].value).then(|| self.leaf.values.get(first))
    }

    pub(crate) fn whole(&self, row: usize) -> Option<i64> {
        if let Cell::Whole(whole) = self.cell(row)? { Some(whole) } else { None }
    }

    pub(crate) fn bytes(&self, row: usize) -> Option<&'a [u8]> {
        if let Cell::Bytes(bytes) = self.cell(row)? { Some(bytes) } else { None }
    }

    /// Appends a row to another leaf of the same column.
    pub(crate) fn copy(&self, row: usize, target: &mut Leaf) {
        let start = self.starts[row];
        let end = self.starts[row + 1];
        for level in start.level..end.level {
            target.levels.push(self.leaf.levels.definitions[level], self.leaf.levels.repetitions[level]);
        }
        (start.value..end.value).for_each(|value| target.values.push(self.leaf.values.get(value)));
    }
}
