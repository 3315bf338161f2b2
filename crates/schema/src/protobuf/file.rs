//! A Protobuf file together with its imports.

use super::compile::compile;
use super::normalize::normalize;
use super::parse::parse;
use super::print::print;
use super::tree::{File, Imports};
use super::{descriptor, known};
use crate::source::{Import, InvalidSchema};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use prost_reflect::{DescriptorPool, FileDescriptor};

/// The most imports of a file, direct or not. The compiler follows them by recursion.
const IMPORTS_MAX: usize = 500;

/// A Protobuf schema.
#[derive(Debug)]
pub struct ProtobufSchema {
    pub(super) file: File,
    pub(super) imports: Imports,
}

impl ProtobufSchema {
    /// Parses the text of a `.proto` file, or a `FileDescriptorProto` in base64.
    pub fn parse(text: &str, imports: &[Import]) -> Result<ProtobufSchema, InvalidSchema> {
        if imports.len() > IMPORTS_MAX {
            return Err(InvalidSchema(format!("a Protobuf schema may import at most {IMPORTS_MAX} files")));
        }
        let mut files = Imports::new();
        for import in imports {
            let file = read(&import.text, &mut files).map_err(|error| error.within(import))?;
            files.insert(import.name.clone(), file);
        }
        Ok(ProtobufSchema { file: read(text, &mut files)?, imports: files })
    }

    /// Compiles the file.
    pub fn descriptor(&self) -> Result<FileDescriptor, InvalidSchema> {
        compile(&self.file, &self.imports)
    }

    pub(crate) fn validate(&self) -> Result<(), InvalidSchema> {
        self.descriptor().map(drop)
    }

    pub(crate) fn canonical(&self) -> String {
        print(&self.file)
    }

    pub(crate) fn normalized(&self) -> String {
        print(&normalize(&self.file, &self.imports))
    }

    pub(crate) fn serialized(&self) -> Result<String, InvalidSchema> {
        Ok(STANDARD.encode(self.descriptor()?.encode_to_vec()))
    }

    /// Returns the text without extensions, and without custom options other than Confluent's.
    pub(crate) fn without_extensions(&self) -> String {
        let mut file = self.file.clone();
        file.body.change_all(&|block| {
            block.extends.clear();
            block.extensions.clear();
            for options in block.option_lists() {
                options.retain(|(name, _)| !name.starts_with('(') || name.starts_with("(confluent."));
            }
        });
        print(&file)
    }
}

/// Reads a file in either form, and adds the well-known files that it imports.
fn read(text: &str, imports: &mut Imports) -> Result<File, InvalidSchema> {
    let bytes = STANDARD.decode(text.trim()).ok();
    // A descriptor goes through its text, so that a registry stores only what it can parse again.
    let decoded = |pool: &DescriptorPool| Some(print(&descriptor::decode(bytes.as_ref()?, pool)?));
    let file = parse(decoded(&DescriptorPool::global()).as_deref().unwrap_or(text))?;
    add_known(&file, imports);
    // Custom options are readable only once the file and its imports, which define them, are compiled.
    let whole = bytes.as_ref().and_then(|_| decoded(compile(&file, imports).ok()?.parent_pool()));
    whole.map_or(Ok(file), |text| parse(&text))
}

fn add_known(file: &File, imports: &mut Imports) {
    for path in file.all_imports() {
        if let Some(known) = (!imports.contains_key(path)).then(|| known::file(path)).flatten() {
            add_known(&known, imports);
            imports.insert(path.clone(), known);
        }
    }
}
