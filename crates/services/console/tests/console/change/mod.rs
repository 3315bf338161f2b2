//! Each action through HTTP, with its effect as the admin client sees it.

mod connectors;
mod groups;
mod schemas;
mod sql;
mod streams;
mod topics;
mod transactions;

use crate::site::{Got, Site};
use ottla_client::{At, NewRecord, Offsets, Topic};

const AUTHORIZER: [(&str, &str); 2] = [
    ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
    ("allow.everyone.if.no.acl.found", "true"),
];
/// The user of the console and of the test's client.
const USER: &str = "User:ANONYMOUS";

/// Checks the status of a page and a part of its words.
#[track_caller]
fn shows(got: &Got, status: u16, part: &str) {
    assert!(
        got.status == status && got.words().contains(part),
        "not {status} with {part:?}: {} {}",
        got.status,
        got.words()
    );
}

/// Returns the hidden fields of a page, as a browser would send them.
fn hidden(got: &Got) -> Vec<(String, String)> {
    let field = |rest: &str| {
        let (name, rest) = rest.split_once("\" value=\"")?;
        let value = rest.split_once('"')?.0.replace("&quot;", "\"").replace("&lt;", "<").replace("&gt;", ">");
        Some((name.to_owned(), value.replace("&amp;", "&")))
    };
    got.text.split("<input type=\"hidden\" name=\"").skip(1).filter_map(field).collect()
}

/// Sends the form of `page` with its hidden fields and those that are `typed`.
async fn submit(site: &Site, page: &Got, path: &str, typed: &[(&str, &str)]) -> Got {
    let hidden = hidden(page);
    let hidden = hidden.iter().map(|(name, value)| (name.as_str(), value.as_str()));
    site.post(path, &typed.iter().copied().chain(hidden).collect::<Vec<_>>()).await
}

/// Creates a topic of one partition, whose records are one second apart and begin with the year 2100.
async fn filled(site: &Site, topic: &str, records: i64) {
    let created = Topic::named(topic).set("message.timestamp.after.max.ms", i64::MAX);
    site.client.admin().create(created).await.expect("the topic is new");
    let producer = site.client.producer().start().await.expect("the broker is up");
    for number in 0..records {
        let record = NewRecord::to(topic).value("a job").timestamp(4_102_444_800_000 + number * 1000);
        producer.send(record).await.expect("the topic takes it");
    }
}

async fn commit(site: &Site, group: &str, topic: &str, offset: i64) {
    site.client.admin().alter(Offsets::of(group).topic(topic, At::Offset(offset))).await.expect("the group is empty");
}

async fn committed(site: &Site, group: &str) -> Vec<i64> {
    let offsets = site.client.admin().describe(Offsets::of(group)).await.expect("the broker is up");
    offsets.values().map(|committed| committed.offset).collect()
}
