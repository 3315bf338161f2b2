//! The strategies that give a document its `_id`.

use super::parts::{Parts, Side};
use super::projection::Projection;
use crate::class;
use crate::document::{Checked, ID, bad, get};
use crate::sink::settings::SinkSettings;
use mongodb::bson::oid::ObjectId;
use mongodb::bson::spec::BinarySubtype;
use mongodb::bson::{Binary, RawBson, Uuid};
use ottla_connector::{Done, Fault};

type Make = fn(&SinkSettings) -> Done<Id>;

const STRATEGIES: [(&str, Make); 10] = [
    ("BsonOidStrategy", |_| Ok(Id::NewOid)),
    ("UuidStrategy", |settings| Ok(Id::NewUuid { is_text: settings.uuid_format.eq_ignore_ascii_case("string") })),
    ("KafkaMetaDataStrategy", |_| Ok(Id::Place)),
    ("FullKeyStrategy", |_| Ok(Id::Key)),
    ("ProvidedInKeyStrategy", |_| Ok(Id::Provided(Side::Key))),
    ("ProvidedInValueStrategy", |_| Ok(Id::Provided(Side::Value))),
    ("UuidProvidedInKeyStrategy", |_| Ok(Id::ProvidedUuid(Side::Key))),
    ("UuidProvidedInValueStrategy", |_| Ok(Id::ProvidedUuid(Side::Value))),
    ("PartialKeyStrategy", |it| {
        partial(Side::Key, or(&it.id_key_type, &it.key_type), or(&it.id_key_list, &it.key_list))
    }),
    ("PartialValueStrategy", |it| {
        partial(Side::Value, or(&it.id_value_type, &it.value_type), or(&it.id_value_list, &it.value_list))
    }),
];

pub(super) enum Id {
    NewOid,
    NewUuid {
        is_text: bool,
    },
    /// `topic#partition#offset`.
    Place,
    Key,
    /// The field `_id`.
    Provided(Side),
    ProvidedUuid(Side),
    Partial(Side, Projection),
}

impl Id {
    pub(super) fn new(settings: &SinkSettings) -> Done<Id> {
        class::choose(
            "document.id.strategy",
            or(&settings.id, STRATEGIES[0].0),
            "sink.processor.id.strategy",
            &STRATEGIES,
        )?(settings)
    }

    pub(super) fn of(&self, parts: &mut Parts<'_>) -> Checked<RawBson> {
        Ok(match self {
            Id::NewOid => ObjectId::new().into(),
            Id::NewUuid { is_text: true } => Uuid::new().to_string().into(),
            Id::NewUuid { is_text: false } => Binary::from_uuid(Uuid::new()).into(),
            Id::Place => {
                format!("{}#{}#{}", parts.record.topic, parts.record.partition.unwrap_or_default(), parts.offset).into()
            }
            Id::Key => parts.get(Side::Key)?.cloned().unwrap_or_default().into(),
            Id::Provided(side) => provided(parts, *side)?,
            Id::ProvidedUuid(side) => uuid(provided(parts, *side)?)
                .ok_or_else(|| bad(format_args!("the _id of the {} is no UUID", side.name())))?,
            Id::Partial(side, projection) => {
                parts.get(*side)?.map(|whole| projection.apply(whole)).unwrap_or_default().into()
            }
        })
    }
}

fn or<'a>(given: &'a str, default: &'a str) -> &'a str {
    if given.is_empty() { default } else { given }
}

fn partial(side: Side, kind: &str, list: &str) -> Done<Id> {
    let projection = match kind.to_lowercase().as_str() {
        "allowlist" | "whitelist" => Projection::allow(list),
        "blocklist" | "blacklist" => Projection::block(list),
        _ => {
            let side = side.name();
            return Err(Fault::Stuck(format!(
                "document.id.strategy.partial.{side}.projection.type must be AllowList or BlockList"
            )));
        }
    };
    Ok(Id::Partial(side, projection))
}

fn provided(parts: &mut Parts<'_>, side: Side) -> Checked<RawBson> {
    let id = parts.get(side)?.and_then(|document| get(document, ID)).map(RawBson::from);
    id.filter(|id| *id != RawBson::Null)
        .ok_or_else(|| bad(format_args!("the {} has no _id, which document.id.strategy needs", side.name())))
}

fn uuid(id: RawBson) -> Option<RawBson> {
    match id {
        RawBson::Binary(Binary { subtype: BinarySubtype::Uuid | BinarySubtype::UuidOld, .. }) => Some(id),
        RawBson::String(text) if matches!(text.len(), 32 | 36) => {
            Some(Binary::from_uuid(Uuid::parse_str(text).ok()?).into())
        }
        _ => None,
    }
}
