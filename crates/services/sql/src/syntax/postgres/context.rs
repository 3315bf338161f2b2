//! What a statement knows about its connection.

use ottla_connector::Value;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Clients choose their queries of the catalog by the version. Those for this one need few tables.
const VARIABLES: [(&str, &str); 21] = [
    ("application_name", ""),
    ("client_encoding", "UTF8"),
    ("client_min_messages", "notice"),
    ("database", "ottla"),
    ("datestyle", "ISO, MDY"),
    ("default_table_access_method", "heap"),
    ("default_transaction_isolation", "read committed"),
    ("extra_float_digits", "1"),
    ("integer_datetimes", "on"),
    ("intervalstyle", "postgres"),
    ("lc_collate", "C"),
    ("max_identifier_length", "249"),
    ("ottla.incomplete_results", "error"),
    ("search_path", "public"),
    ("server_encoding", "UTF8"),
    ("server_version", "9.4.0"),
    ("server_version_num", "90400"),
    ("session_authorization", ""),
    ("standard_conforming_strings", "on"),
    ("timezone", "UTC"),
    ("transaction_isolation", "read committed"),
];

/// The parameters of a statement, and the variables of its connection.
#[derive(Clone)]
pub struct PgContext {
    /// The values of `$1`, `$2` and so on.
    pub parameters: Vec<PgParameter>,
    /// By their names in small letters.
    pub variables: Arc<BTreeMap<String, String>>,
}

/// A parameter. Its text is only ever read as a value of its type.
#[derive(Clone, Default)]
pub struct PgParameter {
    /// None stands for null.
    pub text: Option<String>,
    /// The name of its type, or of the type of its items. None if the statement has to show the type.
    pub(crate) type_name: Option<&'static str>,
    pub(crate) is_array: bool,
}

/// Returns the variables of a new connection.
pub fn default_variables() -> BTreeMap<String, String> {
    VARIABLES.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
}

impl PgContext {
    pub(in crate::syntax) fn of_values(values: &[Value]) -> PgContext {
        let parameter = |value: &Value| {
            let (text, type_name) = match value {
                Value::String(text) => (Some(text.clone()), None),
                Value::Boolean(flag) => (Some(flag.to_string()), Some("bool")),
                Value::Float64(number) => (Some(number.to_string()), Some("numeric")),
                Value::Int32(number) => (Some(number.to_string()), Some("int4")),
                other => (other.as_i64().map(|number| number.to_string()), other.as_i64().map(|_| "int8")),
            };
            PgParameter { text, type_name, is_array: false }
        };
        PgContext { parameters: values.iter().map(parameter).collect(), variables: default_variables().into() }
    }
}
