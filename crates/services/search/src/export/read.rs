//! Reads a record from its line of JSON.

use super::encoding::Encoding;
use crate::display::{Format, MASKED};
use crate::error::InputError;
use crate::value::json;
use base64::prelude::{BASE64_STANDARD, Engine};
use ottla_client::data::Part;
use ottla_schema::value::checked_json;
use serde::Deserialize;
use serde::de::DeserializeOwned;

const MEMBERS: &str = "partition partitions offset timestamp headers key key_format key_base64 key_hash \
    value value_format value_base64 value_hash precision";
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

/// The key or the value in a line.
#[derive(Debug)]
pub struct Exported<'a> {
    part: Part,
    json: &'a str,
    origin: Origin,
    /// The bytes that it was decoded from, unless `json` has been edited since.
    stored: Option<Vec<u8>>,
}

/// The format from which a key or value was decoded.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Origin {
    Plain(Format),
    Schema(i32),
    /// A format that can only be read.
    Other,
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

/// Why a line is no record.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "each variant has its text")]
pub enum LineError {
    #[error(transparent)]
    Input(#[from] InputError),
    #[error("A record is an object with the member value.")]
    NoRecord,
    #[error("A record has no member {0:?}. Its fields belong into value.")]
    UnknownMember(String),
    #[error("{name} is wrong: {why}.")]
    Member { name: String, why: String },
    #[error("The {0} was decoded from a format that cannot be written. Leave it unchanged, or remove {0}_format.")]
    Unwritable(Part),
    #[error("The {0} has a part that the console has masked. Export the record with ottla consume.")]
    Masked(Part),
    #[error(
        "A program has rounded its long numbers, as jq does before 1.7. Delete the member precision to accept that."
    )]
    Rounded,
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
        Ok(Line {
            partition: members.get("partition")?,
            partitions: members.get("partitions")?,
            timestamp: members.get("timestamp")?,
            key: members.part(Part::Key)?,
            value: members.part(Part::Value)?,
            headers: headers(members.text("headers").unwrap_or("[]"))?,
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

    fn part(&self, part: Part) -> Result<Exported<'a>, LineError> {
        let json = self.text(&part.to_string()).unwrap_or("null");
        let format: Option<String> = self.get(&format!("{part}_format"))?;
        // Only the console's lines have a format and lack the number of partitions.
        if format.is_some() && self.text("partitions").is_none() && json.contains(&format!("\"{MASKED}\"")) {
            return Err(LineError::Masked(part));
        }
        let is_edited = self.get::<i32>(&format!("{part}_hash"))?.is_some_and(|written| written != hash(json));
        let name = format!("{part}_base64");
        let stored = self.get::<String>(&name)?.filter(|_| !is_edited).map(|text| base64(&name, &text)).transpose()?;
        Ok(Exported { stored, ..Exported::new(part, json, format.as_deref()) })
    }
}

impl<'a> Exported<'a> {
    pub(super) fn new(part: Part, json: &'a str, format: Option<&str>) -> Exported<'a> {
        let origin = format.filter(|label| *label != "null").map_or(Origin::Plain(Format::Detect), |label| {
            let plain = Format::ALL.iter().find(|(.., own)| *own == label).map(|(format, ..)| Origin::Plain(*format));
            plain.or_else(|| label.split_once(", schema ")?.1.parse().ok().map(Origin::Schema)).unwrap_or(Origin::Other)
        });
        Exported { part, json, origin, stored: None }
    }

    /// Returns the id of the schema with which it was decoded.
    pub fn schema_id(&self) -> Option<i32> {
        if let Origin::Schema(id) = self.origin { Some(id) } else { None }
    }

    /// Returns its bytes in an encoding, or None for null. [`Format::Detect`] stands for the format that it had.
    pub fn bytes(&self, encoding: &Encoding) -> Result<Option<Vec<u8>>, LineError> {
        let target = match encoding {
            Encoding::Plain(Format::Detect) => self.origin,
            Encoding::Plain(format) => Origin::Plain(*format),
            Encoding::Schema { id, .. } => Origin::Schema(*id),
        };
        if self.stored.is_some() && (target == self.origin || self.origin == Origin::Other) {
            return Ok(self.stored.clone());
        }
        Ok(Some(match target {
            _ if self.json == "null" => return Ok(None),
            _ if self.origin == Origin::Plain(Format::Bytes) => {
                base64(&self.part.to_string(), &json::unquoted(self.json))?
            }
            Origin::Plain(Format::Protobuf) | Origin::Other => return Err(LineError::Unwritable(self.part)),
            Origin::Plain(format @ (Format::Json | Format::MessagePack)) => format.encode(self.json)?,
            Origin::Plain(format) => format.encode(&json::unquoted(self.json))?,
            Origin::Schema(_) => encoding.encode(self.part, self.json)?,
        }))
    }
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

fn base64(name: &str, text: &str) -> Result<Vec<u8>, LineError> {
    BASE64_STANDARD.decode(text).map_err(|_| wrong(name, &"it is not Base64"))
}

fn wrong(name: &str, why: &dyn ToString) -> LineError {
    LineError::Member { name: name.to_owned(), why: why.to_string() }
}
