//! The stages of a broker's requests on Now and Brokers.

use crate::site::Site;
use ottla_client::{NewRecord, Topic};

#[tokio::test]
async fn produce_requests_between_two_rounds_show_with_their_stages() {
    let site = Site::start().await;
    site.client.admin().create(Topic::named("orders")).await.unwrap();
    site.until("/brokers", "Produce time, slowest 1 % –").await;
    site.client.producer().start().await.unwrap().send(NewRecord::to("orders").value("order")).await.unwrap();
    let brokers = site.until("/brokers", "s … waiting for followers").await.words();
    assert!(!brokers.contains("Only Ottla's brokers"), "{brokers}");
    let now = site.get("/").await.words();
    assert!(now.contains("Produce time, slowest 1 %") && !now.contains("Produce time, slowest 1 %–"), "{now}");
}
