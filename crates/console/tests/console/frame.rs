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
