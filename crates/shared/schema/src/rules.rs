//! The differences between two schemas that keep a reader from reading a writer's data, a row each.
//!
//! The names are the `errorType`s of Confluent's registry. They describe the change from the writer to the reader.
//! `cases/` has examples of every row, and of changes that are harmless.

use super::source::Format;

/// How JSON Schemas are compared: the `compatibilityPolicy` of a subject.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Policy {
    /// The writer's data may hold any property that its schema allows.
    #[default]
    Strict,
    /// Optional properties may be added and removed, whether or not the object allows additional properties.
    Lenient,
}

macro_rules! rules {
    ($($rule:ident: $text:expr,)*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(super) enum Rule { $($rule,)* }

        impl Rule {
            #[cfg(test)]
            pub(super) const ALL: &[Rule] = &[$(Rule::$rule,)*];

            fn text(self) -> &'static str {
                match self { $(Rule::$rule => $text,)* }
            }
        }
    };
}

const ADDED: &str = "The {reader} schema has a restriction at path '{path}' that the {writer} schema lacks";
const TIGHTER: &str = "The {reader} schema allows fewer values at path '{path}' than the {writer} schema";
const CHANGED: &str = "The {reader} schema allows other values at path '{path}' than the {writer} schema";
const OTHER_TYPE: &str = "The {reader} schema has another type at path '{path}' than the {writer} schema";
const WAS_OPEN: &str =
    "The {reader} schema restricts path '{path}', where the open content model of the {writer} schema allows any value";
const IS_CLOSED: &str = "The {reader} schema has a closed content model without path '{path}' of the {writer} schema";
const REQUIRED: &str = "The {reader} schema requires a value at path '{path}', but the {writer} schema does not";
const MISSING: &str = "The {reader} schema lacks path '{path}' of the {writer} schema";
const EXCLUSIVE: &str =
    "The oneof at path '{path}' of the {reader} schema has fields that the {writer} schema can set together";

rules! {
    SchemaTypeChanged: "Incompatible because of different schema type",
    SchemaTooComplex: "The schemas have too many alternatives to be compared; simplify them, or use the level NONE",

    // Avro
    NameMismatch: "The {reader} schema has another name at path '{path}' than the {writer} schema, and no alias for it",
    FixedSizeMismatch: "The {reader} schema has another size at path '{path}' than the {writer} schema",
    MissingEnumSymbols: "The enum at path '{path}' of the {reader} schema lacks symbols of the {writer} schema, and a default",
    ReaderFieldMissingDefaultValue: "The field at path '{path}' in the {reader} schema has no default value and is missing in the {writer} schema",
    TypeMismatch: OTHER_TYPE,
    MissingUnionBranch: "The union at path '{path}' of the {reader} schema lacks a type of the {writer} schema",

    // Protobuf
    PackageChanged: "The {reader} schema has another package than the {writer} schema",
    MessageRemoved: MISSING,
    FieldKindChanged: OTHER_TYPE,
    FieldScalarKindChanged: OTHER_TYPE,
    FieldNamedTypeChanged: OTHER_TYPE,
    FieldNumericLabelChanged: "The number at path '{path}' has another label in the {reader} schema than in the {writer} schema",
    RequiredFieldAdded: REQUIRED,
    RequiredFieldRemoved: MISSING,
    OneofFieldRemoved: MISSING,
    MultipleFieldsMovedToOneof: EXCLUSIVE,
    FieldMovedToExistingOneof: EXCLUSIVE,

    // JSON Schema: types and their combinations
    SchemaAdded: ADDED,
    TypeNarrowed: TIGHTER,
    TypeChanged: OTHER_TYPE,
    EnumArrayNarrowed: TIGHTER,
    EnumArrayChanged: CHANGED,
    CombinedTypeChanged: OTHER_TYPE,
    CombinedTypeSubschemasChanged: CHANGED,
    ProductTypeExtended: TIGHTER,
    SumTypeNarrowed: TIGHTER,
    NotTypeExtended: TIGHTER,

    // JSON Schema: strings and numbers
    MaxLengthAdded: ADDED,
    MaxLengthDecreased: TIGHTER,
    MinLengthAdded: ADDED,
    MinLengthIncreased: TIGHTER,
    PatternAdded: ADDED,
    PatternChanged: CHANGED,
    MaximumAdded: ADDED,
    MaximumDecreased: TIGHTER,
    MinimumAdded: ADDED,
    MinimumIncreased: TIGHTER,
    ExclusiveMaximumAdded: ADDED,
    ExclusiveMaximumDecreased: TIGHTER,
    ExclusiveMinimumAdded: ADDED,
    ExclusiveMinimumIncreased: TIGHTER,
    MultipleOfAdded: ADDED,
    MultipleOfExpanded: TIGHTER,
    MultipleOfChanged: CHANGED,

    // JSON Schema: objects
    RequiredAttributeAdded: REQUIRED,
    MaxPropertiesAdded: ADDED,
    MaxPropertiesDecreased: TIGHTER,
    MinPropertiesAdded: ADDED,
    MinPropertiesIncreased: TIGHTER,
    AdditionalPropertiesRemoved: ADDED,
    AdditionalPropertiesNarrowed: TIGHTER,
    UnevaluatedPropertiesRemoved: ADDED,
    UnevaluatedPropertiesNarrowed: TIGHTER,
    DependencyArrayAdded: ADDED,
    DependencyArrayExtended: TIGHTER,
    DependencyArrayChanged: CHANGED,
    DependencySchemaAdded: ADDED,
    RequiredPropertyAddedToOpenContentModel: REQUIRED,
    RequiredPropertyWithDefaultAddedToOpenContentModel: WAS_OPEN,
    OptionalPropertyAddedToOpenContentModel: WAS_OPEN,
    RequiredPropertyAddedToUnopenContentModel: REQUIRED,
    PropertyRemovedFromClosedContentModel: IS_CLOSED,
    PropertyRemovedNotCoveredByPartiallyOpenContentModel: CHANGED,
    PropertyAddedNotCoveredByPartiallyOpenContentModel: CHANGED,

    // JSON Schema: arrays
    MaxItemsAdded: ADDED,
    MaxItemsDecreased: TIGHTER,
    MinItemsAdded: ADDED,
    MinItemsIncreased: TIGHTER,
    MaxContainsAdded: ADDED,
    MaxContainsDecreased: TIGHTER,
    MinContainsAdded: ADDED,
    MinContainsIncreased: TIGHTER,
    UniqueItemsAdded: ADDED,
    AdditionalItemsRemoved: ADDED,
    AdditionalItemsNarrowed: TIGHTER,
    UnevaluatedItemsRemoved: ADDED,
    UnevaluatedItemsNarrowed: TIGHTER,
    ItemAddedToOpenContentModel: WAS_OPEN,
    ItemRemovedFromClosedContentModel: IS_CLOSED,
    ItemRemovedNotCoveredByPartiallyOpenContentModel: CHANGED,
    ItemAddedNotCoveredByPartiallyOpenContentModel: CHANGED,
}

/// The rules that the lenient policy leaves out.
const STRICT_ONLY: [Rule; 9] = [
    Rule::AdditionalPropertiesRemoved,
    Rule::AdditionalPropertiesNarrowed,
    Rule::UnevaluatedPropertiesRemoved,
    Rule::UnevaluatedPropertiesNarrowed,
    Rule::RequiredPropertyWithDefaultAddedToOpenContentModel,
    Rule::OptionalPropertyAddedToOpenContentModel,
    Rule::PropertyRemovedFromClosedContentModel,
    Rule::PropertyRemovedNotCoveredByPartiallyOpenContentModel,
    Rule::PropertyAddedNotCoveredByPartiallyOpenContentModel,
];

impl Rule {
    pub(super) fn holds_under(self, policy: Policy) -> bool {
        policy == Policy::Strict || !STRICT_ONLY.contains(&self)
    }

    /// Returns the `errorType`, such as `TYPE_MISMATCH`.
    pub(super) fn code(self) -> String {
        let mut code = String::new();
        for letter in format!("{self:?}").chars() {
            if letter.is_ascii_uppercase() && !code.is_empty() {
                code.push('_');
            }
            code.push(letter.to_ascii_uppercase());
        }
        code
    }
}

/// One reason why a reader cannot read a writer's data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Incompatibility {
    pub(super) format: Format,
    pub(super) rule: Rule,
    /// The steps from the root of the schema, with slashes between them.
    pub(super) steps: String,
    pub(super) detail: String,
}

impl Incompatibility {
    pub(super) fn of_whole(format: Format, rule: Rule) -> Incompatibility {
        Incompatibility { format, rule, steps: String::new(), detail: String::new() }
    }

    /// Returns an entry for the `messages` of a response. `reader` and `writer` are "new" and "old", or the reverse.
    pub fn message(&self, reader: &str, writer: &str) -> String {
        let Incompatibility { format, rule, steps, detail } = self;
        let text = rule.text().replace("{reader}", reader).replace("{writer}", writer);
        let code = rule.code();
        match format {
            Format::Avro => {
                let text = text.replace("{path}", &format!("/{steps}"));
                format!("{{errorType:'{code}', description:'{text}', additionalInfo:'{detail}'}}")
            }
            Format::Json | Format::Protobuf => {
                let text = text.replace("{path}", &format!("#/{steps}"));
                format!("{{errorType:\"{code}\", description:\"{text}\"}}")
            }
        }
    }
}
