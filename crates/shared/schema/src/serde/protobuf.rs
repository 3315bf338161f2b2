//! Messages of `prost` with their registered file.

use super::shared::{self, Failure};
use crate::client::{Definition, Dependency, Registered, read_message_path, write_id, write_message_path};
use crate::protobuf::is_known_import;
use crate::{Format, Import, Schema};
use base64::prelude::{BASE64_STANDARD, Engine};
use ottla_client::{DataError, Decode, Encode, Encoded, Place};
use prost_reflect::{FileDescriptor, MessageDescriptor, ReflectMessage};

/// A key or value as Confluent's `KafkaProtobufSerializer` writes it. `prost-reflect-build` generates such types.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Protobuf<T>(pub T);

// `Default` keeps out `DynamicMessage`, whose schema does not follow from its type.
impl<T: ReflectMessage + Default + 'static> Encode for Protobuf<T> {
    fn encode(&self, at: &Place<'_>, out: &mut Vec<u8>) -> Result<Encoded, DataError> {
        shared::encode::<Self>(at, out, |out| {
            let define = || Ok(Definition::from(&self.0.descriptor()));
            let prefix = shared::writer::<Self, _>(at, define, |registered| prefix(&registered, &self.0.descriptor()))?;
            out.extend_from_slice(&prefix);
            Ok(self.0.encode(out)?)
        })
    }
}

impl<T: ReflectMessage + Default> Decode<'_> for Protobuf<T> {
    fn decode(at: &Place<'_>, bytes: Option<&[u8]>) -> Result<Self, DataError> {
        shared::decode(at, bytes, |_, mut payload| {
            read_message_path(&mut payload)?;
            Ok(Protobuf(T::decode(payload)?))
        })
    }
}

/// Returns the id and the position of the message in the registered file, which may be newer than the program's.
fn prefix(registered: &Registered, own: &MessageDescriptor) -> Result<Vec<u8>, Failure> {
    let missing = || format!("the schema {} has no message {}", registered.id, own.full_name());
    let Schema::Protobuf(schema) = &registered.schema else { return Err(missing().into()) };
    let message = schema.descriptor()?.parent_pool().get_message_by_name(own.full_name()).ok_or_else(missing)?;
    let mut prefix = Vec::new();
    write_id(registered.id, &mut prefix);
    write_message_path(&message, &mut prefix);
    Ok(prefix)
}

impl From<&MessageDescriptor> for Definition {
    fn from(message: &MessageDescriptor) -> Definition {
        let mut dependencies = Vec::new();
        let Dependency { schema, imports } = describe(&message.parent_file(), &mut dependencies);
        Definition {
            format: Format::Protobuf,
            text: schema.text,
            name: Some(message.full_name().to_owned()),
            imports,
            dependencies,
        }
    }
}

/// Returns a file, and appends those that it imports to `dependencies`.
fn describe(file: &FileDescriptor, dependencies: &mut Vec<Dependency>) -> Dependency {
    let mut imports = Vec::new();
    for import in file.dependencies().filter(|import| !is_known_import(import.name())) {
        if dependencies.iter().all(|known| known.schema.name != import.name()) {
            let dependency = describe(&import, dependencies);
            dependencies.push(dependency);
        }
        imports.push(import.name().to_owned());
    }
    Dependency {
        schema: Import { name: file.name().to_owned(), text: BASE64_STANDARD.encode(file.encode_to_vec()) },
        imports,
    }
}
