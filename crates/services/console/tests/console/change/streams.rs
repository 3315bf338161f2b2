//! Streams applications of both protocols.

use super::{commit, committed, filled, shows, submit};
use crate::site::Site;
use ottla_client::Route;
use ottla_client::admin::Topics;
use ottla_messages::streams_group_heartbeat::{StreamsGroupHeartbeatRequest, Subtopology, TopicInfo, Topology};

async fn topics(site: &Site) -> Vec<String> {
    let topics = site.client.admin().list(Topics::all()).await.expect("the broker is up");
    topics.into_iter().map(|topic| topic.name).filter(|name| !name.starts_with("__")).collect()
}

async fn heartbeat(site: &Site, request: StreamsGroupHeartbeatRequest<'_>) {
    let request = StreamsGroupHeartbeatRequest { group_id: "shop".into(), member_id: "one".into(), ..request };
    let reply = site.client.call(&Route::Group("shop".into()), &request).await.expect("the broker is up");
    let response = reply.body().expect("the response is whole");
    assert_eq!(response.error_code, 0, "{:?}", response.error_message);
}

#[tokio::test]
async fn reset_of_a_classic_application_spares_the_topics_of_another() {
    let site = Site::start().await;
    for topic in ["gone-sums-changelog", "orders", "shop-eu-sums-changelog", "shop-sums-changelog"] {
        filled(&site, topic, 1).await;
    }
    commit(&site, "shop", "orders", 1).await;
    commit(&site, "shop-eu", "orders", 1).await;
    shows(&site.until("/streams", "2 applications").await, 200, "Topic Size gone-sums-changelog");
    let page = site.get("/streams/shop/reset").await;
    shows(&page, 200, "--application-id shop --input-topics orders --internal-topics shop-sums-changelog");
    shows(&site.post("/streams/shop/reset", &[("confirm", "shop")]).await, 400, "have changed since");
    shows(&submit(&site, &page, "/streams/shop/reset", &[("confirm", "shop")]).await, 200, "shop is reset");
    assert_eq!([committed(&site, "shop").await, committed(&site, "shop-eu").await], [[0], [1]]);
    assert_eq!(topics(&site).await, ["gone-sums-changelog", "orders", "shop-eu-sums-changelog"]);
}

#[tokio::test]
async fn streams_group_shows_its_topology_and_is_reset_after_it_has_stopped() {
    let site = Site::start().await;
    for topic in ["orders", "shop-old-changelog", "shop-sums-changelog"] {
        filled(&site, topic, 2).await;
    }
    commit(&site, "shop", "orders", 1).await;
    let state_changelog_topics = vec![TopicInfo { name: "shop-sums-changelog".into(), ..Default::default() }];
    let step = Subtopology {
        subtopology_id: "0".into(),
        source_topics: vec!["orders".into()],
        state_changelog_topics,
        ..Default::default()
    };
    let join = StreamsGroupHeartbeatRequest {
        rebalance_timeout_ms: 60_000,
        topology: Some(Topology { epoch: 0, subtopologies: vec![step] }),
        process_id: Some("process".into()),
        active_tasks: Some(Vec::new()),
        standby_tasks: Some(Vec::new()),
        warmup_tasks: Some(Vec::new()),
        ..Default::default()
    };
    heartbeat(&site, join).await;
    let page = site.until("/streams/shop", "orders lag 1").await;
    ["Sub-topology 0", "sums store", "Topic Size shop-old-changelog"].iter().for_each(|part| shows(&page, 200, part));
    let form = site.get("/streams/shop/reset").await;
    assert!(form.words().contains("The application is running.") && !form.text.contains("method=\"post\""));
    shows(&site.post("/streams/shop/reset", &[("confirm", "shop")]).await, 400, "shop is running");
    heartbeat(&site, StreamsGroupHeartbeatRequest { member_epoch: -1, ..Default::default() }).await;
    let form = site.get("/streams/shop/reset").await;
    shows(&submit(&site, &form, "/streams/shop/reset", &[("confirm", "shop")]).await, 200, "shop is reset");
    assert_eq!(committed(&site, "shop").await, [0]);
    assert_eq!(topics(&site).await, ["orders", "shop-old-changelog"]);
    // A reset that has failed half way is repeated, although some of its topics are gone.
    let form = site.get("/streams/shop/reset").await;
    shows(&submit(&site, &form, "/streams/shop/reset", &[("confirm", "shop")]).await, 200, "shop is reset");
}
