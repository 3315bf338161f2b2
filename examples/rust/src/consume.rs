//! Reads three records as a member of a group. The next run continues after them.

use ottla_client::{Client, Start};

#[tokio::main]
pub(crate) async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let client = Client::connect("localhost:9092").await?;
    let mut consumer = client.consumer("readers").topics(["greetings"]).start_at(Start::Earliest).start().await?;
    for _ in 0..3 {
        let Some(record) = consumer.next().await? else { break };
        println!("read {}: {}", record.key::<&str>()?, record.value::<&str>()?);
    }
    // A record counts as finished at the next call, so the last one needs this commit.
    consumer.commit().await?;
    Ok(consumer.close().await?)
}
