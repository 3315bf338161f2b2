//! The names of the fields that hold bytes or text, which JSON does not tell apart.

use super::ChosenSchema;
use ottla_schema::avro::{AvroSchema, Kind as Avro, TypeId};
use ottla_schema::value::Codec;
use prost_reflect::Kind as Protobuf;
use std::collections::BTreeSet;

#[derive(Default)]
struct LeafNames {
    bytes: BTreeSet<String>,
    texts: BTreeSet<String>,
}

impl ChosenSchema {
    /// Returns whether a field with bytes is a string in another schema, which would store their Base64.
    pub fn has_bytes_that_are_text_in(&self, other: &ChosenSchema) -> bool {
        let other = LeafNames::of(&other.codec);
        LeafNames::of(&self.codec).bytes.iter().any(|name| other.texts.contains(name) && !other.bytes.contains(name))
    }
}

impl LeafNames {
    fn of(codec: &Codec) -> LeafNames {
        let mut names = LeafNames::default();
        match codec {
            Codec::Avro(schema) => names.add_avro(schema),
            Codec::Protobuf(file) => {
                for message in file.parent_pool().all_messages().filter(|message| message.parent_file() == *file) {
                    let named = |kind: Protobuf| {
                        let fields = message.fields().filter(move |field| field.kind() == kind);
                        fields.map(|field| field.full_name().to_owned())
                    };
                    names.bytes.extend(named(Protobuf::Bytes));
                    names.texts.extend(named(Protobuf::String));
                }
            }
            Codec::Json(_) => {}
        }
        names
    }

    fn add_avro(&mut self, schema: &AvroSchema) {
        let mut open: Vec<(&str, TypeId)> = vec![("", schema.root())];
        let mut records = BTreeSet::new();
        while let Some((name, id)) = open.pop() {
            match &schema[id].kind {
                Avro::Bytes | Avro::Fixed(_) => drop(self.bytes.insert(name.to_owned())),
                Avro::String => drop(self.texts.insert(name.to_owned())),
                Avro::Array(inner) | Avro::Map(inner) => open.push((name, *inner)),
                Avro::Union(branches) => open.extend(branches.iter().map(|branch| (name, *branch))),
                Avro::Record { fields, .. } if records.insert(id) => {
                    open.extend(fields.iter().map(|field| (field.name.as_str(), field.of)));
                }
                Avro::Record { .. } | Avro::Enum { .. } | Avro::Null | Avro::Boolean => {}
                Avro::Int | Avro::Long | Avro::Float | Avro::Double => {}
            }
        }
    }
}
