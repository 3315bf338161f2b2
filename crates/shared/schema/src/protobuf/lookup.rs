//! Whether a request names a stored version whose text differs from the one that this release would store.

use super::compile;
use super::file::ProtobufSchema;
use super::names::PATH;
use super::normalize::{normalize, number};
use super::print::print;
use super::tree::{Block, Constant, File, NUMBER_MAX, Range, Setting, is_foreign, path_of};
use foldhash::fast::FixedState;
use std::hash::BuildHasher;

/// The options of Protobuf itself that Confluent's registry leaves out when it prints a descriptor.
const UNPRINTED: [&str; 6] = [
    "lazy",
    "unverified_lazy",
    "weak",
    "message_set_wire_format",
    "php_generic_services",
    "deprecated_legacy_json_field_conflicts",
];

impl ProtobufSchema {
    /// Returns whether a request with this schema names `stored`. `normalizes` is the request's parameter `normalize`.
    ///
    /// Confluent's registry and other releases print some options in another order, or not at all.
    pub fn finds(&self, stored: &ProtobufSchema, normalizes: bool) -> bool {
        if self.file.package != stored.file.package {
            return false;
        }
        let is_descriptor = self.file.descriptor_name.is_some();
        let key = |mut file: File| {
            file.body.change_all(&mut |block| {
                clamp_ranges(block);
                if normalizes {
                    block.fields.sort_by(|one, other| (one.number, &one.name).cmp(&(other.number, &other.name)));
                }
                if normalizes || is_descriptor {
                    flatten_options(block);
                }
            });
            print(&file)
        };
        let wanted = key(stored.file.clone());
        let is_wanted = |file: File| key(if normalizes { normalize(&file, &self.imports) } else { file }) == wanted;
        is_wanted(self.file.clone())
            || (is_descriptor && is_wanted(as_confluent_reads(self.file.clone())))
            || (self.file.descriptor_name.as_deref() == Some(PATH) && is_serialized_form(self, stored))
    }
}

/// Returns whether `own` is what `format=serialized` returns for `stored`.
fn is_serialized_form(own: &ProtobufSchema, stored: &ProtobufSchema) -> bool {
    let bytes = |schema: &ProtobufSchema| compile::serialized(&schema.file, &schema.imports).ok();
    // Most versions of a subject differ in the numbers of their fields, and need not be compiled.
    let [own_numbers, stored_numbers] = [own, stored].map(|schema| {
        let messages = schema.file.body.messages.iter();
        messages.flat_map(|message| message.own_fields().map(|field| field.number))
    });
    own_numbers.eq(stored_numbers) && bytes(stored).is_some_and(|it| Some(it) == bytes(own))
}

/// Returns a descriptor without the options that Confluent's registry does not know.
fn as_confluent_reads(mut file: File) -> File {
    let is_read = |(name, value): &Setting| {
        !is_foreign(name) && !UNPRINTED.contains(&name.as_str()) && *value != Constant::Message(Vec::new())
    };
    file.body.change_all(&mut |block| block.option_lists().for_each(|options| options.retain(is_read)));
    file
}

/// Ends ranges where Confluent's registry prints `max`, which is too early in an enum.
fn clamp_ranges(block: &mut Block) {
    for statement in &mut block.reserved {
        statement.highest = NUMBER_MAX;
        for range in &mut statement.ranges {
            if let Range::Numbers(_, Some(last)) = range {
                *last = NUMBER_MAX.min(*last);
            }
        }
    }
}

/// Replaces options by the numbers and strings in them, so that their order and their grouping do not count.
fn flatten_options(block: &mut Block) {
    for field in block.extends.iter_mut().flat_map(|extend| &mut extend.fields) {
        field.options.retain(|(name, _)| name != "json_name");
    }
    for options in block.option_lists() {
        let mut leaves = Vec::new();
        for (name, value) in options.drain(..) {
            add_leaves(path_of(&name).fold(0, below), value, &mut leaves);
        }
        leaves.sort_by_key(|(path, _)| *path);
        options.extend(leaves.into_iter().map(|(path, value)| (path.to_string(), value)));
    }
}

/// Returns the hash of a longer path. The path itself would repeat long names for each leaf.
fn below(path: u64, step: &str) -> u64 {
    FixedState::default().hash_one((path, step.trim_matches(['(', ')', '[', ']', '.'])))
}

fn add_leaves(path: u64, value: Constant, leaves: &mut Vec<(u64, Constant)>) {
    match value {
        Constant::List(mut items) => {
            // The entries of a map have no order. Other items have no key, and stay as they are.
            items.sort_by_cached_key(key_of);
            items.into_iter().for_each(|item| add_leaves(path, item, leaves));
        }
        Constant::Message(members) if !members.is_empty() => {
            members.into_iter().for_each(|(name, value)| add_leaves(below(path, &name), value, leaves));
        }
        Constant::Word(word) => leaves.push((path, Constant::Word(number(word)))),
        Constant::Message(_) | Constant::Text(_) => leaves.push((path, value)),
    }
}

fn key_of(entry: &Constant) -> Option<Vec<u8>> {
    match entry {
        Constant::Message(members) if members.len() == 2 && members.iter().any(|(name, _)| name == "value") => {
            members.iter().find_map(|(name, key)| match key {
                Constant::Text(key) if name == "key" => Some(key.clone()),
                _ => None,
            })
        }
        _ => None,
    }
}
