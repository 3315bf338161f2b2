//! Clients that log in to a real broker.

use ottla_client::admin::{NewToken, TokenExpiry, Tokens, User};
use ottla_client::{BearerToken, Client, ConnectError, NewRecord, RequestError, Start};
use ottla_testing::{Broker, ErrorCode};
use ottla_wire::sasl::scram::ScramMechanism;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;

const USERS: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required user_alice=\"a, 1\";";

/// The header and payload of an unsigned token for alice, valid until 2100.
const TOKEN: &str = "eyJhbGciOiJub25lIn0.eyJzdWIiOiJhbGljZSIsImV4cCI6NDEwMjQ0NDgwMH0.";

/// A broker whose clients log in, at another listener than the brokers.
async fn broker() -> Broker {
    broker_with(&[]).await
}

async fn broker_with(more: &[(&str, &str)]) -> Broker {
    let settings = [
        ("listeners", "CLIENTS://127.0.0.1:0,PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0"),
        ("listener.security.protocol.map", "CLIENTS:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT"),
        ("inter.broker.listener.name", "PLAINTEXT"),
        ("listener.name.clients.sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-512"),
        ("listener.name.clients.plain.sasl.jaas.config", USERS),
        ("connection.failed.authentication.delay.ms", "1"),
    ];
    Broker::with(&[&settings[..], more].concat()).await
}

async fn log_in(broker: &Broker, mechanism: &str, password: &str) -> Result<Client, ConnectError> {
    let class = match mechanism {
        "PLAIN" => "plain.PlainLoginModule",
        _ => "scram.ScramLoginModule",
    };
    let jaas = format!("org.apache.kafka.common.security.{class} required username=\"alice\" password=\"{password}\";");
    let config = Client::config().bootstrap(broker.address()).set("security.protocol", "SASL_PLAINTEXT");
    config.set("sasl.mechanism", mechanism).set("sasl.jaas.config", jaas).connect().await
}

#[tokio::test]
async fn client_with_its_password_is_served_and_one_with_another_hears_why_not() {
    let broker = broker().await;
    let client = log_in(&broker, "PLAIN", "a, 1").await.unwrap();
    client.admin().alter(User::named("alice").password(ScramMechanism::Sha512, "b")).await.unwrap();
    let client = log_in(&broker, "SCRAM-SHA-512", "b").await.unwrap();
    let producer = client.producer().start().await.unwrap();
    assert_eq!(producer.send(NewRecord::to("a").partition(0).value("x")).await.unwrap().offset, Some(0));
    for mechanism in ["PLAIN", "SCRAM-SHA-512"] {
        let error = log_in(&broker, mechanism, "guessed").await.err().unwrap().to_string();
        let expected = format!("login to {} by {mechanism} has failed: Authentication failed", broker.address());
        assert!(error.starts_with(&expected), "{error}");
    }
}

#[tokio::test]
async fn connection_without_a_login_is_refused() {
    let broker = broker().await;
    assert!(Client::config().bootstrap(broker.address()).connect_timeout(Duration::ZERO).connect().await.is_err());
}

#[tokio::test]
async fn delegation_token_is_made_renewed_and_ended() {
    let broker = broker_with(&[("delegation.token.secret.key", "a long text that only brokers know")]).await;
    let admin = log_in(&broker, "PLAIN", "a, 1").await.unwrap().admin();
    let hour = 3_600_000;
    let token = admin.create(NewToken::living(24 * hour).renewer("User:bob")).await.unwrap();
    assert_eq!((&*token.owner, &*token.requester, token.ends - token.issued), ("User:alice", "User:alice", 24 * hour));
    assert_eq!(admin.list(Tokens::all().of("User:alice")).await.unwrap(), std::slice::from_ref(&token));
    assert_eq!(admin.list(Tokens::all().of("User:carol")).await.unwrap(), []);
    let end = admin.alter(TokenExpiry::renewed(token.hmac.clone(), hour)).await.unwrap();
    assert!(end < token.expires);
    admin.alter(TokenExpiry::ending(token.hmac.clone(), -1)).await.unwrap();
    let gone = admin.alter(TokenExpiry::renewed(token.hmac, hour)).await.unwrap_err();
    assert_eq!(gone.code(), Some(ErrorCode::DELEGATION_TOKEN_NOT_FOUND));
}

#[tokio::test]
async fn broker_without_a_key_makes_no_delegation_token() {
    let broker = broker().await;
    let admin = log_in(&broker, "PLAIN", "a, 1").await.unwrap().admin();
    let error: RequestError = admin.create(NewToken::living(-1)).await.unwrap_err();
    assert_eq!(error.code(), Some(ErrorCode::DELEGATION_TOKEN_AUTH_DISABLED));
}

/// An identity provider at a port of this machine: it knows `app` with the password `secret`, and gives tokens to no other.
/// It is unavailable for the first request.
#[expect(
    clippy::unwrap_used,
    clippy::disallowed_methods,
    reason = "it is a part of the test, and no part of the client"
)]
async fn provider() -> String {
    let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/token", socket.local_addr().unwrap());
    tokio::spawn(async move {
        let mut is_starting = true;
        loop {
            let mut stream = BufReader::new(socket.accept().await.unwrap().0);
            let mut head = String::new();
            while !head.ends_with("\r\n\r\n") {
                stream.read_line(&mut head).await.unwrap();
            }
            let is_known = head.contains("Basic YXBwOnNlY3JldA==");
            let (status, body) = match is_known {
                _ if std::mem::take(&mut is_starting) => ("503 Service Unavailable", String::new()),
                true => ("200 OK", format!(r#"{{"access_token":"{TOKEN}","expires_in":3600}}"#)),
                false => ("401 Unauthorized", r#"{"error":"invalid_client"}"#.to_owned()),
            };
            let answer = format!("HTTP/1.1 {status}\r\nContent-Length: {}\r\n\r\n{body}", body.len());
            stream.get_mut().write_all(answer.as_bytes()).await.unwrap();
        }
    });
    url
}

async fn broker_for_tokens() -> Broker {
    const MODULE: &str = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;";
    const UNSIGNED: &str = "org.apache.kafka.common.security.oauthbearer.internals.unsecured.\
                            OAuthBearerUnsecuredValidatorCallbackHandler";
    Broker::with(&[
        ("listeners", "CLIENTS://127.0.0.1:0,PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0"),
        ("listener.security.protocol.map", "CLIENTS:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT"),
        ("inter.broker.listener.name", "PLAINTEXT"),
        ("listener.name.clients.sasl.enabled.mechanisms", "OAUTHBEARER"),
        ("listener.name.clients.oauthbearer.sasl.jaas.config", MODULE),
        ("listener.name.clients.oauthbearer.sasl.server.callback.handler.class", UNSIGNED),
    ])
    .await
}

#[tokio::test]
async fn token_of_the_program_is_fetched_again_after_an_error_and_at_its_end() {
    let broker = broker_for_tokens().await;
    for (lifetime, further_calls) in [(Duration::from_secs(3600), 0), (Duration::ZERO, 1)] {
        let calls = Arc::new(AtomicU32::new(0));
        let counter = calls.clone();
        let config = Client::config().bootstrap(broker.address()).set("security.protocol", "SASL_PLAINTEXT");
        let config = config.tokens(move || {
            let is_first = counter.fetch_add(1, Ordering::Relaxed) == 0;
            async move { if is_first { Err("the vault starts") } else { Ok(BearerToken::new(TOKEN, lifetime)) } }
        });
        let client = config.connect().await.unwrap();
        let before = calls.load(Ordering::Relaxed);
        client.check_login().await.unwrap();
        assert_eq!((calls.load(Ordering::Relaxed) - before).min(1), further_calls);
    }
}

#[tokio::test]
async fn client_waits_for_its_provider_and_logs_in_by_its_token() {
    let broker = broker_for_tokens().await;
    let url = provider().await;
    let config = |secret: &str| {
        let config = Client::config().bootstrap(broker.address()).set("security.protocol", "SASL_PLAINTEXT");
        let config = config.set("sasl.mechanism", "OAUTHBEARER").set("sasl.oauthbearer.token.endpoint.url", &url);
        let config = config.set("org.apache.kafka.sasl.oauthbearer.allowed.urls", &url);
        let config = config.set("sasl.oauthbearer.client.credentials.client.id", "app");
        config.set("sasl.oauthbearer.client.credentials.client.secret", secret)
    };
    let client = config("secret").connect().await.unwrap();
    let producer = client.producer().start().await.unwrap();
    assert_eq!(producer.send(NewRecord::to("a").partition(0).value("x")).await.unwrap().offset, Some(0));
    let error = config("guessed").connect().await.err().unwrap().to_string();
    assert!(error.contains(&format!("{url} gives no token: it answers with status 401")), "{error}");
    assert!(!error.contains("guessed"), "{error}");
}

#[tokio::test]
async fn reader_whose_password_was_changed_ends_with_the_reason() {
    let mut broker = broker().await;
    let admin = log_in(&broker, "PLAIN", "a, 1").await.unwrap().admin();
    admin.alter(User::named("alice").password(ScramMechanism::Sha512, "old")).await.unwrap();
    let client = log_in(&broker, "SCRAM-SHA-512", "old").await.unwrap();
    client.producer().start().await.unwrap().send(NewRecord::to("a").value("x")).await.unwrap();
    let mut fetching = client.reader().topics(["a"]).start_at(Start::Earliest).start().await.unwrap();
    fetching.next().await.unwrap();
    admin.alter(User::named("alice").password(ScramMechanism::Sha512, "new")).await.unwrap();
    broker.restart().await;
    let without_metadata = client.reader().topics(["b"]).start().await.unwrap();
    for mut reader in [fetching, without_metadata] {
        let error = tokio::time::timeout(Duration::from_secs(60), reader.next()).await.unwrap().unwrap_err();
        assert!(error.to_string().contains("by SCRAM-SHA-512 has failed: Authentication failed"), "{error}");
    }
}
