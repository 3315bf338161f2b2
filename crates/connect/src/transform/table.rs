//! The transforms by the names of their Java classes.

use super::cast::Cast;
use super::extract_field::ExtractField;
use super::flatten::Flatten;
use super::headers::{DropHeaders, HeaderFrom, InsertHeader};
use super::hoist_field::HoistField;
use super::insert_field::InsertField;
use super::logical_router::{LogicalRouter, to_logical_topic};
use super::mask_field::MaskField;
use super::new_record_state::{ExtractNewRecordState, unwrap_from_envelope};
use super::outbox::EventRouter;
use super::replace_field::ReplaceField;
use super::routers::{RegexRouter, TimestampRouter};
use super::schema_metadata::SetSchemaMetadata;
use super::timestamp_converter::TimestampConverter;
use super::timezone::TimezoneConverter;
use super::value_to_key::ValueToKey;
use super::{Build, Fate, Transform};
use crate::{OldName, Properties, Settings};
use ottla_connector::class::{Class, Invalid};

pub(crate) static TRANSFORMS: &[Class<Transform>] = &[
    value::<LogicalRouter>("io.debezium.transforms.ByLogicalTableRouter"),
    value::<ExtractNewRecordState>("io.debezium.transforms.ExtractNewRecordState"),
    value::<TimezoneConverter>("io.debezium.transforms.TimezoneConverter"),
    Class { name: "io.debezium.transforms.ToLogicalTopicRouter", rows: LogicalRouter::ROWS, make: to_logical_topic },
    Class {
        name: "io.debezium.transforms.UnwrapFromEnvelope",
        rows: ExtractNewRecordState::ROWS,
        make: unwrap_from_envelope,
    },
    value::<EventRouter>("io.debezium.transforms.outbox.EventRouter"),
    key::<Cast>("org.apache.kafka.connect.transforms.Cast$Key"),
    value::<Cast>("org.apache.kafka.connect.transforms.Cast$Value"),
    value::<DropHeaders>("org.apache.kafka.connect.transforms.DropHeaders"),
    key::<ExtractField>("org.apache.kafka.connect.transforms.ExtractField$Key"),
    value::<ExtractField>("org.apache.kafka.connect.transforms.ExtractField$Value"),
    Class { name: "org.apache.kafka.connect.transforms.Filter", rows: &[], make: |_| Ok(Box::new(|_| Ok(Fate::Drop))) },
    key::<Flatten>("org.apache.kafka.connect.transforms.Flatten$Key"),
    value::<Flatten>("org.apache.kafka.connect.transforms.Flatten$Value"),
    key::<HeaderFrom>("org.apache.kafka.connect.transforms.HeaderFrom$Key"),
    value::<HeaderFrom>("org.apache.kafka.connect.transforms.HeaderFrom$Value"),
    key::<HoistField>("org.apache.kafka.connect.transforms.HoistField$Key"),
    value::<HoistField>("org.apache.kafka.connect.transforms.HoistField$Value"),
    key::<InsertField>("org.apache.kafka.connect.transforms.InsertField$Key"),
    value::<InsertField>("org.apache.kafka.connect.transforms.InsertField$Value"),
    value::<InsertHeader>("org.apache.kafka.connect.transforms.InsertHeader"),
    key::<MaskField>("org.apache.kafka.connect.transforms.MaskField$Key"),
    value::<MaskField>("org.apache.kafka.connect.transforms.MaskField$Value"),
    value::<RegexRouter>("org.apache.kafka.connect.transforms.RegexRouter"),
    key::<ReplaceField>("org.apache.kafka.connect.transforms.ReplaceField$Key"),
    value::<ReplaceField>("org.apache.kafka.connect.transforms.ReplaceField$Value"),
    key::<SetSchemaMetadata>("org.apache.kafka.connect.transforms.SetSchemaMetadata$Key"),
    value::<SetSchemaMetadata>("org.apache.kafka.connect.transforms.SetSchemaMetadata$Value"),
    key::<TimestampConverter>("org.apache.kafka.connect.transforms.TimestampConverter$Key"),
    value::<TimestampConverter>("org.apache.kafka.connect.transforms.TimestampConverter$Value"),
    value::<TimestampRouter>("org.apache.kafka.connect.transforms.TimestampRouter"),
    value::<ValueToKey>("org.apache.kafka.connect.transforms.ValueToKey"),
];

const fn key<T: Build>(name: &'static str) -> Class<Transform> {
    Class { name, rows: T::ROWS, make: |settings| read::<T>(settings)?.build(|record| &mut record.key) }
}

/// Also for the transforms that have no choice of side.
const fn value<T: Build>(name: &'static str) -> Class<Transform> {
    Class { name, rows: T::ROWS, make: |settings| read::<T>(settings)?.build(|record| &mut record.value) }
}

fn read<T: Build>(settings: &Properties) -> Result<T, Invalid> {
    Ok(T::read(&OldName::resolve(T::OLD_NAMES, settings)?)?)
}
