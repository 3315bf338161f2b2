//! A worker of a queue. Each record of the topic `jobs` is a number of milliseconds to work for.
//!
//! Start several with `KAFKA_URL=kafka://localhost:9092 cargo run -p ottla-client --example worker`, and send jobs with
//! `ottla console-producer --topic jobs`.
#![expect(clippy::print_stdout, reason = "an example shows what it does")]

use ottla_client::{Acknowledgement, Client, OwnedShareRecord};
use std::convert::Infallible;
use std::time::Duration;

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let client = Client::from_env().await?;
    let mut queue = client.share_consumer("workers").topics(["jobs"]).until(tokio::signal::ctrl_c()).start().await?;
    queue.run(8, work).await?;
    Ok(queue.close().await?)
}

/// A job may take longer than its lock, because `run` renews it.
async fn work(job: OwnedShareRecord) -> Result<Acknowledgement, Infallible> {
    let offset = job.get().offset;
    let Some(ms) = job.value::<&str>().ok().and_then(|text| text.parse().ok()) else {
        println!("job {offset} is no number, and is rejected");
        return Ok(Acknowledgement::Reject);
    };
    tokio::time::sleep(Duration::from_millis(ms)).await;
    println!("job {offset} is done, at delivery {}", job.delivery_count());
    Ok(Acknowledgement::Accept)
}
