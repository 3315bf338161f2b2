//! Registers an Avro schema, writes a purchase with it, and reads the first purchase of the topic.

use apache_avro::AvroSchema;
use ottla_client::{Client, NewRecord, Start};
use ottla_registry::serde::{Avro, use_registry};
use serde::{Deserialize, Serialize};

#[derive(AvroSchema, Serialize, Deserialize)]
struct Purchase {
    customer: String,
    cents: i64,
}

#[tokio::main]
pub(crate) async fn main() -> Result<(), Box<dyn std::error::Error>> {
    use_registry("http://localhost:8081", &[])?;
    let client = Client::connect("localhost:9092").await?;
    let producer = client.producer().start().await?;
    producer.send(NewRecord::to("purchases").value(Avro(Purchase { customer: "Ada".into(), cents: 1250 }))).await?;

    let mut reader = client.reader().topics(["purchases"]).start_at(Start::Earliest).start().await?;
    if let Some(record) = reader.next().await? {
        let Avro(purchase) = record.value::<Avro<Purchase>>()?;
        println!("{} paid {} cents", purchase.customer, purchase.cents);
    }
    Ok(())
}
