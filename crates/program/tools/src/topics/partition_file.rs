//! JSON files that list partitions, as several of Kafka's tools take them: `{"version":1,"partitions":[{"topic":…}]}`.

use crate::failure::Failure;
use crate::text;
use ottla_client::TopicPartition;
use serde_json::Value;
use std::path::Path;

/// The only version of such files.
const VERSION: i64 = 1;

/// The text of a file, with the error of Kafka's tools.
pub(super) fn text(path: &str) -> Result<String, Failure> {
    text::read(Path::new(path)).map_err(|error| Failure::new(format!("Unable to read file {path}: {error}")))
}

/// Reads JSON and checks the version that it says it has.
pub(super) fn parse(text: &str) -> Result<Value, Failure> {
    let json: Value = serde_json::from_str(text)
        .map_err(|error| Failure::new(format!("The input string is not a valid JSON: {error}")))?;
    match json.get("version") {
        None => Ok(json),
        Some(version) if version.as_i64() == Some(VERSION) => Ok(json),
        Some(version) => Err(Failure::new(format!("Not supported version field value {version}"))),
    }
}

/// The elements of an array that has to be there.
pub(super) fn list<'a>(json: &'a Value, name: &str) -> Result<&'a [Value], Failure> {
    let list = json.get(name).ok_or_else(|| Failure::new(format!("Missing {name} field")))?;
    list.as_array().map(Vec::as_slice).ok_or_else(|| expected("array", list))
}

/// The partition that an element names.
pub(super) fn partition(json: &Value) -> Result<TopicPartition, Failure> {
    let index = number(json, "partition")?;
    let index = i32::try_from(index).map_err(|_| Failure::new(format!("{index} is no partition of a topic")))?;
    Ok(TopicPartition::new(string(json, "topic")?, index))
}

/// A whole number that has to be there.
pub(super) fn number(json: &Value, name: &str) -> Result<i64, Failure> {
    let value = field(json, name)?;
    value.as_i64().ok_or_else(|| expected("Long", value))
}

/// A text that has to be there.
pub(super) fn string<'a>(json: &'a Value, name: &str) -> Result<&'a str, Failure> {
    let value = field(json, name)?;
    value.as_str().ok_or_else(|| expected("String", value))
}

fn field<'a>(json: &'a Value, name: &str) -> Result<&'a Value, Failure> {
    json.get(name).ok_or_else(|| Failure::new(format!("No such field exists: `{name}`")))
}

fn expected(kind: &str, value: &Value) -> Failure {
    Failure::new(format!("Expected `{kind}` value, received {value}"))
}

/// The partitions that are there more than once.
pub(super) fn duplicates(partitions: &[TopicPartition]) -> Vec<String> {
    let mut sorted: Vec<&TopicPartition> = partitions.iter().collect();
    sorted.sort();
    let mut twice: Vec<String> =
        sorted.windows(2).filter(|pair| pair[0] == pair[1]).map(|pair| pair[0].to_string()).collect();
    twice.dedup();
    twice
}

#[cfg(test)]
mod tests {
    use super::{duplicates, list, number, parse, partition};
    use ottla_client::TopicPartition;

    #[test]
    fn a_file_lists_partitions_with_their_fields() {
        let json = parse(r#"{"version":1,"partitions":[{"topic":"orders","partition":3,"offset":7}]}"#).unwrap();
        let first = &list(&json, "partitions").unwrap()[0];
        assert_eq!(partition(first).unwrap(), TopicPartition::new("orders", 3));
        assert_eq!(number(first, "offset").unwrap(), 7);
    }

    #[test]
    fn a_missing_field_and_a_newer_version_are_named() {
        let json = parse(r#"{"partitions":[{"topic":"orders"}]}"#).unwrap();
        let missing = partition(&list(&json, "partitions").unwrap()[0]).unwrap_err();
        assert_eq!(missing.to_string(), "No such field exists: `partition`");
        assert_eq!(parse(r#"{"version":2}"#).unwrap_err().to_string(), "Not supported version field value 2");
        assert!(parse("partitions").is_err());
    }

    #[test]
    fn a_partition_that_is_there_twice_is_found() {
        let partitions = [("a", 1), ("b", 0), ("a", 1), ("a", 0), ("a", 1)];
        assert_eq!(duplicates(&partitions.map(|(topic, index)| TopicPartition::new(topic, index))), ["a-1"]);
    }
}
