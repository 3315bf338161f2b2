//! Where the references of a JSON Schema lead. All of them are resolved once, when the schema is parsed.

use super::keywords::{Draft, is_schema, restricts, subschemas};
use super::values::{address, spelling};
use crate::source::InvalidSchema;
use foldhash::fast::FixedState;
use percent_encoding::percent_decode_str;
use serde_json::Value;
use std::collections::{BTreeMap, HashMap, HashSet};

/// The most bytes of a URL in an `$id` or a `$ref`.
const URL_BYTES_MAX: usize = 4096;
/// The most bytes of all URLs together, each with its base.
const ALL_URL_BYTES_MAX: usize = 32 << 20;

pub(super) type ByAddress<T> = HashMap<usize, T, FixedState>;

/// The schema itself or an import.
#[derive(Debug)]
pub(super) struct Document {
    pub(super) name: String,
    pub(super) root: Value,
}

/// A document, or a schema in it that has a URL of its own.
#[derive(Debug)]
pub(super) struct Resource<'a> {
    /// The URL against which its references are resolved.
    base: String,
    pub(super) root: &'a Value,
    /// The resource of the whole document.
    document: usize,
    pub(super) draft: Draft,
}

/// A schema, and the resource that it belongs to.
#[derive(Clone, Copy, Debug)]
pub(super) struct Place<'a> {
    pub(super) resource: usize,
    pub(super) json: &'a Value,
}

#[derive(Debug)]
pub(super) struct Reference<'a> {
    pub(super) target: Option<Place<'a>>,
    /// Whether keywords beside the `$ref` restrict the value, too.
    pub(super) has_siblings: bool,
}

#[derive(Debug, Default)]
pub(super) struct Index<'a> {
    /// The first is the schema itself.
    pub(super) resources: Vec<Resource<'a>>,
    /// The resource that begins at a schema.
    starts: ByAddress<usize>,
    urls: BTreeMap<String, Place<'a>>,
    pub(super) anchors: BTreeMap<(usize, &'a str), &'a Value>,
    /// By the schema that has the `$ref`.
    pub(super) references: ByAddress<Reference<'a>>,
    /// The first target of each `$dynamicRef` and `$recursiveRef`, by the schema that has it.
    pub(super) dynamic: ByAddress<Place<'a>>,
    /// The spellings of the values of each `enum`, by its list.
    pub(super) enums: ByAddress<HashSet<String>>,
    url_bytes: usize,
}

impl<'a> Index<'a> {
    pub(super) fn of(documents: &'a [Document]) -> Result<Index<'a>, InvalidSchema> {
        let mut index = Index::default();
        let mut roots = Vec::new();
        for Document { name, root } in documents {
            // An import that names no draft has that of the schema.
            let draft = Draft::of(root).or(index.resources.first().map(|first| first.draft)).unwrap_or(Draft::Seven);
            let place = Place { resource: index.resources.len(), json: root };
            let base = join(name, url(id(root).unwrap_or_default())?);
            index.urls.entry(join("", name)).or_insert(place);
            index.urls.entry(base.clone()).or_insert(place);
            index.resources.push(Resource { base, root, document: place.resource, draft });
            index.add_names(place)?;
            roots.push(place);
        }
        for root in roots {
            index.add_references(root)?;
        }
        Ok(index)
    }

    /// Returns the place of a value that stands directly in a schema of a resource.
    pub(super) fn place(&self, resource: usize, json: &'a Value) -> Place<'a> {
        Place { resource: self.starts.get(&address(json)).copied().unwrap_or(resource), json }
    }

    /// Notes the ids and anchors of a schema and of all schemas in it.
    fn add_names(&mut self, mut place: Place<'a>) -> Result<(), InvalidSchema> {
        let json = place.json;
        if let Some(id) = id(json) {
            place.resource = self.add_id(place, url(id)?)?;
        }
        let fragment = id(json).and_then(|id| Some(id.split_once('#')?.1));
        for anchor in [fragment, json["$anchor"].as_str(), json["$dynamicAnchor"].as_str()].into_iter().flatten() {
            self.anchors.entry((place.resource, anchor)).or_insert(json);
        }
        subschemas(json).try_for_each(|json| self.add_names(Place { json, ..place }))
    }

    /// Returns the resource of a schema that has an id.
    fn add_id(&mut self, place: Place<'a>, url: &str) -> Result<usize, InvalidSchema> {
        let Resource { document, draft, root, .. } = self.resources[place.resource];
        if url.is_empty() || address(root) == address(place.json) {
            return Ok(place.resource);
        }
        let base = self.joined(place.resource, url)?;
        let own_keyword = if draft == Draft::Four { "id" } else { "$id" };
        let is_resource = place.json[own_keyword].is_string()
            && (draft == Draft::Modern || place.json["$ref"].is_null())
            && base != self.resources[place.resource].base;
        let resource = if is_resource { self.resources.len() } else { place.resource };
        // Confluent's registry also finds a nested id by the URL of its document.
        for url in [base.clone(), self.joined(document, url)?] {
            self.urls.entry(url).or_insert(Place { resource, ..place });
        }
        if is_resource {
            self.starts.insert(address(place.json), resource);
            let draft = Draft::of(place.json).unwrap_or(draft);
            self.resources.push(Resource { base, root: place.json, document, draft });
        }
        Ok(resource)
    }

    /// Looks at all values, because a pointer can make a schema of any, as in `#/components/schemas/Order`.
    fn add_references(&mut self, Place { resource, json }: Place<'a>) -> Result<(), InvalidSchema> {
        for (name, value) in json.as_object().into_iter().flatten() {
            match (name.as_str(), value) {
                ("$ref", Value::String(reference)) => {
                    let has_siblings = self.resources[resource].draft == Draft::Modern
                        && json.as_object().is_some_and(|keywords| keywords.keys().any(|name| restricts(name)));
                    let target = self.resolve(resource, reference)?;
                    self.references.insert(address(json), Reference { target, has_siblings });
                }
                ("$dynamicRef" | "$recursiveRef", Value::String(reference)) => {
                    let target = self.resolve(resource, reference)?;
                    self.dynamic.extend(target.map(|target| (address(json), target)));
                }
                ("enum", Value::Array(all)) => {
                    _ = self.enums.insert(address(value), all.iter().map(spelling).collect())
                }
                _ => self.add_references(self.place(resource, value))?,
            }
        }
        json.as_array().into_iter().flatten().try_for_each(|item| self.add_references(self.place(resource, item)))
    }

    /// Many schemas mean their document where the specification means the resource, so that is tried second.
    fn resolve(&mut self, resource: usize, reference: &'a str) -> Result<Option<Place<'a>>, InvalidSchema> {
        let (url, fragment) = reference.split_once('#').unwrap_or((reference, ""));
        if url.len() > URL_BYTES_MAX {
            return Ok(None);
        }
        for from in [resource, self.resources[resource].document] {
            let start = if url.is_empty() {
                Some(Place { resource: from, json: self.resources[from].root })
            } else {
                let joined = self.joined(from, url)?;
                self.urls.get(&joined).or_else(|| self.urls.get(&join("", url))).copied()
            };
            if let Some(target) = start.and_then(|start| self.inside(start, fragment)) {
                return Ok(Some(target));
            }
        }
        Ok(None)
    }

    /// Returns the schema for an anchor or a JSON pointer.
    fn inside(&self, start: Place<'a>, fragment: &'a str) -> Option<Place<'a>> {
        if !fragment.is_empty() && !fragment.starts_with('/') {
            return Some(Place { json: self.anchors.get(&(start.resource, fragment))?, ..start });
        }
        let follow = |pointer: &str| {
            let step = |place: Place<'a>, step: &str| {
                Some(self.place(place.resource, place.json.pointer(&format!("/{step}"))?))
            };
            pointer.split('/').skip(1).try_fold(start, step).filter(|place| is_schema(place.json))
        };
        follow(fragment)
            .or_else(|| follow(&percent_decode_str(fragment).decode_utf8().ok()?))
            // Confluent's registry finds the members of `definitions` under `$defs`, too.
            .or_else(|| follow(&format!("/definitions/{}", fragment.strip_prefix("/$defs/")?)))
    }

    fn joined(&mut self, resource: usize, url: &str) -> Result<String, InvalidSchema> {
        let base = &self.resources[resource].base;
        self.url_bytes += base.len() + url.len();
        if self.url_bytes > ALL_URL_BYTES_MAX {
            return Err(InvalidSchema(format!("the URLs of all $ids and $refs have over {ALL_URL_BYTES_MAX} bytes")));
        }
        Ok(join(base, url))
    }
}

fn id(json: &Value) -> Option<&str> {
    json["$id"].as_str().or_else(|| json["id"].as_str())
}

/// Returns an id without its fragment.
fn url(id: &str) -> Result<&str, InvalidSchema> {
    let url = id.split_once('#').map_or(id, |(url, _)| url);
    if url.len() > URL_BYTES_MAX {
        Err(InvalidSchema(format!("an $id has over {URL_BYTES_MAX} bytes")))
    } else {
        Ok(url)
    }
}

/// Resolves a URL against a base, which may be relative itself.
fn join(base: &str, url: &str) -> String {
    let url = url.trim_end_matches('#');
    if url.is_empty() {
        return base.to_owned();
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
    // The last slash of a folder decides what later URLs are relative to.
    steps.extend(url.ends_with('/').then_some(""));
    steps.join("/")
}
