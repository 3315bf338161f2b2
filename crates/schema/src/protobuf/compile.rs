//! Descriptors from syntax trees, by `protox`. It reads no file: all imports come from memory.

use super::known;
use super::print::print;
use super::tree::{File, Imports};
use crate::source::InvalidSchema;
use prost_reflect::FileDescriptor;
use protox::file::{FileResolver, GoogleFileResolver};
use std::collections::BTreeMap;

/// The path of the compiled file, as Confluent's registry names it.
const PATH: &str = "default";
/// The file that defines Confluent's options.
const META: &str = "confluent/meta.proto";

struct Sources(BTreeMap<String, String>);

/// Compiles a file. A registry also accepts options that no import defines; the descriptor then has no custom options.
pub(super) fn compile(file: &File, imports: &Imports) -> Result<FileDescriptor, InvalidSchema> {
    let attempt = |text: fn(&File) -> String| {
        let files = imports.iter().map(|(path, file)| (path.as_str(), file)).chain([(PATH, file)]);
        let sources = Sources(files.map(|(path, file)| (path.to_owned(), text(file))).collect());
        protox::Compiler::with_file_resolver(sources).open_file(PATH).map(|compiler| compiler.descriptor_pool())
    };
    let pool = attempt(with_meta).or_else(|_| attempt(without_custom_options)).map_err(|error| {
        let remedy =
            if error.is_file_not_found() { "; register that file, and add a reference with its path" } else { "" };
        InvalidSchema(format!("{error}{remedy}"))
    })?;
    Ok(pool.get_file_by_name(PATH).expect("the compiler has opened the file"))
}

/// Confluent's converter uses its options without importing their file.
fn with_meta(file: &File) -> String {
    let text = print(file);
    let is_missing = text.contains("(confluent.") && file.all_imports().all(|path| path != META);
    if is_missing { format!("{text}import \"{META}\";") } else { text }
}

fn without_custom_options(file: &File) -> String {
    let mut file = file.clone();
    file.body.change_all(&|block| block.option_lists().for_each(|all| all.retain(|(name, _)| !name.starts_with('('))));
    print(&file)
}

impl FileResolver for Sources {
    fn open_file(&self, path: &str) -> Result<protox::file::File, protox::Error> {
        GoogleFileResolver::new().open_file(path).or_else(|missing| {
            let text = self.0.get(path).cloned().or_else(|| known::file(path).as_ref().map(print));
            protox::file::File::from_source(path, &text.ok_or(missing)?)
        })
    }
}
