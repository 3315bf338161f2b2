//! Produces or consumes the load of the lane `client-figures` with `ottla-client`.

#[path = "../../../load.rs"]
mod load;

use load::{Direction, LoadOptions, RecordCounter};
use ottla_client::{Client, NewRecord, Start};
use std::error::Error;
use std::time::Instant;

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let load = LoadOptions::from_arguments()?;
    let client = Client::connect(load.address.as_str()).await?;
    load::report(match load.direction {
        Direction::Produce => produce(&client, &load).await?,
        Direction::Consume => consume(&client, &load).await?,
    })
}

async fn produce(client: &Client, load: &LoadOptions) -> Result<f64, Box<dyn Error>> {
    let builder = load.settings.iter().fold(client.producer(), |builder, (name, value)| builder.set(name, value));
    let producer = builder.start().await?;
    let began = Instant::now();
    for number in 0..load.records {
        let key = number.to_be_bytes();
        producer.enqueue(NewRecord::to(&load.topic).key(key.as_slice()).value(load.value.as_slice())).await?;
    }
    producer.flush().await?;
    let seconds = began.elapsed().as_secs_f64();
    producer.close().await?;
    Ok(seconds)
}

async fn consume(client: &Client, load: &LoadOptions) -> Result<f64, Box<dyn Error>> {
    let builder = client.consumer(&format!("ottla-{}", load.topic)).topics([&load.topic]).start_at(Start::Earliest);
    let builder = load.settings.iter().fold(builder, |builder, (name, value)| builder.set(name, value));
    let mut consumer = builder.start().await?;
    let mut counter = RecordCounter::default();
    while counter.records < load.records {
        let record = consumer.next().await?.ok_or("the consumer ended before the last record")?;
        counter.add(record.key()?, record.value()?)?;
    }
    let seconds = counter.finish(load)?;
    consumer.close().await?;
    Ok(seconds)
}
