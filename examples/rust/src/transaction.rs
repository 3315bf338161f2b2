//! Writes to two topics in one transaction. Consumers with `read_committed` see both records or neither.

use ottla_client::{Client, NewRecord, Outcome};

#[tokio::main]
pub(crate) async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let client = Client::connect("localhost:9092").await?;
    let mut producer = client.transactional("billing").start().await?;
    let transaction = producer.begin().await?;
    transaction.enqueue(NewRecord::to("invoices").value("invoice 42")).await?;
    transaction.enqueue(NewRecord::to("payments").value("payment 42")).await?;
    match transaction.commit().await? {
        Outcome::Committed => println!("committed"),
        Outcome::Aborted(reason) => return Err(format!("aborted: {reason}").into()),
    }
    Ok(())
}
