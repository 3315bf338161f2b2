//! Kafka's predicates.

use crate::data::BadRecord;
use crate::{Kind, Record, Setting, Valid};
use ottla_connector::class::Class;
use ottla_connector::pattern;

pub(crate) type Predicate = Box<dyn FnMut(&Record) -> Result<bool, BadRecord> + Send>;

const NAME: Setting =
    Setting::new("name", Kind::String, "").required().valid(Valid::NotEmpty).doc("Name of the header.");
const PATTERN: Setting =
    Setting::new("pattern", Kind::String, "").required().valid(Valid::NotEmpty).doc("Must match the whole topic.");

pub(crate) static PREDICATES: &[Class<Predicate>] = &[
    Class {
        name: "org.apache.kafka.connect.transforms.predicates.HasHeaderKey",
        rows: &[NAME],
        make: |settings| {
            let wanted: String = NAME.field(settings)?;
            Ok(Box::new(move |record| Ok(record.headers.iter().any(|(name, _)| *name == wanted))))
        },
    },
    Class {
        name: "org.apache.kafka.connect.transforms.predicates.RecordIsTombstone",
        rows: &[],
        make: |_| Ok(Box::new(|record| Ok(record.value.is_null()))),
    },
    Class {
        name: "org.apache.kafka.connect.transforms.predicates.TopicNameMatches",
        rows: &[PATTERN],
        make: |settings| {
            let pattern = pattern::whole(PATTERN.name, &PATTERN.field::<String>(settings)?)?;
            let mut matches = pattern::by_topic(move |topic| pattern.matches(topic));
            Ok(Box::new(move |record| Ok(matches(&record.topic)?)))
        },
    },
];
