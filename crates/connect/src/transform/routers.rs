//! `RegexRouter` and `TimestampRouter` change the topic of a record.

use super::{Build, Side, Transform, editing};
use crate::data::BadRecord;
use crate::{Kind, Setting, settings};
use ottla_connector::class::Invalid;
use ottla_connector::pattern::{Given, Rewrite};
use ottla_java::date::DateFormat;

settings! { pub(super) struct RegexRouter {
    regex: String = Setting::new("regex", Kind::String, "").required().high().doc("Must match the whole topic."),
    replacement: String = Setting::new("replacement", Kind::String, "").required().high()
        .doc("The new topic, with `$1` or `${name}` for groups."),
} }

settings! { pub(super) struct TimestampRouter {
    topic: String = Setting::new("topic.format", Kind::String, "${topic}-${timestamp}").high().doc("The new topic."),
    format: String = Setting::new("timestamp.format", Kind::String, "yyyyMMdd").high()
        .doc("Pattern of Java's SimpleDateFormat for the record's time in UTC."),
} }

impl Build for RegexRouter {
    fn build(self, _: Side) -> Result<Transform, Invalid> {
        let regex = Given { setting: "regex", text: &self.regex };
        let mut route = Rewrite::new(regex, Given { setting: "replacement", text: &self.replacement })?.into_router();
        Ok(editing(move |record| {
            record.topic = route(&record.topic)?;
            Ok(())
        }))
    }
}

impl Build for TimestampRouter {
    fn build(self, _: Side) -> Result<Transform, Invalid> {
        let format =
            DateFormat::new(&self.format).map_err(|why| Invalid::value("timestamp.format", &self.format, why))?;
        Ok(editing(move |record| {
            let time = record.timestamp.and_then(|ms| format.format(ms));
            let time = time.ok_or_else(|| BadRecord("Timestamp missing on record, or beyond the year 9999".into()))?;
            record.topic = self.topic.replace("${topic}", &record.topic).replace("${timestamp}", &time).into();
            Ok(())
        }))
    }
}
