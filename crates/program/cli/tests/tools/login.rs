//! Tools log in to brokers as the file of `--command-config` says, which also has older names.

use super::process::Server;
use super::{PATIENCE, said, tool};
use std::io::Write;
use std::process::Stdio;
use std::time::{Duration, Instant};
use tempfile::NamedTempFile;

const USERS: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required user_alice=\"secret\";";

/// A broker whose clients have to log in. Brokers and controllers have listeners of their own.
fn start() -> Server {
    start_with(&[])
}

fn start_with(more: &[&str]) -> Server {
    let users = format!("listener.name.plaintext.plain.sasl.jaas.config={USERS}");
    let settings = [
        "listeners=PLAINTEXT://127.0.0.1:0,INTERNAL://127.0.0.1:0,CONTROLLER://127.0.0.1:0",
        "listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT",
        "inter.broker.listener.name=INTERNAL",
        "listener.name.plaintext.sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256",
        "listener.name.plaintext.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;",
        "delegation.token.secret.key=known to all nodes",
        "group.initial.rebalance.delay.ms=0",
        &users,
    ];
    Server::start_with(&[&settings, more].concat())
}

/// A file with the login of alice.
fn login(password: &str) -> NamedTempFile {
    let mut file = NamedTempFile::new().unwrap();
    let module = "org.apache.kafka.common.security.plain.PlainLoginModule required";
    writeln!(file, "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN").unwrap();
    writeln!(file, "sasl.jaas.config={module} username=\"alice\" password=\"{password}\";").unwrap();
    file
}

#[test]
fn tools_log_in_as_their_file_says() {
    let server = start();
    let file = login("secret");
    let path = file.path().to_str().unwrap();
    let topic = ["--topic", "orders"];
    said(&server, "topics", &["--command-config", path, "--create", "--topic", "orders", "--partitions", "1"]);
    let arguments = [&topic[..], &["--producer.config", path]].concat();
    let mut child = tool(&server, "console-producer", &arguments).stdin(Stdio::piped()).spawn().unwrap();
    child.stdin.take().unwrap().write_all(b"first\n").unwrap();
    assert!(child.wait().unwrap().success());
    let arguments = ["--group", "billing", "--from-beginning", "--max-messages", "1", "--consumer.config", path];
    let read = said(&server, "console-consumer", &[&topic[..], &arguments].concat());
    assert_eq!(read.lines().last(), Some("first"), "{read}");
    let arguments = ["--describe", "--group", "billing", "--command-config", path];
    let table = said(&server, "consumer-groups", &arguments);
    assert!(table.contains("orders"), "{table}");
    let settings = said(&server, "configs", &["--describe", "--topic", "orders", "--command-config", path]);
    assert_eq!(settings, "Dynamic configs for topic orders are:\n");
}

#[test]
fn why_slow_takes_one_right_and_names_it() {
    let authorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let file = login("secret");
    let arguments = ["--seconds", "1", "--slow-ms", "60000", "--command-config", file.path().to_str().unwrap()];
    let server = start_with(&[authorizer, "super.users=User:ANONYMOUS"]);
    let refused = tool(&server, "why-slow", &arguments).output().unwrap();
    assert_eq!(refused.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&refused.stderr).contains("needs the right DescribeConfigs on the cluster"));
    let told = said(&start(), "why-slow", &arguments);
    assert!(told.contains("No requests of producers or consumers were seen"), "{told}");
    assert!(told.contains("Broker 1 responds to a small request in "), "{told}");
}

#[test]
fn a_wrong_password_is_told() {
    let server = start();
    let file = login("guessed");
    let arguments = ["--list", "--command-config", file.path().to_str().unwrap()];
    let done = tool(&server, "topics", &arguments).output().unwrap();
    let said = String::from_utf8(done.stderr).unwrap();
    assert_eq!(done.status.code(), Some(1), "{said}");
    assert!(said.contains("by PLAIN has failed: Authentication failed"), "{said}");
}

#[test]
fn delegation_token_is_made_used_renewed_and_ended() {
    let server = start();
    let file = login("secret");
    let tokens = |arguments: &[&str]| {
        said(&server, "delegation-tokens", &[&["--command-config", file.path().to_str().unwrap()], arguments].concat())
    };
    let made = tokens(&["--create", "--max-life-time-period", "-1", "--renewer-principal", "User:bob"]);
    let row: Vec<&str> = made.lines().last().unwrap().split_whitespace().collect();
    assert_eq!(&row[2..5], ["User:alice", "User:alice", "[User:bob]"], "{made}");
    let (id, hmac) = (row[0], row[1]);
    assert!(tokens(&["--describe"]).contains(id));

    let mut own = NamedTempFile::new().unwrap();
    let module = "org.apache.kafka.common.security.scram.ScramLoginModule required";
    writeln!(own, "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256").unwrap();
    writeln!(own, "sasl.jaas.config={module} username=\"{id}\" password=\"{hmac}\" tokenauth=\"true\";").unwrap();
    let list = ["--command-config", own.path().to_str().unwrap(), "--list"];
    assert_eq!(said(&server, "topics", &list), "");

    let renewed = tokens(&["--renew", "--renew-time-period", "3600000", "--hmac", hmac]);
    assert!(renewed.contains("Completed renew operation. New expiry date : "), "{renewed}");
    tokens(&["--expire", "--expiry-time-period", "-1", "--hmac", hmac]);
    assert!(tokens(&["--describe"]).contains("Total number of tokens : 0"));
    assert!(!tool(&server, "topics", &list).output().unwrap().status.success(), "the token has ended");
}

fn file(text: &str) -> NamedTempFile {
    let file = NamedTempFile::new().unwrap();
    std::fs::write(&file, text).unwrap();
    file
}

/// Lists the topics with these settings and `KAFKA_OPTS`. Returns all output if that fails.
fn list(server: &Server, settings: &str, options: &str) -> Result<(), String> {
    let settings = file(&format!("security.protocol=SASL_PLAINTEXT\n{settings}"));
    let arguments = ["--list", "--command-config", settings.path().to_str().unwrap()];
    let done = tool(server, "topics", &arguments).env("KAFKA_OPTS", options).output().unwrap();
    if done.status.success() { Ok(()) } else { Err(String::from_utf8([done.stdout, done.stderr].concat()).unwrap()) }
}

#[test]
fn broker_and_tools_take_logins_from_the_jaas_file() {
    let module = "org.apache.kafka.common.security.plain.PlainLoginModule required\n username=\"alice\" password=\"a\"";
    let jaas = file(&format!("KafkaServer {{\n {module} user_alice=\"a\";\n}};\nKafkaClient {{\n {module};\n}};"));
    let options = format!("-Xmx1g -Djava.security.auth.login.config={}", jaas.path().display());
    let settings = [
        "listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
        "sasl.enabled.mechanisms=PLAIN",
        "sasl.mechanism.inter.broker.protocol=PLAIN",
    ];
    let server = Server::start_with_environment(&[("KAFKA_OPTS", &options)], &settings);
    assert_eq!(list(&server, "sasl.mechanism=PLAIN", &options), Ok(()));
    let error = list(&server, "sasl.mechanism=PLAIN", &format!("{options}.lost")).unwrap_err();
    assert!(error.contains(".lost (-Djava.security.auth.login.config) cannot be used"), "{error}");
    let bearer = "sasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url=https://id.example";
    let error =
        list(&server, bearer, "-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=https://id.example").unwrap_err();
    assert!(error.contains("client.id is missing"), "the URL is allowed: {error}");
}

#[test]
fn refused_token_is_logged_with_peer_and_claim_but_not_shown() {
    let settings = [
        "listeners=PLAINTEXT://127.0.0.1:0,INTERNAL://127.0.0.1:0,CONTROLLER://127.0.0.1:0",
        "listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT",
        "inter.broker.listener.name=INTERNAL",
        "sasl.enabled.mechanisms=OAUTHBEARER",
        "listener.name.plaintext.oauthbearer.sasl.server.callback.handler.class=\
         org.apache.kafka.common.security.oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler",
    ];
    let server = Server::start_with_environment(&[("OTTLA_LOG", "info")], &settings);
    // {"alg":"none"} and {"exp":1}
    let token = file("eyJhbGciOiJub25lIn0.eyJleHAiOjF9.");
    let url = format!("sasl.oauthbearer.token.endpoint.url=file://{}", token.path().display());
    assert!(list(&server, &format!("sasl.mechanism=OAUTHBEARER\n{url}"), "").is_err());
    let is_logged =
        |line: &str| ["127.0.0.1:", "claim exp: expected a time", "found 1"].iter().all(|part| line.contains(part));
    let begun = Instant::now();
    while !server.log().lines().any(is_logged) {
        assert!(begun.elapsed() < PATIENCE, "{}", server.log());
        std::thread::sleep(Duration::from_millis(10));
    }
    assert!(!server.log().contains("eyJ"));
}

#[test]
fn removal_of_acls_is_whole_although_it_takes_the_right_to_remove() {
    let authorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let server = start_with(&[authorizer, "super.users=User:ANONYMOUS", "allow.everyone.if.no.acl.found=true"]);
    let file = login("secret");
    let acls = |words: &str| {
        let login = ["--command-config", file.path().to_str().unwrap(), "--cluster"];
        said(&server, "acls", &words.split(' ').chain(login).collect::<Vec<_>>())
    };
    let users = "--allow-principal User:alice --allow-principal User:bob";
    acls(&format!("--add {users} --operation Alter --operation Describe"));
    acls(&format!("--remove --force {users} --operation Alter"));
    let left = acls("--list");
    assert!(left.contains("DESCRIBE") && !left.contains("ALTER"), "{left}");
}
