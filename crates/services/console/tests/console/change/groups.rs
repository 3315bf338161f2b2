//! Offsets, members and dead letters of groups.

use super::{commit, committed, filled, shows, submit};
use crate::site::Site;
use ottla_client::admin::{Configs, Group, ShareOffsets};
use ottla_client::{At, Groups, NewRecord, Start, Topic};

#[tokio::test]
async fn preview_changes_nothing_and_its_offsets_are_committed() {
    let site = Site::start().await;
    filled(&site, "orders", 5).await;
    commit(&site, "billing", "orders", 3).await;
    for (query, effect, offset) in [
        ("to=oldest", "reads 3 again", 0),
        ("to=time&at=2100-01-01+00:00:02", "skips 2", 2),
        ("to=shift&at=-1&topic=orders&partition=0", "reads 1 again", 1),
        ("to=offset&at=99", "skips 4, because the partition ends here", 5),
    ] {
        let before = committed(&site, "billing").await;
        let preview = site.until(&format!("/groups/billing/offsets?{query}"), effect).await;
        assert_eq!(committed(&site, "billing").await, before);
        submit(&site, &preview, "/groups/billing/offsets", &[("confirm", "billing")]).await;
        assert_eq!(committed(&site, "billing").await, [offset], "{query}");
    }
    shows(&site.get("/groups/billing/offsets?to=time&at=noon").await, 200, "Type the time as");
    let preview = site.get("/groups/billing/offsets?to=newest").await;
    site.client.producer().start().await.unwrap().send(NewRecord::to("orders").value("later")).await.unwrap();
    submit(&site, &preview, "/groups/billing/offsets", &[("confirm", "billing")]).await;
    assert_eq!(committed(&site, "billing").await, [5], "a record behind the preview is not skipped");
}

#[tokio::test]
async fn group_with_a_member_changes_only_after_its_removal() {
    let site = Site::start().await;
    filled(&site, "orders", 1).await;
    let consumer = site.client.consumer("billing").topics(["orders"]).start_at(Start::Earliest);
    let mut consumer = consumer.set("group.instance.id", "one").set("group.protocol", "classic").start().await.unwrap();
    consumer.next().await.unwrap();
    // A static member stays in its group.
    consumer.close().await.unwrap();
    let preview = site.until("/groups/billing/offsets?to=oldest&topic=orders", "has 1 member").await;
    assert!(!preview.text.contains("method=\"post\"") && !preview.words().contains("Delete…"));
    let earlier = [("to", "oldest"), ("offsets", "orders:0:0"), ("confirm", "billing")];
    shows(&site.post("/groups/billing/offsets", &earlier).await, 400, "has members");
    shows(
        &site.post("/groups/billing/delete", &[("confirm", "billing")]).await,
        400,
        "Stop its consumers first. (NON_EMPTY_GROUP)",
    );
    let member = site.client.admin().describe(Group::named("billing")).await.unwrap().members.remove(0);
    let removed = site.post("/groups/billing/members", &[("member", &member.id), ("confirm", "billing")]).await;
    assert!(removed.words().contains("--group billing --remove-member one"));
    site.post("/groups/billing/delete", &[("confirm", "billing")]).await;
    assert_eq!(site.client.admin().list(Groups::all()).await.unwrap(), []);
}

#[tokio::test]
async fn dead_letter_goes_back_once_and_the_start_moves() {
    let masks = [("ottla.console.mask", "jobs|nowhere:value.card")];
    let (site, path) = (Site::with(&[], &masks).await, "/groups/workers/dead-letters");
    let admin = site.client.admin();
    filled(&site, "jobs", 1).await;
    admin.create(Topic::named("dlq.jobs").set("errors.deadletterqueue.group.enable", true)).await.unwrap();
    admin.alter(ShareOffsets::of("workers").topic("jobs", At::Earliest)).await.unwrap();
    site.until(path, "has no dead letter topic").await;
    admin.alter(Configs::group("workers").set("errors.deadletterqueue.topic.name", "dlq.jobs")).await.unwrap();
    let mut worker = site.client.share_consumer("workers").topics(["jobs"]).start().await.unwrap();
    worker.next().await.unwrap().unwrap().reject();
    worker.close().await.unwrap();
    site.until(path, "jobs 1 no other group").await;
    site.until("/groups/workers", "jobs").await;
    shows(&site.post(path, &[("confirm", "workers"), ("to", "open")]).await, 403, "jobs has masked fields");
    shows(&site.post(path, &[("confirm", "workers"), ("to", "nowhere")]).await, 400, "nowhere does not exist");
    shows(&site.post(path, &[("confirm", "workers")]).await, 200, "1 record went back.");
    shows(&site.post(path, &[("confirm", "workers")]).await, 200, "0 records went back.");
    let preview = site.get("/groups/workers/offsets?to=newest").await;
    submit(&site, &preview, "/groups/workers/offsets", &[("confirm", "workers")]).await;
    // The record, its copy, and the marker of the copy's transaction.
    assert_eq!(admin.describe(ShareOffsets::of("workers")).await.unwrap().pop_first().unwrap().1.start, Some(3));
}

#[tokio::test]
async fn offsets_of_one_topic_are_deleted_and_the_others_stay() {
    let (site, path) = (Site::start().await, "/groups/billing/delete-offsets");
    for (topic, offset) in [("old", 1), ("orders", 2)] {
        filled(&site, topic, 2).await;
        commit(&site, "billing", topic, offset).await;
        site.client.admin().alter(ShareOffsets::of("workers").topic(topic, At::Earliest)).await.unwrap();
    }
    shows(&site.get(path).await, 200, "Topic old orders");
    shows(&site.post(path, &[("topic", "old")]).await, 400, "Type billing to confirm");
    shows(&site.post(path, &[("topic", "none"), ("confirm", "billing")]).await, 400, "no offsets in the topic none");
    let deleted = site.post(path, &[("topic", "old"), ("confirm", "billing")]).await;
    shows(&deleted, 200, "--delete-offsets --group billing --topic old");
    assert_eq!(committed(&site, "billing").await, [2]);
    site.post("/groups/workers/delete-offsets", &[("topic", "old"), ("confirm", "workers")]).await;
    let starts = site.client.admin().describe(ShareOffsets::of("workers")).await.unwrap();
    assert_eq!(starts.keys().map(|place| place.topic.as_str()).collect::<Vec<_>>(), ["orders"]);
}
