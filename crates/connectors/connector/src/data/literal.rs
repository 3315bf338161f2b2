//! Values as the text of headers, whose type is inferred when they are read (KIP-145).

use super::text::{Text, joined};
use super::{Data, Logical, Schema, Value, date};
use ottla_java::date::DateFormat;

/// Returns the text of a value. Strings have quotes only inside of arrays, maps and structs.
pub fn write(data: &Data) -> String {
    match &data.value {
        Value::String(_) | Value::Bytes(_) => data.to_string(),
        value => nested(data.schema.as_deref(), value),
    }
}

fn nested(schema: Option<&Schema>, value: &Value) -> String {
    let item = |value| nested(schema.and_then(Schema::items).map(AsRef::as_ref), value);
    match value {
        Value::String(_) | Value::Bytes(_) => quoted(&Text(schema, value).to_string()),
        Value::Date(_) => date::show(&date::ISO_DATE, value),
        Value::Time(_) => date::show(&date::ISO_TIME, value),
        Value::Timestamp(_) => date::show(&date::ISO_TIMESTAMP, value),
        Value::Array(items) => format!("[{}]", joined(items.iter().map(item), ",")),
        Value::Map(entries) => {
            let keys = schema.and_then(Schema::keys);
            let entries = entries.iter().map(|(key, value)| format!("{}:{}", nested(keys, key), item(value)));
            format!("{{{}}}", joined(entries, ","))
        }
        Value::Struct(values) => {
            let fields = schema.into_iter().flat_map(Schema::fields).zip(values).map(|(field, value)| {
                let value = if *value == Value::Null { &field.schema.default } else { value };
                format!("{}:{}", quoted(&field.name), nested(Some(&field.schema), value))
            });
            format!("{{{}}}", joined(fields, ","))
        }
        _ => Text(schema, value).to_string(),
    }
}

fn quoted(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""))
}

/// Returns the narrowest type that [`write`] turns into the same text, so that `007` or a long id lose nothing.
pub fn read(text: &str) -> Data {
    let instant =
        |format: &DateFormat, logical| Some(Data::new(Schema::from(logical), date::at(format.parse(text)?, logical)?));
    let guesses: [&dyn Fn() -> Option<Data>; 11] = [
        &|| text.parse::<bool>().ok().map(Data::from),
        &|| text.parse::<i8>().ok().map(Data::from),
        &|| text.parse::<i16>().ok().map(Data::from),
        &|| text.parse::<i32>().ok().map(Data::from),
        &|| text.parse::<i64>().ok().map(Data::from),
        &|| text.parse::<f32>().ok().filter(|number| number.is_finite()).map(Data::from),
        &|| text.parse::<f64>().ok().filter(|number| number.is_finite()).map(Data::from),
        &|| instant(&date::ISO_DATE, Logical::Date),
        &|| instant(&date::ISO_TIME, Logical::Time),
        &|| instant(&date::ISO_TIMESTAMP, Logical::Timestamp),
        &|| text.starts_with(['[', '{']).then(|| text.parse::<serde_json::Value>().ok())?.map(Data::from),
    ];
    guesses.iter().filter_map(|guess| guess()).find(|data| write(data) == text).unwrap_or_else(|| text.into())
}
