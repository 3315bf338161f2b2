//! The types and extensions that a file can use, and Protobuf's rule for finding a name from the inside out.

use super::tree::{Block, Field, File, Imports};
use std::collections::BTreeMap;

/// The scalar types in the order of their numbers in a descriptor, each with the encoding that it shares with others.
pub(super) const SCALARS: [(i32, &str, &str); 15] = [
    (1, "double", "double"),
    (2, "float", "float"),
    (3, "int64", VARINT),
    (4, "uint64", VARINT),
    (5, "int32", VARINT),
    (6, "fixed64", "fixed64"),
    (7, "fixed32", "fixed32"),
    (8, "bool", VARINT),
    (9, "string", BYTES),
    (12, "bytes", BYTES),
    (13, "uint32", VARINT),
    (15, "sfixed32", "fixed32"),
    (16, "sfixed64", "fixed64"),
    (17, "sint32", "zigzag"),
    (18, "sint64", "zigzag"),
];
pub(super) const VARINT: &str = "varint";
pub(super) const BYTES: &str = "bytes";

/// A message or an enum.
pub(super) struct Declared<'a> {
    pub(super) block: &'a Block,
    pub(super) is_enum: bool,
    pub(super) package: &'a str,
    pub(super) is_imported: bool,
}

/// Declarations by their full names, which begin with a dot.
#[derive(Default)]
pub(super) struct Names<'a> {
    pub(super) types: BTreeMap<String, Declared<'a>>,
    pub(super) extensions: BTreeMap<String, &'a Field>,
}

impl<'a> Names<'a> {
    pub(super) fn of(file: &'a File, imports: &'a Imports) -> Names<'a> {
        let mut names = Names::default();
        for one in imports.values().chain([file]) {
            names.add(&one.body, &scope_of(&one.package), (&one.package, !std::ptr::eq(one, file)));
        }
        names
    }

    fn add(&mut self, outer: &'a Block, scope: &str, (package, is_imported): (&'a str, bool)) {
        let groups = [outer].into_iter().chain(&outer.oneofs).flat_map(|block| &block.groups).map(|(_, block)| block);
        let messages = outer.messages.iter().chain(groups).map(|block| (block, false));
        for (block, is_enum) in messages.chain(outer.enums.iter().map(|block| (block, true))) {
            let name = format!("{scope}.{}", block.name);
            self.add(block, &name, (package, is_imported));
            self.types.insert(name, Declared { block, is_enum, package, is_imported });
        }
        let fields = outer.extends.iter().flat_map(|block| &block.fields);
        self.extensions.extend(fields.map(|field| (format!("{scope}.{}", field.name), field)));
    }
}

/// Returns the scope of the declarations at the top of a package.
pub(super) fn scope_of(package: &str) -> String {
    if package.is_empty() { String::new() } else { format!(".{package}") }
}

/// Returns the encoding of a scalar type.
pub(super) fn encoding(of: &str) -> Option<&'static str> {
    SCALARS.iter().find(|(_, name, _)| *name == of).map(|(_, _, encoding)| *encoding)
}

/// Returns the full name and the declaration that `name` means in `scope`.
pub(super) fn find<'a, T>(all: &'a BTreeMap<String, T>, scope: &str, name: &str) -> Option<(&'a String, &'a T)> {
    if name.starts_with('.') {
        return all.get_key_value(name);
    }
    let mut scopes = std::iter::successors(Some(scope), |scope| Some(scope.rsplit_once('.')?.0));
    scopes.find_map(|scope| all.get_key_value(&format!("{scope}.{name}")))
}
