use crate::mock::{Answer, Mock, Seen, closed_port, status, with_header};
use crate::task::{Task, kept_null, record, refusal};
use ottla_connector::data::{Field, Type};
use ottla_connector::{Data, Record, Schema, Value};
use serde_json::{Value as Json, json};
use std::io::Read;

pub(crate) const CONFLUENT: &str = "ElasticsearchSink";
pub(crate) const AIVEN: &str = "OpenSearchSink";

fn lines(seen: &Seen) -> Vec<Json> {
    seen.text().lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

fn ids(seen: &Seen) -> Vec<String> {
    let actions = lines(seen).into_iter().filter_map(|line| line.as_object()?.values().next().cloned());
    actions
        .filter(|action| action.get("_index").is_some())
        .map(|it| it["_id"].as_str().unwrap_or("-").to_owned())
        .collect()
}

/// Returns a result for each word: a status, with the type of its error behind a colon.
pub(crate) fn results(words: &str) -> Answer {
    let item = |word: &str| match word.split_once(':') {
        Some((status, kind)) => {
            json!({"index": {"status": status.parse::<u16>().unwrap(), "error": {"type": kind, "reason": "why"}}})
        }
        None => json!({"index": {"status": word.parse::<u16>().unwrap()}}),
    };
    status(200, &json!({"items": words.split_whitespace().map(item).collect::<Vec<_>>()}).to_string())
}

pub(crate) fn stored(seen: &Seen) -> Answer {
    results(&"201 ".repeat(ids(seen).len()))
}

/// A node that has each index. It gives these answers to its first bulk requests, and stores the later ones.
pub(crate) fn node(answers: impl Into<Vec<Answer>>) -> Mock {
    let mut answers = answers.into().into_iter();
    node_with(move |seen| answers.next().unwrap_or_else(|| stored(seen)))
}

pub(crate) fn node_with(mut bulk: impl FnMut(&Seen) -> Answer + Send + 'static) -> Mock {
    Mock::start(move |seen| if seen.line.contains("/_bulk") { bulk(seen) } else { status(200, "") })
}

pub(crate) fn bulks(node: &Mock) -> Vec<Seen> {
    node.seen().into_iter().filter(|seen| seen.line.contains("/_bulk")).collect()
}

/// Returns the ids of each bulk request as one word.
fn sent(node: &Mock) -> String {
    bulks(node).iter().map(|seen| ids(seen).concat()).collect::<Vec<_>>().join(" ")
}

pub(crate) fn documents(keys: &str) -> Vec<Record> {
    keys.chars().map(|key| record(&key.to_string(), "{}")).collect()
}

pub(crate) async fn open(class: &str, node: &Mock, settings: &str) -> Task {
    Task::open(class, &format!("connection.url={} {settings}", node.url)).await
}

#[tokio::test]
async fn key_is_the_id_and_offset_is_the_version_over_one_connection() {
    let node = node([]);
    let mut task = open(CONFLUENT, &node, "behavior.on.null.values=delete batch.size=1").await;
    task.put([record("a", r#"{"n":1}"#), record("a", "null")]).await.unwrap();
    let bulks = bulks(&node);
    let action = |version| json!({"_index": "t", "_id": "a", "version": version, "version_type": "external_gte"});
    assert_eq!(lines(&bulks[0]), [json!({"index": action(0)}), json!({"n": 1})]);
    assert_eq!(lines(&bulks[1]), [json!({"delete": action(1)})]);
    assert_eq!(bulks[0].connection, bulks[1].connection);
}

#[tokio::test]
async fn null_that_the_converter_has_kept_stays_in_the_document() {
    let node = node([]);
    open(CONFLUENT, &node, "").await.put([kept_null()]).await.unwrap();
    assert_eq!(lines(&bulks(&node)[0])[1], json!({"n": null}));
}

#[tokio::test]
async fn refused_documents_are_bad_only_if_they_are_few_or_a_later_one_is_stored() {
    let refused = "400:mapper_parsing_exception ".repeat(20);
    let node = node([results(&format!("{refused} 201")), results(&refused)]);
    let mut task = open(CONFLUENT, &node, "errors.tolerance=all").await;
    task.put(documents(&"a".repeat(21))).await.unwrap();
    assert_eq!(task.rejected().len(), 20);
    task.stuck(documents(&"a".repeat(20))).await;
    assert_eq!(task.batch.refusals.barrier(), Some(21));
}

#[tokio::test]
async fn action_goes_to_each_index_behind_an_alias_that_has_its_document() {
    let alias = json!({"old": {"aliases": {"t": {}}}, "new": {"aliases": {"t": {"is_write_index": true}}}});
    let found = [true, false, false, false, true, true].map(|found| json!({"found": found}));
    let node = Mock::start(move |seen| match &seen.line {
        line if line.contains("/_bulk") => stored(seen),
        line if line.contains("/_mget") => status(200, &json!({"docs": found}).to_string()),
        _ => status(200, &alias.to_string()),
    });
    open(CONFLUENT, &node, "").await.put(documents("abc")).await.unwrap();
    let indexes: Vec<_> =
        lines(&bulks(&node)[0]).iter().step_by(2).map(|line| line["index"]["_index"].clone()).collect();
    assert_eq!((sent(&node), json!(indexes)), ("abcc".into(), json!(["old", "new", "old", "new"])));
}

#[tokio::test]
async fn settings_choose_id_version_routing_and_time() {
    let cases = [
        (CONFLUENT, "key.ignore=true", r#"{"index":{"_index":"t","_id":"t+0+0"}} {"n":1}"#),
        (CONFLUENT, "use.autogenerated.ids=true", r#"{"index":{"_index":"t"}} {"n":1}"#),
        (
            CONFLUENT,
            "external.version.header=v",
            r#"{"index":{"_index":"t","_id":"a","version":9,"version_type":"external"}} {"n":1}"#,
        ),
        (
            CONFLUENT,
            "write.method=UPSERT",
            r#"{"update":{"_index":"t","_id":"a","retry_on_conflict":5}} {"doc_as_upsert":true,"doc":{"n":1}}"#,
        ),
        (
            CONFLUENT,
            "data.stream.type=LOGS data.stream.dataset=d",
            r#"{"create":{"_index":"logs-d-t","_id":"a"}} {"n":1,"@timestamp":7}"#,
        ),
        (
            AIVEN,
            "data.stream.enabled=true data.stream.prefix=p data.stream.timestamp.field=n",
            r#"{"create":{"_index":"p-t","_id":"a"}} {"n":1}"#,
        ),
        (
            AIVEN,
            "topic.key.ignore=t key.ignore.id.strategy=none routing.type=key",
            r#"{"index":{"_index":"t","routing":"a"}} {"n":1}"#,
        ),
        (
            AIVEN,
            "key.ignore=true routing.type=value routing.type.record.value.path=/n existing.resource.type=index topic.to.existing.resource.mapping=t:x",
            r#"{"index":{"_index":"x","_id":"t+0+0","routing":"1"}} {"n":1}"#,
        ),
    ];
    for (class, settings, expected) in cases {
        let node = node([]);
        let record = Record { headers: vec![("v".into(), 9.into())], ..record("a", r#"{"n":1}"#) };
        open(class, &node, settings).await.put([record]).await.unwrap();
        assert_eq!(bulks(&node)[0].text().replace('\n', " ").trim(), expected);
    }
}

#[tokio::test]
async fn missing_index_is_created_and_mapped_by_the_schema() {
    let node = Mock::start(|seen| match seen.line.as_str() {
        "HEAD /t" => status(404, ""),
        "GET /t/_mapping" => status(200, r#"{"t":{"mappings":{}}}"#),
        _ => stored(seen),
    });
    let map = Schema::of(Type::Map(Schema::of(Type::Int32).into(), Schema::of(Type::Boolean).into()));
    let value = Value::Struct(vec![Value::Map(vec![(Value::Int32(1), Value::Boolean(true))])]);
    let value = Data::new(Schema::of(Type::Struct(vec![Field::new("m", map)])), value);
    open(CONFLUENT, &node, "").await.put([Record { value, ..record("a", "0") }]).await.unwrap();
    assert_eq!(node.lines()[..5], ["GET /", "HEAD /t", "PUT /t", "GET /t/_mapping", "PUT /t/_mapping"]);
    assert_eq!(
        node.bodies()[4],
        r#"{"properties":{"m":{"properties":{"key":{"type":"integer"},"value":{"type":"boolean"}}}}}"#
    );
    assert_eq!(lines(&bulks(&node)[0])[1], json!({"m": [{"key": 1, "value": true}]}));
}

#[tokio::test]
async fn text_of_records_stays_text_in_ids_documents_and_names() {
    let node = node([]);
    let mut task = open(CONFLUENT, &node, "errors.tolerance=all").await;
    let text = "\"}}\n{\"delete\":{\"_index\":\"x\",\"_id\":\"1\"}}\r\n";
    let topics = ["a/../_all", "*", "a,b", "<a-{now}>", "__all", "a?b", "a\nb", "", "%2A&Ü"];
    let routed = topics.map(|topic| Record { topic: topic.into(), ..record("k", "{}") });
    task.put([record(text, &json!({text: text}).to_string())].into_iter().chain(routed)).await.unwrap();
    let first = lines(&bulks(&node)[0]);
    assert_eq!((first.len(), &first[0]["index"]["_id"], &first[1]), (2, &json!(text), &json!({text: text})));
    assert_eq!(task.rejected(), [1, 2, 3, 4, 5, 6, 7, 8]);
    assert_eq!(
        node.lines().into_iter().filter(|line| line.starts_with("HEAD")).collect::<Vec<_>>(),
        ["HEAD /t", "HEAD /%252a%26%C3%BC"]
    );
}

#[tokio::test]
async fn record_that_would_spoil_the_request_is_rejected_before_it() {
    let node = node([]);
    let mut task = open(CONFLUENT, &node, "errors.tolerance=all").await;
    let keyless = Record { key: Data::default(), ..record("", "{}") };
    let bad = [record("", "{}"), record(&"k".repeat(513), "{}"), keyless, record("k", "[]"), record("k", "null")];
    task.put(documents("a").into_iter().chain(bad).chain(documents("b"))).await.unwrap();
    assert_eq!((sent(&node), task.rejected()), ("ab".into(), vec![1, 2, 3, 4, 5]));
}

#[tokio::test]
async fn refused_document_is_handled_as_the_settings_say() {
    let answer = [results("201 400:mapper_parsing_exception 409:version_conflict_engine_exception")];
    let mut task = open(CONFLUENT, &node(answer.clone()), "errors.tolerance=all").await;
    task.put(documents("abc")).await.unwrap();
    assert_eq!(task.letters(), [(1, "the index t returns status 400: mapper_parsing_exception: why".into())].into());
    assert_eq!(task.count("conflicts_total"), 1);
    let mut task = open(AIVEN, &node(answer.clone()), "behavior.on.malformed.documents=warn").await;
    task.put(documents("abc")).await.unwrap();
    assert_eq!((task.rejected().len(), task.count("dropped_records_total")), (0, 1));
    for settings in ["", "errors.tolerance=all behavior.on.malformed.documents=fail"] {
        let mut task = open(CONFLUENT, &node(answer.clone()), settings).await;
        assert!(task.stuck(documents("abc")).await.starts_with("offset 1 is refused: the index t returns status 400"));
        assert_eq!((task.safe, task.rejected().len()), (1, 0));
    }
}

#[tokio::test]
async fn only_documents_that_met_429_or_5xx_are_sent_again() {
    let node = node([results("201 429:rejected_execution_exception 201 503:unavailable_shards_exception")]);
    open(CONFLUENT, &node, "").await.put(documents("abcd")).await.unwrap();
    assert_eq!(sent(&node), "abcd bd");
}

#[tokio::test]
async fn later_upserts_of_a_document_are_repeated_behind_a_failed_one() {
    let node = node([results("200 409:version_conflict_engine_exception 200 200 200")]);
    open(CONFLUENT, &node, "write.method=upsert").await.put(documents("aabab")).await.unwrap();
    assert_eq!(sent(&node), "aabab aa");
}

#[tokio::test]
async fn bad_responses_lose_nothing_and_make_no_dead_letter() {
    let garbage = Answer::Bytes("no HTTP\r\n\r\n".into());
    let deep = status(200, &format!(r#"{{"items":[{{"index":{{"status":400,"error":{}"#, "[".repeat(100_000)));
    let answers = [
        status(429, ""),
        status(502, ""),
        Answer::Lost,
        garbage,
        status(200, "<html>"),
        results("201 201"),
        deep,
        Answer::Endless,
    ];
    for answer in answers {
        let node = node([answer]);
        let mut task = open(CONFLUENT, &node, "errors.tolerance=all").await;
        task.put(documents("a")).await.unwrap();
        assert_eq!((sent(&node), task.rejected().len()), ("a a".into(), 0));
    }
}

#[tokio::test]
async fn slow_server_gets_smaller_requests() {
    let node = node_with(|seen| if ids(seen).len() > 2 { Answer::Silent } else { stored(seen) });
    open(CONFLUENT, &node, "read.timeout.ms=300").await.put(documents("abcd")).await.unwrap();
    assert!(sent(&node).starts_with("abcd ") && sent(&node).ends_with('d'), "{}", sent(&node));
}

#[tokio::test]
async fn document_that_spoils_a_whole_request_is_the_only_dead_letter() {
    for refusal in [status(413, ""), status(400, r#"{"error":{"type":"x_content_parse_exception"}}"#)] {
        let node = node_with(move |seen| if ids(seen).contains(&"c".into()) { refusal.clone() } else { stored(seen) });
        let mut task = open(CONFLUENT, &node, "errors.tolerance=all").await;
        task.put(documents("abcde")).await.unwrap();
        assert_eq!(task.rejected(), [2]);
        assert_eq!(sent(&node).split(' ').filter(|ids| !ids.contains('c')).collect::<String>(), "abde");
    }
}

#[tokio::test]
async fn fault_of_the_index_or_the_settings_drains_no_topic() {
    for word in ["403:cluster_block_exception", "400:index_closed_exception", "404:index_not_found_exception"] {
        let mut task = open(CONFLUENT, &node_with(move |_| results(word)), "errors.tolerance=all").await;
        assert!(task.wait(documents("a")).await.contains(&word[4..]));
        assert_eq!((task.safe, task.rejected().len()), (0, 0));
    }
    for answer in [results("403:security_exception"), status(400, "type is missing"), status(404, "")] {
        let mut task = open(CONFLUENT, &node([answer]), "errors.tolerance=all").await;
        assert!(task.stuck(documents("a")).await.contains("Check connection."));
    }
}

#[tokio::test]
async fn next_node_takes_over_and_an_absent_cluster_shows_in_the_status() {
    let (_socket, away) = closed_port();
    let node = node([]);
    Task::open(CONFLUENT, &format!("connection.url={away},{}", node.url)).await.put(documents("a")).await.unwrap();
    assert_eq!(sent(&node), "a");
    assert!(refusal(CONFLUENT, &format!("connection.url={away}")).await.starts_with("no node of connection.url"));
    let mut task = Task::open(AIVEN, &format!("connection.url={away}")).await;
    assert!(task.wait(documents("a")).await.contains(&format!("because {away} cannot be reached")));
}

#[tokio::test]
async fn wrong_login_and_redirection_are_refused_without_the_password() {
    let other = node([]);
    let location = format!("Location: {}", other.url);
    for code in [401, 307] {
        let location = location.clone();
        let node = Mock::start(move |seen| with_header(code, &location, &format!("hunter2 {:?}", seen.headers)));
        let why =
            refusal(AIVEN, &format!("connection.url={} connection.username=me connection.password=hunter2", node.url))
                .await;
        assert_eq!(node.seen()[0].header("authorization"), Some("Basic bWU6aHVudGVyMg=="));
        assert!(why.contains("Check connection.") && !why.contains("hunter2") && !why.contains("bWU6"), "{why}");
    }
    assert!(other.seen().is_empty());
}

#[tokio::test]
async fn login_in_a_url_gives_way_to_that_of_the_settings() {
    let node = node([]);
    let url = format!("connection.url={}/search/", node.url.replace("//", "//old:secret@"));
    assert!(refusal(AIVEN, &url).await.starts_with("connection.url must not have a user or a password"));
    Task::open(AIVEN, &format!("{url} connection.username=me connection.password=hunter2")).await;
    assert_eq!(
        (&*node.lines()[0], node.seen()[0].header("authorization")),
        ("GET /search/", Some("Basic bWU6aHVudGVyMg=="))
    );
}

#[tokio::test]
async fn bulk_requests_can_be_compressed() {
    let node = node([results("201")]);
    open(CONFLUENT, &node, "connection.compression=true").await.put(documents("a")).await.unwrap();
    let seen = &bulks(&node)[0];
    let mut text = String::new();
    flate2::read::GzDecoder::new(&seen.body[..]).read_to_string(&mut text).unwrap();
    assert!(text.ends_with("}}\n{}\n") && seen.header("content-encoding") == Some("gzip"));
}

#[tokio::test]
async fn contradicting_settings_are_named() {
    let (_socket, away) = closed_port();
    let cases = [
        (CONFLUENT, "elastic.security.protocol=SSL", "connection.url must begin with https://"),
        (CONFLUENT, "data.stream.dataset=d", "data.stream.type and data.stream.dataset"),
        (CONFLUENT, "external.resource.usage=INDEX", "topic.to.external.resource.mapping must be a list"),
        (CONFLUENT, "kerberos.keytab.path=k", "log in with connection.username"),
        (AIVEN, "data.stream.enabled=true index.write.method=upsert", "takes no upserts"),
        (AIVEN, "routing.type=value", "must be a JSON pointer"),
        (AIVEN, "connection.url=http://127.0.0.1:99999", "has no valid host and port"),
        (
            AIVEN,
            &format!("connection.url={} connection.ssl.truststore.location=/missing", away.replace("http", "https")),
            "connection.ssl.truststore.location /missing",
        ),
    ];
    for (class, settings, expected) in cases {
        let why = refusal(class, &format!("connection.url={away} {settings}")).await;
        assert!(why.contains(expected), "{why}");
    }
}
