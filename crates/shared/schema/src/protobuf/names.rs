//! The types and extensions that a file can use, and Protobuf's rule for finding a name from the inside out.

use super::tree::{Block, Field, File, Imports};
use std::collections::{BTreeMap, BTreeSet};

/// The path of the schema's own file, as Confluent's registry names it.
pub(super) const PATH: &str = "default";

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
    pub(super) path: &'a str,
}

/// Declarations by their full names, which begin with a dot.
#[derive(Default)]
pub(super) struct Names<'a> {
    pub(super) types: BTreeMap<String, Declared<'a>>,
    /// Each with the path of its file.
    extensions: BTreeMap<String, (&'a Field, &'a str)>,
}

/// The names that one scope of a file can use.
pub(super) struct View<'a> {
    pub(super) names: &'a Names<'a>,
    /// The paths of the file and of those that it sees.
    pub(super) paths: &'a BTreeSet<&'a str>,
    pub(super) scope: String,
}

impl<'a> Names<'a> {
    /// Returns the declarations of a file and of its imports at `paths`.
    pub(super) fn among(file: &'a File, imports: &'a Imports, paths: &[&'a str]) -> Names<'a> {
        let mut names = Names::default();
        for (path, file) in paths.iter().map(|path| (*path, &imports[*path])).chain([(PATH, file)]) {
            names.add(&file.body, &scope_of(&file.package), file, path);
        }
        names
    }

    fn add(&mut self, outer: &'a Block, scope: &str, file: &'a File, path: &'a str) {
        let homes = [outer].into_iter().chain(&outer.oneofs).chain(&outer.extends);
        let groups = homes.flat_map(|block| &block.groups).map(|(_, block)| block);
        let messages = outer.messages.iter().chain(groups).map(|block| (block, false));
        for (block, is_enum) in messages.chain(outer.enums.iter().map(|block| (block, true))) {
            let name = format!("{scope}.{}", block.name);
            self.add(block, &name, file, path);
            self.types.insert(name, Declared { block, is_enum, package: &file.package, path });
        }
        let fields = outer.extends.iter().flat_map(|block| &block.fields);
        self.extensions.extend(fields.map(|field| (format!("{scope}.{}", field.name), (field, path))));
    }
}

impl<'a> View<'a> {
    pub(super) fn inside(&self, name: &str) -> View<'a> {
        View { scope: format!("{}.{name}", self.scope), ..*self }
    }

    pub(super) fn type_named(&self, name: &str) -> Option<(&'a String, &'a Declared<'a>)> {
        meanings(&self.names.types, &self.scope, name).find(|(_, declared)| self.paths.contains(declared.path))
    }

    pub(super) fn extension(&self, name: &str) -> Option<(&'a String, &'a Field)> {
        let mut found = meanings(&self.names.extensions, &self.scope, name);
        found.find_map(|(full, (field, path))| self.paths.contains(path).then_some((full, *field)))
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

/// Returns the full names and the declarations that `name` can mean in `scope`, the innermost first.
pub(super) fn meanings<'a, T>(
    all: &'a BTreeMap<String, T>,
    scope: &str,
    name: &str,
) -> impl Iterator<Item = (&'a String, &'a T)> {
    let (innermost, name) = name.strip_prefix('.').map_or((scope, name), |name| ("", name));
    let scopes = std::iter::successors(Some(innermost), |scope| Some(scope.rsplit_once('.')?.0));
    scopes.filter_map(move |scope| all.get_key_value(&format!("{scope}.{name}")))
}
