//! `ottla get-offsets`: the offsets of partitions at a time, as `kafka-get-offsets` prints them.

use crate::connection::{Bootstrap, Trouble};
use crate::failure::{Failure, While};
use crate::output::{self, json};
use ottla_client::admin::{LogOffsets, Topics};
use ottla_client::{At, Partitions, TopicPartition, Wait};
use ottla_java::pattern::Pattern;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// Print the offsets of partitions at a time.
#[derive(clap::Args, Debug)]
#[command(mut_arg("bootstrap_server", |option| option.alias("broker-list")))]
pub struct Arguments {
    #[command(flatten)]
    bootstrap: Bootstrap,
    /// Only topics that this regular expression matches.
    #[arg(long)]
    topic: Option<String>,
    /// Only partitions of these numbers, `0,1`.
    #[arg(long)]
    partitions: Option<String>,
    /// Topics, each a regular expression with a number or a range of partitions: `orders:1,audit:0-3,x.*,y:5-,z:-3`.
    #[arg(long)]
    topic_partitions: Option<String>,
    /// A time in ms, or -1 or latest, -2 or earliest, -3 or max-timestamp, -4 or earliest-local, -5 or latest-tiered, -6 or
    /// earliest-pending-upload.
    #[arg(long, default_value = "latest", allow_negative_numbers = true)]
    time: String,
    /// Leave out internal topics.
    #[arg(long)]
    exclude_internal_topics: bool,
}

/// ListOffsets' special times by name.
const SPECIAL: [(&str, i64, At); 6] = [
    ("latest", -1, At::Latest),
    ("earliest", -2, At::Earliest),
    ("max-timestamp", -3, At::Newest),
    ("earliest-local", -4, At::EarliestLocal),
    ("latest-tiered", -5, At::LatestTiered),
    ("earliest-pending-upload", -6, At::EarliestPendingUpload),
];

/// Prints `topic:partition:offset` for each partition that has an offset at the time.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let skipped = print(arguments).map_err(|failure| Failure::new(format!("Error occurred: {failure}")))?;
    if skipped == 0 { Ok(()) } else { Err(Failure::ignored_by_kafka()) }
}

/// Returns the number of partitions that were skipped after an error.
fn print(arguments: &Arguments) -> Result<usize, Failure> {
    if arguments.topic_partitions.is_some() && (arguments.topic.is_some() || arguments.partitions.is_some()) {
        return Err(Failure::new("--topic-partitions cannot be used with --topic or --partitions"));
    }
    let time = time(&arguments.time)?;
    let rules = match &arguments.topic_partitions {
        Some(text) => text.split(',').map(Rule::parse).collect::<Result<_, _>>()?,
        None => vec![Rule::of_topic(arguments.topic.as_deref(), arguments.partitions.as_deref())?],
    };
    let admin = arguments.bootstrap.admin()?;
    let mut places = Partitions::new();
    for topic in admin.list(Topics::all()).wait()? {
        if arguments.exclude_internal_topics && topic.is_internal {
            continue;
        }
        for rule in &rules {
            for partition in topic.partitions.iter().map(|partition| partition.partition) {
                if rule.has(&topic.name, partition)? {
                    places.insert(TopicPartition::new(topic.name.as_str(), partition));
                }
            }
        }
    }
    if places.is_empty() {
        return Err(Failure::new("Could not match any topic-partitions with the specified filters"));
    }
    // Sorted as text, as Kafka's tool sorts them: orders-10 before orders-2.
    let mut lines = BTreeMap::new();
    let mut skipped = 0;
    for (place, offset) in admin.describe(LogOffsets::of(places, time)).wait()? {
        match offset {
            Ok(None) => {}
            Ok(Some(found)) => {
                json::item(|| json!({ "topic": place.topic, "partition": place.partition, "offset": found.offset }));
                lines.insert(place.to_string(), format!("{}:{}:{}", place.topic, place.partition, found.offset));
            }
            Err(error) => {
                skipped += 1;
                let text = Trouble::from(error);
                output::note(format_args!("Skip getting offsets for topic-partition {place} due to error: {text}"));
            }
        }
    }
    lines.values().for_each(output::line);
    Ok(skipped)
}

fn time(text: &str) -> Result<At, Failure> {
    let number = text.parse::<i64>();
    if let Some((_, _, at)) = SPECIAL.iter().find(|(name, time, _)| *name == text || number.as_ref() == Ok(time)) {
        return Ok(*at);
    }
    number.map(At::Time).map_err(|_| {
        let special: Vec<String> = SPECIAL.iter().map(|(name, time, _)| format!("{time} or {name}")).collect();
        let special = special.join(" / ");
        Failure::new(format!(
            "Malformed time argument {text}. Please use {special}, or a specified long format timestamp"
        ))
    })
}

/// Which partitions of which topics.
struct Rule {
    topic: Pattern,
    partitions: Numbers,
}

enum Numbers {
    These(BTreeSet<i32>),
    Within(Range<i32>),
    All,
}

impl Rule {
    fn of_topic(topic: Option<&str>, partitions: Option<&str>) -> Result<Rule, Failure> {
        let partitions = match partitions.filter(|text| !text.is_empty()) {
            None => Numbers::All,
            Some(text) => {
                let numbers: Result<_, _> = text.split(',').map(str::parse).collect();
                let expected = "--partitions expects a comma separated list of numeric partition ids, but received";
                Numbers::These(numbers.map_err(|_| Failure::new(format!("{expected}: {text}")))?)
            }
        };
        Ok(Rule { topic: pattern(topic.unwrap_or(".*"))?, partitions })
    }

    /// Reads `topic`, `topic:2`, `topic:2-`, `topic:-5`, `topic:2-5`, `:2` …; the upper bound is not included.
    fn parse(text: &str) -> Result<Rule, Failure> {
        let invalid = || Failure::new(format!("Invalid rule specification: {text}"));
        let number = |digits: &str, empty: i32| match digits {
            "" => Ok(empty),
            digits if digits.bytes().all(|byte| byte.is_ascii_digit()) => digits.parse().map_err(|_| invalid()),
            _ => Err(invalid()),
        };
        let (topic, partitions) = text.split_once(':').unwrap_or((text, ""));
        let partitions = match partitions.split_once('-') {
            Some((from, to)) => Numbers::Within(number(from, 0)?..number(to, i32::MAX)?),
            None if partitions.is_empty() => Numbers::All,
            None => Numbers::These(BTreeSet::from([number(partitions, 0)?])),
        };
        Ok(Rule { topic: pattern(if topic.is_empty() { ".*" } else { topic })?, partitions })
    }

    fn has(&self, topic: &str, partition: i32) -> Result<bool, Failure> {
        let has = match &self.partitions {
            Numbers::These(these) => these.contains(&partition),
            Numbers::Within(range) => range.contains(&partition),
            Numbers::All => true,
        };
        Ok(has && self.topic.matches(topic).during(|| format!("match the topic {topic}"))?)
    }
}

/// A regular expression that has to match a whole name; Kafka's tools read a comma as "or".
fn pattern(text: &str) -> Result<Pattern, Failure> {
    let bare = text.trim().replace(',', "|").replace(' ', "");
    let bare = bare.trim_matches(['"', '\'']);
    Pattern::new(bare).during(|| format!("read {text:?} as a regular expression"))
}

#[cfg(test)]
mod tests {
    use super::{At, Rule, time};

    #[test]
    fn pattern_of_a_tool_means_what_it_means_in_java() {
        for case in include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/../../base/java/src/pattern/java.txt"))
            .lines()
            .filter(|case| !case.starts_with('#') && !case.ends_with("error"))
        {
            let [pattern, topic, _, java] = case.split('\t').collect::<Vec<_>>()[..] else { panic!("{case}") };
            // As in Kafka's tool, a colon ends the pattern, a comma means "or", and spaces are removed.
            if !pattern.contains([':', ',', ' ']) {
                assert_eq!(Rule::parse(pattern).unwrap().has(topic, 0).unwrap(), java.starts_with("true"), "{case}");
            }
        }
    }

    #[test]
    fn a_rule_names_a_partition_a_range_or_all() {
        let has = |rule: &str, topic: &str, partition: i32| Rule::parse(rule).unwrap().has(topic, partition).unwrap();
        assert!(has("orders:1", "orders", 1) && !has("orders:1", "orders", 2));
        assert!(has("o.*:0-3", "orders", 2) && !has("o.*:0-3", "orders", 3));
        assert!(has("orders:5-", "orders", 5) && !has("orders:-3", "orders", 3));
        assert!(has(":7", "any", 7) && !has("order", "orders", 0));
        assert!(has("(?!old).*", "orders", 0) && !has("(?!old).*", "old-orders", 0));
        assert!(Rule::parse("orders:x").is_err());
    }

    #[test]
    fn times_have_names_and_numbers() {
        assert_eq!(time("earliest").unwrap(), At::Earliest);
        assert_eq!(time("-5").unwrap(), At::LatestTiered);
        assert_eq!(time("1700000000000").unwrap(), At::Time(1_700_000_000_000));
        assert!(time("noon").unwrap_err().to_string().contains("-6 or earliest-pending-upload"));
    }
}
