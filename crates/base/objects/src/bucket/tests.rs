//! The S3 store against a scripted server of the test, on simulated time unless a test needs real files.

use super::Bucket;
use crate::s3::{Credentials, Keys, Provider, Proxy, S3Config, SettingNames, Signer};
use crate::{Key, Put, Store, StoreError, whole};
use bytes::Bytes;
use object_store::CredentialProvider;
use ottla_host::{Host, Runtime};
use ottla_net::http::{Handler, Request, Response, Server, StatusCode, response};
use ottla_sim::Sim;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Stands for a response that never comes.
const SILENCE: (u16, &str) = (0, "");
const OK: (u16, &str) = (200, "");
const BEGUN: (u16, &str) =
    (200, "<InitiateMultipartUploadResult><UploadId>u</UploadId></InitiateMultipartUploadResult>");
const COMPLETED: (u16, &str) = (200, "<CompleteMultipartUploadResult><ETag>e</ETag></CompleteMultipartUploadResult>");

/// Returns the responses of its script in their order, and repeats the last one.
struct Scripted {
    script: Mutex<VecDeque<(u16, &'static str)>>,
    seen: Mutex<Vec<Request>>,
}

impl Handler for Scripted {
    async fn respond(&self, request: Request) -> Response {
        self.seen.lock().push(request);
        let next = self.script.lock()[0];
        if self.script.lock().len() > 1 {
            self.script.lock().pop_front();
        }
        let Ok(status) = StatusCode::from_u16(next.0) else { return std::future::pending().await };
        let mut response = response(status, "application/xml", next.1);
        response.headers_mut().insert("etag", "e".try_into().unwrap());
        response.headers_mut().insert("location", "/moved/k".try_into().unwrap());
        response
    }
}

impl Scripted {
    /// Returns the server and its URL.
    fn start(host: &Host, ip: IpAddr, script: &[(u16, &'static str)]) -> (Arc<Scripted>, String) {
        let server =
            Arc::new(Scripted { script: Mutex::new(script.iter().copied().collect()), seen: Mutex::default() });
        let socket = host.net.listen((ip, 0).into(), 16).unwrap();
        let url = format!("http://{}", socket.local_addr().unwrap());
        host.tasks.spawn("server", Box::pin(Server::new(host).serve(socket, server.clone())));
        (server, url)
    }

    fn lines(&self) -> Vec<String> {
        self.seen
            .lock()
            .iter()
            .map(|request| format!("{} {} {}", request.method(), request.uri(), request.body().len()))
            .collect()
    }

    fn headers(&self, name: &str) -> Vec<String> {
        let value =
            |request: &Request| request.headers().get(name).map_or("", |value| value.to_str().unwrap()).to_owned();
        self.seen.lock().iter().map(value).collect()
    }
}

fn config(endpoint: &str) -> S3Config {
    S3Config {
        bucket: "b".into(),
        region: "here".into(),
        endpoint: Some(endpoint.into()),
        path_style: None,
        proxy: None,
        credentials: Credentials::Keys(Keys { id: "id".into(), secret: "hunter2".into(), token: None }),
        storage_class: None,
        part_bytes: 4,
        call_timeout: None,
        attempt_timeout: None,
        stall_timeout: Duration::from_secs(60),
        names: SettingNames {
            bucket: "BUCKET",
            region: "REGION",
            endpoint: "URL",
            access_key: "KEY",
            secret_key: "SECRET",
        },
    }
}

/// What a put has caused.
struct Outcome {
    result: Result<(), StoreError>,
    server: Arc<Scripted>,
    took: Duration,
}

fn put_with(text: &'static str, script: &[(u16, &'static str)], change: fn(&mut S3Config)) -> Outcome {
    let story = async |sim: Sim| {
        let node = sim.node("store");
        let (server, url) = Scripted::start(&node.host(), node.ip(), script);
        let mut config = config(&url);
        change(&mut config);
        let store = Bucket::s3(&sim.node("client").host(), config).unwrap();
        store.0.has_bucket.store(true, Ordering::Relaxed);
        let began = sim.now();
        let result = store.put(&Key::new("k").unwrap(), whole(Bytes::from(text)), Put::Replace).await;
        let took = sim.now() - began;
        sim.sleep(Duration::from_secs(10)).await;
        Outcome { result, server, took }
    };
    Sim::run(1, story).answer
}

fn put(text: &'static str, script: &[(u16, &'static str)]) -> Outcome {
    put_with(text, script, |_| ())
}

/// Makes the scripted server the proxy before a store.
fn behind_proxy(config: &mut S3Config, store: &str) {
    let url = config.endpoint.replace(store.to_owned()).unwrap();
    config.proxy = Proxy::of_setting("PROXY", &url.replace("//", "//me:s%65cret@")).unwrap();
}

#[test]
fn proxy_gets_a_plain_request_whole_and_an_encrypted_one_as_a_tunnel() {
    let plain = put_with("a", &[OK], |config| behind_proxy(config, "http://store.invalid"));
    assert_eq!(plain.result, Ok(()));
    assert_eq!(plain.server.lines(), ["PUT http://store.invalid/b/k 1"]);
    let refused = put_with("a", &[(407, "")], |config| behind_proxy(config, "https://store.invalid"));
    assert_eq!(refused.server.lines()[0], "CONNECT store.invalid:443 0");
    assert!(refused.result.unwrap_err().to_string().contains("status 407"));
    for proxy in [plain.server, refused.server] {
        assert_eq!(proxy.headers("proxy-authorization")[0], "Basic bWU6c2VjcmV0");
    }
}

#[test]
fn refusal_names_its_remedy_and_is_not_repeated() {
    for (answer, remedy) in [
        ((404, "<Error><Code>NoSuchBucket</Code></Error>"), "create it, or correct BUCKET"),
        ((403, "<Error><Code>InvalidAccessKeyId</Code></Error>"), "correct KEY"),
        (
            (403, "<Error><Code>SignatureDoesNotMatch</Code><CanonicalRequest>hunter2</CanonicalRequest></Error>"),
            "correct SECRET",
        ),
        (
            (400, "<Error><Code>AuthorizationHeaderMalformed</Code><Region>eu-west-1</Region></Error>"),
            "set REGION=eu-west-1",
        ),
        ((301, "<Error><Code>PermanentRedirect</Code></Error>"), "correct REGION"),
        ((403, "<Error><Code>AccessDenied</Code></Error>"), "and s3:ListBucket"),
    ] {
        let Outcome { result, server, .. } = put("x", &[answer]);
        assert!(
            matches!(&result, Err(StoreError::Refused(text)) if text.ends_with(remedy) && !text.contains("hunter2")),
            "{result:?}"
        );
        assert_eq!(server.lines(), ["PUT /b/k 1"]);
    }
}

#[test]
fn nothing_is_put_into_a_missing_bucket() {
    Sim::run(1, async |sim: Sim| {
        let node = sim.node("a");
        let script =
            [(404, "<Error><Code>NoSuchBucket</Code></Error>"), (404, "<Error><Code>NoSuchKey</Code></Error>"), OK];
        let (server, url) = Scripted::start(&node.host(), node.ip(), &script);
        let store = Bucket::s3(&node.host(), config(&url)).unwrap();
        for is_ok in [false, true, true] {
            assert_eq!(store.put(&Key::new("k").unwrap(), whole("x".into()), Put::Replace).await.is_ok(), is_ok);
        }
        assert_eq!(server.lines(), ["GET /b/k 0", "GET /b/k 0", "PUT /b/k 1", "PUT /b/k 1"]);
    });
}

#[test]
fn status_404_without_its_whole_body_is_not_a_missing_object() {
    let endless = String::leak("x".repeat(100_000));
    assert!(matches!(put("x", &[(404, endless)]).result, Err(StoreError::Failed(_))));
}

#[test]
fn transient_failures_are_repeated_on_one_connection_up_to_a_bound() {
    let Outcome { result, server, .. } = put("x", &[(503, ""), (500, ""), OK]);
    let peers: BTreeSet<_> = server
        .seen
        .lock()
        .iter()
        .map(|request| request.extensions().get::<ottla_net::http::Peer>().unwrap().address)
        .collect();
    assert_eq!((result, server.lines().len(), peers.len()), (Ok(()), 3, 1));
    let Outcome { result, server, .. } = put("x", &[(503, "")]);
    assert_eq!((result, server.lines().len()), (Err(StoreError::Busy), 5));
}

#[test]
fn request_without_progress_is_repeated_after_a_minute() {
    let Outcome { result, took, .. } = put("x", &[SILENCE, OK]);
    assert_eq!((result, took.as_secs()), (Ok(()), 60));
    let Outcome { result, took, .. } =
        put_with("x", &[SILENCE, OK], |config| config.attempt_timeout = Some(Duration::from_secs(3)));
    assert_eq!((result, took.as_secs()), (Ok(()), 3));
    let Outcome { result, took, .. } =
        put_with("x", &[SILENCE], |config| config.call_timeout = Some(Duration::from_secs(7)));
    assert_eq!((result.is_err(), took.as_secs()), (true, 7));
}

#[test]
fn large_object_has_equal_parts_with_checksums() {
    let Outcome { result, server, .. } = put_with("0123456789", &[BEGUN, OK, OK, OK, COMPLETED], |config| {
        config.storage_class = Some("STANDARD_IA".into())
    });
    let mut parts = server.lines()[1..4].to_vec();
    parts.sort();
    assert_eq!(result, Ok(()));
    assert_eq!(
        parts,
        [1, 2, 3].map(|number| format!("PUT /b/k?partNumber={number}&uploadId=u {}", if number < 3 { 4 } else { 2 }))
    );
    assert!(server.headers("x-amz-checksum-crc64nvme")[1..4].iter().all(|checksum| checksum.len() == 12));
    assert_eq!(server.headers("x-amz-storage-class")[0], "STANDARD_IA");
}

#[test]
fn failed_multipart_upload_is_aborted() {
    let Outcome { result, server, .. } = put("0123456789", &[BEGUN, (403, "")]);
    assert!(result.is_err());
    assert_eq!(server.lines().last().unwrap(), "DELETE /b/k?uploadId=u 0");
}

#[test]
fn error_in_the_body_of_a_completion_is_no_success() {
    let Outcome { result, .. } = put("01234567", &[BEGUN, OK, OK, (200, "<Error><Code>InternalError</Code></Error>")]);
    assert!(matches!(result, Err(StoreError::Failed(_))), "{result:?}");
}

#[test]
fn server_without_crc_gets_signed_bodies() {
    let unknown = (400, "<Error><Code>InvalidArgument</Code><Message>Invalid checksum provided.</Message></Error>");
    let Outcome { result, server, .. } = put("x", &[unknown, OK]);
    assert_eq!((result, server.headers("x-amz-checksum-crc64nvme")[1].as_str()), (Ok(()), ""));
    assert_eq!(server.headers("x-amz-content-sha256")[1].len(), 64);
    assert_eq!(put("01234567", &[unknown, BEGUN, OK, OK, COMPLETED]).result, Ok(()));
}

#[test]
fn feature_that_the_server_lacks_is_a_refusal() {
    let lacking = (501, "<Error><Code>NotImplemented</Code></Error>");
    assert!(matches!(put("x", &[lacking, lacking]).result, Err(StoreError::Refused(_))));
}

#[test]
fn address_of_a_bucket_follows_the_style() {
    let url = |bucket: &str, endpoint: Option<&str>, path_style| {
        let config = S3Config { bucket: bucket.into(), endpoint: endpoint.map(Into::into), path_style, ..config("") };
        config.bucket_url().map(|url| url.to_string()).map_err(|error| error.to_string())
    };
    assert_eq!(url("b", None, None).unwrap(), "https://b.s3.here.amazonaws.com/");
    assert_eq!(url("b.c", None, None).unwrap(), "https://s3.here.amazonaws.com/b.c");
    assert_eq!(url("b", Some("http://s3.test:9/p/"), None).unwrap(), "http://s3.test:9/p/b");
    assert_eq!(url("b", Some("http://s3.test"), Some(false)).unwrap(), "http://b.s3.test/");
    assert!(url("b/c", None, None).unwrap_err().starts_with("BUCKET"));
    assert!(!url("b", Some("http://me:hunter2@s3.test"), None).unwrap_err().contains("hunter2"));
}

#[test]
fn endpoint_of_the_environment_counts_unless_the_settings_have_one() {
    let endpoint = |given: Option<&str>, names: &[&str]| {
        let value = |name: &str| if name.contains("IGNORE") { "true".to_owned() } else { name.to_owned() };
        let config = S3Config { endpoint: given.map(Into::into), ..config("") };
        config.with_environment(&|name| names.contains(&name).then(|| value(name))).endpoint
    };
    assert_eq!(endpoint(None, &["AWS_ENDPOINT_URL"]).unwrap(), "AWS_ENDPOINT_URL");
    assert_eq!(endpoint(None, &["AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3"]).unwrap(), "AWS_ENDPOINT_URL_S3");
    assert_eq!(endpoint(Some("own"), &["AWS_ENDPOINT_URL"]).unwrap(), "own");
    assert_eq!(endpoint(None, &["AWS_ENDPOINT_URL", "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS"]), None);
}

fn chain(providers: &'static [Provider], variables: &[(&str, &str)]) -> Credentials {
    let environment: BTreeMap<_, _> =
        variables.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
    Credentials::Chain { providers, environment }
}

/// Returns the access key that a store would sign with. It sends no request to the bucket.
async fn access_key(signer: &Signer) -> String {
    signer.get_credential().await.unwrap().key_id.clone()
}

#[test]
fn store_on_loopback_without_keys_is_refused_instead_of_asking_the_instance() {
    Sim::run(1, async |sim: Sim| {
        let host = sim.node("a").host();
        let open = |url| Bucket::s3(&host, S3Config { credentials: chain(Provider::ALL, &[]), ..config(url) });
        assert!(open("http://127.0.0.1:9").err().unwrap().to_string().contains("set KEY and SECRET"));
    });
}

#[test]
fn keys_come_from_environment_profile_container_or_instance() {
    let issued =
        (200, r#"{"AccessKeyId":"issued","SecretAccessKey":"s","Token":"t","Expiration":"2999-01-01T00:00:00Z"}"#);
    let runtime = Runtime::start(1).unwrap();
    let host = runtime.host();
    let dir = tempfile::tempdir().unwrap();
    let [file, token] = ["keys", "token"].map(|name| dir.path().join(name).display().to_string());
    std::fs::write(&file, "[default]\naws_access_key_id=no\n[p]\naws_access_key_id = filed\naws_secret_access_key = s")
        .unwrap();
    std::fs::write(&token, "token").unwrap();
    let serve = |script: &[_]| Scripted::start(&host, [127, 0, 0, 1].into(), script).1;
    let instance = serve(&[(200, "session"), (200, "role"), issued]);
    let container = serve(&[issued]);
    let mut variables = vec![("AWS_EC2_METADATA_SERVICE_ENDPOINT", instance.as_str())];
    for (added, expected) in [
        (vec![], "issued"),
        (
            vec![
                ("AWS_CONTAINER_CREDENTIALS_FULL_URI", container.as_str()),
                ("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", &token),
            ],
            "issued",
        ),
        (vec![("AWS_SHARED_CREDENTIALS_FILE", &file), ("AWS_PROFILE", "p")], "filed"),
        (vec![("AWS_ACCESS_KEY_ID", "set"), ("AWS_SECRET_ACCESS_KEY", "s")], "set"),
    ] {
        variables.extend(added);
        let store = S3Config { credentials: chain(Provider::ALL, &variables), ..config(&container) }
            .signer(&host, "s3")
            .unwrap();
        assert_eq!(runtime.block_on(access_key(&store)), expected);
    }
}

#[test]
fn rotated_file_is_read_again_and_a_broken_one_keeps_the_last_keys() {
    Sim::run(1, async |sim: Sim| {
        let node = sim.node("a");
        let host = node.host();
        let write = |text: &str| host.disk.replace("/keys".as_ref(), text.as_bytes(), false).unwrap();
        write("aws.access.key.id=one\naws.secret.access.key=s");
        let config =
            S3Config { credentials: Credentials::File("/keys".into()), ..config(&format!("http://{}", node.ip())) };
        let store = config.signer(&host, "s3").unwrap();
        for (text, expected) in
            [("", "one"), ("rsm.config.storage.aws.access.key.id=two\naws.secret.access.key=s", "two")]
        {
            write(text);
            sim.sleep(Duration::from_secs(10)).await;
            assert_eq!(access_key(&store).await, expected);
        }
    });
}

#[test]
fn crc_that_is_refused_in_other_words_is_left_out() {
    let vague = (400, "<Error><Code>InvalidArgument</Code></Error>");
    assert_eq!(put("x", &[vague, OK]).result, Ok(()));
    assert!(matches!(put("x", &[vague]).result, Err(StoreError::Refused(_))));
    assert!(matches!(put("01234567", &[BEGUN, vague]).result, Err(StoreError::Failed(_))));
}

#[test]
fn temporary_redirection_is_followed_with_a_new_signature_up_to_a_bound() {
    let Outcome { result, server, .. } = put("x", &[(307, ""), OK]);
    assert_eq!(result, Ok(()));
    assert_eq!(server.lines(), ["PUT /b/k 1", "PUT /moved/k 1"]);
    assert_ne!(server.headers("authorization")[0], server.headers("authorization")[1]);
    assert_eq!(put("x", &[(307, "")]).server.lines().len(), 4);
}

#[test]
fn key_in_a_completion_is_no_error() {
    let result = "<CompleteMultipartUploadResult><Key>InternalError-SlowDown</Key><ETag>e</ETag></CompleteMultipartUploadResult>";
    assert_eq!(put("01234567", &[BEGUN, OK, OK, (200, result)]).result, Ok(()));
}

#[test]
fn denial_repeats_the_reason_of_the_store() {
    let denied = (403, "<Error><Code>AccessDenied</Code><Message>no kms:Decrypt</Message></Error>");
    assert!(put("x", &[denied]).result.unwrap_err().to_string().contains("no kms:Decrypt"));
}

#[test]
fn listing_passes_over_the_names_of_other_programs() {
    let entry = |key| {
        format!("<Contents><Key>{key}</Key><Size>1</Size><LastModified>2026-01-01T00:00:00Z</LastModified></Contents>")
    };
    let entries = ["/a", "a&#x1;", "a//b", "a/../b", "folder/", "ours", "z&#39;s"].map(entry).concat();
    let listing: &str = format!("<ListBucketResult>{entries}</ListBucketResult>").leak();
    Sim::run(1, async move |sim: Sim| {
        let node = sim.node("a");
        let url = Scripted::start(&node.host(), node.ip(), &[(200, listing)]).1;
        let found = Bucket::s3(&node.host(), config(&url)).unwrap().list(None, None).await.unwrap();
        assert_eq!(found.iter().map(|listed| listed.key.as_str()).collect::<Vec<_>>(), ["ours", "z's"]);
    });
}
