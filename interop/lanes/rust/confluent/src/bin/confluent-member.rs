//! Consumes in a group until SIGTERM: `ADDRESS GROUP TOPIC,TOPIC`.
//!
//! The program prints `handled TOPIC PARTITION FIRST LAST` before it commits.

use bytes::Bytes;
use confluent_kafka::consumer::{Consumer, ConsumerRecords};
use std::collections::HashMap;
use std::error::Error;
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    lane_confluent::log_warnings();
    let words = Vec::from_iter(std::env::args().skip(1));
    let [address, group, topics] = words.as_slice() else {
        return Err("usage: ADDRESS GROUP TOPIC,TOPIC".into());
    };
    let mut terminate = signal(SignalKind::terminate())?;
    let terminated = tokio::spawn(async move { terminate.recv().await });
    let settings = HashMap::from([("enable.auto.commit".into(), "false".into())]);
    let mut consumer = lane_confluent::consumer(address, group, settings)?;
    consumer.subscribe_with_topics(topics.split(',').map(String::from).collect()).await?;
    while !terminated.is_finished() {
        let records = consumer.poll(Duration::from_millis(200)).await?;
        print_handled(&records);
        // A commit may fail while the coordinator moves. The next commit includes its offsets.
        if !records.is_empty()
            && let Err(error) = consumer.commit_sync().await
        {
            eprintln!("commit failed: {error}");
        }
    }
    consumer.commit_sync().await?;
    Ok(consumer.close().await?)
}

/// Prints a line for each run of consecutive offsets, so that the lane sees a skipped record.
fn print_handled(records: &ConsumerRecords<Bytes, Bytes>) {
    for partition in records.partitions() {
        for run in records.records_with_partition(partition).chunk_by(|a, b| a.offset() + 1 == b.offset()) {
            let first = &run[0];
            println!(
                "handled {} {} {} {}",
                first.topic(),
                first.partition(),
                first.offset(),
                run[run.len() - 1].offset()
            );
        }
    }
}
