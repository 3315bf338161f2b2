use crate::log;
use crate::mock::{Answer, Mock, closed_port, status, with_header};
use crate::task::{Task, kept_null, record, refusal};
use ottla_connector::{Data, Record};
use std::time::{Duration, Instant};

const CONFLUENT: &str = "HttpSink";
const AIVEN: &str = "AivenHttpSink";

/// Returns a record for each letter, which is its key and its value.
fn letters(letters: &str) -> Vec<Record> {
    letters.chars().map(|letter| record(&letter.to_string(), &format!("\"{letter}\""))).collect()
}

/// Opens Confluent's class. The settings begin with the path of the URL.
async fn open(service: &Mock, settings: &str) -> Task {
    Task::open(CONFLUENT, &format!("http.api.url={}{settings}", service.url)).await
}

fn oauth(provider: &Mock) -> String {
    format!("/ auth.type=OAUTH2 oauth2.token.url={} oauth2.client.id=me oauth2.client.secret=hunter2", provider.url)
}

/// Gives the tokens `token-1`, `token-2` and so on.
fn provider() -> Mock {
    let mut numbers = 1..;
    Mock::start(move |_| status(200, &format!(r#"{{"access_token":"token-{}"}}"#, numbers.next().unwrap())))
}

#[tokio::test]
async fn records_are_posted_in_order_over_one_connection() {
    let service = Mock::answering([]);
    let settings = "/in headers=A:1|B:x:ü auth.type=BASIC connection.user=me connection.password=hunter2";
    open(&service, settings).await.put(letters("ab")).await.unwrap();
    assert_eq!((service.lines(), service.bodies()), (vec!["POST /in".into(); 2], vec!["a".into(), "b".into()]));
    let second = &service.seen()[1];
    let headers = ["a", "b", "authorization", "idempotency-key"].map(|name| second.header(name).unwrap());
    assert_eq!((headers, second.connection), (["1", "x:ü", "Basic bWU6aHVudGVyMg==", "t:0:1-1"], 0));
}

#[tokio::test]
async fn bodies_have_the_formats_of_the_originals() {
    let cases = [
        (CONFLUENT, "", vec!["{n=1}", "$1"]),
        (CONFLUENT, "batch.max.size=5 batch.prefix=< batch.seperator=; batch.suffix=>", vec!["<{n=1};$1>"]),
        (CONFLUENT, "batch.max.size=5 batch.key.pattern=${key}", vec!["{n=1}", "$1"]),
        (CONFLUENT, "request.body.format=json batch.max.size=5", vec![r#"[{"n":1},"$1"]"#]),
        (CONFLUENT, "request.body.format=json batch.json.as.array=false", vec![r#"{"n":1}"#, r#""$1""#]),
        (
            CONFLUENT,
            r"regex.patterns=^~(\d)\}?$ regex.replacements=${topic}:~${key}$1",
            vec!["t:{n=a1", "t:$$0${topic}1"],
        ),
        (AIVEN, "", vec![r#"{"n":1}"#, "$1"]),
        (AIVEN, "batching.enabled=true", vec!["{\"n\":1}\n$1\n"]),
    ];
    for (class, settings, expected) in cases {
        let service = Mock::answering([]);
        let mut task = Task::open(class, &format!("http.url={0} http.api.url={0} {settings}", service.url)).await;
        task.put([record("a", r#"{"n":1}"#), record("$0${topic}", r#""$1""#)]).await.unwrap();
        assert_eq!(service.bodies(), expected, "{settings}");
    }
}

#[tokio::test]
async fn text_of_records_stays_within_its_segment_or_parameter() {
    let service = Mock::answering([]);
    let mut task = open(&service, "/${topic}/${key}?q=${a.b} errors.tolerance=all").await;
    let keys = ["../x?y#z \r\n%2e", "..", ".", "", &"k".repeat(70_000)];
    task.put(keys.map(|key| record(key, r#"{"a":{"b":"1&admin=1"}}"#)).into_iter().chain(letters("a"))).await.unwrap();
    assert_eq!(service.lines(), ["POST /t/..%2Fx%3Fy%23z%20%0D%0A%252e?q=1%26admin%3D1"]);
    assert_eq!(task.rejected(), [1, 2, 3, 4, 5]);
}

#[tokio::test]
async fn headers_of_records_add_no_line_and_replace_none() {
    let service = Mock::answering([]);
    let names =
        ["Trace", "Host", "Authorization", "Content-Length", "Transfer_Encoding", "X-Forwarded-For", "X_Key", "a\r\nb"];
    let headers = names.map(|name| (name.to_owned(), Data::from("x\r\nEvil: 1"))).into();
    open(&service, "/ headers=X-Key:mine").await.put([Record { headers, ..record("a", "1") }]).await.unwrap();
    let seen = &service.seen()[0];
    let from_record: Vec<_> = seen.headers.iter().filter(|line| line.to_lowercase().contains("evil")).collect();
    assert_eq!((from_record, seen.header("x-key")), (vec![&"trace: x%0D%0AEvil%3A%201".to_owned()], Some("mine")));
}

#[tokio::test]
async fn tombstone_deletes_in_its_order_and_may_find_nothing() {
    let service = Mock::answering([status(200, ""), status(404, "")]);
    let mut task = open(&service, "/${key} behavior.on.null.values=delete request.method=put batch.max.size=9").await;
    task.put([record("a", "1"), record("a", "null"), record("a", "2")]).await.unwrap();
    assert_eq!(service.lines(), ["PUT /a", "DELETE /a", "PUT /a"]);
}

#[tokio::test]
async fn passing_faults_repeat_the_request_with_its_key_beyond_max_retries() {
    let garbage = Answer::Bytes("no HTTP\r\n\r\n".into());
    let service =
        Mock::answering([status(408, ""), status(429, ""), status(500, ""), Answer::Lost, garbage, Answer::Silent]);
    let mut task =
        open(&service, "/ max.retries=0 http.request.timeout.ms=500 batch.max.size=2 errors.tolerance=all").await;
    task.put(letters("ab")).await.unwrap();
    assert!(service.seen().len() >= 7 && task.rejected().is_empty());
    assert!(
        service.seen().iter().all(|seen| seen.text() == "a,b" && seen.header("idempotency-key") == Some("t:0:0-1"))
    );
}

#[tokio::test]
async fn retry_after_is_kept_while_earlier_records_can_be_committed() {
    let service = Mock::answering([status(200, ""), with_header(429, "Retry-After: 1", "slow down")]);
    let mut task = open(&service, "/").await;
    let began = Instant::now();
    assert!(task.wait(letters("ab")).await.ends_with("responds with status 429: slow down"));
    assert_eq!((task.safe, service.seen().len()), (1, 2));
    task.put([]).await.unwrap();
    assert!(began.elapsed() >= Duration::from_secs(1));
    assert_eq!(service.bodies(), ["a", "b", "b"]);
}

#[tokio::test]
async fn absent_service_shows_without_its_path_and_loses_nothing() {
    let (socket, url) = closed_port();
    let mut task = Task::open(AIVEN, &format!("http.url={url}/hook/hunter2")).await;
    let why = task.wait(letters("ab")).await;
    assert!(why.contains(&format!("{url} cannot be reached")) && !why.contains("hunter2"), "{why}");
    let service = Mock::at(socket, |_| status(204, ""));
    task.put([]).await.unwrap();
    assert_eq!(service.bodies(), ["a", "b"]);
}

#[tokio::test]
async fn endless_response_counts_by_its_status() {
    let service = Mock::answering([Answer::Endless]);
    open(&service, "/").await.put(letters("ab")).await.unwrap();
    assert_eq!(service.bodies(), ["a", "b"]);
}

#[tokio::test]
async fn response_of_an_odd_form_counts_by_its_status() {
    let many = "A: b\r\n".repeat(200) + "C: d";
    let headers =
        ["Server: old\r\n gateway", "Server : old", "no colon", &many].map(|header| with_header(200, header, ""));
    let chunks = Answer::Bytes("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nno size\r\n".into());
    let service = Mock::answering([&headers[..], &[chunks]].concat());
    open(&service, "/").await.put(letters("abcdef")).await.unwrap();
    assert_eq!(service.bodies().concat(), "abcdef");
}

#[tokio::test]
async fn responses_that_stay_unreadable_stop_the_task() {
    let service = Mock::start(|_| with_header(200, "Content-Length: many", ""));
    assert!(open(&service, "/ errors.tolerance=all").await.stuck(letters("ab")).await.contains("no valid response"));
    assert_eq!(service.bodies().concat(), "aaa");
}

#[tokio::test]
async fn status_about_the_account_or_the_moment_skips_no_record() {
    let service = Mock::answering([status(402, ""), status(425, ""), with_header(409, "Retry-After: 0", "")]);
    open(&service, "/ errors.tolerance=all").await.put(letters("ab")).await.unwrap();
    assert_eq!(service.bodies().concat(), "aaaab");
}

#[tokio::test]
async fn conflict_after_a_request_without_a_response_skips_no_record() {
    for unanswered in [Answer::Lost, status(504, "")] {
        let service = Mock::answering([unanswered, status(409, ""), status(409, ""), status(200, ""), status(409, "")]);
        let mut task = open(&service, "/ errors.tolerance=all").await;
        task.put(letters("ab")).await.unwrap();
        assert_eq!((service.bodies().concat(), task.rejected()), ("aaaab".into(), vec![1]));
    }
}

#[tokio::test]
async fn refusals_in_a_row_end_the_skipping_unless_they_are_conflicts() {
    for (code, barrier, requests) in [(400, Some(0), 11), (409, None, 20)] {
        let service = Mock::start(move |_| status(code, ""));
        let mut task = open(&service, "/ behavior.on.error=log").await;
        task.give(letters(&"a".repeat(20)));
        while task.turn().await.is_ok() && task.batch.is_put_off {}
        assert_eq!(task.waits().contains("skips every record"), barrier.is_none());
        assert_eq!((task.batch.refusals.barrier(), service.seen().len()), (barrier, requests));
    }
}

#[tokio::test]
async fn key_of_a_request_names_its_connector() {
    let service = Mock::answering([]);
    open(&service, "/ name=mails:ü").await.put(letters("a")).await.unwrap();
    assert_eq!(service.seen()[0].header("idempotency-key"), Some("mails%3A%C3%BC:t:0:0-0"));
}

#[tokio::test]
async fn null_that_the_converter_has_kept_stays_in_the_body() {
    let service = Mock::answering([]);
    open(&service, "/ request.body.format=json").await.put([kept_null()]).await.unwrap();
    assert_eq!(service.bodies(), [r#"[{"n":null}]"#]);
}

#[tokio::test]
async fn refused_record_of_a_batch_is_the_only_dead_letter() {
    let service = Mock::start(|seen| if seen.text().contains('c') { status(422, "no\nc") } else { status(200, "") });
    let mut task = open(&service, "/ batch.max.size=5 errors.tolerance=all").await;
    task.put(letters("abcde")).await.unwrap();
    assert_eq!(task.letters(), [(2, format!("{} responds with status 422: no c", service.url))].into());
    assert_eq!(service.bodies().into_iter().filter(|body| !body.contains('c')).collect::<Vec<_>>(), ["a,b", "d", "e"]);
    let mut task = open(&service, "/").await;
    assert!(task.stuck(letters("abcd")).await.starts_with("offset 2 is refused"));
    assert_eq!(task.safe, 2);
}

#[tokio::test]
async fn listed_statuses_decide_what_is_repeated() {
    let service =
        Mock::answering([status(409, ""), status(409, ""), status(500, ""), status(503, ""), status(503, "")]);
    let mut task = open(&service, "/ retry.on.status.codes=409,502- max.retries=1 errors.tolerance=all").await;
    task.put(letters("abc")).await.unwrap();
    assert_eq!((service.bodies().concat(), task.rejected()), ("aabccc".into(), vec![0, 1]));
}

#[tokio::test]
async fn wrong_setting_drains_no_topic_and_no_redirection_is_followed() {
    let other = Mock::answering([]);
    for code in [301, 307, 401, 403, 404, 405, 410, 415, 421, 426] {
        let service = Mock::answering([with_header(code, &format!("Location: {}", other.url), "")]);
        let mut task = open(&service, "/ errors.tolerance=all behavior.on.error=log").await;
        assert!(task.stuck(letters("a")).await.contains(&format!("status {code}.")) && task.rejected().is_empty());
    }
    assert!(other.seen().is_empty());
    let mut task =
        open(&Mock::answering([status(404, "")]), "/${key} errors.tolerance=all behavior.on.error=log").await;
    task.put(letters("ab")).await.unwrap();
    assert_eq!(task.rejected(), [0]);
}

#[tokio::test]
async fn token_is_kept_and_renewed_once_after_401() {
    let provider = provider();
    let service = Mock::answering([200, 401, 200, 200, 401, 401].map(|code| status(code, "")));
    let mut task = open(&service, &oauth(&provider)).await;
    assert!(task.stuck(letters("abcd")).await.contains("status 401"));
    let tokens: String =
        service.seen().iter().map(|seen| seen.header("authorization").unwrap().replace("Bearer token-", "")).collect();
    assert_eq!((service.bodies().concat(), tokens, task.safe), ("abbcdd".into(), "112223".into(), 3));
    let asked = &provider.seen()[0];
    assert_eq!(
        (&*asked.text(), asked.header("authorization")),
        ("grant_type=client_credentials&scope=any", Some("Basic bWU6aHVudGVyMg=="))
    );
}

#[tokio::test]
async fn provider_may_be_busy_but_not_refuse_or_redirect() {
    let service = Mock::answering([]);
    let provider = Mock::answering([
        status(503, ""),
        Answer::Endless,
        status(200, r#"{"t":"a\r\nb"}"#),
        status(200, r#"{"t":"good"}"#),
    ]);
    let settings = format!(
        "{} oauth2.token.property=t oauth2.client.auth.mode=url oauth2.client.scope= oauth2.client.audience=shop",
        oauth(&provider)
    );
    open(&service, &settings).await.put(letters("a")).await.unwrap();
    assert_eq!(provider.bodies()[3], "grant_type=client_credentials&audience=shop&client_id=me&client_secret=hunter2");
    for code in [400, 307] {
        let provider = Mock::answering([with_header(code, &format!("Location: {}", service.url), "bad hunter2")]);
        let why = open(&service, &oauth(&provider)).await.stuck(letters("a")).await;
        assert!(why.contains("bad [hidden]") && why.contains("oauth2.client.secret"), "{why}");
    }
    assert_eq!(
        service.seen().iter().map(|seen| seen.header("authorization")).collect::<Vec<_>>(),
        [Some("Bearer good")]
    );
}

#[tokio::test]
async fn service_that_repeats_the_request_reveals_no_secret() {
    let provider = provider();
    for code in [400, 403, 503] {
        let service = Mock::start(move |seen| status(code, &format!("{} {:?}", seen.line, seen.headers)));
        let path = "/hook/hunter3hunter3hunter3?key=hunter4 headers=X-Key:hunter5 errors.tolerance=all";
        let mut task = open(&service, &format!("{path} {}", &oauth(&provider)[1..])).await;
        let text = match code {
            400 => task.put(letters("a")).await.map(|()| task.letters()[&0].clone()).unwrap(),
            403 => task.stuck(letters("a")).await,
            _ => task.wait(letters("a")).await,
        };
        assert!(text.contains("/hook/[hidden]") && !text.contains("hunter") && !text.contains("token-"), "{text}");
    }
}

#[tokio::test]
async fn proxy_gets_the_whole_url_or_a_request_for_a_tunnel() {
    let (_socket, url) = closed_port();
    let proxy = Mock::start(|seen| status(if seen.line.starts_with("CONNECT") { 403 } else { 200 }, ""));
    let port = proxy.url.rsplit(':').next().unwrap();
    let settings =
        format!("http.proxy.host=127.0.0.1 http.proxy.port={port} http.proxy.user=me http.proxy.password=hunter2");
    Task::open(CONFLUENT, &format!("http.api.url={url}/in {settings}")).await.put(letters("a")).await.unwrap();
    let mut task = Task::open(CONFLUENT, &format!("http.api.url={} {settings}", url.replace("http", "https"))).await;
    assert!(task.wait(letters("a")).await.ends_with("the proxy responds to CONNECT with status 403"));
    assert_eq!(proxy.lines()[..2], [format!("POST {url}/in"), format!("CONNECT {}", &url[7..])]);
    assert!(proxy.seen().iter().all(|seen| seen.header("proxy-authorization") == Some("Basic bWU6aHVudGVyMg==")));
}

#[tokio::test]
async fn wrong_settings_are_named_without_their_secrets() {
    let (_socket, url) = closed_port();
    let cases = [
        (CONFLUENT, "http.api.url=http://${key}/hunter2", "placeholder in its host"),
        (CONFLUENT, "http.api.url=http://me:hunter2@127.0.0.1", "must not have a user or a password"),
        (CONFLUENT, "http.api.url=hunter2", "must begin with http://"),
        (CONFLUENT, "headers=A:1|hunter2", "its item 2 is not Name:value"),
        (CONFLUENT, "retry.on.status.codes=5xx", "retry.on.status.codes must be a list"),
        (CONFLUENT, "regex.patterns=a regex.replacements=$1", "regex.replacements is invalid"),
        (
            CONFLUENT,
            "request.body.format=json batch.json.as.array=false batch.max.size=2",
            "batch.json.as.array must be true",
        ),
        (CONFLUENT, "auth.type=OAUTH2", "oauth2.token.url must begin"),
        (AIVEN, "http.headers.authorization=hunter2", "http.authorization.type must be static"),
        (AIVEN, "http.ssl.trust.all.certs=true", "http.ssl.truststore.location"),
    ];
    for (class, settings, expected) in cases {
        let why = refusal(class, &format!("http.url={url} http.api.url={url} {settings}")).await;
        assert!(why.contains(expected) && !why.contains("hunter2"), "{why}");
    }
}

#[tokio::test]
async fn outage_drains_no_topic_whatever_statuses_are_listed() {
    let service = Mock::answering([502, 503, 504].map(|code| status(code, "")));
    let mut task = open(&service, "/ retry.on.status.codes=400-500 max.retries=0 behavior.on.error=log").await;
    task.put(letters("a")).await.unwrap();
    assert_eq!((service.bodies().concat(), task.count("dropped_records_total")), ("aaaa".into(), 0));
}

#[tokio::test]
async fn record_that_always_meets_500_is_named_with_the_remedy() {
    let service = Mock::start(|seen| status(if seen.text() == "b" { 500 } else { 200 }, ""));
    let why = open(&service, "/").await.wait(letters("ab")).await;
    assert!(why.contains("offset 1 of t-0") && why.contains("leave 500 out of retry.on.status.codes"), "{why}");
}

#[tokio::test]
async fn surprising_setting_is_accepted_and_logged_once() {
    let service = Mock::answering([]);
    let cases = [
        (CONFLUENT, "/ connection.user=me connection.password=hunter2", "Set auth.type=BASIC"),
        (CONFLUENT, "/ oauth2.client.id=me", "Set auth.type=OAUTH2"),
        (CONFLUENT, "/ request.body.format=json batch.prefix=x", "no effect on the format json"),
        (CONFLUENT, "/${key", "Close the placeholder"),
        (CONFLUENT, "/ behavior.on.null.values=delete", "Put ${key} into http.api.url"),
        (CONFLUENT, "/ http.request.timeout.ms=60000", "task.progress.timeout.ms=60000"),
        (CONFLUENT, "/", "set request.body.format=json"),
        (AIVEN, "/ http.timeout=120", "timeout of 120000 ms"),
        (AIVEN, "/ batch.suffix=x", "Set batching.enabled=true"),
        (AIVEN, "/ oauth2.client.id=me", "Set http.authorization.type=oauth2"),
    ];
    for (class, settings, expected) in cases {
        let mut task = Task::open(class, &format!("http.url={0} http.api.url={0}{settings}", service.url)).await;
        task.identify(1).await;
        task.put([record("a", "{}"), record("b", "{}")]).await.unwrap();
        assert_eq!(log::with(expected).len(), 1, "{settings}");
    }
    let settings =
        "/${key} behavior.on.null.values=delete http.request.timeout.ms=60000 task.progress.timeout.ms=99000";
    open(&service, settings).await.put(letters("a")).await.unwrap();
    assert_eq!(log::with(""), [""; 0]);
}

#[tokio::test]
async fn first_ignored_record_is_logged() {
    let mut task = open(&Mock::start(|_| status(400, "")), "/ behavior.on.error=ignore").await;
    task.put(letters("ab")).await.unwrap();
    task.put(letters("c")).await.unwrap();
    assert_eq!((log::with("a bad record is skipped").len(), task.count("dropped_records_total")), (1, 3));
}

#[tokio::test]
async fn https_on_a_plain_port_names_the_scheme() {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http.url=https://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for mut stream in listener.incoming().map(Result::unwrap) {
            let sent = std::io::Write::write_all(&mut stream, b"HTTP/1.1 400 Bad Request\r\n\r\n");
            drop(sent.and_then(|()| std::io::copy(&mut stream, &mut std::io::sink())));
        }
    });
    let why = Task::open(AIVEN, &url).await.wait(letters("a")).await;
    assert!(why.contains("begin the URL with http://"), "{why}");
}
