//! The normal form of a Protobuf file: full names, maps as `map<…>`, and sorted fields, ranges and options.
//!
//! Messages keep their order, because a record names its message by position.

use super::names::{Names, find, scope_of};
use super::tokens::integer;
use super::tree::{Block, Constant, Field, File, Imports, Range, Ranges, Setting};

pub(super) fn normalize(file: &File, imports: &Imports) -> File {
    let mut normal = file.clone();
    normal.syntax.take_if(|syntax| syntax == "proto2");
    for paths in [&mut normal.imports, &mut normal.public_imports] {
        paths.sort();
        paths.dedup();
    }
    Scope { names: &Names::of(file, imports), name: scope_of(&file.package) }.block(&mut normal.body);
    normal
}

struct Scope<'a> {
    names: &'a Names<'a>,
    name: String,
}

impl Scope<'_> {
    fn block(&self, block: &mut Block) {
        block.option_lists().for_each(|options| self.options(options));
        block.fields.iter_mut().for_each(|field| self.field(field));
        block.fields.sort_by(|one, other| (one.number, &one.name).cmp(&(other.number, &other.name)));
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
            Scope { names: self.names, name: format!("{}.{}", self.name, inner.name) }.block(inner);
        }
        block.groups.sort_by_key(|(head, _)| head.number);
        block.oneofs.sort_by_key(|oneof| oneof.fields.first().map(|field| field.number));
    }

    fn field(&self, field: &mut Field) {
        if let Some((key, value)) =
            find(&self.names.types, &self.name, &field.of).and_then(|(_, of)| of.block.map_entry())
        {
            (field.label, field.key, field.of) = (None, Some(key.of.clone()), value.of.clone());
        }
        self.qualify(&mut field.of);
    }

    fn qualify(&self, name: &mut String) {
        if let Some((full, _)) = find(&self.names.types, &self.name, name) {
            name.clone_from(full);
        }
    }

    /// Returns one `extend` block for each message.
    fn merged(&self, extends: Vec<Block>) -> Vec<Block> {
        let mut merged: Vec<Block> = Vec::new();
        for mut extend in extends {
            self.qualify(&mut extend.name);
            match merged.iter_mut().find(|earlier| earlier.name == extend.name && extend.groups.is_empty()) {
                Some(earlier) => earlier.fields.extend(extend.fields),
                None => merged.push(extend),
            }
        }
        merged
    }

    /// Sorts options, and gathers `(a).b = 1` and `(a).c = 2` into `(a) = { b: 1, c: 2 }`.
    fn options(&self, options: &mut Vec<Setting>) {
        let mut all: Vec<(Setting, bool)> = options.drain(..).map(|option| self.whole(option)).collect();
        all.sort_by_cached_key(|((name, _), _)| name.trim_matches(['(', ')']).to_owned());
        for ((name, value), is_repeated) in all {
            match (options.last_mut(), value) {
                (Some((last, Constant::Message(members))), Constant::Message(more))
                    if *last == name && !is_repeated =>
                {
                    members.extend(more);
                }
                (_, value) => options.push((name, value)),
            }
        }
        *options = options.drain(..).map(|(name, value)| (name, constant(value))).collect();
    }

    /// Returns a custom option under its full name, with the rest of its path in the value, and whether it may repeat.
    fn whole(&self, (name, value): Setting) -> (Setting, bool) {
        let custom =
            name.strip_prefix('(').and_then(|name| name.split_once(')')).filter(|(_, path)| !path.contains('('));
        let Some((extension, path)) = custom else { return ((name, value), true) };
        let steps = path.rsplit('.').filter(|step| !step.is_empty());
        let value = steps.fold(value, |value, step| Constant::Message(vec![(step.to_owned(), value)]));
        let found = find(&self.names.extensions, &self.name, extension);
        let full = found.map_or(extension, |(full, _)| full).trim_start_matches('.');
        ((format!("({full})"), value), found.is_some_and(|(_, field)| field.label == Some("repeated")))
    }
}

fn constant(value: Constant) -> Constant {
    match value {
        Constant::Word(word) => {
            let fraction =
                || word.parse::<f64>().ok().filter(|number| number.abs() < 1e19).map(|number| number.to_string());
            Constant::Word(integer(&word).map(|number| number.to_string()).or_else(fraction).unwrap_or(word))
        }
        Constant::List(mut items) if items.len() == 1 => constant(items.remove(0)),
        Constant::List(items) => Constant::List(items.into_iter().map(constant).collect()),
        Constant::Message(mut members) => {
            members.retain(|(_, value)| *value != Constant::List(Vec::new()));
            members.sort_by(|one, other| one.0.cmp(&other.0));
            // Two messages under one name come from two paths into the same message.
            members.dedup_by(|later, earlier| match (&mut earlier.1, &mut later.1) {
                (Constant::Message(members), Constant::Message(more)) if earlier.0 == later.0 => {
                    members.append(more);
                    true
                }
                _ => false,
            });
            Constant::message(members.into_iter().map(|(name, value)| (name, constant(value))).collect())
        }
        text @ Constant::Text(_) => text,
    }
}

/// Returns a statement for each range. One with options stays whole, because each range would get a copy of them.
fn single_ranges(statements: &[Ranges]) -> Vec<Ranges> {
    let shortest = |range: &Range| match range {
        Range::Numbers(first, last) => Range::Numbers(*first, last.filter(|last| last != first)),
        Range::Name(_) => range.clone(),
    };
    let mut single = Vec::new();
    for Ranges { ranges, options } in statements {
        let chunks = ranges.chunks(if options.is_empty() { 1 } else { usize::MAX });
        single.extend(
            chunks.map(|chunk| Ranges { ranges: chunk.iter().map(shortest).collect(), options: options.clone() }),
        );
    }
    single.sort_by(|one, other| one.ranges.cmp(&other.ranges));
    single
}
