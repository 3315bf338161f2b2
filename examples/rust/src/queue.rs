//! Takes three jobs from a queue. It accepts a job that is a number, and rejects any other.

use ottla_client::Client;

#[tokio::main]
pub(crate) async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let client = Client::connect("localhost:9092").await?;
    let mut queue = client.share_consumer("workers").topics(["jobs"]).start().await?;
    for _ in 0..3 {
        let Some(record) = queue.next().await? else { break };
        let job = record.value::<String>()?;
        if job.parse::<u64>().is_ok() {
            println!("accepted {job}");
        } else {
            println!("rejected {job}");
            record.reject();
        }
    }
    // The next call accepts a record, so the last one needs this commit.
    queue.commit().await?;
    Ok(queue.close().await?)
}
