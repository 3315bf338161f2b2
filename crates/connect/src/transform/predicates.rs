//! Kafka's predicates.

use crate::plugin::class::Class;
use crate::plugin::pattern::{self, Pattern};
use crate::{Kind, Record, Setting, Valid};

pub(crate) type Predicate = Box<dyn FnMut(&Record) -> bool + Send>;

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
            Ok(Box::new(move |record| record.headers.iter().any(|(name, _)| *name == wanted)))
        },
    },
    Class {
        name: "org.apache.kafka.connect.transforms.predicates.RecordIsTombstone",
        rows: &[],
        make: |_| Ok(Box::new(|record| record.value.is_null())),
    },
    Class {
        name: "org.apache.kafka.connect.transforms.predicates.TopicNameMatches",
        rows: &[PATTERN],
        make: |settings| {
            let pattern = Pattern::new(PATTERN.name, &PATTERN.field::<String>(settings)?)?;
            let mut matches = pattern::by_topic(move |topic| pattern.is_match(topic));
            Ok(Box::new(move |record| matches(&record.topic)))
        },
    },
];
