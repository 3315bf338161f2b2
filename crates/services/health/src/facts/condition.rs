//! What an Ottla broker reports of itself in the lines behind its timings.

use ottla_host::WallClock;

/// The state of a broker that Kafka's protocol does not show.
#[derive(Clone, Default, Debug)]
pub struct Condition {
    /// The limit of its connections, if that is reached.
    pub reached_connections: Option<i64>,
    /// Whether the node is a controller too.
    pub is_controller: bool,
    /// The number of logs that it cannot compact.
    pub uncleanable: usize,
    /// Its latest removal of committed records.
    pub removal: Option<Removal>,
    /// Why it does not use changed files of certificates, which a restart would load.
    pub refused_renewal: Option<String>,
    /// The number of requests that wait for memory.
    pub memory_waits: usize,
    /// Why it cannot check new schemas, although one of its topics demands that.
    pub schema_check: Option<String>,
    /// Why the subscribed metrics of its clients reach no collector.
    pub telemetry: Option<String>,
    /// The logs that it has set aside.
    pub strays: Option<Strays>,
    /// The partition, the target and the error of a move between its log directories.
    pub failed_move: Option<String>,
    /// Why Strimzi's storage quota holds its producers.
    pub storage_quota: Option<String>,
    /// The size of the journal in each of its log directories.
    pub journal_bytes: i64,
    /// What keeps its tiered storage from working. The first word of each line is the kind.
    pub tier: Vec<String>,
    /// Why it cannot write the audit topic.
    pub audit_stuck: Option<String>,
    /// The number of events that it has dropped, if it has dropped one within a day.
    pub audit_dropped: Option<usize>,
    /// How its settings and the audit topic disagree.
    pub audit_mismatch: Option<String>,
    /// Why it does not use its changed file of groups.
    pub refused_groups: Option<String>,
    /// Why it deletes nothing by time.
    pub clock: Option<ClockSkew>,
    /// The log directories whose disks hang.
    pub hung_dirs: Vec<String>,
    /// The servers in its process that are down, each as `NAME: REASON`.
    pub servers_down: Vec<String>,
}

/// A broker's clock that it does not trust.
#[derive(Clone, Copy, Debug)]
pub struct ClockSkew {
    /// How far it is ahead; negative if it is behind.
    pub ahead_ms: i64,
    /// Whether it has jumped. Otherwise it differs from the active controller's.
    pub has_jumped: bool,
}

/// Logs that the cluster does not assign to their broker.
#[derive(Clone, Debug)]
pub struct Strays {
    /// Their number.
    pub count: usize,
    /// The path of one of them.
    pub example: String,
}

/// A truncation of committed records.
#[derive(Clone, Debug)]
pub struct Removal {
    /// Its time.
    pub at: WallClock,
    /// The file with the records, if one could be written.
    pub copy: Option<String>,
}

impl Condition {
    /// Reads a broker's text, and skips the lines that it does not know.
    pub fn parse(text: &str) -> Condition {
        let after = |start: &str| text.lines().find_map(|line| line.strip_prefix(start));
        Condition {
            reached_connections: after("connections ").and_then(reached_limit),
            is_controller: after("role controller").is_some(),
            uncleanable: after("uncleanable ").and_then(|count| count.parse().ok()).unwrap_or(0),
            removal: after("removed ").and_then(removal),
            refused_renewal: after("refused-renewal ").map(str::to_owned),
            memory_waits: after("memory-waits ").and_then(|count| count.parse().ok()).unwrap_or(0),
            schema_check: after("schema-check ").map(str::to_owned),
            telemetry: after("telemetry ").map(str::to_owned),
            strays: after("strays ").and_then(strays),
            failed_move: after("failed-move ").map(str::to_owned),
            storage_quota: after("storage-quota ").map(str::to_owned),
            tier: text.lines().filter_map(|line| line.strip_prefix("tier ")).map(str::to_owned).collect(),
            audit_stuck: after("audit-stuck ").map(str::to_owned),
            audit_dropped: after("audit-dropped ").and_then(|count| count.parse().ok()),
            audit_mismatch: after("audit-mismatch ").map(str::to_owned),
            refused_groups: after("refused-groups ").map(str::to_owned),
            clock: after("clock ").and_then(clock_skew),
            hung_dirs: text.lines().filter_map(|line| line.strip_prefix("hung-dir ")).map(str::to_owned).collect(),
            servers_down: text.lines().filter_map(|it| it.strip_prefix("server-down ")).map(str::to_owned).collect(),
            journal_bytes: after("journal ").and_then(|bytes| bytes.parse().ok()).unwrap_or(0),
        }
    }
}

fn reached_limit(words: &str) -> Option<i64> {
    let mut numbers = words.split(' ').map_while(|word| word.parse::<i64>().ok());
    let open = numbers.next()?;
    numbers.next().filter(|limit| open >= *limit)
}

fn clock_skew(words: &str) -> Option<ClockSkew> {
    let (cause, ahead_ms) = words.split_once(' ')?;
    Some(ClockSkew { ahead_ms: ahead_ms.parse().ok()?, has_jumped: cause == "jumped" })
}

fn strays(words: &str) -> Option<Strays> {
    let (count, path) = words.split_once(' ')?;
    Some(Strays { count: count.parse().ok()?, example: path.to_owned() })
}

fn removal(words: &str) -> Option<Removal> {
    let (at, path) = words.split_once(' ').unwrap_or((words, ""));
    Some(Removal { at: WallClock(at.parse().ok()?), copy: (!path.is_empty()).then(|| path.to_owned()) })
}
