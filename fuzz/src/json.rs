//! The code that walks over JSON by itself, with `serde_json` as the judge.

use crate::IS_ACCEPTED;
use ottla_connector::class::is_named;
use ottla_connector::convert::{CONVERTERS, Origin};
use ottla_search::display::{Body, Format, json_tokens};
use serde::de::IgnoredAny;
use serde_json::Value;

/// A text in the scanners of the HTTP servers, the lake, Connect and the search.
pub fn json_scanners(data: &[u8]) {
    let _ = ottla_web::json::measure(data);
    convert(data, "true");
    convert(data, "false");
    let is_row = ottla_lake::readers::is_json(data);
    let text = str::from_utf8(data).unwrap_or_default().trim_start_matches('\u{feff}');
    let compact: String = json_tokens(text).map(|place| &text[place]).collect();
    if serde_json::from_str::<IgnoredAny>(text).is_err() {
        assert!(!is_row, "the lake takes a text that is no JSON");
        return;
    }
    IS_ACCEPTED.set(true);
    let _ = Format::MessagePack.encode(text);
    let body = Body::Json(text.to_owned());
    let _ = body.line();
    assert!(body.payload().is_none_or(|payload| serde_json::from_str::<IgnoredAny>(payload).is_ok()));
    if let Ok(value) = serde_json::from_slice::<Value>(data) {
        assert!(is_row, "the lake refuses JSON");
        assert_eq!(serde_json::from_str(&compact).ok(), Some(value));
    }
}

/// Reads and writes a value by `JsonConverter`.
fn convert(data: &[u8], schemas_enable: &str) {
    let class = CONVERTERS.iter().find(|class| is_named(class.name, "Json")).expect("JsonConverter is built in");
    let settings = [("converter.type", "value"), ("schemas.enable", schemas_enable)];
    let settings = settings.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
    let mut converter = (class.make)(&settings).expect("the settings are valid");
    let Ok(value) = converter.decode(&Origin::default(), Some(data)) else { return };
    let mut out = Vec::new();
    if converter.encode("", &value, &mut out).is_ok() && !out.is_empty() {
        assert!(serde_json::from_slice::<IgnoredAny>(&out).is_ok(), "the converter writes no JSON");
    }
}
