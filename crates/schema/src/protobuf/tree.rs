//! The syntax tree of a Protobuf file, without comments.

use std::collections::BTreeMap;

/// The highest number of a field, which a range calls `max`.
pub(super) const NUMBER_MAX: i64 = (1 << 29) - 1;

/// Imported files by their paths.
pub(super) type Imports = BTreeMap<String, File>;

#[derive(Clone, Debug, Default)]
pub(super) struct File {
    pub(super) syntax: Option<String>,
    pub(super) package: String,
    pub(super) imports: Vec<String>,
    pub(super) public_imports: Vec<String>,
    pub(super) body: Block,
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
        self.imports.iter().chain(&self.public_imports)
    }
}

impl Block {
    /// Returns the key and the value if this is the message that a compiler makes for a map.
    pub(super) fn map_entry(&self) -> Option<(&Field, &Field)> {
        self.options
            .iter()
            .find(|(name, value)| name == "map_entry" && matches!(value, Constant::Word(word) if word == "true"))?;
        let numbered = |number| self.fields.iter().find(|field| field.number == number);
        numbered(1).zip(numbered(2))
    }

    /// Calls `change` with this block and all blocks in it.
    pub(super) fn change_all(&mut self, change: &impl Fn(&mut Block)) {
        change(self);
        let lists = [&mut self.oneofs, &mut self.extends, &mut self.messages, &mut self.enums, &mut self.services];
        let groups = self.groups.iter_mut().map(|(_, block)| block);
        lists.into_iter().flatten().chain(groups).for_each(|block| block.change_all(change));
    }

    /// Returns every list of options that belongs to the block or to one of its statements.
    pub(super) fn option_lists(&mut self) -> impl Iterator<Item = &mut Vec<Setting>> {
        let fields = self.fields.iter_mut().map(|field| &mut field.options);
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
        Constant::Message(merged)
    }
}
