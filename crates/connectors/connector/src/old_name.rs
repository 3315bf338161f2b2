//! Settings that were renamed between releases of the Java original.

use crate::Properties;
use crate::class::Invalid;

/// An earlier name of a setting. The worker copies its value to the present name, unless that has a value too.
#[derive(Clone, Copy, Debug)]
pub struct OldName {
    #[doc(hidden)]
    pub old: &'static str,
    new: &'static str,
    hides_data: bool,
}

impl OldName {
    /// Returns an old name that gives way to the new one.
    #[must_use]
    pub const fn of(old: &'static str, new: &'static str) -> OldName {
        OldName { old, new, hides_data: false }
    }

    /// Returns the old name of a setting that hides data. Different values under both names are refused.
    #[must_use]
    pub const fn of_filter(old: &'static str, new: &'static str) -> OldName {
        OldName { old, new, hides_data: true }
    }

    /// Returns a config that also has the value of each old name under its new name. An empty value counts as none.
    /// An old name stays only if its value is used, so a connector can tell for which release a config was written.
    ///
    /// # Errors
    /// A filter has different values under its two names.
    pub fn resolve(names: &[OldName], config: &Properties) -> Result<Properties, Invalid> {
        let mut resolved = config.clone();
        for &OldName { old, new, hides_data } in names {
            let value = |name| resolved.get(name).map(|value| value.trim()).filter(|value| !value.is_empty());
            match (value(old), value(new)) {
                (Some(_), None) => drop(resolved.insert(new.to_owned(), resolved[old].clone())),
                (Some(one), Some(other)) if hides_data && one != other => {
                    let why = format!("it is the old name of {new}, which has another value. Keep only {new}");
                    return Err(Invalid::new(old, format!("Invalid value for configuration {old}: {why}")));
                }
                (Some(_), Some(_)) | (None, _) => drop(resolved.remove(old)),
            }
        }
        Ok(resolved)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn value(config: &str, name: &str) -> Result<String, String> {
        let names = [OldName::of("server", "prefix"), OldName::of_filter("blacklist", "exclude")];
        let resolved = OldName::resolve(&names, &ottla_host::properties::parse(config).unwrap());
        Ok(resolved.map_err(|invalid| invalid.setting)?[name].clone())
    }

    #[test]
    fn new_name_wins_unless_it_is_empty() {
        assert_eq!(value("server=a", "prefix").unwrap(), "a");
        assert_eq!(value("server=a\nprefix=b", "prefix").unwrap(), "b");
        assert_eq!(value("blacklist=a\nexclude=", "exclude").unwrap(), "a");
        assert_eq!(value("blacklist=\nexclude=b", "exclude").unwrap(), "b");
    }

    #[test]
    fn filter_with_two_values_is_refused() {
        assert_eq!(value("blacklist=a\nexclude=a", "exclude").unwrap(), "a");
        assert_eq!(value("blacklist=a\nexclude=b", "exclude").unwrap_err(), "blacklist");
    }
}
