//! The DEFAULT of a column, for the types whose defaults Debezium puts into schemas, and the zero of a column without one.

use super::{Figure, Form, Styles};
use ottla_connector::Value;
use ottla_connector::data::Decimal;

const CLOCKS: [&str; 5] = ["current_timestamp", "current_time", "current_date", "localtime", "localtimestamp"];

/// Returns the default of a schema, or null. The result of a function is not known, so a zero stands for it.
pub(crate) fn default(expression: &str, type_name: &str, form: &Form, styles: &Styles) -> Value {
    let zero = match type_name {
        "bit" | "varbit" | "int2" | "int4" | "int8" | "float4" | "float8" | "bool" => "0",
        "numeric" => "0.0",
        "bpchar" | "varchar" | "text" | "xml" => "",
        "json" | "jsonb" => "{}",
        "uuid" => "00000000-0000-0000-0000-000000000000",
        "date" => "1970-01-01",
        "time" => "00:00:00",
        "timestamp" | "timestamptz" => "1970-01-01 00:00:00",
        "interval" => "PT0S",
        _ if matches!(form, Form::Enum(_)) && expression.starts_with('\'') => "",
        _ => return Value::Null,
    };
    if expression.is_empty() || expression.starts_with("NULL::") {
        return Value::Null;
    }
    let text = if is_computed(expression) { zero.to_owned() } else { literal(expression) };
    let text = if let Form::Numeric(Some((_, scale))) = form { rescaled(&text, *scale) } else { Some(text) };
    match text.and_then(|text| form.value(&text, styles)) {
        // Connect's structs cannot have defaults.
        None | Some(Value::Struct(_)) => Value::Null,
        Some(value) => value,
    }
}

/// Returns what stands for a NOT NULL column that an old row lacks. It is null if the zero of the schema is right.
pub(crate) fn zero(form: &Form, styles: &Styles) -> Value {
    let text = match form {
        Form::Numeric(Some((_, scale))) => &rescaled("0", *scale).unwrap_or_default(),
        Form::Numeric(None) | Form::Money => "0",
        Form::Interval => "PT0S",
        Form::Hstore => "",
        Form::Figure(Figure::Point) => "(0,0)",
        Form::Figure(Figure::Circle) => "<(0,0),0>",
        Form::Figure(Figure::Line) => "{0,1,0}",
        Form::Figure(Figure::Box) => "(0,0),(1,1)",
        Form::Figure(Figure::Segment | Figure::Path) => "[(0,0),(1,0)]",
        Form::Figure(Figure::Polygon) => "((0,0),(1,0),(0,1))",
        // An empty collection.
        Form::Figure(Figure::Geometry | Figure::Geography) => "010700000000000000",
        _ => return Value::Null,
    };
    let mut zero = form.value(text, styles).unwrap_or_default();
    if let (Form::Figure(Figure::Path), Value::Struct(fields)) = (form, &mut zero)
        && let Some(Value::Map(extensions)) = fields.last_mut()
    {
        // It has its type, but is neither open nor closed.
        extensions.truncate(1);
    }
    zero
}

fn is_computed(expression: &str) -> bool {
    let call = expression.strip_prefix('(').unwrap_or(expression);
    let arguments = call.trim_start_matches(|letter: char| letter.is_ascii_alphanumeric() || "_.".contains(letter));
    (arguments.len() < call.len() && arguments.starts_with('(')) || CLOCKS.contains(&&*expression.to_lowercase())
}

/// Returns the first text in quotes, or else the whole expression.
fn literal(expression: &str) -> String {
    let Some((_, quoted)) = expression.split_once('\'') else { return expression.to_owned() };
    let quoted = quoted.replace("''", "\0");
    quoted.split('\'').next().unwrap_or_default().replace('\0', "'")
}

fn rescaled(text: &str, scale: i32) -> Option<String> {
    Some(text.parse::<Decimal>().ok()?.with_scale(scale)?.to_string())
}
