//! The chain against a service of the test. Every environment names that service for STS and for the instance.

use super::{Credentials, KeyError, KeySource, Keys, Provider, Scope};
use ottla_host::{Host, Runtime, WallClock};
use ottla_net::http::{Handler, Request, Response, Server, StatusCode, response};
use ottla_sim::Sim;
use parking_lot::Mutex;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// Issues keys for an hour, whose id is the path of the request or the name of the role.
struct Service {
    host: Host,
    url: String,
    is_down: AtomicBool,
    delay: Mutex<Duration>,
    /// The authorization and the body of each request.
    seen: Mutex<Vec<String>>,
}

impl Handler for Service {
    async fn respond(&self, request: Request) -> Response {
        let delay = *self.delay.lock();
        if !delay.is_zero() {
            self.host.sleep(delay).await;
        }
        let body = String::from_utf8_lossy(request.body());
        self.seen.lock().push(format!("{:?} {body}", request.headers().get("authorization")));
        let end = jiff::Timestamp::from_millisecond(self.host.clock.wall().0 + 3_600_000).unwrap();
        let role = body.split('&').find_map(|field| field.strip_prefix("RoleArn="));
        let text = match (role, request.uri().path().rsplit('/').next().unwrap()) {
            (Some(role), _) => format!("<AccessKeyId>{role}</AccessKeyId><SecretAccessKey>s</SecretAccessKey>"),
            (None, "token" | "") => "instance".to_owned(),
            (None, id) => format!(r#"{{"AccessKeyId":"{id}","SecretAccessKey":"s","Expiration":"{end}"}}"#),
        };
        let status = if self.is_down.load(Ordering::Relaxed) { StatusCode::BAD_GATEWAY } else { StatusCode::OK };
        response(status, "text/plain", text)
    }
}

impl Service {
    fn start(host: &Host, ip: IpAddr) -> Arc<Service> {
        let socket = host.net.listen((ip, 0).into(), 16).unwrap();
        let url = format!("http://{}", socket.local_addr().unwrap());
        let service = Arc::new(Service {
            host: host.clone(),
            url,
            is_down: false.into(),
            delay: Mutex::default(),
            seen: Mutex::default(),
        });
        host.tasks.spawn("service", Box::pin(Server::new(host).serve(socket, service.clone())));
        service
    }

    fn source(&self, variables: &str) -> Result<KeySource, KeyError> {
        let all = format!("ENDPOINT_URL_STS=@ EC2_METADATA_SERVICE_ENDPOINT=@ {variables}").replace('@', &self.url);
        let pairs = all.split(' ').filter_map(|pair| pair.split_once('='));
        let environment = pairs.map(|(name, value)| (format!("AWS_{name}"), value.to_owned())).collect();
        KeySource::new(&self.host, Credentials::Chain { providers: Provider::ALL, environment }, "here", None)
    }
}

/// Returns the id of the key or the error, and then the requests. `FILE` stands for a file with `config`.
fn outcome(variables: &str, config: &str) -> String {
    let runtime = Runtime::start(1).unwrap();
    let service = Service::start(&runtime.host(), [127, 0, 0, 1].into());
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, config).unwrap();
    let variables = format!("CONFIG_FILE=FILE {variables}").replace("=FILE", &format!("={}", file.path().display()));
    let keys = service.source(&variables).and_then(|source| runtime.block_on(source.keys()));
    let first = keys.map_or_else(|error| error.to_string(), |keys| keys.id.clone());
    format!("{first}\n{}", service.seen.lock().join("\n"))
}

const KEYS: &str = "aws_access_key_id = filed # a comment\naws_secret_access_key = s\n";

#[test]
fn profile_has_keys_or_a_program() {
    assert_eq!(outcome("PROFILE=p", &format!("[profile p]\n{KEYS}s3 =\n  aws_access_key_id = no")), "filed\n");
    let program = r#"credential_process = echo '{"Version":1,"AccessKeyId":"run","SecretAccessKey":"s"}'"#;
    assert_eq!(outcome("", &format!("[default]\n{program}")), "run\n");
    assert!(outcome("", "[default]\nregion = here").starts_with("instance\n"));
}

#[test]
fn each_role_is_assumed_with_the_keys_of_its_source() {
    let config = format!(
        "[default]\nrole_arn=outer\nexternal_id=x\nsource_profile=a\n[profile a]\nrole_arn=inner\nsource_profile=b\n[profile b]\n{KEYS}"
    );
    let text = outcome("", &config);
    let lines: Vec<_> = text.lines().collect();
    assert_eq!(lines[0], "outer");
    assert!(lines[1].contains("Credential=filed/") && lines[1].contains("RoleArn=inner"), "{text}");
    assert!(lines[2].contains("Credential=inner/") && lines[2].ends_with("ExternalId=x"), "{text}");
}

#[test]
fn unusable_profile_never_falls_through_to_another_identity() {
    for properties in [
        "role_arn=r",
        "role_arn=r\nsource_profile=default",
        "sso_session=s",
        "credential_process=false",
        "aws_access_key_id=half",
    ] {
        let text = outcome("", &format!("[default]\n{properties}"));
        assert!(text.contains("profile") && text.lines().count() == 1, "{text}");
    }
    assert!(outcome("PROFILE=typo", "").starts_with("the AWS profile typo does not exist"));
}

#[test]
fn container_and_web_identity_send_their_tokens() {
    let container = "CONTAINER_CREDENTIALS_FULL_URI=@/task CONTAINER_AUTHORIZATION_TOKEN=set";
    assert_eq!(outcome(container, ""), "task\nSome(\"set\") ");
    assert_eq!(
        outcome(&format!("{container} CONTAINER_AUTHORIZATION_TOKEN_FILE=FILE"), "filed\n"),
        "task\nSome(\"filed\") "
    );
    let text = outcome("ROLE_ARN=pod WEB_IDENTITY_TOKEN_FILE=FILE", "jwt");
    assert!(text.starts_with("pod\n") && text.ends_with("WebIdentityToken=jwt"), "{text}");
}

#[test]
fn tokens_do_not_leave_the_machine_without_tls() {
    Sim::run(1, async |sim: Sim| {
        let node = sim.node("a");
        let service = Service::start(&node.host(), node.ip());
        service.host.disk.replace("/jwt".as_ref(), b"jwt", false).unwrap();
        assert!(service.source("CONTAINER_CREDENTIALS_FULL_URI=@/task").is_err());
        assert!(service.source("ROLE_ARN=pod WEB_IDENTITY_TOKEN_FILE=/jwt").unwrap().keys().await.is_err());
        assert!(service.seen.lock().is_empty());
    });
}

#[test]
fn keys_outlast_a_failed_renewal_until_they_expire() {
    Sim::run(1, async |sim: Sim| {
        let node = sim.node("a");
        let service = Service::start(&node.host(), node.ip());
        let source = service.source("").unwrap();
        for (minutes, is_down, has_keys) in [(0, false, true), (59, true, true), (2, true, false), (0, false, true)] {
            service.is_down.store(is_down, Ordering::Relaxed);
            sim.sleep(Duration::from_secs(60 * minutes)).await;
            assert_eq!(source.keys().await.is_ok(), has_keys);
        }
    });
}

#[test]
fn silent_issuer_delays_a_request_with_valid_keys_by_three_seconds_at_most() {
    Sim::run(1, async |sim: Sim| {
        let node = sim.node("a");
        let service = Service::start(&node.host(), node.ip());
        let source = service.source("").unwrap();
        source.keys().await.unwrap();
        *service.delay.lock() = Duration::from_secs(3600);
        sim.sleep(Duration::from_secs(40 * 60)).await;
        let began = sim.now();
        source.keys().await.unwrap();
        assert_eq!(sim.now().since(began).as_secs(), 3);
    });
}

#[test]
fn slow_issuer_renews_the_keys_before_they_expire() {
    Sim::run(1, async |sim: Sim| {
        let node = sim.node("a");
        let service = Service::start(&node.host(), node.ip());
        let source = service.source("").unwrap();
        let first = source.keys().await.unwrap();
        *service.delay.lock() = Duration::from_secs(4);
        sim.sleep(Duration::from_secs(40 * 60)).await;
        assert!(Arc::ptr_eq(&first, &source.keys().await.unwrap()));
        sim.sleep(Duration::from_secs(20)).await;
        assert!(!Arc::ptr_eq(&first, &source.keys().await.unwrap()));
    });
}

#[test]
fn renewed_profile_is_read_and_an_emptied_one_keeps_its_identity() {
    Sim::run(1, async |sim: Sim| {
        let node = sim.node("a");
        let service = Service::start(&node.host(), node.ip());
        let write = |text: &str| service.host.disk.replace("/keys".as_ref(), text.as_bytes(), false).unwrap();
        write(&format!("[default]\n{KEYS}"));
        let source = service.source("SHARED_CREDENTIALS_FILE=/keys").unwrap();
        for (text, expected) in [("", "filed"), ("[default]\naws_access_key_id=new\naws_secret_access_key=s", "new")] {
            write(text);
            sim.sleep(Duration::from_secs(10)).await;
            assert_eq!(source.keys().await.unwrap().id, expected);
        }
    });
}

#[test]
fn signature_equals_get_vanilla_of_the_test_suite_of_aws() {
    let keys =
        Keys { id: "AKIDEXAMPLE".into(), secret: "wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY".into(), token: None };
    let scope = Scope { now: WallClock(1_440_938_160_000), region: "us-east-1", service: "service" };
    let empty = super::signature::sha256("");
    let request =
        format!("GET\n/\n\nhost:example.amazonaws.com\nx-amz-date:20150830T123600Z\n\nhost;x-amz-date\n{empty}");
    assert_eq!(scope.signature(&keys, &request), "5fa00fa31553b73ebf1942676e86291e8372ff2a2260956d9b8aae1d763fbf31");
}
