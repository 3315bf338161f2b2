//! The normal form of a Protobuf file: full names, maps as `map<…>`, and sorted fields, ranges and options.
//!
//! Messages keep their order, because a record names its message by position. The first constant of an enum stays
//! the first, because it is the default.

use super::names::{Names, PATH, View, scope_of};
use super::tokens::integer;
use super::tree::{Block, Constant, Field, File, Imports, Range, Ranges, Setting, path_of};
use ottla_host::CollectTree;
use std::collections::BTreeMap;

pub(super) fn normalize(file: &File, imports: &Imports) -> File {
    let mut normal = file.clone();
    normal.syntax.take_if(|syntax| syntax == "proto2");
    for paths in [&mut normal.imports, &mut normal.public_imports] {
        paths.sort();
        paths.dedup();
    }
    let visible = file.visible(imports);
    let names = Names::among(file, imports, &visible);
    let paths = visible.iter().copied().chain([PATH]).collect_tree();
    Scope(View { names: &names, paths: &paths, scope: scope_of(&file.package) }).block(&mut normal.body);
    normal
}

struct Scope<'a>(View<'a>);

impl Scope<'_> {
    fn block(&self, block: &mut Block) {
        block.option_lists().for_each(|options| self.options(options));
        block.fields.iter_mut().for_each(|field| self.field(field));
        sort_fields(&mut block.fields);
        block.methods.iter_mut().flat_map(|method| &mut method.sides).for_each(|(_, of)| self.qualify(of));
        block.reserved = single_ranges(&block.reserved);
        block.extensions = single_ranges(&block.extensions);
        block.extends = self.merged(std::mem::take(&mut block.extends));
        block.messages.retain(|message| message.map_entry().is_none());
        for inner in [&mut block.oneofs, &mut block.extends, &mut block.services].into_iter().flatten() {
            self.block(inner);
        }
        let groups = block.groups.iter_mut().map(|(_, body)| body);
        for inner in block.messages.iter_mut().chain(&mut block.enums).chain(groups) {
            Scope(self.0.inside(&inner.name)).block(inner);
        }
        block.groups.sort_by_key(|(head, _)| head.number);
        block.oneofs.sort_by_key(|oneof| oneof.fields.first().map(|field| field.number));
    }

    fn field(&self, field: &mut Field) {
        if let Some((key, value)) = self.0.type_named(&field.of).and_then(|(_, of)| of.block.map_entry()) {
            (field.label, field.key, field.of) = (None, Some(key.of.clone()), value.of.clone());
        }
        self.qualify(&mut field.of);
    }

    fn qualify(&self, name: &mut String) {
        if let Some((full, _)) = self.0.type_named(name) {
            name.clone_from(full);
        }
    }

    /// Returns one `extend` block for each message.
    fn merged(&self, extends: Vec<Block>) -> Vec<Block> {
        let mut merged: Vec<Block> = Vec::new();
        let mut positions = BTreeMap::new();
        for mut extend in extends {
            self.qualify(&mut extend.name);
            let position = *positions.entry(extend.name.clone()).or_insert(merged.len());
            match merged.get_mut(position).filter(|_| extend.groups.is_empty()) {
                Some(earlier) => earlier.fields.extend(extend.fields),
                None => merged.push(extend),
            }
        }
        merged
    }

    /// Sorts options, and gathers `(a).b = 1` and `(a).c = 2` into `(a) = { b: 1, c: 2 }` if `a` is defined.
    fn options(&self, options: &mut Vec<Setting>) {
        let mut all: Vec<(Vec<String>, Constant)> =
            options.drain(..).map(|(name, it)| (self.path(&name), it)).collect();
        all.sort_by_cached_key(|(path, _)| path_of(&path[0]).take(1).collect::<String>().replace(['(', ')'], ""));
        for (path, value) in all {
            insert(options, &path, value);
        }
        *options = options.drain(..).map(|(name, value)| (name, constant(value))).collect();
    }

    /// Returns the full name of an option, and the members that lead into its value. An unknown option is one step,
    /// and so is a name with two dots in a row, because a member needs a name.
    fn path(&self, name: &str) -> Vec<String> {
        let step = |(at, step): (usize, &str)| match step.strip_prefix('(') {
            Some(custom) => {
                let full = self.shortest(self.0.extension(custom.trim_end_matches(')'))?.0);
                Some(if at == 0 { format!("({full})") } else { format!("[{}]", full.trim_start_matches('.')) })
            }
            None => (at > 0 && !step.is_empty()).then(|| step.to_owned()),
        };
        path_of(name).enumerate().map(step).collect::<Option<_>>().unwrap_or_else(|| vec![name.to_owned()])
    }

    /// Returns a full name without its first dot, unless a scope around this one would then hide it.
    fn shortest<'n>(&self, full: &'n str) -> &'n str {
        let first = full.split('.').nth(1);
        if self.0.scope.split('.').skip(2).any(|scope| Some(scope) == first) { full } else { &full[1..] }
    }
}

/// Sorts by number. In an enum, the default stays the first, and the first name of a number stays before its aliases.
fn sort_fields(fields: &mut [Field]) {
    let fixed = usize::from(fields.first().is_some_and(|first| first.of.is_empty()));
    fields[fixed..].sort_by_key(|field| field.number);
    for aliases in fields.chunk_by_mut(|one, other| one.number == other.number) {
        aliases[1..].sort_by(|one, other| one.name.cmp(&other.name));
    }
}

/// Adds a value at a path. Only its last step can be a repeated field, so the messages on the way are shared.
fn insert(members: &mut Vec<Setting>, path: &[String], value: Constant) {
    let Some((step, rest)) = path.split_first() else { return };
    if rest.is_empty() {
        return members.push((step.clone(), value));
    }
    if let Some((_, Constant::Message(inner))) = members.iter_mut().rfind(|(name, _)| name == step) {
        return insert(inner, rest, value);
    }
    let mut inner = Vec::new();
    insert(&mut inner, rest, value);
    members.push((step.clone(), Constant::Message(inner)));
}

fn constant(value: Constant) -> Constant {
    match value {
        Constant::Word(word) => Constant::Word(number(word)),
        Constant::List(mut items) if items.len() == 1 => constant(items.remove(0)),
        Constant::List(items) => Constant::List(items.into_iter().map(constant).collect()),
        Constant::Message(mut members) => {
            members.retain(|(_, value)| *value != Constant::List(Vec::new()));
            members.sort_by(|one, other| one.0.cmp(&other.0));
            Constant::message(members.into_iter().map(|(name, value)| (name, constant(value))).collect())
        }
        text @ Constant::Text(_) => text,
    }
}

/// Returns a number in decimal digits, and any other word as it is.
pub(super) fn number(word: String) -> String {
    let fraction = || word.parse::<f64>().ok().filter(|number| number.abs() < 1e19).map(|number| number.to_string());
    integer(&word).filter(|_| word != "-0").map(|number| number.to_string()).or_else(fraction).unwrap_or(word)
}

/// Returns a statement for each range. One with options stays whole, because each range would get a copy of them.
fn single_ranges(statements: &[Ranges]) -> Vec<Ranges> {
    let shortest = |range: &Range| match range {
        Range::Numbers(first, last) => Range::Numbers(*first, last.filter(|last| last != first)),
        Range::Name(_) => range.clone(),
    };
    let mut single = Vec::new();
    for Ranges { ranges, highest, options } in statements {
        let chunks = ranges.chunks(if options.is_empty() { 1 } else { usize::MAX });
        single.extend(chunks.map(|chunk| Ranges {
            ranges: chunk.iter().map(shortest).collect(),
            highest: *highest,
            options: options.clone(),
        }));
    }
    single.sort_by(|one, other| one.ranges.cmp(&other.ranges));
    single
}
