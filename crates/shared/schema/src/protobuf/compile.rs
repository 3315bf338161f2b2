//! Links the descriptors of a file and of its imports. It reads no file: all imports come from memory.

use super::known;
use super::lower::{json_name, lower};
use super::marks::declared_name;
use super::names::{Names, PATH};
use super::options::Kept;
use super::tree::{File, Imports};
use crate::source::InvalidSchema;
use prost_reflect::prost::Message as _;
use prost_reflect::prost_types::FileDescriptorProto;
use prost_reflect::{DescriptorPool, DynamicMessage, FileDescriptor, ReflectMessage, Value};

/// Compiles a file with as many options as possible. A registry also accepts options whose values do not fit.
pub(super) fn with_options(file: &File, imports: &Imports) -> Result<FileDescriptor, InvalidSchema> {
    compile(file, imports, Kept::Defined)
        .or_else(|_| compile(file, imports, Kept::Confluent))
        .or_else(|_| compile(file, imports, Kept::None))
}

pub(super) fn compile(file: &File, imports: &Imports, kept: Kept) -> Result<FileDescriptor, InvalidSchema> {
    let protos = lower_all(file, imports, kept)?;
    // The library panics if a file declares `google.protobuf.FieldOptions` or the like with other types.
    let linked = ottla_host::panics::catch(|| {
        let mut pool = DescriptorPool::new();
        pool.add_file_descriptor_protos(protos).map(|()| pool).map_err(|error| error.to_string())
    });
    let pool = linked.unwrap_or_else(|panic| Err(format!("the file cannot be compiled: {panic}")));
    Ok(pool.map_err(InvalidSchema)?.get_file_by_name(PATH).expect("the pool has linked the file"))
}

fn lower_all(file: &File, imports: &Imports, kept: Kept) -> Result<Vec<FileDescriptorProto>, InvalidSchema> {
    let paths = file.reachable(imports);
    let names = Names::among(file, imports, &paths);
    let mut protos = Vec::new();
    for path in paths {
        // Only the options of the file itself and Confluent's are ever read.
        let lowered = || lower(path, imports, &imports[path], &names, kept.min(Kept::Confluent));
        let built_in = known::built_in(path).map(|file| Ok(file.file_descriptor_proto().clone()));
        let proto = built_in.unwrap_or_else(lowered);
        protos.push(proto.map_err(|error| InvalidSchema(format!("in the import {path}: {error}")))?);
    }
    let mut own = lower(PATH, imports, file, &names, kept)?;
    let is_public = |path: &String| file.public_imports.contains(path);
    own.public_dependency = (0..).zip(&own.dependency).filter(|(_, path)| is_public(path)).map(|(at, _)| at).collect();
    protos.push(own);
    Ok(protos)
}

/// Returns the `FileDescriptorProto` of a file, with only those imports and names that the file has written.
pub(super) fn serialized(file: &File, imports: &Imports) -> Result<Vec<u8>, InvalidSchema> {
    let bytes = with_options(file, imports)?.encode_to_vec();
    // Generated types would drop the custom options.
    let decoded = DynamicMessage::decode(FileDescriptorProto::default().descriptor(), bytes.as_slice());
    let mut proto = decoded.map_err(|error| InvalidSchema(error.to_string()))?;
    if let Some(Value::List(paths)) = proto.get_field_by_name_mut("dependency") {
        paths.truncate(file.direct(imports).len());
    }
    restore_names(&mut proto);
    Ok(proto.encode_to_vec())
}

/// Removes the marks of names, and each `json_name` that follows from the name.
fn restore_names(proto: &mut DynamicMessage) {
    for (field, value) in proto.fields_mut() {
        match value {
            Value::String(name) if field.name().ends_with("name") => name.truncate(declared_name(name).len()),
            Value::List(items) => items.iter_mut().filter_map(Value::as_message_mut).for_each(restore_names),
            _ => {}
        }
    }
    let text = |field| proto.get_field_by_name(field)?.as_str().map(str::to_owned);
    if text("json_name").is_some_and(|json| text("name").is_some_and(|name| json_name(&name) == json)) {
        proto.clear_field_by_name("json_name");
    }
}
