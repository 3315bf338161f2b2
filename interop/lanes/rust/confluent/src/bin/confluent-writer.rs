//! Produces numbers from 0 to each of three partitions until its input has a line: `ADDRESS TOPIC PER_SECOND BYTES`.
//!
//! Each partition gets `PER_SECOND` records, and each key has `BYTES`. The program prints `acked N` while it runs. Its last
//! line is `wrote N`, when `N` records of each partition are acknowledged.

use confluent_kafka::producer::{Producer, ProducerRecord};
use lane_confluent::{acknowledged, counting_callback};
use std::collections::HashMap;
use std::error::Error;
use std::time::Duration;
use std::{io, thread};

const PARTITIONS: i32 = 3;

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    lane_confluent::log_warnings();
    let words = Vec::from_iter(std::env::args().skip(1));
    let [address, topic, per_second, bytes] = words.as_slice() else {
        return Err("usage: ADDRESS TOPIC PER_SECOND BYTES".into());
    };
    // With this timeout, the producer retries the batches that a frozen leader holds.
    let producer = lane_confluent::producer(address, HashMap::from([("request.timeout.ms".into(), "5000".into())]))?;
    let key = vec![b'k'; bytes.parse()?];
    let input = thread::spawn(|| io::stdin().read_line(&mut String::new()));
    let mut pace = tokio::time::interval(Duration::from_secs(1) / per_second.parse()?);
    let mut written = 0;
    while !input.is_finished() {
        let value = u64::to_string(&written);
        for partition in 0..PARTITIONS {
            let record = ProducerRecord::with_partition_key(
                topic.clone(),
                Some(partition),
                Some(key.as_slice()),
                Some(value.as_bytes()),
            )?;
            producer.send(record, Some(counting_callback())).await?;
        }
        written += 1;
        println!("acked {}", acknowledged() / PARTITIONS as u64);
        pace.tick().await;
    }
    producer.close().await?;
    assert_eq!(acknowledged(), written * PARTITIONS as u64, "every record is acknowledged");
    println!("wrote {written}");
    Ok(())
}
