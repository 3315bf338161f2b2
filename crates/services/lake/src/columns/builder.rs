//! Collects rows, and grows the schema as they need it.

use super::batch::{Batch, Layout};
use super::column::{Growth, Members, Place};
use super::leaf::Levels;
use super::shaping::Shaping;
use super::tape::{Item, Tape};
use super::{names, rest};
use crate::format::fields::{Field, Primitive};
use ottla_connector::data::Schema;
use std::collections::BTreeSet;
use std::sync::Arc;

pub(crate) struct Builder {
    root: Members,
    growth: Growth,
    rows: usize,
    layout: Arc<Layout>,
}

impl Builder {
    /// Begins with the columns of a table, whose highest id ever is `last_id`.
    pub(crate) fn new(fields: &[Field], last_id: i32, shaping: &Shaping) -> Builder {
        let fields = shaping.columns(fields);
        let mut growth =
            Growth { last_id, last_written_id: last_id, is_lower_case: shaping.is_lower_case, ..Growth::default() };
        let mut root = Members::new(&fields, Place::default(), &Levels::default(), &mut growth);
        growth.leaves = shaping.leaves_in_use(&fields);
        let layout = Arc::new(Layout::new(root.take(&mut Vec::new())));
        Builder { root, growth, rows: 0, layout }
    }

    /// Keeps some columns from being replaced. A value of another type then gets a sibling column.
    pub(crate) fn keep_types(&mut self, ids: &BTreeSet<i32>) {
        self.growth.kept.extend(ids);
    }

    /// Returns about the bytes that the rows take in memory.
    pub(crate) fn size(&self) -> usize {
        self.growth.size
    }

    /// Returns the schema as of the last [`Builder::take`].
    pub(crate) fn layout(&self) -> &Arc<Layout> {
        &self.layout
    }

    /// Finds or makes a column for each field of a schema, without adding a row.
    pub(crate) fn declare(&mut self, schema: &Schema, shaping: &Shaping) {
        let mut tape = Tape::default();
        let sample = tape.add_sample(schema);
        if matches!(tape.item(sample), Item::Struct) {
            // A field whose sample does not convert gets its column with its first value.
            _ = shaping.apply(&mut tape, sample);
            self.root.follow_names(schema, &mut self.growth);
            self.root.declare(&tape, sample, &mut self.growth);
            // The new columns get their aliases and numbers.
            self.root.follow_names(schema, &mut self.growth);
        }
    }

    /// Adds one row with the members of some structs. Values that no column can hold go to `_kafka_rest`.
    pub(crate) fn push(&mut self, tape: &mut Tape, structs: &[usize]) {
        structs.iter().for_each(|at| self.root.write(tape, *at, 0, &mut self.growth));
        if !self.growth.homeless.is_empty() {
            self.growth.homeless.sort_unstable();
            let text = rest::text(tape, structs, &self.growth.homeless);
            let holder = tape.add(b"", Item::Struct);
            tape.add_bytes(names::REST, Primitive::String, &text);
            tape.close(holder);
            self.root.write(tape, holder, 0, &mut self.growth);
            self.growth.homeless.clear();
        }
        self.root.end(0, 0, &mut self.growth);
        self.rows += 1;
    }

    /// Returns the rows so far. Their columns can then only be widened or replaced.
    pub(crate) fn take(&mut self) -> Batch {
        let mut leaves = Vec::new();
        let fields = self.root.take(&mut leaves);
        if std::mem::take(&mut self.growth.has_changed) {
            self.layout = Arc::new(Layout::new(fields));
        }
        self.growth.last_written_id = self.growth.last_id;
        self.growth.size = 0;
        Batch { layout: self.layout.clone(), rows: std::mem::take(&mut self.rows), leaves }
    }
}
