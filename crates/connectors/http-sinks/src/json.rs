//! Writes values as Kafka's `JsonConverter` does without its envelope.

use ottla_connector::Data;
use ottla_connector::class::is_named;
use ottla_connector::convert::{CONVERTERS, ConvertError, Converter, Encoded};
use ottla_connector::data::BadRecord;

/// How decimals are written.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Decimals {
    Base64,
    Numeric,
}

/// A writer of JSON. Its output has no line break.
pub(crate) struct Json(Box<dyn Converter>);

impl Decimals {
    pub(crate) fn named(name: &str) -> Decimals {
        if name.eq_ignore_ascii_case("NUMERIC") { Decimals::Numeric } else { Decimals::Base64 }
    }
}

impl Json {
    pub(crate) fn new(decimals: Decimals) -> Json {
        let format = if decimals == Decimals::Numeric { "NUMERIC" } else { "BASE64" };
        // The task's converter has decided about nulls.
        let settings = [
            ("converter.type", "value"),
            ("schemas.enable", "false"),
            ("decimal.format", format),
            ("replace.null.with.default", "false"),
        ];
        let class = CONVERTERS.iter().find(|class| is_named(class.name, "Json")).expect("JsonConverter is built in");
        let settings = settings.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        Json((class.make)(&settings).expect("the settings are valid"))
    }

    pub(crate) fn encode(&mut self, data: &Data) -> Result<Vec<u8>, BadRecord> {
        Ok(encode(&mut *self.0, data)?.unwrap_or_else(|| b"null".to_vec()))
    }
}

/// Returns the bytes of a converter that needs no registry, or None for null.
pub(crate) fn encode(converter: &mut dyn Converter, data: &Data) -> Result<Option<Vec<u8>>, BadRecord> {
    let mut out = Vec::new();
    match converter.encode("", data, &mut out) {
        Ok(encoded) => Ok((encoded == Encoded::Bytes).then_some(out)),
        Err(ConvertError::Bad(bad)) => Err(bad),
        Err(ConvertError::Lookup) => unreachable!("only converters with a registry look schemas up"),
    }
}
