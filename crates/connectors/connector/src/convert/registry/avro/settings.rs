//! The settings of `AvroConverter`, and the names under which Connect's schemas keep what only Avro has.

use crate::convert::registry::exact::EXACT_TYPES;
use crate::convert::registry::mapping::{CACHE, DEFAULT_ONLY, KEEPS_NULLS, SCRUBS, SUM_TYPES};
use crate::{Kind, Setting, settings};

pub(super) const NAMESPACE: &str = "io.confluent.connect.avro";
/// The name of a struct that has a field for each branch of a union.
pub(super) const UNION: &str = "io.confluent.connect.avro.Union";
/// The parameter with the name of an enum. Each symbol has a parameter below it.
pub(super) const ENUM: &str = "io.confluent.connect.avro.Enum";
/// The record for an entry of a map whose keys are not strings.
pub(super) const MAP_ENTRY: &str = "io.confluent.connect.avro.MapEntry";
/// The name of a struct that has none in Connect. Further ones end with a number.
pub(super) const UNNAMED: &str = "io.confluent.connect.avro.ConnectDefault";
pub(super) const RECORD_DOC: &str = "io.confluent.connect.avro.record.doc";
/// These three parameters end with the name of the field or the enum.
pub(super) const FIELD_DOC: &str = "io.confluent.connect.avro.field.doc.";
pub(super) const ENUM_DOC: &str = "io.confluent.connect.avro.enum.doc.";
pub(super) const ENUM_DEFAULT: &str = "io.confluent.connect.avro.enum.default.";
/// The parameter of a schema whose default is that of an Avro field, without `connect.default`.
pub(super) const FIELD_DEFAULT: &str = "io.confluent.connect.avro.field.default";
/// Parameters and properties that begin with this are the same on both sides, such as `avro.java.string`.
pub(super) const SHARED_PREFIX: &str = "avro";
pub(super) const FIXED_SIZE: &str = "connect.fixed.size";
/// The precision of a decimal that names none.
pub(super) const PRECISION_DEFAULT: u64 = 64;

settings! { pub(in crate::convert::registry) struct Avro {
    pub(super) has_metadata: bool = Setting::new("connect.meta.data", Kind::Boolean, "true")
        .doc("Whether schemas carry Connect's names, versions and parameters as properties."),
    pub(super) is_enhanced: bool = Setting::new("enhanced.avro.schema.support", Kind::Boolean, "false")
        .doc("Whether enums are written as enums, and the branches of unions have full names."),
    pub(super) allows_optional_keys: bool = Setting::new("allow.optional.map.keys", Kind::Boolean, "false")
        .doc("Whether a map with optional strings as keys is a map of Avro instead of an array of entries."),
    pub(super) scrubs: bool = SCRUBS,
    pub(super) keeps_nulls: bool = KEEPS_NULLS,
    pub(super) is_exact: bool = EXACT_TYPES,
    ;
    SUM_TYPES,
    CACHE,
    Setting::new("flatten.singleton.unions", Kind::Boolean, "true").refused(DEFAULT_ONLY),
    Setting::new("discard.type.doc.default", Kind::Boolean, "false").refused(DEFAULT_ONLY),
} }
