//! What an Ottla broker reports of itself in the lines behind its timings. The broker prints it, and `health` parses it.
//!
//! Each line is a word and a value. Brokers and tools of different releases meet, so a word never changes its meaning.

mod groups;
mod ids;
mod saturation;

pub use groups::{GROUP_LINES_MAX, ShareSkips};
pub use ids::{IdKind, IdMemory};
pub use saturation::{LoadSource, SaturatedResource, Saturation};

use ottla_host::WallClock;
use std::fmt::{self, Display, Formatter};
use std::str::FromStr;

/// Declares each field with the word of its lines. A field is an `Option` for at most one line, or a `Vec`.
macro_rules! lines {
    ($($(#[$doc:meta])* $field:ident: $kind:ty = $word:literal,)*) => {
        /// The state of a broker that Kafka's protocol does not show.
        #[derive(Clone, Default, PartialEq, Eq, Debug)]
        pub struct BrokerCondition {
            $($(#[$doc])* pub $field: $kind,)*
        }

        impl BrokerCondition {
            /// Reads a broker's text, and skips the lines that it does not know.
            #[must_use]
            pub fn parse(text: &str) -> BrokerCondition {
                BrokerCondition { $($field: LineValues::parse(text, $word),)* }
            }
        }

        impl Display for BrokerCondition {
            fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
                $(self.$field.iter().try_for_each(|value| write_line(f, $word, value))?;)*
                Ok(())
            }
        }
    };
}

lines! {
    /// Its connections and their limit.
    connections: Option<ConnectionCount> = "connections",
    /// [`CONTROLLER`] if the node is a controller too.
    role: Option<String> = "role",
    /// The number of logs that it cannot compact.
    uncleanable: Option<usize> = "uncleanable",
    /// The brokers for which it has kept tombstones and markers for longer than `delete.retention.ms`.
    deletion_holds: Vec<DeletionHold> = "deletion-hold",
    /// Its damaged segments, or the first ones of many.
    damaged: Vec<DamagedSegment> = "damaged",
    /// For how long it has had metadata that is not completely in effect, from one second on.
    metadata_lag_ms: Option<i64> = "metadata-lag",
    /// Its latest removal of committed records.
    removal: Option<RecordRemoval> = "removed",
    /// The number of requests that wait for memory.
    memory_waits: Option<usize> = "memory-waits",
    /// The resources that its load has lately used up.
    saturations: Vec<Saturation> = "saturated",
    /// Why it does not trust its clock.
    clock: Option<ClockSkew> = "clock",
    /// The time of its clock, in ms since 1970.
    time_ms: Option<i64> = "time",
    /// The log directories whose disks hang.
    hung_dirs: Vec<String> = "hung-dir",
    /// The size of the journal in each of its log directories.
    journal_bytes: Option<i64> = "journal",
    /// The memory of each kind of ids.
    ids: Vec<IdMemory> = "ids",
    /// The share groups that give up many records of its partitions.
    share_skips: Vec<ShareSkips> = "share-skips",
    /// The logs that it has set aside.
    strays: Option<StrayLogs> = "strays",
    /// Why its data ends with its container although a volume is mounted, and the remedy.
    unused_mount: Option<String> = "unused-mount",
    /// Why Strimzi's storage quota holds its producers.
    storage_quota: Option<String> = "storage-quota",
    /// The partition, the target and the error of a move between its log directories.
    failed_move: Option<String> = "failed-move",
    /// Why it cannot check new schemas, although one of its topics demands that.
    schema_check: Option<String> = "schema-check",
    /// Why the subscribed metrics of its clients reach no collector.
    telemetry: Option<String> = "telemetry",
    /// The servers in its process that are down, each as `NAME: REASON`.
    servers_down: Vec<String> = "server-down",
    /// Why it does not use changed files of certificates, which a restart would load.
    refused_renewal: Option<String> = "refused-renewal",
    /// Why it does not use its changed file of groups.
    refused_groups: Option<String> = "refused-groups",
    /// Why it cannot write the audit topic.
    audit_stuck: Option<String> = "audit-stuck",
    /// The number of events that it has dropped, if it has dropped one within a day.
    audit_dropped: Option<u64> = "audit-dropped",
    /// How its settings and the audit topic disagree.
    audit_mismatch: Option<String> = "audit-mismatch",
    /// What keeps its tiered storage from working. The first word of each line is the kind.
    tier: Vec<String> = "tier",
}

/// The value of [`BrokerCondition::role`] on a combined node.
pub const CONTROLLER: &str = "controller";

/// The connections of a broker's clients.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ConnectionCount {
    /// Those that are open.
    pub open: usize,
    /// The most that the broker admits.
    pub limit: usize,
}

/// A broker's clock that it does not trust.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ClockSkew {
    /// How far it is ahead; negative if it is behind.
    pub ahead_ms: i64,
    /// Whether it has jumped. Otherwise it differs from the active controller's.
    pub has_jumped: bool,
}

/// Logs that the cluster does not assign to their broker.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StrayLogs {
    /// Their number.
    pub count: usize,
    /// The path of one of them.
    pub example: String,
}

/// A replica that is out of sync, so that the others keep their tombstones and markers.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DeletionHold {
    /// The broker of that replica.
    pub broker: i32,
    /// The name of one such partition.
    pub example: String,
}

/// A segment with unreadable batches.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DamagedSegment {
    /// The name of its partition.
    pub partition: String,
    /// Sentences with the file, the offsets, and the state of the repair.
    pub details: String,
}

/// A truncation of committed records.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RecordRemoval {
    /// Its time.
    pub at: WallClock,
    /// The file with the records, if one could be written.
    pub copy: Option<String>,
}

impl BrokerCondition {
    /// Returns whether the node is a controller too.
    #[must_use]
    pub fn is_controller(&self) -> bool {
        self.role.as_deref() == Some(CONTROLLER)
    }
}

/// The type of a field.
trait LineValues {
    fn parse(text: &str, word: &str) -> Self;
}

impl<T: FromStr> LineValues for Vec<T> {
    fn parse(text: &str, word: &str) -> Vec<T> {
        text.lines().filter_map(|line| line.strip_prefix(word)?.strip_prefix(' ')?.parse().ok()).collect()
    }
}

impl<T: FromStr> LineValues for Option<T> {
    fn parse(text: &str, word: &str) -> Option<T> {
        Vec::parse(text, word).into_iter().next()
    }
}

/// Writes one line, which is short enough for a string of the protocol.
fn write_line(f: &mut Formatter<'_>, word: &str, value: &dyn Display) -> fmt::Result {
    writeln!(f, "{word} {:.1000}", value.to_string().replace(char::is_control, " "))
}

/// Parses a value of two parts. The second part may be empty, or have spaces.
fn pair<A: FromStr, B: FromStr>(text: &str) -> Result<(A, B), ()> {
    let (first, second) = text.split_once(' ').unwrap_or((text, ""));
    first.parse().ok().zip(second.parse().ok()).ok_or(())
}

/// Declares how a value of two parts is printed and parsed.
macro_rules! two_parts {
    ($name:ty, $print:expr, $parse:expr) => {
        impl Display for $name {
            fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
                let (first, second) = $print(self.clone());
                write!(f, "{first} {second}")
            }
        }

        impl FromStr for $name {
            type Err = ();

            fn from_str(text: &str) -> Result<$name, ()> {
                pair(text).map($parse)
            }
        }
    };
}

two_parts!(ConnectionCount, |it: Self| (it.open, it.limit), |(open, limit)| Self { open, limit });
two_parts!(DeletionHold, |it: Self| (it.broker, it.example), |(broker, example)| Self { broker, example });
two_parts!(DamagedSegment, |it: Self| (it.partition, it.details), |(partition, details)| Self { partition, details });
two_parts!(StrayLogs, |it: Self| (it.count, it.example), |(count, example)| Self { count, example });
two_parts!(RecordRemoval, |it: Self| (it.at.0, it.copy.unwrap_or_default()), |(at, copy): (i64, String)| Self {
    at: WallClock(at),
    copy: (!copy.is_empty()).then_some(copy)
});

impl Display for ClockSkew {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", if self.has_jumped { "jumped" } else { "differs" }, self.ahead_ms)
    }
}

impl FromStr for ClockSkew {
    type Err = ();

    fn from_str(text: &str) -> Result<ClockSkew, ()> {
        pair(text).map(|(cause, ahead_ms): (String, i64)| ClockSkew { ahead_ms, has_jumped: cause == "jumped" })
    }
}

#[cfg(test)]
mod tests {
    use super::BrokerCondition;

    #[test]
    fn lines_of_the_first_release_are_printed_as_they_were_parsed() {
        let text = "connections 3 900\nrole controller\nuncleanable 0\nremoved 17 \nmemory-waits 2\nclock jumped -5\n\
                    hung-dir /disk 1\nhung-dir /disk 2\njournal 64\nstrays 2 /a b/t-0-stray\naudit-dropped 4\ntier stale\n";
        assert_eq!(BrokerCondition::parse(&format!("unknown 1\ntiers 2\n{text}")).to_string(), text);
    }

    #[test]
    fn a_value_cannot_add_a_line() {
        let condition = BrokerCondition { telemetry: Some("a\nrole controller".into()), ..BrokerCondition::default() };
        assert!(!BrokerCondition::parse(&condition.to_string()).is_controller());
    }
}
