//! The settings that truncate, mask or hash a column, or put its type into its schema.

use super::patterns::Patterns;
use crate::changes::table::{Column, TableId};
use crate::connection::hex;
use ottla_connector::data::Type;
use ottla_connector::{Done, Fault, Properties, Schema, Value};
use sha2::Digest;

/// The longest mask.
const LENGTH_MAX: usize = 1 << 20;

/// As in Debezium, a column has one rule. Here it is the one that hides most.
#[derive(Debug)]
pub(crate) struct Rules(Vec<(Patterns, Rule)>);

#[derive(Clone, Debug)]
pub(crate) enum Rule {
    Truncate(usize),
    Mask(usize),
    TypeByName,
    TypeByType,
    Hash(Hash),
}

#[derive(Clone, Debug)]
pub(crate) struct Hash {
    digest: fn(&[u8]) -> String,
    salt: String,
    /// Version 1 hashes the string as Java serializes it.
    is_serialized: bool,
}

impl Rules {
    pub(crate) fn read(given: &Properties) -> Done<Rules> {
        let mut rules = Vec::new();
        for (name, list) in given {
            let wrong = |why| Fault::Stuck(format!("Invalid name of the setting {name}: {why}"));
            if let Some(rule) = Rule::named(name).map_err(wrong)? {
                rules.push((Patterns::list(name, list)?, rule));
            }
        }
        rules.sort_by_key(|(_, rule)| rule.rank());
        Ok(Rules(rules))
    }

    pub(crate) fn of(&self, table: &TableId, column: &Column) -> Option<&Rule> {
        let matches = |(patterns, rule): &&(Patterns, Rule)| {
            let last = if matches!(rule, Rule::TypeByType) { &column.type_name } else { &column.name };
            patterns.matches(&format!("{table}.{last}"))
        };
        let misses = |rule: &&Rule| column.schema.as_ref().is_some_and(|schema| rule.misses(&schema.kind));
        let rules = self.0.iter().filter(matches).map(|(_, rule)| rule);
        // A mask that cannot change bytes leaves them to a truncation.
        let rule = rules.clone().find(|rule| !misses(rule)).or_else(|| rules.clone().next());
        if rules.clone().next().as_ref().is_some_and(misses) {
            let column = &column.name;
            tracing::warn!(%table, column, "a column of this type is not masked or truncated; use column.exclude.list to hide it");
        }
        rule
    }

    /// Fails if an expression has needed too many steps.
    pub(super) fn check(&self) -> Done {
        self.0.iter().try_for_each(|(patterns, _)| patterns.check())
    }
}

impl Rule {
    /// A misspelled mask is an error, because it would publish the column.
    fn named(name: &str) -> Result<Option<Rule>, &'static str> {
        let length = |rest: &str| {
            let length = rest.strip_suffix(".chars").and_then(|number| number.parse().ok());
            length.filter(|length| *length <= LENGTH_MAX).ok_or("it must end with a length and .chars")
        };
        Ok(Some(if let Some(rest) = name.strip_prefix("column.truncate.to.") {
            Rule::Truncate(length(rest)?)
        } else if let Some(rest) = name.strip_prefix("column.mask.with.") {
            Rule::Mask(length(rest)?)
        } else if let Some(rest) = name.strip_prefix("column.mask.hash.") {
            Rule::Hash(Hash::named(rest)?)
        } else if name.starts_with("column.mask.") {
            return Err("write column.mask.with.LENGTH.chars or column.mask.hash.v2.ALGORITHM.with.salt.SALT");
        } else if name == "column.propagate.source.type" {
            Rule::TypeByName
        } else if name == "datatype.propagate.source.type" {
            Rule::TypeByType
        } else {
            return Ok(None);
        }))
    }

    /// In Debezium, a truncation switches a mask off and a propagated type a hash, which publishes the value.
    fn rank(&self) -> usize {
        match self {
            Rule::Mask(_) => 0,
            Rule::Hash(_) => 1,
            Rule::Truncate(length) => 2 + length,
            Rule::TypeByName => usize::MAX - 1,
            Rule::TypeByType => usize::MAX,
        }
    }

    /// Returns whether the rule should hide values, but cannot change those of this type.
    fn misses(&self, kind: &Type) -> bool {
        match self {
            Rule::Mask(_) | Rule::Hash(_) => *kind != Type::String,
            Rule::Truncate(_) => !matches!(kind, Type::String | Type::Bytes),
            Rule::TypeByName | Rule::TypeByType => false,
        }
    }

    /// Adds the rule's parameters to the schema of a column.
    pub(crate) fn mark(&self, column: &Column, schema: &mut Schema) {
        let mut add = |name: &str, value: String| schema.parameters.push((name.to_owned(), value));
        match self {
            Rule::Truncate(length) if column.length.is_some_and(|own| own as usize <= *length) => {}
            Rule::Truncate(length) => add("truncateLength", length.to_string()),
            Rule::Mask(_) | Rule::Hash(_) => add("masked", "true".to_owned()),
            Rule::TypeByName | Rule::TypeByType => {
                let facts = [
                    ("type", Some(column.type_name.to_uppercase())),
                    ("length", column.length.map(|length| length.to_string())),
                    ("scale", column.scale.map(|scale| scale.to_string())),
                    ("comment", column.comment.clone().filter(|comment| !comment.is_empty())),
                    ("name", Some(column.name.clone())),
                ];
                for (name, value) in facts.into_iter().filter_map(|(name, value)| Some((name, value?))) {
                    add(&format!("__debezium.source.column.{name}"), value);
                }
            }
        }
    }

    /// Changes a value of a column. Masks and hashes hold for strings, and truncation also for bytes.
    pub(crate) fn apply(&self, column: &Column, value: &mut Value) {
        let is_text = column.schema.as_ref().is_some_and(|schema| schema.kind == Type::String);
        match (self, value) {
            (Rule::Truncate(length), Value::String(text)) => truncate(text, *length),
            (Rule::Truncate(length), Value::Bytes(bytes)) => bytes.truncate(*length),
            (Rule::Mask(length), value) if is_text => *value = Value::String("*".repeat(*length)),
            (Rule::Hash(hash), Value::String(text)) => {
                *text = hash.of(text);
                text.truncate(column.length.filter(|length| *length > 0).map_or(usize::MAX, |length| length as usize));
            }
            _ => {}
        }
    }
}

/// Keeps `length` UTF-16 units, but never half a character.
fn truncate(text: &mut String, length: usize) {
    let mut units = 0;
    let end = text.find(|letter: char| {
        units += letter.len_utf16();
        units > length
    });
    text.truncate(end.unwrap_or(text.len()));
}

impl Hash {
    fn named(name: &str) -> Result<Hash, &'static str> {
        let second = name.strip_prefix("v2.");
        let (algorithm, salt) =
            second.unwrap_or(name).split_once(".with.salt.").ok_or("it must end with .with.salt. and the salt")?;
        let digest: fn(&[u8]) -> String = match algorithm.to_uppercase().replace('-', "").as_str() {
            "MD5" => |bytes| hex(&md5::Md5::digest(bytes)),
            "SHA" | "SHA1" => |bytes| hex(&sha1::Sha1::digest(bytes)),
            "SHA224" => |bytes| hex(&sha2::Sha224::digest(bytes)),
            "SHA256" => |bytes| hex(&sha2::Sha256::digest(bytes)),
            "SHA384" => |bytes| hex(&sha2::Sha384::digest(bytes)),
            "SHA512" => |bytes| hex(&sha2::Sha512::digest(bytes)),
            _ => return Err("the algorithm must be MD5, SHA-1, SHA-224, SHA-256, SHA-384 or SHA-512"),
        };
        Ok(Hash { digest, salt: salt.to_owned(), is_serialized: second.is_none() })
    }

    fn of(&self, text: &str) -> String {
        let bytes = if self.is_serialized { &serialized(text) } else { text.as_bytes() };
        (self.digest)(&[self.salt.as_bytes(), bytes].concat())
    }
}

/// Returns the bytes of Java's `ObjectOutputStream` for a string: a header, the length and modified UTF-8.
fn serialized(text: &str) -> Vec<u8> {
    let mut body = Vec::new();
    for unit in text.encode_utf16() {
        let tail = |shift: u16| 0x80 | (unit >> shift & 0x3f) as u8;
        match unit {
            1..0x80 => body.push(unit as u8),
            0 | 0x80..0x800 => body.extend([0xc0 | (unit >> 6) as u8, tail(0)]),
            _ => body.extend([0xe0 | (unit >> 12) as u8, tail(6), tail(0)]),
        }
    }
    match u16::try_from(body.len()) {
        Ok(length) => [&b"\xac\xed\x00\x05\x74"[..], &length.to_be_bytes(), &body].concat(),
        Err(_) => [&b"\xac\xed\x00\x05\x7c"[..], &(body.len() as u64).to_be_bytes(), &body].concat(),
    }
}
