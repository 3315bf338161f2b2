use super::header::{AUTHORIZATION, HeaderValue, RETRY_AFTER};
use super::{EndpointError, Handler, Head, HttpEndpoint, HttpError, Method, Request, Response, Server, StatusCode};
use super::{Failover, Nodes, NodesError, Peer, Upload, basic, events, request, response, streamed};
use crate::tls::{Authority, TlsSettings};
use ottla_host::Runtime;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, mpsc};
use std::time::Duration;

const PATIENCE: Duration = Duration::from_secs(60);

/// Responds with the request, or as the path selects.
struct Echo;

impl Handler for Echo {
    async fn respond(&self, request: Request) -> Response {
        let (head, body) = request.into_parts();
        let secret = head.headers.get(AUTHORIZATION).map_or("", |value| value.to_str().expect("it is text"));
        let text = format!("{} {} {secret} {}", head.method, head.uri, String::from_utf8_lossy(&body));
        match head.uri.path() {
            "/long" => response(StatusCode::OK, "text/plain", "x".repeat(2 << 20)),
            "/none" => response(StatusCode::NOT_FOUND, "text/plain", text),
            _ => response(StatusCode::OK, "text/plain", text),
        }
    }

    async fn refusal(&self, head: &mut Head) -> Option<Response> {
        head.uri.path().ends_with("/closed").then(|| response(StatusCode::UNAUTHORIZED, "text/plain", ""))
    }
}

/// A server of this test on a free port of this machine.
fn start(runtime: &Runtime, tls: Option<TlsSettings>) -> SocketAddr {
    let host = runtime.host();
    let socket = host.net.listen("127.0.0.1:0".parse().unwrap(), 16).unwrap();
    let address = socket.local_addr().unwrap();
    let server = tls.into_iter().try_fold(Server::new(&host), Server::tls).unwrap();
    host.tasks.spawn("server", Box::pin(server.serve(socket, Arc::new(Echo))));
    address
}

#[test]
fn call_returns_any_status_even_if_its_body_is_refused() {
    let runtime = Runtime::start(2).unwrap();
    let (host, address) = (runtime.host(), start(&runtime, None));
    let endpoint = HttpEndpoint::new(&format!("http://{address}/base/"), &|_| None).unwrap();
    let put = |target, size| {
        let request = request(Method::PUT, target, "x".repeat(size)).unwrap();
        runtime.block_on(endpoint.call(&host, request, PATIENCE)).unwrap()
    };
    assert_eq!(put("/a%2Fb?c", 2).body(), "PUT /base/a%2Fb?c  xx");
    assert_eq!([64 << 10, (64 << 10) + 1, 8 << 20].map(|size| put("/", size).status()), [200, 413, 413]);
    assert_eq!(put("/closed", 8 << 20).status(), 401);
    runtime.stop(PATIENCE);
}

#[test]
fn body_that_is_declared_too_large_is_refused_before_it_is_sent() {
    let runtime = Runtime::start(2).unwrap();
    let address = start(&runtime, None);
    for (more, sent) in [("", 0), ("Expect: 100-continue\r\n", 0), ("", 8 << 20)] {
        let mut client = TcpStream::connect(address).unwrap();
        client.set_read_timeout(Some(PATIENCE)).unwrap();
        write!(client, "PUT / HTTP/1.1\r\n{more}Content-Length: 8388608\r\n\r\n{}", "x".repeat(sent)).unwrap();
        let text = std::io::read_to_string(client).unwrap();
        assert!(text.starts_with("HTTP/1.1 413") && text.contains("65536 bytes"), "{text}");
    }
    runtime.stop(PATIENCE);
}

#[test]
fn request_goes_to_the_next_node_only_if_it_may_be_repeated() {
    let runtime = Runtime::start(2).unwrap();
    let (host, address) = (runtime.host(), start(&runtime, None));
    let mut nodes = Nodes::default();
    for path in ["closed", "open"] {
        nodes.add(&format!("http://{address}/{path}"), &|_| None, Some(basic("me", "secret"))).unwrap();
    }
    let read =
        |url: &str, got: &Response| if url.ends_with("open") { Ok(got.body().clone()) } else { Err("no".into()) };
    let put = request(Method::PUT, "/a", "b").unwrap();
    let call = |failover| runtime.block_on(nodes.call(&host, &put, failover, read));
    assert_eq!(call(Failover::Always(PATIENCE)).unwrap(), "PUT /open/a Basic bWU6c2VjcmV0 b");
    assert!(matches!(call(Failover::IfUnsent(PATIENCE)), Err(NodesError::Unanswered(_))));
    runtime.stop(PATIENCE);
}

#[test]
fn node_without_a_response_is_tried_last_afterwards() {
    let runtime = Runtime::start(2).unwrap();
    let host = runtime.host();
    let mute = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let mut nodes = Nodes::default();
    for address in [mute.local_addr().unwrap(), start(&runtime, None)] {
        nodes.add(&format!("http://{address}"), &|_| None, None).unwrap();
    }
    std::thread::spawn(move || mute.incoming().for_each(drop));
    let put = request(Method::PUT, "/a", "b").unwrap();
    let call = || runtime.block_on(nodes.call(&host, &put, Failover::IfUnsent(PATIENCE), |_, _| Ok(())));
    assert!(matches!(call(), Err(NodesError::Unanswered(_))));
    call().unwrap();
    runtime.stop(PATIENCE);
}

/// Refuses so many requests with status 429, and with this `Retry-After`.
struct Limited(AtomicU32, &'static str);

impl Handler for Limited {
    async fn respond(&self, _: Request) -> Response {
        if self.0.try_update(Ordering::Relaxed, Ordering::Relaxed, |left| left.checked_sub(1)).is_err() {
            return response(StatusCode::OK, "text/plain", "");
        }
        let mut refusal = response(StatusCode::TOO_MANY_REQUESTS, "text/plain", "");
        refusal.headers_mut().insert(RETRY_AFTER, HeaderValue::from_static(self.1));
        refusal
    }
}

#[test]
fn throttled_request_is_repeated_after_the_demanded_pause_unless_that_is_too_long() {
    let runtime = Runtime::start(2).unwrap();
    let host = runtime.host();
    let call = |refusals, retry_after| {
        let socket = host.net.listen("127.0.0.1:0".parse().unwrap(), 16).unwrap();
        let mut nodes = Nodes::rate_limited();
        nodes.add(&format!("http://{}", socket.local_addr().unwrap()), &|_| None, None).unwrap();
        let handler = Arc::new(Limited(AtomicU32::new(refusals), retry_after));
        host.tasks.spawn("server", Box::pin(Server::new(&host).serve(socket, handler)));
        let put = request(Method::PUT, "/a", "b").unwrap();
        runtime.block_on(nodes.call(&host, &put, Failover::IfUnsent(PATIENCE), |_, got| Ok(got.status())))
    };
    let begun = host.clock.monotonic();
    assert_eq!(call(1, "1").unwrap(), StatusCode::OK);
    assert!(host.clock.monotonic() - begun >= Duration::from_secs(1));
    assert_eq!(call(2, "soon").unwrap(), StatusCode::OK);
    assert!(matches!(call(1, "3600"), Err(NodesError::Throttled(_))));
    runtime.stop(PATIENCE);
}

/// Starts a server that responds to two requests of each connection, and closes it after the third. It reports each request.
fn start_closing() -> (SocketAddr, mpsc::Receiver<String>) {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let (seen, requests) = mpsc::channel();
    let serve = move |number: usize, stream: TcpStream| {
        let mut lines = BufReader::new(&stream).lines().map_while(Result::ok);
        for count in 1..=3 {
            let Some(first) = lines.next() else { return };
            lines.find(String::is_empty);
            seen.send(format!("{number} {}", first.trim_end_matches(" HTTP/1.1"))).unwrap();
            if count < 3 && !first.contains("/drop") {
                write!(&stream, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n").unwrap();
            } else {
                return;
            }
        }
    };
    std::thread::spawn(move || {
        for (number, stream) in listener.incoming().enumerate() {
            let serve = serve.clone();
            std::thread::spawn(move || serve(number, stream.unwrap()));
        }
    });
    (address, requests)
}

#[test]
fn reads_share_a_connection_and_a_write_is_never_sent_twice() {
    let runtime = Runtime::start(2).unwrap();
    let host = runtime.host();
    let (address, requests) = start_closing();
    let endpoint = HttpEndpoint::new(&format!("http://{address}"), &|_| None).unwrap();
    let call = |method, path| runtime.block_on(endpoint.call(&host, request(method, path, "").unwrap(), PATIENCE));
    for path in ["/a", "/b", "/c"] {
        assert_eq!(call(Method::GET, path).unwrap().status(), 200);
    }
    assert!(matches!(call(Method::POST, "/drop"), Err(HttpError::Broken(_))));
    assert_eq!(Vec::from_iter(requests.try_iter()), ["0 GET /a", "0 GET /b", "0 GET /c", "1 GET /c", "2 POST /drop"]);
    runtime.stop(PATIENCE);
}

#[test]
fn connections_are_limited_and_end_with_their_server() {
    let runtime = Runtime::start(2).unwrap();
    let host = runtime.host();
    let socket = host.net.listen("127.0.0.1:0".parse().unwrap(), 16).unwrap();
    let [mut first, mut second] = [(); 2].map(|()| TcpStream::connect(socket.local_addr().unwrap()).unwrap());
    let server = Server::new(&host).connections_max(1).serve(socket, Arc::new(Echo));
    let task = host.tasks.spawn("server", Box::pin(server));
    assert_eq!(second.read(&mut [0]).unwrap(), 0);
    first.set_read_timeout(Some(PATIENCE)).unwrap();
    first.write_all(b"GET / HTTP/1.1\r\n\r\n").unwrap();
    assert_eq!(first.read(&mut [0]).unwrap(), 1);
    task.abort();
    first.read_to_end(&mut Vec::new()).unwrap();
    runtime.stop(PATIENCE);
}

#[test]
fn answers_are_whole_or_an_error_says_why_not() {
    let runtime = Runtime::start(2).unwrap();
    let (host, address) = (runtime.host(), start(&runtime, None));
    let endpoint = |path: &str| HttpEndpoint::new(&format!("http://{address}{path}"), &|_| None).unwrap();
    runtime.block_on(async {
        assert_eq!(endpoint("/keys?a=b").get(&host).await.unwrap(), "GET /keys?a=b  ");
        assert_eq!(endpoint("").get(&host).await.unwrap(), "GET /  ");
        let posted = endpoint("/token").send(&host, request(Method::POST, "/", "a=b").unwrap()).await.unwrap();
        assert_eq!(posted, "POST /token  a=b");
        assert!(matches!(endpoint("/long").get(&host).await, Err(HttpError::TooLong)));
        let refused = endpoint("/none").get(&host).await.unwrap_err().to_string();
        assert_eq!(refused, "it answers with status 404: GET /none  ");
    });
    runtime.stop(Duration::from_secs(5));
}

#[test]
fn encrypted_endpoint_has_to_be_trusted() {
    let runtime = Runtime::start(2).unwrap();
    let host = runtime.host();
    let now = host.clock.wall();
    let authority = Authority::new("ca", now).unwrap();
    let own = authority.sign("id", &["127.0.0.1".to_owned()], now, 1).unwrap();
    let find = |name: &str| match name {
        "ssl.keystore.certificate.chain" => Some(own.certificate.clone()),
        "ssl.keystore.key" => Some(own.key.clone()),
        _ => None,
    };
    let tls = TlsSettings::read(&find).unwrap();
    let url = format!("https://{}/keys", start(&runtime, Some(tls)));
    let trusted = |name: &str| (name == "ssl.truststore.certificates").then(|| authority.certificate.clone());
    runtime.block_on(async {
        assert_eq!(HttpEndpoint::new(&url, &trusted).unwrap().get(&host).await.unwrap(), "GET /keys  ");
        let unknown = HttpEndpoint::new(&url, &|_| None).unwrap().get(&host).await;
        assert!(matches!(unknown, Err(HttpError::Connect(_))));
    });
    runtime.stop(Duration::from_secs(5));
}

#[test]
fn only_urls_of_http_with_a_host_and_without_secrets_are_taken() {
    let refusal = |url: &str| HttpEndpoint::new(url, &|_| None).err();
    for url in ["ftp://a/b", "a/b", "http://", "https:///a", "file:///a", ""] {
        assert_eq!(refusal(url), Some(EndpointError::Url(url.to_owned())), "{url}");
    }
    assert_eq!(refusal("https://me:secret@a/b"), Some(EndpointError::Secret));
    assert_eq!(refusal("http://[::1]:8080/b"), None);
}

/// Streams as the path selects. The channel reports that an event stream was dropped.
struct Streams(mpsc::Sender<()>);

struct Reporter(mpsc::Sender<()>);

impl Drop for Reporter {
    fn drop(&mut self) {
        self.0.send(()).unwrap();
    }
}

impl Handler for Streams {
    async fn respond(&self, request: Request) -> Response {
        if let Some(mut upload) = Upload::take(&request) {
            return streamed(StatusCode::OK, "text/plain", |sink| async move {
                while let Some(piece) = upload.next().await? {
                    sink.send(piece).await;
                }
                Ok(())
            });
        }
        let (reporter, peer) = (Reporter(self.0.clone()), request.extensions().get::<Peer>().unwrap().address);
        events(move |sink| async move {
            let _reporter = reporter;
            sink.event(Some("1\n"), None, &format!("a\r\n{peer}")).await;
            std::future::pending().await
        })
    }

    fn is_streamed(&self, head: &Head) -> bool {
        head.method == Method::POST
    }
}

/// Connects to a new server for one connection, and sends `text`.
fn connect_streams(runtime: &Runtime, text: &str) -> (TcpStream, mpsc::Receiver<()>) {
    let (host, (dropped, reports)) = (runtime.host(), mpsc::channel());
    let socket = host.net.listen("127.0.0.1:0".parse().unwrap(), 16).unwrap();
    let mut client = TcpStream::connect(socket.local_addr().unwrap()).unwrap();
    let server = Server::new(&host).connections_max(1).responds_when_full();
    host.tasks.spawn("server", Box::pin(server.serve(socket, Arc::new(Streams(dropped)))));
    client.set_read_timeout(Some(PATIENCE)).unwrap();
    client.write_all(text.as_bytes()).unwrap();
    (client, reports)
}

fn read_until(client: &TcpStream, end: &str) -> String {
    let (mut reader, mut text) = (BufReader::with_capacity(1, client), String::new());
    while !text.ends_with(end) {
        assert_ne!(reader.read_line(&mut text).unwrap(), 0, "{text}");
    }
    text
}

#[test]
fn upload_is_returned_piece_by_piece_and_a_cut_one_has_no_clean_end() {
    let runtime = Runtime::start(2).unwrap();
    let head = "POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\nExpect: 100-continue\r\n\r\n";
    let (mut client, _) = connect_streams(&runtime, head);
    for (sent, awaited) in [
        ("", "Continue\r\n"),
        ("1\r\na\r\n", "\na\r\n"),
        ("0\r\n\r\n", "0\r\n\r\n"),
        (head, "Continue\r\n"),
        ("1\r\nb\r\n", "\nb\r\n"),
    ] {
        client.write_all(sent.as_bytes()).unwrap();
        read_until(&client, awaited);
    }
    client.shutdown(std::net::Shutdown::Write).unwrap();
    assert_eq!(client.read(&mut [0]).unwrap(), 0);
    runtime.stop(PATIENCE);
}

#[test]
fn event_stream_holds_its_connection_until_the_client_leaves() {
    let runtime = Runtime::start(2).unwrap();
    let (client, reports) = connect_streams(&runtime, "GET / HTTP/1.1\r\n\r\n");
    read_until(&client, &format!("id: 1\ndata: a\ndata: {}\n", client.local_addr().unwrap()));
    let mut second = TcpStream::connect(client.peer_addr().unwrap()).unwrap();
    second.write_all(b"GET / HTTP/1.1\r\n\r\n").unwrap();
    assert!(read_until(&second, "retry-after: 1\r\n").starts_with("HTTP/1.1 503"));
    drop(client);
    reports.recv_timeout(PATIENCE).unwrap();
    runtime.stop(PATIENCE);
}
