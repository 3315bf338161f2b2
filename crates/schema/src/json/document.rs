//! A JSON Schema with its imports, and where its `$ref`s lead.

use super::keywords::{is_schema, keyword, walk};
use super::print::{Order, compact};
use crate::source::{Import, InvalidSchema};
use serde_json::Value;
use std::collections::BTreeMap;

/// The longest chain of `$ref`s that lead to further `$ref`s.
const HOPS_MAX: usize = 64;
/// The most bytes of an `$id` together with its place, because the index holds a copy of both for each.
const ID_BYTES_MAX: usize = 4096;

/// A JSON Schema.
#[derive(Debug)]
pub struct JsonSchema {
    text: String,
    /// The schema itself, then its imports.
    documents: Vec<Document>,
    /// The document and the JSON pointer for each name of an import, each `$id` and each anchor.
    places: BTreeMap<String, (usize, String)>,
}

#[derive(Debug)]
struct Document {
    /// The URL against which its `$ref`s are resolved.
    base: String,
    root: Value,
}

/// A schema somewhere in a [`JsonSchema`] or its imports.
#[derive(Clone, Copy, Debug)]
pub struct Subschema<'a> {
    whole: &'a JsonSchema,
    document: usize,
    /// An object of keywords, or a boolean.
    pub json: &'a Value,
}

impl JsonSchema {
    /// Parses a schema whose `$ref`s may name `imports`.
    pub fn parse(text: &str, imports: &[Import]) -> Result<JsonSchema, InvalidSchema> {
        let mut schema = JsonSchema { text: text.to_owned(), documents: Vec::new(), places: BTreeMap::new() };
        schema.add("", text)?;
        for import in imports {
            schema.add(&import.name, &import.text).map_err(|error| error.within(import))?;
        }
        Ok(schema)
    }

    /// Returns the schema of a whole value.
    pub fn root(&self) -> Subschema<'_> {
        Subschema { whole: self, document: 0, json: &self.documents[0].root }
    }

    pub(crate) fn canonical(&self) -> String {
        compact(&mut self.text.as_str(), Order::AsWritten)
    }

    pub(crate) fn normalized(&self) -> String {
        compact(&mut self.text.as_str(), Order::ByName)
    }

    pub(crate) fn validate(&self) -> Result<(), InvalidSchema> {
        walk(self.root().json, &mut String::new(), &mut |json, pointer| {
            check_forms(json, pointer)?;
            match self.root().inner(json).resolved().json["$ref"].as_str() {
                Some(target) if !target.contains("://json-schema.org/draft") => Err(InvalidSchema(format!(
                    "#{pointer}: the $ref {target} leads to no schema. URLs are never fetched; register the schema and add a reference with that name"
                ))),
                _ => Ok(()),
            }
        })
    }

    fn add(&mut self, name: &str, text: &str) -> Result<(), InvalidSchema> {
        let root: Value = serde_json::from_str(text)?;
        if !is_schema(&root) {
            return Err(InvalidSchema("a JSON Schema must be an object or a boolean".to_owned()));
        }
        let document = self.documents.len();
        let base = join(name, id(&root).unwrap_or_default());
        self.places.entry(join("", name)).or_insert((document, String::new()));
        walk(&root, &mut String::new(), &mut |json, pointer| {
            let anchor = json["$anchor"].as_str().map(|anchor| format!("#{anchor}"));
            for name in id(json).into_iter().chain(anchor.as_deref()) {
                if base.len() + pointer.len() > ID_BYTES_MAX {
                    return Err(InvalidSchema(format!("an $id and its path have over {ID_BYTES_MAX} bytes")));
                }
                self.places.entry(join(&base, name)).or_insert((document, pointer.to_owned()));
            }
            Ok(())
        })?;
        self.documents.push(Document { base, root });
        Ok(())
    }

    /// Returns the schema with a name or `$id`, as seen from a document.
    fn named(&self, from: usize, name: &str) -> Option<Subschema<'_>> {
        let (document, pointer) =
            [&self.documents[from].base, ""].into_iter().find_map(|base| self.places.get(&join(base, name)))?;
        Some(Subschema { whole: self, document: *document, json: self.documents[*document].root.pointer(pointer)? })
    }
}

impl<'a> Subschema<'a> {
    /// Returns a schema that stands inside this one.
    pub fn inner(self, json: &'a Value) -> Subschema<'a> {
        Subschema { json, ..self }
    }

    /// Follows `$ref`s. The result still has a `$ref` if that leads nowhere, or in a circle.
    pub fn resolved(self) -> Subschema<'a> {
        std::iter::successors(Some(self), |schema| schema.target()).take(HOPS_MAX).last().unwrap_or(self)
    }

    fn target(self) -> Option<Subschema<'a>> {
        let reference = self.json["$ref"].as_str()?;
        let (url, fragment) = reference.split_once('#').unwrap_or((reference, ""));
        if !fragment.is_empty() && !fragment.starts_with('/') {
            return self.whole.named(self.document, reference);
        }
        let start = match url {
            "" => self.inner(&self.whole.documents[self.document].root),
            url => self.whole.named(self.document, url)?,
        };
        let json = start.json.pointer(fragment).or_else(|| start.json.pointer(&percent_decoded(fragment)?))?;
        is_schema(json).then(|| start.inner(json))
    }
}

/// Checks the keywords that apply to the schema's type. Others have no meaning, like `"required": true` of a string.
fn check_forms(json: &Value, pointer: &str) -> Result<(), InvalidSchema> {
    let named = json["type"].as_str().map(|word| if word == "integer" { "number" } else { word });
    for (name, value) in json.as_object().into_iter().flatten() {
        let applies = keyword(name).filter(|(_, of)| of.is_none() || named.is_none() || *of == named);
        if let Some(expected) = applies.and_then(|(form, _)| form.expected(value)) {
            return Err(InvalidSchema(format!("#{pointer}/{name} must be {expected}")));
        }
    }
    Ok(())
}

fn id(json: &Value) -> Option<&str> {
    json["$id"].as_str().or_else(|| json["id"].as_str())
}

/// Resolves a URL against a base, which may be relative itself.
fn join(base: &str, url: &str) -> String {
    let url = url.trim_end_matches('#');
    if url.is_empty() || url.starts_with('#') {
        return format!("{base}{url}");
    }
    if url.split('/').next().is_some_and(|first| first.contains(':')) {
        return url.to_owned();
    }
    let mut steps: Vec<&str> = base.split('/').collect();
    let authority = if base.contains("://") { 3 } else { 0 };
    steps.truncate(if url.starts_with('/') { authority } else { authority.max(steps.len() - 1) });
    for step in url.split('/').filter(|step| !matches!(*step, "" | ".")) {
        if step == ".." && steps.len() > authority && steps.last() != Some(&"..") {
            steps.pop();
        } else {
            steps.push(step);
        }
    }
    steps.join("/")
}

fn percent_decoded(text: &str) -> Option<String> {
    let mut pieces = text.split('%');
    let mut bytes = pieces.next()?.as_bytes().to_vec();
    for piece in pieces {
        let (code, rest) = piece.split_at_checked(2)?;
        bytes.push(u8::from_str_radix(code, 16).ok()?);
        bytes.extend(rest.as_bytes());
    }
    String::from_utf8(bytes).ok()
}
