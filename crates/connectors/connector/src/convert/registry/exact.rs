//! Types of schemas that Confluent's converters cut short or do not name, as `ottla.exact.types` reads them.

use crate::{Kind, Setting};

/// Names a number of microseconds since 1970 in UTC.
pub const MICRO_INSTANT: &str = "ottla.time.MicroInstant";
/// Names a number of nanoseconds since 1970 in UTC.
pub const NANO_INSTANT: &str = "ottla.time.NanoInstant";
/// Names a number of microseconds since midnight.
pub(super) const MICRO_TIME: &str = "io.debezium.time.MicroTime";
/// Names a string with the JSON of an Avro record that stands within a record of its own type.
pub const RECURSIVE_RECORD: &str = "ottla.avro.RecursiveRecord";
/// The parameter with the `format` of a string in JSON Schema.
pub const STRING_FORMAT: &str = "ottla.json.format";
/// The parameter with the aliases of an Avro field, separated by commas.
pub const FIELD_ALIASES: &str = "ottla.field.aliases";

/// The setting of the converters for the registry that selects these types.
pub const EXACT_TYPES: Setting = Setting::new("ottla.exact.types", Kind::Boolean, "false").doc(
    "Whether times keep their microseconds, unsigned 64-bit numbers are read as decimals, all of Avro's logical types get names, and a type within itself is read as a text of JSON.",
);
