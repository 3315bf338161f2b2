//! A JSON Schema with its imports, and the schemas in it.

use super::index::{Document, Index, Place};
use super::keywords::{Draft, is_schema, keyword, subschemas};
use super::patterns::Patterns;
use super::print::{Order, compact, count_values};
use super::values::{address, pointer_to};
use crate::source::{Import, InvalidSchema};
use serde_json::Value;
use std::collections::HashSet;
use std::fmt;

/// The longest chain of `$ref`s that lead to further `$ref`s.
const HOPS_MAX: usize = 64;
/// The most bytes of a schema together with its imports.
const BYTES_MAX: usize = 16 << 20;
/// The most JSON values in them. A value takes up to 300 bytes of memory, and a comparison holds two schemas.
const VALUES_MAX: usize = 1 << 18;

self_cell::self_cell! {
    /// The schema itself, then its imports.
    struct Documents {
        owner: Vec<Document>,
        #[covariant]
        dependent: Index,
    }
    impl {Debug}
}

/// A JSON Schema.
#[derive(Debug)]
pub struct JsonSchema {
    text: String,
    documents: Documents,
    pub(crate) patterns: Patterns,
}

/// A schema somewhere in a [`JsonSchema`] or its imports.
#[derive(Clone, Copy)]
pub struct Subschema<'a> {
    pub(super) whole: &'a JsonSchema,
    pub(crate) resource: usize,
    /// An object of keywords, or a boolean.
    pub json: &'a Value,
}

impl JsonSchema {
    /// Parses a schema whose `$ref`s may name `imports`.
    pub fn parse(text: &str, imports: &[Import]) -> Result<JsonSchema, InvalidSchema> {
        let texts = || imports.iter().map(|import| import.text.as_str()).chain([text]);
        if texts().map(str::len).sum::<usize>() > BYTES_MAX || texts().map(count_values).sum::<usize>() > VALUES_MAX {
            return Err(InvalidSchema(format!(
                "the schema and its references have over {BYTES_MAX} bytes or {VALUES_MAX} JSON values; remove unused definitions"
            )));
        }
        let mut documents = vec![document("", text)?];
        for import in imports {
            documents.push(document(&import.name, &import.text).map_err(|error| error.within(import))?);
        }
        let documents = Documents::try_new(documents, |documents| Index::of(documents))?;
        Ok(JsonSchema { text: text.to_owned(), documents, patterns: Patterns::default() })
    }

    /// Returns the schema of a whole value.
    pub fn root(&self) -> Subschema<'_> {
        Subschema { whole: self, resource: 0, json: &self.documents.borrow_owner()[0].root }
    }

    pub(crate) fn canonical(&self) -> String {
        compact(&mut self.text.as_str(), Order::AsWritten)
    }

    pub(crate) fn normalized(&self) -> String {
        compact(&mut self.text.as_str(), Order::ByName)
    }

    pub(crate) fn validate(&self) -> Result<(), InvalidSchema> {
        let mut open = vec![self.root()];
        while let Some(schema) = open.pop() {
            if let Some(fault) = wrong_form(schema.json).or_else(|| schema.wrong_reference()) {
                let pointer = pointer_to(self.root().json, address(schema.json)).unwrap_or_default();
                return Err(InvalidSchema(format!("#{pointer}{fault}")));
            }
            open.extend(subschemas(schema.json).map(|json| schema.inner(json)));
        }
        Ok(())
    }
}

impl<'a> Subschema<'a> {
    /// Returns a schema that stands inside this one.
    pub fn inner(self, json: &'a Value) -> Subschema<'a> {
        self.at(self.index().place(self.resource, json))
    }

    /// Follows the `$ref`s that stand for their whole schema.
    ///
    /// The result still has a `$ref` if that leads nowhere or in a circle, or if the keywords beside it count.
    /// They do from draft 2019-09 on, and [`Self::base`] then returns the other half.
    pub fn resolved(self) -> Subschema<'a> {
        let next = |schema: &Subschema<'a>| schema.target().filter(|_| !schema.has_siblings());
        std::iter::successors(Some(self), next).take(HOPS_MAX).last().unwrap_or(self)
    }

    /// Returns the target of a `$ref` that applies together with the keywords beside it.
    pub fn base(self) -> Option<Subschema<'a>> {
        self.target().filter(|_| self.has_siblings())
    }

    /// Returns whether the schema has a `$ref` that stands for all of it.
    pub(crate) fn is_only_reference(self) -> bool {
        self.index().references.get(&address(self.json)).is_some_and(|reference| !reference.has_siblings)
    }

    /// Returns whether the `$ref` names a meta-schema, which needs no reference in the registry.
    pub(crate) fn refers_to_meta_schema(self) -> bool {
        self.json["$ref"]
            .as_str()
            .is_some_and(|url| url[..url.floor_char_boundary(32)].contains("://json-schema.org/draft"))
    }

    pub(crate) fn target(self) -> Option<Subschema<'a>> {
        Some(self.at(self.index().references.get(&address(self.json))?.target?))
    }

    /// Returns the target of `$dynamicRef` or `$recursiveRef`. `scope` has the resources on the way here, outermost first.
    pub(crate) fn dynamic_target(self, mut scope: impl Iterator<Item = usize>) -> Option<Subschema<'a>> {
        let index = self.index();
        let first = *index.dynamic.get(&address(self.json))?;
        let name = self.json["$dynamicRef"].as_str().and_then(|url| Some(url.split_once('#')?.1));
        let anchored = |resource: usize| {
            let json = match name {
                Some(name) => {
                    index.anchors.get(&(resource, name)).copied().filter(|json| json["$dynamicAnchor"] == name)
                }
                None => Some(index.resources[resource].root).filter(|json| json["$recursiveAnchor"] == true),
            };
            json.map(|json| Place { resource, json })
        };
        Some(self.at(anchored(first.resource).and_then(|_| scope.find_map(anchored)).unwrap_or(first)))
    }

    pub(crate) fn draft(self) -> Draft {
        self.index().resources[self.resource].draft
    }

    /// Returns the spellings of the values in the list of an `enum`.
    pub(crate) fn spellings(self, list: &Value) -> Option<&'a HashSet<String>> {
        self.index().enums.get(&address(list))
    }

    fn has_siblings(self) -> bool {
        self.index().references.get(&address(self.json)).is_some_and(|reference| reference.has_siblings)
    }

    fn wrong_reference(self) -> Option<String> {
        let last = self.resolved();
        let target = last.json["$ref"].as_str().filter(|_| last.base().is_none() && !last.refers_to_meta_schema())?;
        Some(format!(
            ": the $ref {target} leads to no schema. URLs are never fetched; register the schema and add a reference with that name"
        ))
    }

    fn at(self, Place { resource, json }: Place<'a>) -> Subschema<'a> {
        Subschema { resource, json, ..self }
    }

    fn index(self) -> &'a Index<'a> {
        self.whole.documents.borrow_dependent()
    }
}

impl fmt::Debug for Subschema<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_tuple("Subschema").field(self.json).finish()
    }
}

fn document(name: &str, text: &str) -> Result<Document, InvalidSchema> {
    let root = serde_json::from_str(text)?;
    if !is_schema(&root) {
        return Err(InvalidSchema("a JSON Schema must be an object or a boolean".to_owned()));
    }
    Ok(Document { name: name.to_owned(), root })
}

/// Checks the keywords that apply to the schema's type. Others have no meaning, like `"required": true` of a string.
fn wrong_form(json: &Value) -> Option<String> {
    let named = json["type"].as_str().map(|word| if word == "integer" { "number" } else { word });
    json.as_object()?.iter().find_map(|(name, value)| {
        let (form, _) = keyword(name).filter(|(_, of)| of.is_none() || named.is_none() || *of == named)?;
        Some(format!("/{name} must be {}", form.expected(value)?))
    })
}
