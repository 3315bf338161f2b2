//! Writes an order as Avro, and prints the first order of the topic.

use apache_avro::AvroSchema;
use ottla_client::{Client, NewRecord, Start};
use ottla_registry::serde::{Avro, use_registry};
use serde::{Deserialize, Serialize};

#[derive(AvroSchema, Serialize, Deserialize, Debug)]
struct Order {
    customer: String,
    cents: i64,
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    use_registry("http://localhost:8081", &[])?;
    let client = Client::connect("localhost:9092").await?;
    let order = Avro(Order { customer: "Ada".into(), cents: 1250 });
    client.producer().start().await?.send(NewRecord::to("purchases").value(order)).await?;

    let mut reader = client.reader().topics(["purchases"]).start_at(Start::Earliest).start().await?;
    if let Some(record) = reader.next().await? {
        println!("{:?}", record.value::<Avro<Order>>()?.0);
    }
    Ok(())
}
