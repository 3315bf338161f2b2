//! The settings of `ProtobufConverter`, and the names under which Connect's schemas keep what only Protobuf has.

use crate::convert::registry::exact::EXACT_TYPES;
use crate::convert::registry::mapping::{CACHE, DEFAULT_ONLY, KEEPS_NULLS, SCRUBS, SUM_TYPES};
use crate::data::Schema;
use crate::{Kind, Setting, settings};

/// The name of the struct for a oneof begins with this.
pub(super) const UNION: &str = "io.confluent.connect.protobuf.Union.";
/// The parameter with the name of an enum. Each constant has a parameter below it.
pub(super) const ENUM: &str = "io.confluent.connect.protobuf.Enum";
/// The parameter with the number of a field.
pub const TAG: &str = "io.confluent.connect.protobuf.Tag";
/// The parameter with the type of an integer field, unless that is `int32` or `int64`.
pub(super) const TYPE: &str = "io.confluent.connect.protobuf.Type";

settings! { pub(in crate::convert::registry) struct Protobuf {
    pub(super) has_optionals: bool = Setting::new("optional.for.nullables", Kind::Boolean, "false")
        .doc("Whether optional fields have the label optional. Otherwise their null is read as 0 or empty."),
    pub(super) has_wrappers: bool = Setting::new("wrapper.for.nullables", Kind::Boolean, "false")
        .doc("Whether optional fields are wrappers such as google.protobuf.Int32Value."),
    pub(super) unwraps: bool = Setting::new("wrapper.for.raw.primitives", Kind::Boolean, "true")
        .doc("Whether a record or a field that is a wrapper is read as its value instead of as a struct."),
    pub(super) is_enhanced: bool = Setting::new("enhanced.protobuf.schema.support", Kind::Boolean, "false")
        .doc("Whether the names of structs include their package."),
    pub(super) numbers_enums: bool = Setting::new("int.for.enums", Kind::Boolean, "false")
        .doc("Whether enums are read as numbers instead of names."),
    pub(super) numbers_unions: bool = Setting::new("generate.index.for.unions", Kind::Boolean, "true")
        .doc("Whether the field for a oneof has its position at the end of its name."),
    pub(super) flattens_unions: bool = Setting::new("flatten.unions", Kind::Boolean, "false")
        .doc("Whether the fields of a oneof are read as fields of their message."),
    pub(super) scrubs: bool = SCRUBS,
    pub(super) keeps_nulls: bool = KEEPS_NULLS,
    pub(super) is_exact: bool = EXACT_TYPES,
    ;
    SUM_TYPES,
    CACHE,
    Setting::new("optional.for.proto2", Kind::Boolean, "true").refused(DEFAULT_ONLY),
    Setting::new("generate.struct.for.nulls", Kind::Boolean, "false").refused(DEFAULT_ONLY),
} }

/// Returns the name of the oneof that a struct stands for.
pub(super) fn union_name(schema: &Schema) -> Option<&str> {
    schema.name.as_ref().filter(|_| !schema.fields().is_empty())?.strip_prefix(UNION)?.rsplit('.').next()
}
