//! Settings as a struct: [`settings!`](crate::settings) declares each field together with its row.

use super::{Default, Effect, Fault, Setting, Value};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

/// A struct of checked settings. [`settings!`](crate::settings) implements it.
pub trait Settings: Sized {
    /// All rows, in the order of their declaration.
    const ROWS: &'static [Setting];

    /// Checks all rows and fills the fields. Names without a row are ignored.
    ///
    /// # Errors
    /// The first value that is missing, invalid or refused.
    fn read(given: &BTreeMap<String, String>) -> Result<Self, Fault>;
}

/// Declares a struct of settings. Rows behind a `;` are checked but have no field.
///
/// ```
/// use ottla_host::setting::{Kind, Setting, Settings};
/// ottla_host::settings! { struct Polling {
///     interval: std::time::Duration = Setting::new("poll.interval.ms", Kind::Long, "500").doc("Time between polls."),
///     ; Setting::new("poll.threads", Kind::Int, "1").without_effect("polls need no threads"),
/// } }
/// assert_eq!(Polling::read(&[].into()).unwrap().interval.as_millis(), 500);
/// ```
#[macro_export]
macro_rules! settings {
    ($(#[$meta:meta])* $vis:vis struct $name:ident {
        $($(#[$field_meta:meta])* $field_vis:vis $field:ident: $type:ty = $row:expr,)*
        $(; $($other:expr,)*)?
    }) => {
        $(#[$meta])*
        $vis struct $name {
            $($(#[$field_meta])* $field_vis $field: $type,)*
        }

        impl $crate::setting::Settings for $name {
            const ROWS: &'static [$crate::setting::Setting] = &[$($row,)* $($($other,)*)?];

            fn read(given: &::std::collections::BTreeMap<String, String>) -> Result<Self, $crate::setting::Fault> {
                for row in Self::ROWS {
                    row.read(given)?;
                }
                Ok($name { $($field: const { $row }.field(given)?,)* })
            }
        }
    };
}

impl Settings for () {
    const ROWS: &'static [Setting] = &[];

    fn read(_: &BTreeMap<String, String>) -> Result<(), Fault> {
        Ok(())
    }
}

impl Setting {
    /// Returns the given value or the default, None if there is neither.
    ///
    /// # Errors
    /// The value is missing, invalid or refused.
    pub fn read(&self, given: &BTreeMap<String, String>) -> Result<Option<Value>, Fault> {
        let Some(text) = given.get(self.name) else {
            if self.default == Default::Required {
                let name = self.name;
                return Err(Fault(format!("Missing required configuration \"{name}\" which has no default value.")));
            }
            return self.default.text().map(|text| self.parse(text)).transpose();
        };
        let is_default = self.default.text().unwrap_or_default().eq_ignore_ascii_case(text.trim());
        match self.effect {
            Effect::Refused(remedy) if !is_default => Err(self.fault(text, remedy)),
            Effect::Honoured | Effect::None(_) | Effect::Refused(_) => self.check(text).map(Some),
        }
    }

    /// Like [`Setting::read`], as the type of a field.
    ///
    /// # Errors
    /// Also if the type cannot hold the value.
    pub fn field<T: Field>(&self, given: &BTreeMap<String, String>) -> Result<T, Fault> {
        let text = given.get(self.name).map_or("null", String::as_str);
        let field = self.read(given)?.map_or_else(T::absent, T::of);
        field.ok_or_else(|| self.fault(text, "Value is out of range"))
    }
}

/// A type that a field of [`settings!`](crate::settings) can have.
pub trait Field: Sized {
    /// Converts a checked value. Returns None if the type cannot hold it.
    fn of(value: Value) -> Option<Self>;

    /// Returns what stands for a setting without a value, if the type has that.
    #[must_use]
    fn absent() -> Option<Self> {
        None
    }
}

impl<T: Field> Field for Option<T> {
    fn of(value: Value) -> Option<Self> {
        T::of(value).map(Some)
    }

    fn absent() -> Option<Self> {
        Some(None)
    }
}

/// A duration is given in milliseconds.
impl Field for Duration {
    fn of(value: Value) -> Option<Self> {
        u64::of(value).map(Duration::from_millis)
    }
}

macro_rules! fields {
    ($($variant:ident => $($type:ty),+;)+) => {$($(
        impl Field for $type {
            fn of(value: Value) -> Option<Self> {
                let Value::$variant(inner) = value else { return None };
                inner.try_into().ok()
            }
        }
    )+)+};
}

fields! {
    Boolean => bool;
    Number => i16, i32, i64, u16, u32, u64, usize;
    Fraction => f64;
    Text => String, PathBuf;
    List => Vec<String>;
}

/// Returns the known name of which `name` is probably a misspelling.
pub fn nearest<'a>(name: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let edits_max = if name.len() < 8 { 1 } else { 2 };
    let similar = known.into_iter().filter(|known| known.len().abs_diff(name.len()) <= edits_max);
    let (edits, nearest) = similar.map(|known| (strsim::osa_distance(name, known), known)).min()?;
    (edits <= edits_max).then_some(nearest)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::setting::Kind;

    crate::settings! { #[derive(Debug, PartialEq)] struct Example {
        topic: String = Setting::new("topic", Kind::String, "").required(),
        file: Option<PathBuf> = Setting::new("file", Kind::String, "").null(),
        wait: Duration = Setting::new("wait.ms", Kind::Long, "5"),
        ; Setting::new("mode", Kind::String, "new").refused("remove it"),
    } }

    fn read(text: &str) -> Result<Example, String> {
        Example::read(&crate::properties::parse(text).unwrap()).map_err(|fault| fault.0)
    }

    #[test]
    fn fields_take_given_values_or_defaults() {
        let expected = Example { topic: "t".into(), file: None, wait: Duration::from_millis(5) };
        assert_eq!(read("topic=t\nmode=new\nother=1"), Ok(expected));
    }

    #[test]
    fn missing_invalid_and_refused_values_are_named() {
        assert_eq!(read("").unwrap_err(), "Missing required configuration \"topic\" which has no default value.");
        assert!(read("topic=t\nwait.ms=-1").unwrap_err().ends_with("wait.ms: Value is out of range"));
        assert_eq!(read("topic=t\nmode=old").unwrap_err(), "Invalid value old for configuration mode: remove it");
    }

    #[test]
    fn only_a_close_name_is_suggested() {
        assert_eq!(nearest("flie", ["topic", "file"]), Some("file"));
        assert_eq!(nearest("name", ["topic", "file"]), None);
    }
}
