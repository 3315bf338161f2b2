//! Connectors, with a worker that responds as Java's does. The browser lane has real workers.

use super::{AUTHORIZER, USER, filled, shows, submit};
use crate::site::Site;
use ottla_client::admin::{Acl, Operation, ResourceKind};
use ottla_net::http::{Handler, Method, Origin, Request, Response, Server, StatusCode, basic, response};
use ottla_testing::Broker;
use parking_lot::Mutex;
use serde_json::{Value, json};
use std::net::Ipv4Addr;
use std::sync::Arc;
use tokio::net::TcpSocket;

const PAGE: &str = "/connectors/%3Cimg%3E%2Fa";

/// Keeps each change as its request line and its body.
#[derive(Default)]
struct Worker(Mutex<Vec<(String, Value)>>);

impl Handler for Worker {
    async fn respond(&self, request: Request) -> Response {
        if request.headers().get("authorization") != Some(&basic("console", "open")) {
            return response(StatusCode::UNAUTHORIZED, "text/plain", "User cannot access the resource.");
        }
        let trace =
            "Exception: <img src=//x>\u{202e}\n\tat Task.java\nCaused by: login hunter1/hunter2 </pre><img> refused";
        let status = json!({ "type": "sink", "connector": { "state": "RUNNING" }, "tasks": [{ "id": 0, "state": "FAILED", "trace": trace }] });
        let body: Value = serde_json::from_slice(request.body()).unwrap_or_default();
        let errors = if body["size"] == "big" { json!([format!("<img> big with {}", body["pin"])]) } else { json!([]) };
        let reply = match (request.method(), request.uri().path().rsplit('/').next().unwrap_or_default()) {
            (&Method::GET, "connectors") => json!({ "<img>/a": { "status": status } }),
            (&Method::GET, "status") => status,
            (&Method::GET, "config") if request.uri().path().contains("plugins") => {
                json!([{ "name": "pin", "type": "PASSWORD" }])
            }
            (&Method::GET, "config") => {
                json!({ "connector.class": "Db", "pin": "hunter1", "url": "db://me:hunter2@db", "size": "1", "end": "\r\n", "transforms.t.type": "T", "transforms.t.pin": "hunter4" })
            }
            (&Method::GET, _) => json!({}),
            (_, "validate") => json!({ "configs": [
                { "definition": { "type": "PASSWORD" }, "value": { "name": "pin", "value": body["pin"] } },
                { "definition": {}, "value": { "name": "end" } },
                { "definition": { "documentation": "<img src=//x>" }, "value": { "name": "size", "errors": errors } },
            ] }),
            (method, _) => {
                self.0.lock().push((format!("{method} {}", request.uri()), body));
                json!({})
            }
        };
        response(StatusCode::OK, "application/json", reply.to_string())
    }
}

/// The first URL of the console is that of a worker that has stopped.
async fn start(settings: &[(&str, &str)], login: &str) -> (Site, Arc<Worker>) {
    let (broker, worker) = (Broker::with(settings).await, Arc::new(Worker::default()));
    let host = ottla_host::real::host_of_caller().expect("tests run in tokio");
    // The socket keeps its port from other servers, and refuses each connection.
    let stopped = TcpSocket::new_v4().expect("a socket is free");
    stopped.bind((Ipv4Addr::LOCALHOST, 0).into()).expect("a port is free");
    let socket = Origin::parse("http://127.0.0.1:0").expect("it is a URL").listen(&host).await.expect("a port is free");
    let urls =
        [stopped.local_addr(), socket.local_addr()].map(|address| format!("http://{}", address.expect("it is bound")));
    let serve = Server::new(&host).serve(socket, worker.clone());
    tokio::spawn(async move { (serve.await, stopped) });
    let settings =
        [("ottla.console.connect.url", &*urls.join(",")), ("ottla.console.connect.basic.auth.user.info", login)];
    (Site::before(broker, &settings).await, worker)
}

#[tokio::test]
async fn pages_have_no_secret_and_no_markup_of_the_worker() {
    let (site, _) = start(&[], "console:open").await;
    let (list, page, form) =
        (site.get("/connectors").await, site.get(PAGE).await, site.get(&format!("{PAGE}/config")).await);
    shows(&list, 200, "<img>/a running 1 of 1 failed");
    shows(&page, 200, "Task 0 has failed login [hidden]/[hidden] </pre><img> refused");
    shows(&site.until("/", "The connector <img>/a has failed").await, 200, "Its task is in the state FAILED.");
    let refused = submit(&site, &form, &format!("{PAGE}/config"), &[("set.size", "big"), ("set.pin", "hunter3")]).await;
    shows(&refused, 400, "<img> big with \"[hidden]\"");
    shows(&refused, 400, "Type this secret again");
    for got in [list, page, form, refused] {
        assert!(!got.text.contains("hunter") && !got.text.contains("<img"), "{}", got.text);
    }
}

#[tokio::test]
async fn saved_config_keeps_the_secrets_that_are_not_typed() {
    let ((site, worker), path) = (start(&[], "console:open").await, format!("{PAGE}/config"));
    let form = site.get(&path).await;
    shows(&submit(&site, &form, &path, &[("set.size", "2"), ("check", "only")]).await, 200, "It is not saved yet.");
    let saved =
        submit(&site, &form, &path, &[("set.size", "2"), ("set.end", "\r\n"), ("remove", "url"), ("further", "a=b=c")])
            .await;
    assert!(saved.words().contains("\"pin\":\"[hidden]\"") && !saved.text.contains("hunter"));
    let config = json!({ "connector.class": "Db", "name": "<img>/a", "pin": "hunter1", "size": "2", "end": "\r\n", "a": "b=c", "transforms.t.pin": "hunter4" });
    assert_eq!(*worker.0.lock(), [(format!("PUT {path}"), config)]);
}

#[tokio::test]
async fn placeholder_is_not_saved_as_a_secret() {
    let ((site, worker), path) = (start(&[], "console:open").await, format!("{PAGE}/config"));
    for field in [("set.pin", "[hidden]"), ("further", "db.password=[hidden]")] {
        shows(&submit(&site, &site.get(&path).await, &path, &[field]).await, 400, "write the secret itself");
    }
    assert!(worker.0.lock().is_empty());
}

#[tokio::test]
async fn removed_setting_stays_removed_after_a_check() {
    let ((site, worker), path) = (start(&[], "console:open").await, format!("{PAGE}/config"));
    let checked = submit(&site, &site.get(&path).await, &path, &[("remove", "url"), ("check", "only")]).await;
    submit(&site, &checked, &path, &[]).await;
    let (_, saved) = worker.0.lock().pop().unwrap();
    assert!(saved.get("url").is_none() && saved["pin"] == "hunter1", "{saved}");
}

#[tokio::test]
async fn each_action_is_one_request_and_takes_the_right_write() {
    let (site, worker) = start(&AUTHORIZER, "console:open").await;
    filled(&site, "connect-configs", 0).await;
    for (action, field) in
        [("pause", ""), ("resume", ""), ("restart", "failed"), ("delete", "<img>"), ("delete", "<img>/a")]
    {
        site.post(&format!("{PAGE}/{action}"), &[("only", field), ("confirm", field)]).await;
    }
    let acl = Acl::allow(USER).to(Operation::Read).on(ResourceKind::Topic, "connect-configs");
    site.client.admin().create(acl).await.unwrap();
    site.until("/new-connector", "the right Write").await;
    assert!(!site.get(PAGE).await.text.contains("method=\"post\""));
    assert_eq!(site.post(&format!("{PAGE}/pause"), &[]).await.status, 403);
    let requests: Vec<String> = worker.0.lock().iter().map(|(line, _)| line.replace(PAGE, "…")).collect();
    assert_eq!(
        requests,
        ["PUT …/pause", "PUT …/resume", "POST …/restart?includeTasks=true&onlyFailed=true", "DELETE …"]
    );
}

#[tokio::test]
async fn refused_login_names_its_setting() {
    let (site, _) = start(&[], "console:wrong").await;
    shows(&site.get("/connectors").await, 503, "Set ottla.console.connect.basic.auth.user.info.");
}
