//! The syntax tree of a Protobuf file, without comments.

use std::collections::{BTreeMap, BTreeSet};

/// The highest number of a field, which a range calls `max`.
pub(super) const NUMBER_MAX: i64 = (1 << 29) - 1;

/// The file that defines Confluent's options.
pub(super) const META: &str = "confluent/meta.proto";

/// Imported files by their paths.
pub(super) type Imports = BTreeMap<String, File>;

#[derive(Clone, Debug, Default)]
pub(super) struct File {
    pub(super) syntax: Option<String>,
    pub(super) package: String,
    pub(super) imports: Vec<String>,
    pub(super) public_imports: Vec<String>,
    /// [`META`] if the file uses Confluent's options. Confluent's converter uses them without an import.
    pub(super) implied_import: Option<String>,
    pub(super) body: Block,
    /// The name in the descriptor, if the file was read from one.
    pub(super) descriptor_name: Option<String>,
}

/// What stands between two braces, or in a file. Each kind of block uses some of the lists.
#[derive(Clone, Debug, Default)]
pub(super) struct Block {
    pub(super) name: String,
    pub(super) options: Vec<Setting>,
    pub(super) reserved: Vec<Ranges>,
    /// Fields, or the constants of an enum, which have no type.
    pub(super) fields: Vec<Field>,
    pub(super) oneofs: Vec<Block>,
    pub(super) groups: Vec<(Field, Block)>,
    pub(super) extensions: Vec<Ranges>,
    pub(super) extends: Vec<Block>,
    pub(super) messages: Vec<Block>,
    pub(super) enums: Vec<Block>,
    pub(super) services: Vec<Block>,
    pub(super) methods: Vec<Method>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Field {
    pub(super) label: Option<&'static str>,
    /// The type of the keys, if the field is a map.
    pub(super) key: Option<String>,
    pub(super) of: String,
    pub(super) name: String,
    pub(super) number: i64,
    pub(super) options: Vec<Setting>,
}

#[derive(Clone, Debug)]
pub(super) struct Method {
    pub(super) name: String,
    /// For the request and the response: whether it is a stream, and its type.
    pub(super) sides: [(bool, String); 2],
    pub(super) options: Vec<Setting>,
}

/// A `reserved` or `extensions` statement.
#[derive(Clone, Debug)]
pub(super) struct Ranges {
    pub(super) ranges: Vec<Range>,
    /// The number that `max` stands for. It is higher in an enum.
    pub(super) highest: i64,
    pub(super) options: Vec<Setting>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Range {
    /// The first number, and the last one if it is written.
    Numbers(i64, Option<i64>),
    Name(String),
}

/// An option, or a member of an option's value. The name is as written, with its parentheses.
pub(super) type Setting = (String, Constant);

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Constant {
    /// A number, a boolean or a constant of an enum.
    Word(String),
    Text(Vec<u8>),
    List(Vec<Constant>),
    Message(Vec<Setting>),
}

impl File {
    pub(super) fn all_imports(&self) -> impl Iterator<Item = &String> {
        self.imports.iter().chain(&self.public_imports).chain(&self.implied_import)
    }

    pub(super) fn is_proto3(&self) -> bool {
        self.syntax.as_deref() == Some("proto3")
    }

    /// Returns the paths of the imports that exist, each once.
    pub(super) fn direct<'a>(&'a self, imports: &'a Imports) -> Vec<&'a str> {
        self.followed(imports, |_| [].iter())
    }

    /// Returns the direct imports, and then the files that they make public.
    pub(super) fn visible<'a>(&'a self, imports: &'a Imports) -> Vec<&'a str> {
        self.followed(imports, |file| file.public_imports.iter())
    }

    /// Returns the imports, direct or not.
    pub(super) fn reachable<'a>(&'a self, imports: &'a Imports) -> Vec<&'a str> {
        self.followed(imports, File::all_imports)
    }

    fn followed<'a, I: Iterator<Item = &'a String>>(
        &'a self,
        imports: &'a Imports,
        next: impl Fn(&'a File) -> I,
    ) -> Vec<&'a str> {
        let mut seen = BTreeSet::new();
        let mut is_new = |path: &&'a String| imports.contains_key(*path) && seen.insert(*path);
        let mut paths: Vec<&str> = self.all_imports().filter(&mut is_new).map(String::as_str).collect();
        let mut done = 0;
        while let Some(path) = paths.get(done) {
            paths.extend(next(&imports[*path]).filter(&mut is_new).map(String::as_str));
            done += 1;
        }
        paths
    }
}

impl Block {
    /// Returns the key and the value if this is the message that a compiler makes for a map.
    pub(super) fn map_entry(&self) -> Option<(&Field, &Field)> {
        // A real entry has one option and two fields. The bounds keep this quick for each use of a large message.
        self.options
            .iter()
            .take(8)
            .filter(|_| self.fields.len() == 2)
            .find(|(name, value)| name == "map_entry" && matches!(value, Constant::Word(word) if word == "true"))?;
        let numbered = |number| self.fields.iter().find(|field| field.number == number);
        numbered(1).zip(numbered(2))
    }

    /// Returns the fields and groups of the block and of its oneofs.
    pub(super) fn own_fields(&self) -> impl Iterator<Item = &Field> {
        let homes = [self].into_iter().chain(&self.oneofs);
        homes.flat_map(|home| home.fields.iter().chain(home.groups.iter().map(|(head, _)| head)))
    }

    /// Calls `change` with this block and all blocks in it.
    pub(super) fn change_all(&mut self, change: &mut impl FnMut(&mut Block)) {
        change(self);
        let lists = [&mut self.oneofs, &mut self.extends, &mut self.messages, &mut self.enums, &mut self.services];
        let groups = self.groups.iter_mut().map(|(_, block)| block);
        lists.into_iter().flatten().chain(groups).for_each(|block| block.change_all(change));
    }

    /// Returns every list of options that belongs to the block or to one of its statements.
    pub(super) fn option_lists(&mut self) -> impl Iterator<Item = &mut Vec<Setting>> {
        let groups = self.groups.iter_mut().map(|(head, _)| head);
        let fields = self.fields.iter_mut().chain(groups).map(|field| &mut field.options);
        let methods = self.methods.iter_mut().map(|method| &mut method.options);
        let extensions = self.extensions.iter_mut().map(|ranges| &mut ranges.options);
        [&mut self.options].into_iter().chain(fields).chain(methods).chain(extensions)
    }
}

impl Constant {
    /// Returns a message in which the values of a name that is given several times are one list.
    pub(super) fn message(members: Vec<Setting>) -> Constant {
        let items = |value| if let Constant::List(items) = value { items } else { vec![value] };
        let mut positions = BTreeMap::new();
        let mut merged: Vec<Setting> = Vec::new();
        for (name, value) in members {
            let position = *positions.entry(name.clone()).or_insert(merged.len());
            let Some((_, earlier)) = merged.get_mut(position) else {
                merged.push((name, value));
                continue;
            };
            let mut all = items(std::mem::replace(earlier, Constant::List(Vec::new())));
            all.extend(items(value));
            *earlier = Constant::List(all);
        }
        merged.shrink_to_fit();
        Constant::Message(merged)
    }
}

/// Returns whether an option is a custom one, and not Confluent's.
pub(super) fn is_foreign(option: &str) -> bool {
    option.strip_prefix('(').is_some_and(|name| !name.trim_start_matches('.').starts_with("confluent."))
}

/// Returns the steps of an option's name: `(a.b)` and `c` for `(a.b).c`.
pub(super) fn path_of(option: &str) -> impl Iterator<Item = &str> {
    let mut is_enclosed = false;
    option.split(move |letter| {
        is_enclosed = letter == '(' || (is_enclosed && letter != ')');
        letter == '.' && !is_enclosed
    })
}
