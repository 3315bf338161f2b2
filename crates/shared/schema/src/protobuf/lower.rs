//! The descriptor of one syntax tree, with full type names. What `prost-reflect` does not check is checked here.

use super::marks::marked;
use super::names::{Names, SCALARS, View, scope_of};
use super::options::{self, Kept, flag};
use super::print::escaped;
use super::tokens::{Parsed, integer};
use super::tree::{Block, Constant, Field, File, Imports, Range, Ranges};
use crate::source::InvalidSchema;
use ottla_host::CollectTree;
use prost_reflect::prost_types::descriptor_proto::{ExtensionRange, ReservedRange};
use prost_reflect::prost_types::enum_descriptor_proto::EnumReservedRange;
use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, EnumOptions, EnumValueDescriptorProto, EnumValueOptions,
    ExtensionRangeOptions, FieldDescriptorProto, FieldOptions, FileDescriptorProto, FileOptions, MessageOptions,
    MethodDescriptorProto, MethodOptions, OneofDescriptorProto, OneofOptions, ServiceDescriptorProto, ServiceOptions,
};
use std::collections::BTreeSet;

/// A scope of a file.
struct Scope<'a> {
    view: View<'a>,
    file: &'a File,
    /// An import that no reference names. It is the likely home of an unknown type.
    missing: Option<&'a String>,
    kept: Kept,
}

/// The place of a field, which decides the labels that it may have.
#[derive(Clone, Copy)]
enum Home<'a> {
    Message,
    /// The message for the entries of a map.
    Entry,
    Oneof(i32),
    Extend(&'a str),
}

pub(super) fn lower(
    path: &str,
    imports: &Imports,
    file: &File,
    names: &Names<'_>,
    kept: Kept,
) -> Parsed<FileDescriptorProto> {
    let visible = file.visible(imports);
    let paths = visible.iter().copied().chain([path]).collect_tree();
    let view = View { names, paths: &paths, scope: scope_of(&file.package) };
    let missing = file.all_imports().find(|path| !imports.contains_key(*path));
    let scope = Scope { view, file, missing, kept };
    let package = Some(&file.package).filter(|package| !package.is_empty());
    package.iter().flat_map(|package| package.split('.')).try_for_each(|word| scope.name(word).map(drop))?;
    let body = scope.members(&file.body)?;
    Ok(FileDescriptorProto {
        name: Some(path.to_owned()),
        package: package.cloned(),
        // The library follows only one level of public imports, so all visible files are named.
        dependency: visible.into_iter().map(str::to_owned).collect(),
        message_type: body.nested_type,
        enum_type: body.enum_type,
        extension: body.extension,
        service: file.body.services.iter().map(|service| scope.service(service)).collect::<Parsed<_>>()?,
        options: options::lower(&scope.view, kept, &file.body.options, |uninterpreted_option| FileOptions {
            uninterpreted_option,
            ..FileOptions::default()
        }),
        syntax: file.syntax.clone(),
        ..FileDescriptorProto::default()
    })
}

impl Scope<'_> {
    fn message(&self, block: &Block) -> Parsed<DescriptorProto> {
        let scope = Scope { view: self.view.inside(&block.name), ..*self };
        let map_entry = flag(&block.options, "map_entry");
        if map_entry == Some(true) && !is_map_entry(block) {
            return Err(scope.invalid("a map needs one value, and one key that is an integer, a bool or a string"));
        }
        scope.check_numbers(block)?;
        let mut message =
            DescriptorProto {
                name: self.name(&block.name)?,
                reserved_range: numbers(&block.reserved)
                    .map(|(first, last, _)| ReservedRange { start: Some(first), end: Some(last.saturating_add(1)) })
                    .collect(),
                reserved_name: reserved_names(block),
                extension_range: numbers(&block.extensions).map(|range| scope.extension_range(range)).collect(),
                options: options::lower(&scope.view, self.kept, &block.options, |uninterpreted_option| {
                    MessageOptions { map_entry, uninterpreted_option, ..MessageOptions::default() }
                }),
                ..scope.members(block)?
            };
        add_optional_oneofs(&mut message);
        mark_fields(&mut message);
        Ok(message)
    }

    /// Returns the declarations in a message or a file. As in Confluent's serializers, the messages for maps and
    /// groups come last, so that they do not move the position by which a record names its message.
    fn members(&self, block: &Block) -> Parsed<DescriptorProto> {
        let mut into = DescriptorProto::default();
        into.nested_type.reserve_exact(block.messages.len());
        into.field.reserve_exact(block.own_fields().count());
        for message in &block.messages {
            into.nested_type.push(self.message(message)?);
        }
        self.add_fields(block, if block.map_entry().is_some() { Home::Entry } else { Home::Message }, &mut into)?;
        for (at, oneof) in (0..).zip(&block.oneofs) {
            if oneof.own_fields().next().is_none() {
                return Err(self.invalid(&format!("the oneof {} has no field", oneof.name)));
            }
            let make = |uninterpreted_option| OneofOptions { uninterpreted_option };
            let options = options::lower(&self.view, self.kept, &oneof.options, make);
            into.oneof_decl.push(OneofDescriptorProto { name: self.name(&oneof.name)?, options });
            self.add_fields(oneof, Home::Oneof(at), &mut into)?;
        }
        for extend in &block.extends {
            self.add_fields(extend, Home::Extend(self.full_name(&extend.name)?), &mut into)?;
        }
        let types = block.messages.iter().chain(&block.enums).map(|inner| &inner.name);
        let mut taken = types.chain(block.own_fields().map(|field| &field.name)).collect_tree();
        for constants in &block.enums {
            into.enum_type.push(self.enumeration(constants, &taken)?);
            taken.extend(constants.fields.iter().map(|constant| &constant.name));
        }
        Ok(into)
    }

    fn add_fields(&self, block: &Block, home: Home<'_>, into: &mut DescriptorProto) -> Parsed<()> {
        let plain = block.fields.iter().map(|field| (field, None));
        for (field, group) in plain.chain(block.groups.iter().map(|(head, body)| (head, Some(body)))) {
            let mut proto = self.field(field, home)?;
            let entry = field.key.as_ref().map(|key| map_entry(field, key));
            if let Some(body) = group.or(entry.as_ref()) {
                proto.type_name = Some(format!("{}.{}", self.view.scope, body.name));
                into.nested_type.push(self.message(body)?);
            }
            if group.is_some() {
                proto.name = Some(field.name.to_ascii_lowercase());
                proto.set_type(Type::Group);
            }
            if proto.extendee.is_some() { &mut into.extension } else { &mut into.field }.push(proto);
        }
        Ok(())
    }

    fn field(&self, field: &Field, home: Home<'_>) -> Parsed<FieldDescriptorProto> {
        let label = self.label(field, home)?;
        let is_generated = field.key.is_some() || field.of == "group";
        let scalar = SCALARS.iter().find(|(_, name, _)| !is_generated && *name == field.of).map(|(number, ..)| *number);
        let is_named = !is_generated && scalar.is_none();
        let special = |name| field.options.iter().find(|(own, _)| own == name).map(|(_, value)| value);
        // Java ignores a default in proto3.
        let default = special("default").filter(|_| !self.file.is_proto3());
        if default.is_some() && label == Label::Repeated {
            return Err(self.invalid(&format!("the repeated field {} cannot have a default", field.name)));
        }
        Ok(FieldDescriptorProto {
            name: self.name(&field.name)?,
            number: field.number.try_into().ok(),
            label: Some(label.into()),
            r#type: scalar,
            type_name: is_named.then(|| self.full_name(&field.of).map(str::to_owned)).transpose()?,
            extendee: if let Home::Extend(extendee) = home { Some(extendee.to_owned()) } else { None },
            default_value: default.map(|value| text(value, &field.of)),
            oneof_index: if let Home::Oneof(at) = home { Some(at) } else { None },
            json_name: special("json_name").map(|name| text(name, "string")),
            options: options::lower(&self.view, self.kept, &field.options, |uninterpreted_option| FieldOptions {
                packed: flag(&field.options, "packed"),
                uninterpreted_option,
                ..FieldOptions::default()
            }),
            proto3_optional: (self.file.is_proto3() && field.label == Some("optional")).then_some(true),
        })
    }

    fn label(&self, field: &Field, home: Home<'_>) -> Parsed<Label> {
        let is_proto3 = self.file.is_proto3();
        let fault = match (field.label, home) {
            _ if is_proto3 && field.of == "group" => "is a group, which proto3 does not have",
            (None, Home::Message) if field.key.is_some() => return Ok(Label::Repeated),
            _ if field.key.is_some() => "is a map, which has no label and stands directly in a message",
            (Some(_), Home::Oneof(_)) => "is in a oneof, and cannot have a label",
            (None, Home::Entry) => return Ok(Label::Optional),
            (None, Home::Message | Home::Extend(_)) if !is_proto3 => "needs a label, unless the syntax is \"proto3\"",
            (Some("required"), _) if is_proto3 => "cannot be required in proto3",
            (Some("required"), _) => return Ok(Label::Required),
            (Some("repeated"), _) => return Ok(Label::Repeated),
            _ => return Ok(Label::Optional),
        };
        Err(self.invalid(&format!("the field {} {fault}", field.name)))
    }

    fn extension_range(&self, (first, last, statement): (i32, i32, &Ranges)) -> ExtensionRange {
        let make = |uninterpreted_option| ExtensionRangeOptions { uninterpreted_option };
        let options = options::lower(&self.view, self.kept, &statement.options, make);
        ExtensionRange { start: Some(first), end: Some(last.saturating_add(1)), options }
    }

    /// Returns an enum. `taken` has the other names of its scope.
    fn enumeration(&self, block: &Block, taken: &BTreeSet<&String>) -> Parsed<EnumDescriptorProto> {
        self.check_numbers(block)?;
        let mut value = Vec::with_capacity(block.fields.len());
        for Field { name, number, options, .. } in &block.fields {
            let make = |uninterpreted_option| EnumValueOptions { uninterpreted_option, ..EnumValueOptions::default() };
            value.push(EnumValueDescriptorProto {
                name: self.name(name)?.map(|own| if taken.contains(name) { marked(name, &block.name) } else { own }),
                number: (*number).try_into().ok(),
                options: options::lower(&self.view, self.kept, options, make),
            });
        }
        // Confluent's registry sorts negative numbers to the front when it normalizes, but the default of proto3 is 0.
        if let Some(zero) = value.iter().position(|constant| self.file.is_proto3() && constant.number() == 0) {
            value[..=zero].rotate_right(1);
        }
        Ok(EnumDescriptorProto {
            name: self.name(&block.name)?,
            value,
            options: options::lower(&self.view, self.kept, &block.options, |uninterpreted_option| EnumOptions {
                allow_alias: flag(&block.options, "allow_alias"),
                uninterpreted_option,
                ..EnumOptions::default()
            }),
            reserved_range: numbers(&block.reserved)
                .map(|(first, last, _)| EnumReservedRange { start: Some(first), end: Some(last) })
                .collect(),
            reserved_name: reserved_names(block),
        })
    }

    fn service(&self, block: &Block) -> Parsed<ServiceDescriptorProto> {
        let mut method = Vec::with_capacity(block.methods.len());
        for own in &block.methods {
            let [(takes_stream, request), (returns_stream, response)] = &own.sides;
            let make = |uninterpreted_option| MethodOptions { uninterpreted_option, ..MethodOptions::default() };
            method.push(MethodDescriptorProto {
                name: self.name(&own.name)?,
                input_type: Some(self.full_name(request)?.to_owned()),
                output_type: Some(self.full_name(response)?.to_owned()),
                options: options::lower(&self.view, self.kept, &own.options, make),
                client_streaming: takes_stream.then_some(true),
                server_streaming: returns_stream.then_some(true),
            });
        }
        let make = |uninterpreted_option| ServiceOptions { uninterpreted_option, ..ServiceOptions::default() };
        let options = options::lower(&self.view, self.kept, &block.options, make);
        Ok(ServiceDescriptorProto { name: self.name(&block.name)?, method, options })
    }

    /// Refuses a reserved number. The library would make an error for each pair of a field and a range.
    fn check_numbers(&self, block: &Block) -> Parsed<()> {
        let reserved: Vec<_> = numbers(&block.reserved).map(|(first, last, _)| first.into()..=last.into()).collect();
        match block.own_fields().find(|field| reserved.iter().any(|range| range.contains(&field.number))) {
            Some(field) => Err(self.invalid(&format!("{} has the reserved number {}", field.name, field.number))),
            None => Ok(()),
        }
    }

    fn name(&self, name: &str) -> Parsed<Option<String>> {
        let is_word = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
        if is_word && name.starts_with(|first: char| !first.is_ascii_digit()) {
            return Ok(Some(name.to_owned()));
        }
        Err(self.invalid(&format!("'{name}' is no name of letters, digits and underscores")))
    }

    fn full_name(&self, name: &str) -> Parsed<&str> {
        self.view.type_named(name).map(|(full, _)| full.as_str()).ok_or_else(|| {
            let remedy = self.missing.map(|path| format!("; register {path}, and add a reference with that path"));
            self.invalid(&format!("'{name}' is not defined{}", remedy.unwrap_or_default()))
        })
    }

    fn invalid(&self, why: &str) -> InvalidSchema {
        let scope = self.view.scope.strip_prefix('.');
        InvalidSchema(scope.map_or_else(|| why.to_owned(), |scope| format!("in {scope}: {why}")))
    }
}

/// Returns the name that a field has in JSON unless it sets another.
pub(super) fn json_name(name: &str) -> String {
    let mut words = name.split('_');
    let mut camel = words.next().unwrap_or_default().to_owned();
    for mut letters in words.map(str::chars) {
        camel.extend(letters.next().map(|first| first.to_ascii_uppercase()).into_iter().chain(letters));
    }
    camel
}

/// Returns the message that stands for the entries of a map.
fn map_entry(map: &Field, key: &str) -> Block {
    let part = |name: &str, number, of: &str| Field { name: name.into(), number, of: of.into(), ..Field::default() };
    Block {
        name: json_name(&format!("_{}", map.name)) + "Entry",
        options: vec![("map_entry".to_owned(), Constant::Word("true".to_owned()))],
        fields: vec![part("key", 1, key), part("value", 2, &map.of)],
        ..Block::default()
    }
}

fn is_map_entry(block: &Block) -> bool {
    let is_key =
        |of: &str| SCALARS.iter().any(|(_, name, _)| *name == of) && !["double", "float", "bytes"].contains(&of);
    let is_single = |field: &Field| field.label != Some("repeated") && field.key.is_none();
    block.map_entry().is_some_and(|(key, value)| is_key(&key.of) && is_single(key) && is_single(value))
}

/// Gives each optional field of proto3 its own oneof.
fn add_optional_oneofs(message: &mut DescriptorProto) {
    let fields = message.field.iter().filter_map(|field| field.name.clone());
    let mut taken: BTreeSet<String> =
        fields.chain(message.oneof_decl.iter().filter_map(|it| it.name.clone())).collect_tree();
    for field in message.field.iter_mut().filter(|field| field.proto3_optional()) {
        let mut name = format!("_{}", field.name().strip_prefix('_').unwrap_or(field.name()));
        while !taken.insert(name.clone()) {
            name.insert(0, 'X');
        }
        field.oneof_index = message.oneof_decl.len().try_into().ok();
        message.oneof_decl.push(OneofDescriptorProto { name: Some(name), options: None });
    }
}

/// Marks each name that differs from an earlier one only in case and underscores, and each repeated JSON name.
fn mark_fields(message: &mut DescriptorProto) {
    let owner = message.name().to_owned();
    let [mut names, mut folded_names, mut json_names] = [(); 3].map(|()| BTreeSet::new());
    for field in &mut message.field {
        let name = field.name().to_owned();
        let json = field.json_name.take().unwrap_or_else(|| json_name(&name));
        field.json_name = Some(if json_names.insert(json.clone()) { json } else { marked(&json, &name) });
        if names.insert(name.clone()) && !folded_names.insert(name.replace('_', "").to_ascii_lowercase()) {
            field.name = Some(marked(&name, &owner));
        }
    }
}

/// Returns the first and the last number of each range, with its statement.
fn numbers(statements: &[Ranges]) -> impl Iterator<Item = (i32, i32, &Ranges)> {
    statements.iter().flat_map(|statement| {
        statement.ranges.iter().filter_map(move |range| {
            let Range::Numbers(first, last) = *range else { return None };
            Some((first.try_into().ok()?, last.unwrap_or(first).try_into().ok()?, statement))
        })
    })
}

fn reserved_names(block: &Block) -> Vec<String> {
    let ranges = block.reserved.iter().flat_map(|statement| &statement.ranges);
    ranges.filter_map(|range| if let Range::Name(name) = range { Some(name.clone()) } else { None }).collect()
}

/// Returns a default or a JSON name as a descriptor spells it.
fn text(value: &Constant, of: &str) -> String {
    match value {
        Constant::Word(word) if word == "-0" && matches!(of, "double" | "float") => word.clone(),
        Constant::Word(word) => integer(word).map_or_else(|| word.clone(), |number| number.to_string()),
        Constant::Text(bytes) if of == "bytes" => escaped(bytes),
        Constant::Text(bytes) => String::from_utf8_lossy(bytes).into_owned(),
        Constant::List(_) | Constant::Message(_) => String::new(),
    }
}
