//! Settings whose value is the name of one of the original's classes.

use ottla_connector::{Done, Fault};

const PACKAGE: &str = "com.mongodb.kafka.connect.";

/// Returns the entry that `given` names. The names in `known` are relative to `package`, which is below the original's.
pub(crate) fn choose<T: Copy>(setting: &str, given: &str, package: &str, known: &[(&str, T)]) -> Done<T> {
    let relative = given.strip_prefix(PACKAGE).and_then(|rest| rest.strip_prefix(package)?.strip_prefix('.'));
    let found = known.iter().find(|(name, _)| *name == relative.unwrap_or(given));
    found.map(|(_, entry)| *entry).ok_or_else(|| {
        let names: Vec<&str> = known.iter().map(|(name, _)| *name).collect();
        Fault::Stuck(format!(
            "{setting} names the class {given}, which is not built in. Use a class of {PACKAGE}{package} ({}), \
             or run the original with your class by connector.runtime=java",
            names.join(", ")
        ))
    })
}
