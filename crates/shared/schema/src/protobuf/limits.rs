//! The limits of a Protobuf schema together with its imports. Each is checked before the work that it bounds.
//!
//! The length of the text says little about that work: a full name repeats the names around it, a map is a message,
//! and `prost-reflect` keeps three copies of each declaration and searches some lists for each field.

use super::tree::{Block, Constant, Field, File, Setting};
use crate::source::{Import, InvalidSchema};

/// The most imports, direct or not.
const IMPORTS_MAX: usize = 500;
/// The most bytes of all texts, with their comments.
const TEXT_BYTES_MAX: usize = 8 << 20;
/// The most statements, ranges, options and parts of their values that are parsed.
pub(super) const PARTS_MAX: usize = 150_000;
/// The most memory of a decoded `FileDescriptorProto`.
pub(super) const DESCRIPTOR_BYTES_MAX: usize = 64 << 20;
/// The most memory of a compiled schema, by the estimates below.
const MEMORY_BYTES_MAX: usize = 128 << 20;
/// The most steps of searches. One takes a few nanoseconds.
const STEPS_MAX: usize = 200_000_000;

// Measured memory of each part, from the syntax tree to the linked descriptor.
const BLOCK_BYTES: usize = 1700;
const FIELD_BYTES: usize = 1400;
const CONSTANT_BYTES: usize = 900;
const OPTION_BYTES: usize = 700;
const RANGE_BYTES: usize = 300;
/// The number of copies of a full name or of a string.
const COPIES: usize = 6;

/// Checks the texts before they are parsed.
pub(super) fn check_texts(text: &str, imports: &[Import]) -> Result<(), InvalidSchema> {
    if imports.len() > IMPORTS_MAX {
        return Err(InvalidSchema(format!("a Protobuf schema may import at most {IMPORTS_MAX} files")));
    }
    let imported: usize = imports.iter().map(|import| import.name.len() + import.text.len()).sum();
    if text.len() + imported > TEXT_BYTES_MAX {
        return Err(too_large(&format!("has more than {} MiB of text", TEXT_BYTES_MAX >> 20)));
    }
    Ok(())
}

/// Checks the syntax trees before they are printed, compared or compiled.
pub(super) fn check_trees<'a>(files: impl Iterator<Item = &'a File>) -> Result<(), InvalidSchema> {
    let mut cost = Cost::default();
    for file in files {
        cost.files += 1;
        cost.public_imports += file.public_imports.len();
        cost.bytes += file.all_imports().map(|path| RANGE_BYTES + COPIES * path.len()).sum::<usize>();
        let scope = Scope { bytes: file.package.len(), levels: 1 + file.package.matches('.').count() };
        cost.bytes += scope.bytes * scope.levels;
        cost.block(&file.body, scope);
    }
    let searches = 20 * cost.files * cost.public_imports
        + cost.defaults * cost.longest_block
        + cost.extensions * (cost.options + cost.ranges);
    if cost.bytes > MEMORY_BYTES_MAX {
        Err(too_large(&format!("would take more than {} MiB of memory", MEMORY_BYTES_MAX >> 20)))
    } else if cost.steps + searches > STEPS_MAX {
        Err(too_large(&format!("would take more than {STEPS_MAX} steps to compile")))
    } else {
        Ok(())
    }
}

pub(super) fn too_large(why: &str) -> InvalidSchema {
    InvalidSchema(format!("the Protobuf schema with its imports {why}; divide it, and import only what is used"))
}

#[derive(Default)]
struct Cost {
    bytes: usize,
    steps: usize,
    files: usize,
    public_imports: usize,
    /// The default of a field is searched among the constants of its enum.
    defaults: usize,
    longest_block: usize,
    /// An option is searched among the extensions, and an extension among the ranges.
    extensions: usize,
    options: usize,
    ranges: usize,
}

/// The size of the full name of a block.
#[derive(Clone, Copy)]
struct Scope {
    bytes: usize,
    levels: usize,
}

impl Cost {
    fn block(&mut self, block: &Block, outer: Scope) {
        let scope = Scope { bytes: outer.bytes + 1 + block.name.len(), levels: outer.levels + 1 };
        self.name(BLOCK_BYTES, &block.name, outer);
        self.options(&block.options, scope, 1);
        let mut ranges = 0;
        for statement in block.reserved.iter().chain(&block.extensions) {
            ranges += statement.ranges.len();
            self.options(&statement.options, scope, statement.ranges.len());
        }
        self.ranges += ranges;
        self.bytes += ranges * RANGE_BYTES;
        let fields = block.own_fields().count();
        // The constants of an enum are inserted into a sorted list.
        self.steps += fields * (ranges + fields / 64);
        self.longest_block = self.longest_block.max(fields);
        self.extensions += block.extends.iter().map(|extend| extend.own_fields().count()).sum::<usize>();
        block.fields.iter().chain(block.groups.iter().map(|(head, _)| head)).for_each(|field| self.field(field, scope));
        for method in &block.methods {
            method.sides.iter().for_each(|(_, of)| self.name(FIELD_BYTES / 2 + method.name.len(), of, scope));
            self.options(&method.options, scope, 1);
        }
        let lists = [&block.oneofs, &block.extends, &block.messages, &block.enums, &block.services];
        let groups = block.groups.iter().map(|(_, body)| body);
        lists.into_iter().flatten().chain(groups).for_each(|inner| self.block(inner, scope));
    }

    fn field(&mut self, field: &Field, scope: Scope) {
        let bytes = match (&field.key, field.label) {
            (Some(_), _) => BLOCK_BYTES + 3 * FIELD_BYTES + 3 * COPIES * (scope.bytes + field.name.len()),
            (None, Some("optional")) => FIELD_BYTES + RANGE_BYTES + COPIES * scope.bytes,
            (None, _) if field.of.is_empty() => CONSTANT_BYTES,
            (None, _) => FIELD_BYTES,
        };
        self.name(bytes + 2 * COPIES * field.name.len(), &field.of, scope);
        self.defaults += field.options.iter().filter(|(name, _)| name == "default").count();
        self.options(&field.options, scope, 1);
    }

    /// Counts a part with a name, which is searched in each scope around it.
    fn name(&mut self, bytes: usize, name: &str, scope: Scope) {
        self.bytes += bytes + COPIES * (scope.bytes + name.len());
        self.steps += scope.levels * (60 + (scope.bytes + name.len()) / 4);
    }

    fn options(&mut self, options: &[Setting], scope: Scope, copies: usize) {
        let mut one = Cost::default();
        for (name, value) in options {
            one.name(OPTION_BYTES * (1 + name.matches(')').count()), name, scope);
            one.constant(value);
        }
        // Normalizing searches the members of the other options for each step of a path such as `(a).b.c`.
        let path_steps: usize = options.iter().filter_map(|(name, _)| name.split_once(')')).map(dots_behind).sum();
        self.bytes += copies * (one.bytes + path_steps * OPTION_BYTES);
        self.steps += copies * one.steps + path_steps * one.options;
        self.options += copies * one.options;
    }

    fn constant(&mut self, value: &Constant) {
        self.options += 1;
        self.bytes += RANGE_BYTES;
        match value {
            Constant::Word(word) => self.bytes += COPIES * word.len(),
            Constant::Text(text) => self.bytes += 2 * COPIES * text.len(),
            Constant::List(items) => items.iter().for_each(|item| self.constant(item)),
            Constant::Message(members) => {
                self.bytes += OPTION_BYTES + members.iter().map(|(name, _)| COPIES * name.len()).sum::<usize>();
                members.iter().for_each(|(_, value)| self.constant(value));
            }
        }
    }
}

fn dots_behind((_, path): (&str, &str)) -> usize {
    path.matches('.').count()
}
