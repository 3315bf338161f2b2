//! What holds for every page.

use crate::site::Site;
use ottla_net::http::{Method, request};

#[tokio::test]
async fn unknown_address_is_a_page_with_the_security_policy() {
    let got = Site::start().await.get("/nowhere").await;
    assert_eq!(got.status, 404);
    assert!(got.words().contains("The console has no page at this address."));
    assert!(got.header("content-security-policy").starts_with("default-src 'none'; script-src 'self';"));
}

#[tokio::test]
async fn asset_is_sent_once() {
    let site = Site::start().await;
    let first = site.get("/console.css").await;
    let mut again = request(Method::GET, "/console.css", "").unwrap();
    again.headers_mut().insert("if-none-match", first.header("etag").parse().unwrap());
    assert_eq!((first.status, site.send(again).await.status), (200, 304));
}

#[tokio::test]
async fn form_of_another_site_is_refused() {
    let site = Site::start().await;
    let mut form = site.form("/topics/orders", &[]);
    assert_eq!(site.send(form.clone()).await.status, 405);
    form.headers_mut().insert("origin", "http://localhost:1".parse().unwrap());
    assert_eq!(site.send(form).await.status, 403);
}

#[tokio::test]
async fn every_link_is_below_the_base_path_whether_a_proxy_removes_it_or_not() {
    let settings =
        [("ottla.console.base.path", "/tools/kafka/"), ("ottla.console.cluster.eu.bootstrap.servers", "{broker}")];
    let site = Site::with(&[], &settings).await;
    let created = site.send(site.form("/new-topic", &[("name", "orders")])).await;
    assert!(created.header("location").starts_with("/tools/kafka/topics/orders?notice="));
    for path in [
        "/",
        "/tools/kafka",
        "/tools/kafka/eu/topics",
        "/eu/brokers",
        "/tools/kafka/topics/orders",
        "/tools/kafka?span=day",
    ] {
        let page = site.get(path).await;
        let links = ["href=\"", "src=\"", "action=\""].map(|start| page.text.split(start).skip(1));
        let outside: Vec<_> = links.into_iter().flatten().filter(|link| !link.starts_with("/tools/kafka/")).collect();
        assert!(page.status == 200 && outside.is_empty(), "{path}: {} {outside:?}", page.status);
    }
    assert!(!site.get("/tools/kafka/console.css").await.text.contains("url(/"));
    assert_eq!(site.get("/tools/kafkaesque").await.status, 404);
}

#[tokio::test]
async fn time_of_the_record_list_is_accepted_as_a_start() {
    let site = Site::start().await;
    let asked = request(Method::GET, "/topics/t/records?from=time&at=3+Feb+2021+01:02:03.456", "").unwrap();
    assert!(site.send(asked).await.header("location").ends_with("?from=time&at=2021-02-03%2001%3A02%3A03.456Z"));
}
