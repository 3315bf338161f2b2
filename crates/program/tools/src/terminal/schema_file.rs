//! Schemas in local files, for records that have only their payload.

use crate::failure::{Failure, While};
use ottla_client::data::Part;
use ottla_schema::protobuf::is_known_import;
use ottla_schema::value::Codec;
use ottla_schema::{Format, Import, Schema};
use ottla_search::ChosenSchema;
use serde_json::{Map, Value};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The options that name such files and their messages.
#[derive(clap::Args, Debug)]
pub(super) struct SchemaFiles {
    /// A .proto, .avsc or .json file with the schema of values that have no id of a registry.
    #[arg(long, value_name = "FILE", conflicts_with = "value_format")]
    schema: Option<PathBuf>,
    /// The same for keys.
    #[arg(long, value_name = "FILE", conflicts_with = "key_format")]
    key_schema: Option<PathBuf>,
    /// The message of the values, if their Protobuf schema has several.
    #[arg(long, value_name = "NAME")]
    message: Option<String>,
    /// The same for keys.
    #[arg(long, value_name = "NAME")]
    key_message: Option<String>,
}

/// A file with a schema, or with the body of a request that registers one.
pub(super) struct SchemaFile {
    pub(super) format: Format,
    pub(super) text: String,
    /// The references, the metadata and the rules of such a request.
    pub(super) extras: Map<String, Value>,
}

impl SchemaFile {
    /// Reads a file. A request has its own language, and else the user or the name of the file decides.
    pub(super) fn read(file: &Path, named: Option<Format>) -> Result<SchemaFile, Failure> {
        let text = crate::text::read(file)?;
        let Some(mut request) = serde_json::from_str(&text).ok().filter(is_request) else {
            return Ok(SchemaFile { format: named.map_or_else(|| format_of(file), Ok)?, text, extras: Map::new() });
        };
        let unknown = |name| Failure::new(format!("{} has the unknown schemaType {name:.50}", file.display()));
        let own = language(&request).map(|name| Format::named(name).ok_or_else(|| unknown(name))).transpose()?;
        let text = request["schema"].as_str().map_or_else(|| request["schema"].to_string(), str::to_owned);
        request.retain(|name, _| ["references", "metadata", "ruleSet"].contains(&name.as_str()));
        Ok(SchemaFile { format: own.or(named).unwrap_or(Format::Avro), text, extras: request })
    }
}

/// A JSON Schema may have the member `schema` too, but then it also has keywords of its own.
fn is_request(members: &Map<String, Value>) -> bool {
    let is_keyword = |(name, value): (&String, &Value)| match name.as_str() {
        "type" => value.as_str().and_then(Format::named).is_none(),
        name => name.starts_with('$') || ["properties", "allOf", "anyOf", "oneOf"].contains(&name),
    };
    members.get("schema").is_some_and(|it| it.is_string() || it.is_object()) && !members.iter().any(is_keyword)
}

/// `ottla schemas show --json` has the language in `type`.
fn language(request: &Map<String, Value>) -> Option<&str> {
    request.get("schemaType").or(request.get("type"))?.as_str()
}

impl SchemaFiles {
    /// Returns the message that the user has named.
    pub(super) fn message(&self, part: Part) -> Option<&str> {
        if part == Part::Key { self.key_message.as_deref() } else { self.message.as_deref() }
    }

    /// Reads the file of the keys or of the values. A payload does not say which message it is, so the user must.
    pub(super) fn read(&self, part: Part) -> Result<Option<ChosenSchema>, Failure> {
        let Some(file) = (if part == Part::Key { &self.key_schema } else { &self.schema }) else { return Ok(None) };
        let doing = || format!("use the schema {}", file.display());
        let SchemaFile { format, text, .. } = SchemaFile::read(file, None)?;
        let mut imports = Vec::new();
        if format == Format::Protobuf {
            gather(&std::path::absolute(file).during(doing)?, &text, &mut BTreeSet::new(), &mut imports)?;
        }
        let codec = Codec::new(Schema::parse(format, &text, &imports).during(doing)?).during(doing)?;
        let schema = ChosenSchema::new(None, Arc::new(codec));
        match self.message(part) {
            Some(name) => schema.with_message(name).map(Some).during(doing),
            None if schema.message_names().len() > 1 => Err(Failure::new(format!(
                "{} has the messages {}; name one with {}",
                file.display(),
                schema.message_names().join(", "),
                option(part, "message")
            ))),
            None => Ok(Some(schema)),
        }
    }
}

/// Returns an option as it is spelled for keys or for values.
pub(super) fn option(part: Part, name: &str) -> String {
    format!("--{}{name}", if part == Part::Key { "key-" } else { "" })
}

/// Returns the language that the name of a file shows.
fn format_of(file: &Path) -> Result<Format, Failure> {
    let name = file.to_string_lossy().to_ascii_lowercase();
    let ends =
        [(".avsc", Format::Avro), (".avsc.json", Format::Avro), (".proto", Format::Protobuf), (".json", Format::Json)];
    let unknown = || {
        format!(
            "the name {} must end in .avsc for Avro, .proto, or .json for JSON Schema; ottla schemas also takes --type",
            file.display()
        )
    };
    ends.into_iter()
        .find(|(end, _)| name.ends_with(end))
        .map(|(_, format)| format)
        .ok_or_else(|| Failure::new(unknown()))
}

/// Adds the imports of a Protobuf text, each after its own. Their paths begin in a folder above the first file.
fn gather(first: &Path, text: &str, seen: &mut BTreeSet<String>, imports: &mut Vec<Import>) -> Result<(), Failure> {
    for name in import_names(text) {
        if is_known_import(&name) || !seen.insert(name.clone()) {
            continue;
        }
        let lacking = || Failure::new(format!("{} imports {name}, which no folder above it has", first.display()));
        let file = first.ancestors().skip(1).map(|folder| folder.join(&name)).find(|file| file.is_file());
        let text = crate::text::read(&file.ok_or_else(lacking)?)?;
        gather(first, &text, seen, imports)?;
        imports.push(Import { name, text });
    }
    Ok(())
}

fn import_names(text: &str) -> Vec<String> {
    let mut code = String::new();
    let mut rest = text;
    while let Some(letter) = rest.chars().next() {
        let behind = |end: &str| rest[1..].split_once(end).map_or("", |(_, behind)| behind);
        let next = match letter {
            '/' if rest.starts_with("//") => behind("\n"),
            '/' if rest.starts_with("/*") => behind("*/"),
            '"' => behind("\""),
            '\'' => behind("'"),
            _ => &rest[letter.len_utf8()..],
        };
        code += if letter == '/' { " " } else { &rest[..rest.len() - next.len()] };
        rest = next;
    }
    let imports = code.split([';', '}']).filter(|statement| statement.trim_start().starts_with("import"));
    imports.filter_map(|statement| statement.split(['"', '\'']).nth(1).map(str::to_owned)).collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn imports_are_found_outside_of_comments() {
        let text =
            "syntax = 'proto3'; import \"a/b.proto\"; // import 'c.proto';\n/* it's; import 'd'; */ import public 'e';";
        assert_eq!(super::import_names(text), ["a/b.proto", "e"]);
    }
}
