//! Turns the names of tables and columns into names of topics, schemas and fields, as Debezium does.

use crate::Valid;
use ottla_host::setting::{Field, Value};

const TOPIC_LENGTH_MAX: usize = 249;

/// How characters are replaced that Avro forbids in names. It can be the type of a setting.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Adjustment {
    /// They stay.
    None,
    /// They become underscores.
    Avro,
    /// They become `_u` and their code.
    AvroUnicode,
}

/// How characters are replaced that Kafka forbids in topics.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Naming {
    /// They become underscores.
    Underscores,
    /// They become `_u` and their code.
    Unicode,
}

impl Field for Adjustment {
    fn of(value: Value) -> Option<Adjustment> {
        match value.to_string().to_ascii_lowercase().as_str() {
            "none" => Some(Adjustment::None),
            "avro" => Some(Adjustment::Avro),
            "avro_unicode" => Some(Adjustment::AvroUnicode),
            _ => None,
        }
    }
}

impl Adjustment {
    /// The values of its settings.
    pub const NAMES: Valid = Valid::OneOfAnyCase(&["none", "avro", "avro_unicode"]);

    /// Adjusts the name of a schema, which may have dots.
    #[must_use]
    pub fn schema(self, name: &str) -> String {
        self.adjust(name, &['.'])
    }

    /// Adjusts the name of a field.
    #[must_use]
    pub fn field(self, name: &str) -> String {
        self.adjust(name, &[])
    }

    fn adjust(self, name: &str, separators: &[char]) -> String {
        let mut adjusted = String::new();
        for (at, letter) in name.char_indices() {
            let is_valid =
                letter.is_ascii_alphabetic() || (at > 0 && (letter.is_ascii_digit() || separators.contains(&letter)));
            match self {
                Adjustment::Avro if at == 0 && letter.is_ascii_digit() => adjusted.extend(['_', letter]),
                Adjustment::Avro if !is_valid => Naming::Underscores.replace(letter, &mut adjusted),
                Adjustment::AvroUnicode if !is_valid => Naming::Unicode.replace(letter, &mut adjusted),
                Adjustment::None | Adjustment::Avro | Adjustment::AvroUnicode => adjusted.push(letter),
            }
        }
        adjusted
    }
}

impl Naming {
    /// Returns the naming of one of Debezium's classes.
    #[must_use]
    pub fn of_class(class: &str) -> Option<Naming> {
        match class.strip_prefix("io.debezium.schema.")?.strip_suffix("TopicNamingStrategy")? {
            "Schema" | "Default" => Some(Naming::Underscores),
            "SchemaUnicode" | "DefaultUnicode" => Some(Naming::Unicode),
            _ => None,
        }
    }

    /// Returns a valid name for a topic.
    #[must_use]
    pub fn topic(self, name: &str) -> String {
        let mut topic = String::new();
        for letter in name.chars() {
            if letter.is_ascii_alphanumeric() || matches!(letter, '.' | '-') {
                topic.push(letter);
            } else {
                self.replace(letter, &mut topic);
            }
        }
        topic.truncate(TOPIC_LENGTH_MAX);
        topic
    }

    /// Java replaces each UTF-16 unit, and pads only numbers of up to two digits.
    fn replace(self, letter: char, out: &mut String) {
        for unit in letter.encode_utf16(&mut [0; 2]) {
            match self {
                Naming::Underscores => out.push('_'),
                Naming::Unicode => *out += &format!("_u{}{unit:x}", if *unit < 0x100 { "00" } else { "" }),
            }
        }
    }
}

/// Returns whether brokers accept a name for a topic.
#[must_use]
pub fn is_topic_name(name: &str) -> bool {
    !matches!(name, "" | "." | "..") && Naming::Underscores.topic(name) == name
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forbidden_characters_are_replaced() {
        assert_eq!(Adjustment::Avro.schema("1db-x.a_b.Key"), "_1db_x.a_b.Key");
        assert_eq!(Adjustment::Avro.field("a.b😀"), "a_b__");
        assert_eq!(Adjustment::AvroUnicode.field("a_bä"), "a_u005fb_u00e4");
        assert_eq!(Adjustment::None.field("a b"), "a b");
        assert_eq!(Naming::Underscores.topic("db.a b_c-d"), "db.a_b_c-d");
        assert_eq!(Naming::Unicode.topic("db.a_語"), "db.a_u005f_u8a9e");
    }
}
