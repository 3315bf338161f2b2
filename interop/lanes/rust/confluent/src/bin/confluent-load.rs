//! Produces or consumes the load of the lane `client-figures` with `confluent-kafka`.

#[path = "../../../load.rs"]
mod load;

use confluent_kafka::consumer::Consumer;
use confluent_kafka::producer::{Producer, ProducerRecord};
use lane_confluent::{acknowledged, counting_callback};
use load::{Direction, LoadOptions, RecordCounter};
use std::error::Error;
use std::time::{Duration, Instant};

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    lane_confluent::log_warnings();
    let load = LoadOptions::from_arguments()?;
    load::report(match load.direction {
        Direction::Produce => produce(&load).await?,
        Direction::Consume => consume(&load).await?,
    })
}

async fn produce(load: &LoadOptions) -> Result<f64, Box<dyn Error>> {
    let producer = lane_confluent::producer(&load.address, load.settings.clone())?;
    // The clock starts when the producer is connected, as it does for `ottla-client`.
    producer.partitions_for(&load.topic).await?;
    let began = Instant::now();
    for number in 0..load.records {
        let key = number.to_be_bytes();
        let record = ProducerRecord::with_key(load.topic.clone(), Some(key.as_slice()), Some(load.value.as_slice()));
        producer.send(record, Some(counting_callback())).await?;
    }
    producer.flush().await?;
    let seconds = began.elapsed().as_secs_f64();
    producer.close().await?;
    assert_eq!(acknowledged(), load.records, "every record is acknowledged");
    Ok(seconds)
}

async fn consume(load: &LoadOptions) -> Result<f64, Box<dyn Error>> {
    let group = format!("confluent-{}", load.topic);
    let mut consumer = lane_confluent::consumer(&load.address, &group, load.settings.clone())?;
    consumer.subscribe_with_topics(vec![load.topic.clone()]).await?;
    let mut counter = RecordCounter::default();
    while counter.records < load.records {
        for record in &consumer.poll(Duration::from_secs(1)).await? {
            counter.add(record.key().ok_or("a record has no key")?, record.value().ok_or("a record has no value")?)?;
        }
    }
    let seconds = counter.finish(load)?;
    consumer.close().await?;
    Ok(seconds)
}
