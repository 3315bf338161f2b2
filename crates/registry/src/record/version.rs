//! One version of a subject, and the GUID of its content.

use super::lenient::{integer, nullable};
use super::{Key, Metadata, RuleSet, subject};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use md5::{Digest, Md5};
use ottla_schema::Format;
use serde::{Deserialize, Serialize, Serializer};
use std::collections::BTreeMap;

/// The value of a SCHEMA record.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Version {
    #[serde(default)]
    pub(crate) subject: String,
    #[serde(rename = "version")]
    pub(crate) number: i32,
    pub(crate) id: i32,
    /// The GUID in base64, if Confluent's registry has encrypted parts of the metadata.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) md5: Option<Box<str>>,
    #[serde(default, deserialize_with = "nullable")]
    pub(crate) schema_type: Format,
    #[serde(default, deserialize_with = "nullable", skip_serializing_if = "Vec::is_empty")]
    pub(crate) references: Vec<Reference>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) metadata: Option<Box<Metadata>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) rule_set: Option<Box<RuleSet>>,
    pub(crate) schema: String,
    #[serde(default)]
    pub(crate) deleted: bool,
    /// Fields of other releases, which a soft deletion writes again.
    #[serde(flatten)]
    pub(crate) unknown: BTreeMap<String, serde_json::Value>,
    /// The result of [`Version::digest`].
    #[serde(skip)]
    pub(crate) guid: Guid,
    /// The timestamp of the record.
    #[serde(skip)]
    pub(crate) timestamp_ms: i64,
}

/// A version of another subject that a schema imports under a name.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub(crate) struct Reference {
    pub(crate) name: String,
    pub(crate) subject: String,
    #[serde(deserialize_with = "integer")]
    pub(crate) version: i32,
}

/// The MD5 of a schema with its references, metadata and rules. It is the same in every registry.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(crate) struct Guid([u8; 16]);

impl Version {
    pub(crate) fn key(&self) -> Key {
        Key::Schema(self.subject.clone(), self.number)
    }

    pub(crate) fn context(&self) -> &str {
        subject::context(&self.subject)
    }

    /// Returns subject and version of a reference of this schema, which is relative to its context.
    pub(crate) fn target(&self, reference: &Reference) -> (String, i32) {
        (subject::within(self.context(), &reference.subject), reference.version)
    }

    pub(crate) fn property(&self, name: &str) -> Option<&str> {
        self.metadata.as_ref()?.properties.get(name).map(String::as_str)
    }

    /// Compares all that a GUID covers. Equal GUIDs do not prove this: the digest has no separators, and MD5 has collisions.
    pub(crate) fn has_content_of(&self, other: &Version) -> bool {
        (self.guid, self.schema_type, &self.schema) == (other.guid, other.schema_type, &other.schema)
            && (&self.references, &self.rule_set) == (&other.references, &other.rule_set)
            && (self.metadata == other.metadata || self.md5.is_some())
    }

    pub(crate) fn digest(&self) -> Guid {
        if let Some(stored) = self.md5.as_deref().and_then(|text| BASE64_STANDARD.decode(text).ok()?.try_into().ok()) {
            return Guid(stored);
        }
        let mut digest = Md5::new_with_prefix(&self.schema);
        for reference in &self.references {
            digest.update(&reference.name);
            digest.update(&reference.subject);
            digest.update(reference.version.to_be_bytes());
        }
        if let Some(metadata) = &self.metadata {
            digest.update([1]);
            metadata.feed(&mut digest);
        }
        if let Some(rule_set) = &self.rule_set {
            digest.update([1]);
            rule_set.feed(&mut digest);
        }
        Guid(digest.finalize().into())
    }
}

impl Guid {
    /// Reads 32 hexadecimal digits, with or without dashes.
    pub(crate) fn parse(text: &str) -> Option<Guid> {
        let digits = Some(text.replace('-', "")).filter(|digits| digits.len() == 32)?;
        Some(Guid(u128::from_str_radix(&digits, 16).ok()?.to_be_bytes()))
    }
}

impl Serialize for Guid {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let hex = format!("{:032x}", u128::from_be_bytes(self.0));
        to.serialize_str(&[&hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..]].join("-"))
    }
}
