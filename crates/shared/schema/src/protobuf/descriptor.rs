//! The syntax tree of a serialized `FileDescriptorProto`, which the clients for Python, .NET and JavaScript send.
//!
//! The descriptor is read by reflection, because generated types drop custom options.

use super::limits::DESCRIPTOR_BYTES_MAX;
use super::marks::declared_name;
use super::message::{UnreadableMessage, decode_within};
use super::names::SCALARS;
use super::tokens::Tokens;
use super::tree::{Block, Constant, Field, File, Method, NUMBER_MAX, Range, Ranges, Setting};
use ottla_host::CollectTree;
use prost_reflect::{DescriptorPool, DynamicMessage, Kind, Value};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// `TYPE_GROUP` of a `FieldDescriptorProto`.
const GROUP: i32 = 10;

/// A message of `descriptor.proto`.
#[derive(Clone, Copy)]
struct Node<'a>(&'a DynamicMessage);

/// Reads a descriptor. Of its custom options, those that `pool` defines are kept.
pub(super) fn decode(bytes: &[u8], pool: &DescriptorPool) -> Result<File, UnreadableMessage> {
    let of = pool.get_message_by_name("google.protobuf.FileDescriptorProto").ok_or(UnreadableMessage::Damaged)?;
    let decoded = decode_within(of, bytes, DESCRIPTOR_BYTES_MAX)?;
    let node = Node(&decoded);
    let mut file = File {
        syntax: Some(node.text("syntax")).filter(|syntax| !syntax.is_empty()),
        package: node.text("package"),
        descriptor_name: Some(node.text("name")),
        ..File::default()
    };
    file.body = Block { name: String::new(), ..node.block(file.is_proto3()) };
    let public: BTreeSet<i32> = node.values("public_dependency").iter().filter_map(Value::as_i32).collect_tree();
    for (at, path) in (0..).zip(node.texts("dependency")) {
        if public.contains(&at) { &mut file.public_imports } else { &mut file.imports }.push(path);
    }
    Ok(file)
}

impl<'a> Node<'a> {
    /// Returns a file, a message, an enum, a oneof or a service. The lists that it lacks are empty.
    fn block(self, is_proto3: bool) -> Block {
        let blocks = |name| self.nodes(name).map(|node| node.block(is_proto3));
        let mut block = Block {
            name: self.text("name"),
            options: self.options(),
            reserved: self.reserved(),
            fields: self.nodes("value").map(|constant| constant.numbered()).collect(),
            oneofs: blocks("oneof_decl").collect(),
            extensions: self.nodes("extension_range").map(|range| range.range(1, NUMBER_MAX)).collect(),
            messages: blocks("message_type").chain(blocks("nested_type")).collect(),
            enums: blocks("enum_type").collect(),
            services: blocks("service").collect(),
            methods: self.nodes("method").map(|method| method.method()).collect(),
            ..Block::default()
        };
        self.place_fields(&mut block, is_proto3);
        block.oneofs.retain(|oneof| !oneof.fields.is_empty() || !oneof.groups.is_empty());
        block
    }

    /// Adds each field to its message, oneof or `extend` block. A group takes its message along.
    fn place_fields(self, block: &mut Block, is_proto3: bool) {
        let nodes = || self.nodes("field").chain(self.nodes("extension"));
        let groups: BTreeSet<String> = nodes().filter_map(Node::group_name).collect_tree();
        let bodies = block.messages.extract_if(.., |message| groups.contains(&message.name));
        let mut bodies: BTreeMap<_, _> = bodies.map(|body| (body.name.clone(), body)).collect_tree();
        let mut extends = BTreeMap::new();
        for node in nodes() {
            let mut field = node.field(is_proto3);
            let oneof = node.number("oneof_index").filter(|_| !node.flag("proto3_optional"));
            let oneof = oneof.and_then(|at| usize::try_from(at).ok()).filter(|at| *at < block.oneofs.len());
            let into = if let Some(at) = oneof {
                field.label = None;
                &mut block.oneofs[at]
            } else if let Some(name) = node.texts("extendee").find(|name| !name.is_empty()) {
                let at = *extends.entry(name.clone()).or_insert(block.extends.len());
                block.extends.extend((at == block.extends.len()).then(|| Block { name, ..Block::default() }));
                &mut block.extends[at]
            } else {
                &mut *block
            };
            match node.group_name().and_then(|name| bodies.remove(&name)) {
                Some(body) => into.groups.push((Field { of: "group".into(), name: body.name.clone(), ..field }, body)),
                None => into.fields.push(field),
            }
        }
    }

    /// Returns the name of a field's message, if the field is a group.
    fn group_name(self) -> Option<String> {
        self.number("type").filter(|of| *of == GROUP)?;
        self.text("type_name").rsplit('.').next().map(str::to_owned)
    }

    fn field(self, is_proto3: bool) -> Field {
        let label = match self.number("label") {
            Some(3) => Some("repeated"),
            _ if is_proto3 && !self.flag("proto3_optional") => None,
            Some(2) => Some("required"),
            _ => Some("optional"),
        };
        let number = self.number("type");
        let scalar = SCALARS.iter().find(|scalar| Some(scalar.0) == number);
        let of = scalar.map_or_else(|| self.text("type_name"), |scalar| scalar.1.to_owned());
        let default = self.texts("default_value").map(|text| match of.as_str() {
            "string" => Constant::Text(text.into()),
            "bytes" => Constant::Text(Tokens::new(&format!("\"{text}\""), 0).bytes().unwrap_or_default()),
            _ => Constant::Word(text),
        });
        let mut field = self.numbered();
        field.options.extend(default.map(|value| ("default".to_owned(), value)));
        if self.text("extendee").is_empty() {
            field
                .options
                .extend(self.texts("json_name").map(|name| ("json_name".to_owned(), Constant::Text(name.into()))));
        }
        Field { label, of, ..field }
    }

    fn numbered(self) -> Field {
        let number = self.number("number").unwrap_or(0).into();
        Field { name: self.text("name"), number, options: self.options(), ..Field::default() }
    }

    fn method(self) -> Method {
        let sides = [("client_streaming", "input_type"), ("server_streaming", "output_type")];
        Method {
            name: self.text("name"),
            sides: sides.map(|(stream, of)| (self.flag(stream), self.text(of))),
            options: self.options(),
        }
    }

    fn reserved(self) -> Vec<Ranges> {
        // The range of an enum includes its end, that of a message does not.
        let (beyond, highest) = if self.0.has_field_by_name("value") { (0, i32::MAX.into()) } else { (1, NUMBER_MAX) };
        let name = |name| Ranges { ranges: vec![Range::Name(name)], highest, options: Vec::new() };
        let ranges = self.nodes("reserved_range").map(|range| range.range(beyond, highest));
        ranges.chain(self.texts("reserved_name").map(name)).collect()
    }

    fn range(self, beyond: i64, highest: i64) -> Ranges {
        let [first, end] = ["start", "end"].map(|name| i64::from(self.number(name).unwrap_or(0)));
        Ranges {
            ranges: vec![Range::Numbers(first, Some(end - beyond).filter(|last| *last != first))],
            highest,
            options: self.options(),
        }
    }

    fn options(self) -> Vec<Setting> {
        let mut options = Vec::new();
        for (name, value) in self.nodes("options").flat_map(|node| members(node.0, ['(', ')'])) {
            let values = if let Constant::List(values) = value { values } else { vec![value] };
            options.extend(values.into_iter().map(|value| (name.clone(), value)));
        }
        options
    }

    /// Returns the values of a field: none if it is not set, several if it is repeated.
    fn values(self, name: &str) -> &'a [Value] {
        match self.0.get_field_by_name(name) {
            Some(Cow::Borrowed(Value::List(values))) => values,
            Some(Cow::Borrowed(value)) => std::slice::from_ref(value),
            Some(Cow::Owned(_)) | None => &[],
        }
    }

    fn nodes(self, name: &str) -> impl Iterator<Item = Node<'a>> + use<'a> {
        self.values(name).iter().filter_map(Value::as_message).map(Node)
    }

    fn texts(self, name: &str) -> impl Iterator<Item = String> + use<'a> {
        self.values(name).iter().filter_map(|value| value.as_str().map(str::to_owned))
    }

    fn text(self, name: &str) -> String {
        self.texts(name).collect()
    }

    fn number(self, name: &str) -> Option<i32> {
        self.values(name).first().and_then(|value| value.as_i32().or_else(|| value.as_enum_number()))
    }

    fn flag(self, name: &str) -> bool {
        self.values(name) == [Value::Bool(true)]
    }
}

fn members(message: &DynamicMessage, [open, close]: [char; 2]) -> Vec<Setting> {
    let fields =
        message.fields().map(|(field, value)| (declared_name(field.name()).to_owned(), constant(value, &field.kind())));
    let extensions = message
        .extensions()
        .map(|(field, value)| (format!("{open}{}{close}", field.full_name()), constant(value, &field.kind())));
    fields.chain(extensions).collect()
}

fn constant(value: &Value, kind: &Kind) -> Constant {
    match value {
        Value::String(text) => Constant::Text(text.clone().into()),
        Value::Bytes(bytes) => Constant::Text(bytes.to_vec()),
        Value::Message(message) => Constant::Message(members(message, ['[', ']'])),
        Value::List(values) => Constant::List(values.iter().map(|value| constant(value, kind)).collect()),
        Value::Map(entries) => {
            let of = kind.as_message().map_or(Kind::String, |entry| entry.map_entry_value_field().kind());
            let sorted: BTreeMap<_, _> = entries.iter().collect_tree();
            let entry =
                |key, value| vec![("key".to_owned(), constant(&key, &of)), ("value".to_owned(), constant(value, &of))];
            Constant::List(
                sorted.into_iter().map(|(key, value)| Constant::Message(entry(key.clone().into(), value))).collect(),
            )
        }
        Value::EnumNumber(number) => {
            let named = kind.as_enum().and_then(|all| all.get_value(*number));
            Constant::Word(named.map_or_else(|| number.to_string(), |named| declared_name(named.name()).to_owned()))
        }
        scalar => Constant::Word(scalar.to_string().to_ascii_lowercase()),
    }
}
