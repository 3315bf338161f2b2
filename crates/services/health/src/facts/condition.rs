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
    pub(crate) fn parse(text: &str) -> Condition {
        let after = |start: &str| text.lines().find_map(|line| line.strip_prefix(start));
        Condition {
            reached_connections: after("connections ").and_then(reached_limit),
            is_controller: after("role controller").is_some(),
            uncleanable: after("uncleanable ").and_then(|count| count.parse().ok()).unwrap_or(0),
            removal: after("removed ").and_then(removal),
        }
    }
}

fn reached_limit(words: &str) -> Option<i64> {
    let mut numbers = words.split(' ').map_while(|word| word.parse::<i64>().ok());
    let open = numbers.next()?;
    numbers.next().filter(|limit| open >= *limit)
}

fn removal(words: &str) -> Option<Removal> {
    let (at, path) = words.split_once(' ').unwrap_or((words, ""));
    Some(Removal { at: WallClock(at.parse().ok()?), copy: (!path.is_empty()).then(|| path.to_owned()) })
}
