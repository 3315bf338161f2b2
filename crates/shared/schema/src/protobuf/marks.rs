//! Names that Confluent's registry accepts side by side, and `prost-reflect` does not.
//!
//! Examples are the fields `user_name` and `username`, or the constant `UNKNOWN` in two enums of one message. In a
//! descriptor, the later one has a mark at its end.

use foldhash::fast::FixedState;
use prost_reflect::{EnumDescriptor, EnumValueDescriptor, FieldDescriptor, MessageDescriptor};
use std::hash::BuildHasher;

/// The first character of a mark. No identifier has it.
const MARK: char = '\u{1f}';

/// Returns the name of a field or of an enum's constant as its file spells it. Use it on every name of a descriptor.
pub fn declared_name(name: &str) -> &str {
    name.split_once(MARK).map_or(name, |(declared, _)| declared)
}

/// Returns the field that its file declares with this name.
pub fn field_named(of: &MessageDescriptor, name: &str) -> Option<FieldDescriptor> {
    of.get_field_by_name(name).or_else(|| of.get_field_by_name(&marked(name, of.name())))
}

/// Returns the constant that its file declares with this name.
pub fn constant_named(of: &EnumDescriptor, name: &str) -> Option<EnumValueDescriptor> {
    of.get_value_by_name(name).or_else(|| of.get_value_by_name(&marked(name, of.name())))
}

/// Returns a name that differs from all others in the scope of `owner`, which is the message or the enum.
pub(super) fn marked(name: &str, owner: &str) -> String {
    format!("{name}{MARK}{:x}", FixedState::default().hash_one([name, owner]))
}
