//! Whether the messages of one Protobuf file read those of another. Messages match by name, fields by number.

use super::file::ProtobufSchema;
use super::names::{BYTES, Declared, Names, PATH, VARINT, encoding, meanings, scope_of};
use super::tree::{Block, Field};
use crate::comparison::Comparison;
use crate::rules::{Incompatibility, Policy, Rule};
use crate::source::Format;
use ottla_host::CollectTree;
use std::collections::{BTreeMap, BTreeSet};

/// A part is the full name of a message, or `None` for the file.
type Out<'a> = Comparison<Option<&'a str>>;
/// The fields of a message by number, each with the name of its oneof.
type Fields<'a> = BTreeMap<i64, (&'a Field, Option<&'a str>)>;

/// A message or a file, of the reader or of the writer.
#[derive(Clone, Copy)]
struct Side<'a> {
    names: &'a Names<'a>,
    scope: &'a str,
    block: &'a Block,
}

/// What a type name means.
enum Meaning<'a> {
    Scalar(&'static str),
    /// The name within its package, and the declaration if there is one.
    Message(&'a str, Option<(&'a String, &'a Declared<'a>)>),
}

pub(crate) fn compare(reader: &ProtobufSchema, writer: &ProtobufSchema) -> Vec<Incompatibility> {
    let files = [reader, writer].map(|ProtobufSchema { file, imports }| {
        let paths: Vec<&str> = imports.keys().map(String::as_str).collect();
        (Names::among(file, imports, &paths), scope_of(&file.package), &file.body)
    });
    let [read, written] = files.each_ref().map(|(names, scope, block)| Side { names, scope, block });
    Comparison::new(None, None, Policy::Strict).run(Format::Protobuf, |out, reader, writer| {
        if reader.is_none() && read.scope != written.scope {
            out.report(Rule::PackageChanged, "");
        }
        messages(out, read.at(reader), written.at(writer));
    })
}

fn messages<'a>(out: &mut Out<'a>, reader: Side<'a>, writer: Side<'a>) {
    let (read, written) = (reader.fields(), writer.fields());
    // A pair is checked again whenever a message in it turns out incompatible, so its size counts each time.
    let parts = read.len() + written.len() + reader.block.oneofs.len() + writer.block.messages.len();
    if !out.spend(parts * (reader.search_steps() + writer.search_steps())) {
        return;
    }
    reader.block.oneofs.iter().for_each(|oneof| exclusive(out, oneof, &written));
    removed(out, &read, &written);
    for (number, (field, oneof)) in &read {
        let steps = oneof.map_or_else(|| number.to_string(), |oneof| format!("{oneof}/{number}"));
        let rule = match written.get(number) {
            Some((old, _)) => fields(out, [(reader, field), (writer, old)], &steps),
            None => (field.label == Some("required")).then_some(Rule::RequiredFieldAdded),
        };
        rule.into_iter().for_each(|rule| out.report(rule, &steps));
    }
    for message in writer.block.messages.iter().filter(|message| message.map_entry().is_none()) {
        match (reader.nested(&message.name), writer.nested(&message.name)) {
            (read @ Some(_), written @ Some(_)) => _ = out.require(read, written, &message.name),
            _ => out.report(Rule::MessageRemoved, &message.name),
        }
    }
}

/// Reports a oneof with two fields that the writer can set together. The reader would drop one of them.
fn exclusive(out: &mut Out, oneof: &Block, written: &Fields) {
    let homes: Vec<Option<&str>> =
        oneof.fields.iter().filter_map(|field| Some(written.get(&field.number)?.1)).collect();
    let free = homes.iter().filter(|home| home.is_none()).count();
    if free > 1 {
        out.report(Rule::MultipleFieldsMovedToOneof, &oneof.name);
    } else if homes.iter().any(|home| *home != homes[0]) {
        out.report(Rule::FieldMovedToExistingOneof, &oneof.name);
    }
}

/// Reports required fields that the reader lacks, and fields that have left a oneof which the reader still has.
fn removed(out: &mut Out, read: &Fields, written: &Fields) {
    let remaining: BTreeSet<&str> = read.values().filter_map(|(_, oneof)| *oneof).collect_tree();
    for (number, (field, oneof)) in written {
        let home = read.get(number).map(|(_, home)| *home);
        if let Some(oneof) = oneof.filter(|oneof| remaining.contains(oneof) && home != Some(Some(oneof))) {
            out.report(Rule::OneofFieldRemoved, format_args!("{oneof}/{number}"));
        } else if home.is_none() && field.label == Some("required") {
            out.report(Rule::RequiredFieldRemoved, number);
        }
    }
}

/// Compares the reader's and the writer's field with one number.
fn fields<'a>(out: &mut Out<'a>, both: [(Side<'a>, &'a Field); 2], steps: &str) -> Option<Rule> {
    let [(read_key, read), (written_key, written)] = both.map(|(side, field)| side.meaning(field));
    if read_key != written_key {
        return Some(if read_key.and(written_key).is_some() {
            Rule::FieldScalarKindChanged
        } else {
            Rule::FieldKindChanged
        });
    }
    match (read, written) {
        (Meaning::Scalar(read), Meaning::Scalar(written)) if read != written => Some(Rule::FieldScalarKindChanged),
        (Meaning::Scalar(encoding), Meaning::Scalar(_)) => {
            (encoding != BYTES && both[0].1.label? != both[1].1.label?).then_some(Rule::FieldNumericLabelChanged)
        }
        (Meaning::Message(read, _), Meaning::Message(written, _)) if read != written => {
            Some(Rule::FieldNamedTypeChanged)
        }
        (Meaning::Message(_, read), Meaning::Message(_, written)) => {
            // The file's own messages are compared where they are declared.
            let (read, written) =
                read.zip(written).filter(|(read, written)| read.1.path != PATH || written.1.path != PATH)?;
            (!out.require(Some(read.0), Some(written.0), steps)).then_some(Rule::FieldNamedTypeChanged)
        }
        (Meaning::Scalar(_), Meaning::Message(..)) | (Meaning::Message(..), Meaning::Scalar(_)) => {
            Some(Rule::FieldKindChanged)
        }
    }
}

impl<'a> Side<'a> {
    fn at(self, message: Option<&'a str>) -> Side<'a> {
        message.map_or(self, |scope| Side { scope, block: self.names.types[scope].block, ..self })
    }

    /// Returns the work of finding one name from this scope.
    fn search_steps(self) -> usize {
        (1 + self.scope.matches('.').count()) * (2 + self.scope.len() / 64)
    }

    fn nested(self, name: &str) -> Option<&'a str> {
        let found = self.names.types.get_key_value(&format!("{}.{name}", self.scope));
        found.filter(|(_, declared)| !declared.is_enum).map(|(full, _)| full.as_str())
    }

    fn fields(self) -> Fields<'a> {
        let homes =
            self.block.oneofs.iter().map(|oneof| (oneof, Some(oneof.name.as_str()))).chain([(self.block, None)]);
        homes
            .flat_map(|(block, oneof)| block.fields.iter().map(move |field| (field.number, (field, oneof))))
            .collect_tree()
    }

    /// Returns the encoding of the keys if the field is a map, and the type of its values.
    fn meaning(self, field: &'a Field) -> (Option<&'static str>, Meaning<'a>) {
        let find = |name| meanings(&self.names.types, self.scope, name).next();
        let entry = find(&field.of).and_then(|(_, declared)| declared.block.map_entry());
        let (key, of) = entry.map_or((field.key.as_ref(), &field.of), |(key, value)| (Some(&key.of), &value.of));
        let meaning = match (encoding(of), find(of)) {
            (Some(encoding), _) => Meaning::Scalar(encoding),
            (None, Some((_, declared))) if declared.is_enum => Meaning::Scalar(VARINT),
            (None, found @ Some((full, declared))) => {
                Meaning::Message(&full[scope_of(declared.package).len()..], found)
            }
            (None, None) => Meaning::Message(of, None),
        };
        (key.and_then(|key| encoding(key)), meaning)
    }
}
