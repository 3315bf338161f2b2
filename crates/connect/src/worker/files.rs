//! The files on a worker's command line.

use crate::Properties;
use crate::herd::{Failing, Outcome};
use crate::rest::NewConnector;
use ottla_host::{properties, text};
use serde_json::{Map, Value as Json};
use std::fs::File;
use std::io::Read;
use std::path::Path;

const FILE_BYTES_MAX: u64 = 8 << 20;

pub(super) fn read_settings(path: &Path) -> Outcome<Properties> {
    properties::parse(&read_text(path)?).failed_to(verb(path))
}

/// Reads a connector as properties, as a JSON object of settings, or as the body of `POST /connectors`.
pub(super) fn read_connector(path: &Path) -> Outcome<NewConnector> {
    let text = read_text(path)?;
    let config: Map<String, Json> = if text.trim_start().starts_with('{') {
        serde_json::from_str(&text).failed_to(verb(path))?
    } else {
        properties::parse(&text).failed_to(verb(path))?.into_iter().map(|(name, value)| (name, value.into())).collect()
    };
    if config.get("config").is_some_and(Json::is_object) {
        return serde_json::from_value(config.into()).failed_to(verb(path));
    }
    Ok(NewConnector { name: config.get("name").and_then(Json::as_str).map(str::to_owned), config, initial_state: None })
}

/// The file may be a pipe.
fn read_text(path: &Path) -> Outcome<String> {
    let mut bytes = Vec::new();
    File::open(path).and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes)).failed_to(verb(path))?;
    if bytes.len() as u64 > FILE_BYTES_MAX {
        return Err("it is too large for a file of settings").failed_to(verb(path));
    }
    text::decode_properties(&bytes).failed_to(verb(path))
}

fn verb(path: &Path) -> String {
    format!("read {}", path.display())
}
