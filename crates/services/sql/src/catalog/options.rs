//! The options in `WITH (…)`.

use super::relation::{KeyWindow, Partitioner, TimeColumn};
use crate::error::{Checked, Span, suggestion};
use crate::formats::{PartEncoding, ProtobufNulls, RecordFormat};
use crate::syntax::tree::{Identifier, Property};
use crate::syntax::unit_ms;
use crate::types::{SqlType, first_repeated};
use ottla_client::data::Part;
use std::str::FromStr;

const KNOWN: [&str; 26] = [
    "KAFKA_TOPIC",
    "PARTITIONS",
    "REPLICAS",
    "RETENTION_MS",
    "CLEANUP_POLICY",
    "FORMAT",
    "KEY_FORMAT",
    "VALUE_FORMAT",
    "KEY_DELIMITER",
    "VALUE_DELIMITER",
    "KEY_SCHEMA_ID",
    "VALUE_SCHEMA_ID",
    "KEY_SCHEMA_FULL_NAME",
    "VALUE_SCHEMA_FULL_NAME",
    "VALUE_AVRO_SCHEMA_FULL_NAME",
    "KEY_PROTOBUF_NULLABLE_REPRESENTATION",
    "VALUE_PROTOBUF_NULLABLE_REPRESENTATION",
    "WRAP_SINGLE_KEY",
    "WRAP_SINGLE_VALUE",
    "IMPLICIT_KEY",
    "WINDOW_TYPE",
    "WINDOW_SIZE",
    "TIMESTAMP",
    "TIMESTAMP_FORMAT",
    "PARTITIONER",
    "ACCEPT_LOSS",
];

/// Options with known names, each of which is given once.
#[derive(Clone, Copy)]
pub(crate) struct RelationOptions<'a> {
    given: &'a [Property],
}

impl<'a> RelationOptions<'a> {
    pub(crate) fn new(given: &'a [Property]) -> Checked<RelationOptions<'a>> {
        let names = || given.iter().map(|property| &property.name);
        if let Some(name) = names().find(|name| !KNOWN.contains(&name.name().as_str())) {
            return Err(name
                .span
                .error(format!("the option {name} is not supported{}", suggestion(&name.typed, KNOWN))));
        }
        match first_repeated(names()) {
            Some(name) => Err(name.span.error(format!("the option {name} is given twice"))),
            None => Ok(RelationOptions { given }),
        }
    }

    /// Fails for an option that is not among those of a subject.
    pub(crate) fn refuse_others(self, own: &[&str], subject: &str) -> Checked<()> {
        let other = self.given.iter().map(|property| &property.name).find(|name| !own.contains(&name.name().as_str()));
        other.map_or(Ok(()), |name| {
            Err(name.span.error(format!("{subject} has no option {name}; there are: {}", own.join(", "))))
        })
    }

    pub(crate) fn find(self, name: &str) -> Option<&'a Property> {
        self.given.iter().find(|property| property.name.name() == name)
    }

    pub(crate) fn text(self, name: &str) -> Option<&'a str> {
        self.find(name).map(|property| property.value.as_str())
    }

    /// Returns the place of an option, or else `otherwise`.
    pub(crate) fn span(self, name: &str, otherwise: Span) -> Span {
        self.find(name).map_or(otherwise, |property| property.name.span)
    }

    fn read<T>(self, name: &str, expected: &str, read: impl FnOnce(&str) -> Option<T>) -> Checked<Option<T>> {
        let wrong = |property: &Property| property.name.span.error(format!("{name} must be {expected}"));
        self.find(name).map(|property| read(&property.value).ok_or_else(|| wrong(property))).transpose()
    }

    pub(crate) fn positive<T: FromStr + Default + PartialOrd>(self, name: &str) -> Checked<Option<T>> {
        self.read(name, "a whole number above 0", |text| text.parse().ok().filter(|number| *number > T::default()))
    }

    pub(crate) fn flag(self, name: &str) -> Checked<Option<bool>> {
        self.choice(name, &[("TRUE", true), ("FALSE", false)])
    }

    fn choice<T: Copy>(self, name: &str, choices: &[(&str, T)]) -> Checked<Option<T>> {
        let names: Vec<&str> = choices.iter().map(|(name, _)| *name).collect();
        let find = |text: &str| choices.iter().find(|(name, _)| name.eq_ignore_ascii_case(text)).map(|(_, it)| *it);
        self.read(name, &format!("one of {}", names.join(", ")), find)
    }

    pub(crate) fn format(self, part: Part) -> Checked<Option<RecordFormat>> {
        let own = format!("{}_FORMAT", part.to_string().to_uppercase());
        match (self.choice(&own, &RecordFormat::NAMES)?, self.choice("FORMAT", &RecordFormat::NAMES)?) {
            (Some(_), Some(_)) => Err(self.span(&own, Span::default()).error(format!("give either FORMAT or {own}"))),
            (own, both) => Ok(own.or(both)),
        }
    }

    /// Returns an encoding with the options for one part in place of its own.
    pub(crate) fn encoding(self, part: Part, usual: PartEncoding) -> Checked<PartEncoding> {
        let name = |end: &str| format!("{}_{end}", part.to_string().to_uppercase());
        let letter = |text: &str| match text {
            "TAB" => Some('\t'),
            "SPACE" => Some(' '),
            _ => text.parse().ok().filter(|letter| !"\"\r\n".contains(*letter)),
        };
        let nulls = [("OPTIONAL", ProtobufNulls::Optional), ("WRAPPER", ProtobufNulls::Wrapper)];
        let full_name = self.text(&name("SCHEMA_FULL_NAME")).or(self.text(&name("AVRO_SCHEMA_FULL_NAME")));
        let needs =
            [("DELIMITER", usual.format == RecordFormat::Delimited), ("SCHEMA_ID", usual.format.has_registry())];
        if let Some(given) = needs.iter().filter(|(_, is_met)| !is_met).find_map(|(end, _)| self.find(&name(end))) {
            return Err(given.name.span.error(format!("the format {} has no {}", usual.format.name(), given.name)));
        }
        Ok(PartEncoding {
            delimiter: self
                .read(&name("DELIMITER"), "one character, 'TAB' or 'SPACE'", letter)?
                .unwrap_or(usual.delimiter),
            schema_id: self.positive(&name("SCHEMA_ID"))?.or(usual.schema_id),
            full_name: full_name.map(str::to_owned).or(usual.full_name),
            nulls: self.choice(&name("PROTOBUF_NULLABLE_REPRESENTATION"), &nulls)?.or(usual.nulls),
            ..usual
        })
    }

    pub(crate) fn partitioner(self) -> Checked<Option<Partitioner>> {
        self.choice("PARTITIONER", &Partitioner::NAMES)
    }

    pub(crate) fn window(self) -> Checked<Option<KeyWindow>> {
        let duration = |text: &str| {
            let (count, unit) = text.trim().split_once(' ')?;
            count.parse::<i64>().ok().filter(|count| *count > 0)?.checked_mul(unit_ms(unit.trim())?)
        };
        let has_size = self.choice("WINDOW_TYPE", &[("TUMBLING", true), ("HOPPING", true), ("SESSION", false)])?;
        match (has_size, self.read("WINDOW_SIZE", "a time such as '10 SECONDS'", duration)?) {
            (None, None) => Ok(None),
            (Some(true), Some(size_ms)) => Ok(Some(KeyWindow::Fixed { size_ms })),
            (Some(false), None) => Ok(Some(KeyWindow::Session)),
            _ => {
                let span = self.span("WINDOW_SIZE", self.span("WINDOW_TYPE", Span::default()));
                Err(span
                    .error("the WINDOW_TYPE 'TUMBLING' or 'HOPPING' needs a WINDOW_SIZE, and no other type has one"))
            }
        }
    }

    pub(crate) fn time_column(self, columns: &[&(String, SqlType)]) -> Checked<Option<TimeColumn>> {
        let pattern = self.text("TIMESTAMP_FORMAT").map(str::to_owned);
        let Some(Property { name: Identifier { span, .. }, value }) = self.find("TIMESTAMP") else {
            return self.read("TIMESTAMP_FORMAT", "given together with TIMESTAMP", |_| None);
        };
        let unquoted = value.strip_prefix('`').and_then(|rest| rest.strip_suffix('`')).map(|it| it.replace("``", "`"));
        let wanted =
            Identifier { is_quoted: unquoted.is_some(), typed: unquoted.unwrap_or(value.clone()), span: *span };
        let names = || columns.iter().map(|(name, _)| name.as_str());
        let unknown = || span.error(format!("there is no column {value}{}", suggestion(value, names())));
        let (name, of) = columns[wanted.position(names()).ok_or_else(unknown)?];
        match (of, &pattern) {
            (_, None) if *of == SqlType::BigInt || of.is_timestamp() => {}
            (SqlType::String, Some(pattern)) => {
                drop(crate::functions::TimePattern::new(pattern).map_err(|why| span.error(why))?)
            }
            _ => {
                return Err(span.error("the column must be a BIGINT, a TIMESTAMP, or a STRING with a TIMESTAMP_FORMAT"));
            }
        }
        Ok(Some(TimeColumn { name: name.clone(), pattern }))
    }
}
