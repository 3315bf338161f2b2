//! `ottla delete-records`: deletes records below an offset, as `kafka-delete-records` does.

use super::partition_file;
use crate::connection::{Bootstrap, Trouble};
use crate::failure::Failure;
use crate::output;
use ottla_client::admin::Records;
use ottla_client::{TopicPartition, Wait};
use ottla_host::CollectTree;
use std::collections::BTreeMap;

/// Delete the records of partitions below an offset.
#[derive(clap::Args, Debug)]
pub struct Arguments {
    #[command(flatten)]
    bootstrap: Bootstrap,
    /// A file with the offset of each partition, `{"partitions":[{"topic":"foo","partition":1,"offset":1}],"version":1}`;
    /// -1 is the end.
    #[arg(long)]
    offset_json_file: String,
}

/// Deletes the records and prints a line for each partition. A partition that refuses does not change the exit code.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let properties = arguments.bootstrap.properties()?;
    let offsets = read(&partition_file::text(&arguments.offset_json_file)?)?;
    let admin = arguments.bootstrap.admin_with(&properties)?;
    output::line("Executing records delete operation");
    let records = offsets.into_iter().fold(Records::default(), |records, (place, end)| records.and_before(place, end));
    let deleted = admin.delete(records).wait().map_err(Trouble::from)?;
    output::line("Records delete operation completed:");
    for (place, result) in deleted {
        match result {
            Ok(start) => output::line(format_args!("partition: {place}\tlow_watermark: {start}")),
            Err(error) => output::line(format_args!("partition: {place}\terror: {}", Trouble::from(error))),
        }
    }
    Ok(())
}

/// The offset of each partition in a file's text.
fn read(text: &str) -> Result<BTreeMap<TopicPartition, i64>, Failure> {
    let json = partition_file::parse(text)?;
    let mut offsets = Vec::new();
    for entry in partition_file::list(&json, "partitions")? {
        offsets.push((partition_file::partition(entry)?, partition_file::number(entry, "offset")?));
    }
    let partitions: Vec<TopicPartition> = offsets.iter().map(|(place, _)| place.clone()).collect();
    let duplicates = partition_file::duplicates(&partitions);
    if !duplicates.is_empty() {
        let text = format!("Offset json file contains duplicate topic partitions: {}", duplicates.join(","));
        return Err(Failure::new(text));
    }
    Ok(offsets.into_iter().collect_tree())
}

#[cfg(test)]
mod tests {
    use super::read;

    #[test]
    fn a_partition_has_one_offset() {
        let twice = r#"{"partitions":[{"topic":"a","partition":0,"offset":1},{"topic":"a","partition":0,"offset":2}]}"#;
        let error = read(twice).unwrap_err().to_string();
        assert_eq!(error, "Offset json file contains duplicate topic partitions: a-0");
    }
}
