//! The settings of `JsonSchemaConverter`, and the names under which Connect's schemas keep what only JSON Schema has.

use crate::convert::registry::exact::EXACT_TYPES;
use crate::convert::registry::mapping::{CACHE, DEFAULT_ONLY, KEEPS_NULLS, SUM_TYPES};
use crate::data::json::Format;
use crate::{Kind, Setting, Valid, settings};

/// The start of the parameters that only the converter reads.
pub(super) const NAMESPACE: &str = "io.confluent.connect.json";
/// The parameter that marks a string as an `enum`. Each symbol has a further one, with a dot and its name.
pub(super) const ENUM: &str = "io.confluent.connect.json.Enum";
/// The name of a struct that has a field for each alternative.
pub const ONE_OF: &str = "io.confluent.connect.json.OneOf";
/// The name of a string that holds the text of a value whose schema leaves its type open.
pub const ANY_JSON: &str = "ottla.connect.Json";

settings! { pub(in crate::convert::registry) struct JsonSchema {
    pub(super) is_open: bool = Setting::new("object.additional.properties", Kind::Boolean, "true")
        .doc("Whether the schema of a struct allows further properties."),
    pub(super) unrequired_is_optional: bool = Setting::new("use.optional.for.nonrequired", Kind::Boolean, "false")
        .doc("Whether a property that is not required becomes an optional field."),
    decimals: String = Setting::new("decimal.format", Kind::String, "BASE64")
        .valid(Valid::OneOfAnyCase(&["BASE64", "NUMERIC"])).doc("How decimals are written. Both are read."),
    keeps_nulls: bool = KEEPS_NULLS,
    pub(super) is_exact: bool = EXACT_TYPES,
    ;
    SUM_TYPES,
    CACHE,
    Setting::new("json.fail.invalid.schema", Kind::Boolean, "false")
        .refused("remove it; types are always checked, but limits and patterns are not"),
    Setting::new("flatten.singleton.unions", Kind::Boolean, "true").refused(DEFAULT_ONLY),
    Setting::new("preserve.additional.properties", Kind::Boolean, "false").refused(DEFAULT_ONLY),
} }

impl JsonSchema {
    pub(super) fn format(&self) -> Format {
        Format { has_numeric_decimals: self.decimals.eq_ignore_ascii_case("NUMERIC"), uses_defaults: !self.keeps_nulls }
    }
}
