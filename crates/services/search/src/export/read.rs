//! Reads a record from its line of JSON.

use super::error::{LineError, base64, wrong};
use super::part::Exported;
use crate::display::MASKED;
use crate::error::InputError;
use crate::value::json;
use ottla_client::data::Part;
use ottla_schema::client::id_header;
use ottla_schema::value::checked_json;
use serde::Deserialize;
use serde::de::DeserializeOwned;

const MEMBERS: &str = "topic partition partitions offset timestamp headers key key_format key_type key_base64 key_hash \
    value value_format value_type value_base64 value_hash precision";
/// The first integer that a 64-bit float lacks. A line with long numbers has it, to show a program that has rounded them.
pub(super) const PRECISION: &str = "9007199254740993";

/// A record as its line has it. Only the value is required.
#[derive(Debug)]
pub struct Line<'a> {
    /// The partition that it was read from.
    pub partition: Option<i32>,
    /// The number of partitions of that topic.
    pub partitions: Option<i32>,
    /// In ms since 1970.
    pub timestamp: Option<i64>,
    /// Its key.
    pub key: Exported<'a>,
    /// Its value.
    pub value: Exported<'a>,
    /// Its headers, in their order.
    pub headers: Vec<OwnedHeader>,
}

/// A header with its own bytes.
#[derive(Clone, Debug, PartialEq)]
pub struct OwnedHeader {
    /// Its name.
    pub name: Vec<u8>,
    /// Its value, or null.
    pub value: Option<Vec<u8>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct HeaderMembers {
    name: String,
    name_base64: Option<String>,
    value: Option<String>,
    base64: Option<String>,
}

/// The names of an object, each with the text of its value.
struct Members<'a>(Vec<(String, &'a str)>);

impl<'a> Line<'a> {
    /// Returns whether a text has the members of an exported record, and so is more than a value.
    pub fn is_one(text: &str) -> bool {
        Members::of(text).is_ok_and(|members| {
            let has = |name: &str| members.text(name).is_some();
            has("value_format") && has("key_format") || ["partition", "offset", "key", "headers"].into_iter().all(has)
        })
    }

    /// Reads a line.
    pub fn read(text: &'a str) -> Result<Line<'a>, LineError> {
        let members = Members::of(text)?;
        if let Some((name, _)) = members.0.iter().find(|(name, _)| !MEMBERS.split(' ').any(|known| known == name)) {
            return Err(LineError::UnknownMember(name.clone()));
        }
        if members.text("precision").is_some_and(|digits| digits != PRECISION) {
            return Err(LineError::Rounded);
        }
        let headers = headers(members.text("headers").unwrap_or("[]"))?;
        Ok(Line {
            partition: members.get("partition")?,
            partitions: members.get("partitions")?,
            timestamp: members.get("timestamp")?,
            key: members.part(Part::Key, &headers)?,
            value: members.part(Part::Value, &headers)?,
            headers,
        })
    }
}

impl<'a> Members<'a> {
    fn of(text: &'a str) -> Result<Members<'a>, LineError> {
        checked_json(text.as_bytes()).map_err(InputError::NotJson)?;
        json::members(text).map(Members).filter(|members| members.text("value").is_some()).ok_or(LineError::NoRecord)
    }

    fn text(&self, name: &str) -> Option<&'a str> {
        self.0.iter().rfind(|(own, _)| own == name).map(|(_, text)| *text)
    }

    fn get<T: DeserializeOwned>(&self, name: &str) -> Result<Option<T>, LineError> {
        self.text(name).map_or(Ok(None), |text| serde_json::from_str(text).map_err(|why| wrong(name, &why)))
    }

    fn part(&self, part: Part, headers: &[OwnedHeader]) -> Result<Exported<'a>, LineError> {
        let json = self.text(&part.to_string()).unwrap_or("null");
        let format: Option<String> = self.get(&format!("{part}_format"))?;
        // Only the console's lines have a format and lack the number of partitions.
        if format.is_some() && self.text("partitions").is_none() && json.contains(&format!("\"{MASKED}\"")) {
            return Err(LineError::Masked(part));
        }
        let name = format!("{part}_base64");
        let mut exported = Exported::new(part, json, format.as_deref());
        exported.record_type = self.get(&format!("{part}_type"))?;
        exported.stored = self.get::<String>(&name)?.map(|text| base64(&name, &text)).transpose()?;
        exported.is_edited = self.get::<i32>(&format!("{part}_hash"))?.is_some_and(|written| written != hash(json));
        exported.has_id_header = has_id_header(headers, part);
        Ok(exported)
    }
}

/// Returns whether a header names the schema of a key or value.
pub(crate) fn has_id_header(headers: &[OwnedHeader], part: Part) -> bool {
    headers.iter().any(|header| header.name == id_header(part).as_bytes())
}

/// Reads the list of headers in a line.
pub fn headers(json: &str) -> Result<Vec<OwnedHeader>, LineError> {
    let listed: Vec<HeaderMembers> = serde_json::from_str(json).map_err(|why| wrong("headers", &why))?;
    let decoded = |text: Option<String>| text.map(|text| base64("headers", &text)).transpose();
    let header = |members: HeaderMembers| {
        let name = decoded(members.name_base64)?.unwrap_or_else(|| members.name.into());
        Ok(OwnedHeader { name, value: decoded(members.base64)?.or(members.value.map(Vec::from)) })
    };
    listed.into_iter().map(header).collect()
}

/// Returns the field of valid JSON that has a name such as `customer.id`, a string without its quotes. Null is None.
pub fn field_text(text: &str, name: &str) -> Option<String> {
    let place = json::locate(text, &[name]).or_else(|| json::locate(text, &name.split('.').collect::<Vec<_>>()))?;
    Some(&text[place]).filter(|field| *field != "null").map(json::unquoted)
}

/// Returns a number that shows an edit of JSON, but not a change of its white space or escapes.
pub(super) fn hash(text: &str) -> i32 {
    let plain = json::read(text).map_or_else(|_| text.to_owned(), |tree| tree.to_string());
    ottla_wire::batch::crc(plain.as_bytes()).cast_signed()
}
