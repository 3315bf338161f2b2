//! Writes three records, and waits for the acknowledgement of each.

use ottla_client::{Client, NewRecord};

#[tokio::main]
pub(crate) async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let client = Client::connect("localhost:9092").await?;
    let producer = client.producer().start().await?;
    for (language, greeting) in [("en", "Hello"), ("fr", "Bonjour"), ("es", "Hola")] {
        producer.send(NewRecord::to("greetings").key(language).value(greeting)).await?;
        println!("wrote {language}: {greeting}");
    }
    Ok(producer.close().await?)
}
