//! The headers of a request: those of the settings, and those of the record.

use hyper::HeaderMap;
use hyper::header::{HeaderName, HeaderValue};
use ottla_connector::convert::{Converter, SIMPLE_HEADER};
use ottla_connector::data::BadRecord;
use ottla_connector::{Done, Fault, Properties, Record};
use ottla_net::http::{escape, header_value};

/// Servers accept about this many.
const HEADERS_MAX: usize = 100;
/// Headers that describe one connection or the length of the body.
const FRAMING: [&str; 8] =
    ["connection", "content-length", "expect", "keep-alive", "te", "trailer", "transfer-encoding", "upgrade"];
/// The begins of names by which a record could choose the login, the server, the method or the reading of the body.
const RESERVED: [&str; 13] = [
    "accept-encoding",
    "authorization",
    "content-",
    "cookie",
    "forwarded",
    "host",
    "proxy-",
    "x-forwarded-",
    "x-http-method",
    "x-method-override",
    "x-original-",
    "x-real-ip",
    "x-rewrite-",
];

/// Reads items `Name: value`. An error shows no item, because they hold keys.
pub(super) fn parse<'a>(setting: &str, items: impl Iterator<Item = &'a str>) -> Done<HeaderMap> {
    let mut headers = HeaderMap::new();
    for (item, number) in items.filter(|item| !item.trim().is_empty()).zip(1..) {
        let header = item.split_once(':').and_then(|(name, value)| {
            Some((HeaderName::try_from(name.trim()).ok()?, header_value(value.trim()).ok()?))
        });
        let wrong = |why: &str| Fault::Stuck(format!("{setting} cannot be used, because its item {number} {why}"));
        let (name, value) = header.ok_or_else(|| wrong("is not Name:value"))?;
        if FRAMING.contains(&name.as_str()) {
            return Err(wrong("is a header that the connector sets itself; remove it"));
        }
        if number > HEADERS_MAX {
            return Err(wrong("is one too many"));
        }
        headers.append(name, value);
    }
    Ok(headers)
}

/// Turns the headers of records into those of requests.
pub(super) struct Forwarder(Box<dyn Converter>);

impl Forwarder {
    pub(super) fn new() -> Forwarder {
        Forwarder((SIMPLE_HEADER.make)(&Properties::new()).expect("the converter has no settings"))
    }

    /// Leaves out names that are invalid, reserved or configured. A value with a control character is percent-escaped.
    pub(super) fn headers(&mut self, record: &Record, configured: &HeaderMap) -> Result<HeaderMap, BadRecord> {
        if record.headers.len() > HEADERS_MAX {
            return Err(BadRecord(format!("it has more than {HEADERS_MAX} headers")));
        }
        let mut headers = HeaderMap::new();
        for (name, data) in &record.headers {
            let name = HeaderName::try_from(name).ok().filter(|name| !is_reserved(name, configured));
            let Some((name, bytes)) = name.zip(crate::json::encode(&mut *self.0, data)?) else { continue };
            let escaped = |_| HeaderValue::try_from(escape(&String::from_utf8_lossy(&bytes)));
            headers
                .append(name, HeaderValue::from_bytes(&bytes).or_else(escaped).expect("escaped text is visible ASCII"));
        }
        Ok(headers)
    }
}

/// Many servers read an underscore in a name as a hyphen.
fn is_reserved(name: &HeaderName, configured: &HeaderMap) -> bool {
    let read = name.as_str().replace('_', "-");
    let is_begin = |begin: &&str| if *begin == "host" { read == *begin } else { read.starts_with(begin) };
    FRAMING.contains(&&*read)
        || RESERVED.iter().any(is_begin)
        || configured.contains_key(name)
        || configured.contains_key(&read)
}
