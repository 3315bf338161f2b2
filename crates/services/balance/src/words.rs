//! Numbers and lists as sentences show them.

use ottla_wire::ids::BrokerId;

/// Returns bytes in decimal units: `1.2 GB`.
#[must_use]
pub fn bytes(count: u64) -> String {
    let units = [("TB", 1e12), ("GB", 1e9), ("MB", 1e6), ("kB", 1e3)];
    match units.iter().find(|(_, size)| count as f64 >= *size) {
        Some((unit, size)) => format!("{:.1} {unit}", count as f64 / size),
        None => format!("{count} B"),
    }
}

/// Returns a time in the largest unit that it has twice.
#[must_use]
pub fn seconds(count: u64) -> String {
    match count {
        0..120 => format!("{} s", count.max(1)),
        120..7200 => format!("{} min", count / 60),
        _ => format!("{} h", count / 3600),
    }
}

/// Returns `1 replica` or `2 replicas`.
pub(crate) fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// Returns the command that gives a topic so many replicas. Its `--topic` is a pattern, in which a dot matches everything.
pub(crate) fn factor_command(topic: &str, factor: usize) -> String {
    let pattern = if topic.contains('.') { format!("'{}'", topic.replace('.', "\\.")) } else { topic.to_owned() };
    format!("`ottla topics --alter --topic {pattern} --replication-factor {factor}`")
}

/// Returns `1,2,3`.
pub(crate) fn ids(brokers: &[BrokerId]) -> String {
    brokers.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
}
