//! A Protobuf file together with its imports.

use super::limits::{PARTS_MAX, check_texts, check_trees, too_large};
use super::message::UnreadableMessage;
use super::names::PATH;
use super::normalize::normalize;
use super::options::Kept;
use super::parse::parse;
use super::print::print;
use super::tree::{File, Imports, META, is_foreign};
use super::{compile, descriptor, known};
use crate::source::{Import, InvalidSchema};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use prost_reflect::{DescriptorPool, FileDescriptor};

/// A Protobuf schema.
#[derive(Debug)]
pub struct ProtobufSchema {
    pub(super) file: File,
    pub(super) imports: Imports,
}

impl ProtobufSchema {
    /// Parses the text of a `.proto` file, or a `FileDescriptorProto` in base64.
    pub fn parse(text: &str, imports: &[Import]) -> Result<ProtobufSchema, InvalidSchema> {
        check_texts(text, imports)?;
        let mut files = Imports::new();
        let mut parts_left = PARTS_MAX;
        // Google's own files are never replaced, because their options and JSON forms are built in.
        for import in imports.iter().filter(|import| import.name != PATH && known::built_in(&import.name).is_none()) {
            let file = read(&import.text, &mut files, &mut parts_left).map_err(|error| error.within(import))?;
            files.insert(import.name.clone(), file);
        }
        let file = read(text, &mut files, &mut parts_left)?;
        check_trees(files.values().chain([&file]))?;
        Ok(ProtobufSchema { file, imports: files })
    }

    /// Compiles the file. Imports that no reference names are left out, and so are the options that they would define.
    ///
    /// Take the names of its fields and constants through [`declared_name`](super::declared_name).
    pub fn descriptor(&self) -> Result<FileDescriptor, InvalidSchema> {
        compile::with_options(&self.file, &self.imports)
    }

    pub(crate) fn validate(&self) -> Result<(), InvalidSchema> {
        compile::compile(&self.file, &self.imports, Kept::None).map(drop)
    }

    pub(crate) fn canonical(&self) -> String {
        print(&self.file)
    }

    pub(crate) fn normalized(&self) -> String {
        print(&normalize(&self.file, &self.imports))
    }

    pub(crate) fn serialized(&self) -> Result<String, InvalidSchema> {
        compile::serialized(&self.file, &self.imports).map(|bytes| STANDARD.encode(bytes))
    }

    /// Returns the text without extensions, and without custom options other than Confluent's.
    pub(crate) fn without_extensions(&self) -> String {
        let mut file = self.file.clone();
        file.body.change_all(&mut |block| {
            block.extends.clear();
            block.extensions.clear();
            block.option_lists().for_each(|options| options.retain(|(name, _)| !is_foreign(name)));
        });
        print(&file)
    }
}

/// Reads a file in either form, and adds the well-known files that it imports.
fn read(text: &str, imports: &mut Imports, parts_left: &mut usize) -> Result<File, InvalidSchema> {
    let bytes = STANDARD.decode(text.trim()).unwrap_or_default();
    let decoded = match descriptor::decode(&bytes, &DescriptorPool::global()) {
        Ok(decoded) if !bytes.is_empty() => decoded,
        Err(UnreadableMessage::TooLarge) => return Err(descriptor_too_large()),
        Ok(_) | Err(UnreadableMessage::Damaged) => return Ok(with_known(parse(text, parts_left)?, imports)),
    };
    let mut parts_after = *parts_left;
    let file = with_known(reparsed(decoded, &mut parts_after)?, imports);
    check_trees(imports.values().chain([&file]))?;
    // Custom options are readable only once the file and its imports, which define them, are compiled.
    let may_have_options = file.reachable(imports).contains(&"google/protobuf/descriptor.proto");
    let compiled = may_have_options.then(|| compile::compile(&file, imports, Kept::None).ok()).flatten();
    match compiled.map(|compiled| descriptor::decode(&bytes, compiled.parent_pool())) {
        Some(Ok(whole)) => Ok(with_known(reparsed(whole, parts_left)?, imports)),
        Some(Err(UnreadableMessage::TooLarge)) => Err(descriptor_too_large()),
        Some(Err(UnreadableMessage::Damaged)) | None => {
            *parts_left = parts_after;
            Ok(file)
        }
    }
}

/// Takes a descriptor through its text, so that a registry stores only what it can parse again.
fn reparsed(decoded: File, parts_left: &mut usize) -> Result<File, InvalidSchema> {
    check_trees([&decoded].into_iter())?;
    let text = print(&decoded);
    check_texts(&text, &[])?;
    Ok(File { descriptor_name: decoded.descriptor_name, ..parse(&text, parts_left)? })
}

fn descriptor_too_large() -> InvalidSchema {
    too_large("has a descriptor with too many parts")
}

fn with_known(mut file: File, imports: &mut Imports) -> File {
    let mut uses_meta = false;
    file.body.change_all(&mut |block| {
        uses_meta |= block.option_lists().flatten().any(|(name, _)| name.starts_with('(') && !is_foreign(name));
    });
    file.implied_import = uses_meta.then(|| META.to_owned());
    for path in file.all_imports() {
        if let Some(known) = (!imports.contains_key(path)).then(|| known::file(path)).flatten() {
            let known = with_known(known, imports);
            imports.insert(path.clone(), known);
        }
    }
    file
}
