//! Clients prove who they are before anything else is served.

mod groups;
mod provider;

use crate::raw::{Client, Fixture, frame};
use ottla_auth::sasl::client::Exchange;
use ottla_messages::alter_user_scram_credentials::{
    AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse, ScramCredentialDeletion,
    ScramCredentialUpsertion,
};
use ottla_messages::api::ApiKey;
use ottla_messages::api_versions::{ApiVersionsRequest, ApiVersionsResponse};
use ottla_messages::create_delegation_token::{
    CreatableRenewers, CreateDelegationTokenRequest, CreateDelegationTokenResponse,
};
use ottla_messages::describe_delegation_token::{DescribeDelegationTokenRequest, DescribeDelegationTokenResponse};
use ottla_messages::expire_delegation_token::{ExpireDelegationTokenRequest, ExpireDelegationTokenResponse};
use ottla_messages::metadata::{MetadataRequest, MetadataResponse};
use ottla_messages::renew_delegation_token::{RenewDelegationTokenRequest, RenewDelegationTokenResponse};
use ottla_messages::sasl_authenticate::{SaslAuthenticateRequest, SaslAuthenticateResponse};
use ottla_messages::sasl_handshake::{SaslHandshakeRequest, SaslHandshakeResponse};
use ottla_wire::sasl::client::Login;
use ottla_wire::sasl::scram::ScramMechanism;
use ottla_wire::sasl::token::TokenHmac;
use ottla_wire::sasl::{Mechanism, Secret};
use provider::{CLAIMS, Provider, Signer};
use std::io::{Read, Write};
use std::time::{Duration, Instant};

const USERS: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required \
                     username=\"broker\" password=\"b\" user_alice=\"alice's\" user_bob=\"bob's\";";

/// A broker with a listener for logins and one without.
fn start(settings: &[(&str, &str)]) -> Fixture {
    start_in(tempfile::tempdir().expect("a directory"), settings)
}

fn start_in(dir: tempfile::TempDir, settings: &[(&str, &str)]) -> Fixture {
    let own = [
        ("listeners", "CLIENTS://127.0.0.1:0,PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0"),
        ("listener.security.protocol.map", "CLIENTS:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT"),
        ("inter.broker.listener.name", "PLAINTEXT"),
        ("listener.name.clients.sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"),
        ("listener.name.clients.plain.sasl.jaas.config", USERS),
        ("connection.failed.authentication.delay.ms", "1"),
    ];
    Fixture::start_in(dir, &[&own, settings].concat())
}

fn plain(user: &str, password: &str) -> Login {
    Login::Plain { user: user.to_owned(), password: Secret::new(password) }
}

fn scram(mechanism: ScramMechanism, user: &str, password: &str) -> Login {
    Login::Scram { mechanism, user: user.to_owned(), password: Secret::new(password), is_token: false }
}

fn shake_hands(client: &mut Client, mechanism: Mechanism) -> SaslHandshakeResponse<'static> {
    let request = SaslHandshakeRequest { mechanism: mechanism.name().into() };
    call!(client, SaslHandshake 1, request, SaslHandshakeResponse)
}

/// Logs in; returns how long that holds in milliseconds, or why it failed.
fn log_in(client: &mut Client, login: Login) -> Result<i64, String> {
    let shaken = shake_hands(client, login.mechanism());
    assert_eq!(shaken.error_code, 0);
    let (mut exchange, mut token) = Exchange::begin(login, "nonce");
    loop {
        let request = SaslAuthenticateRequest { auth_bytes: token.into() };
        let response = call!(client, SaslAuthenticate 2, request, SaslAuthenticateResponse);
        if response.error_code != 0 {
            assert_eq!(response.error_code, 58);
            return Err(response.error_message.expect("a reason").into_owned());
        }
        match exchange.step(&response.auth_bytes).expect("a server that proves itself") {
            Some(next) => token = next,
            None => return Ok(response.session_lifetime_ms),
        }
    }
}

fn is_served(client: &mut Client) -> bool {
    let request = MetadataRequest::default();
    client.send(ApiKey::Metadata, 12, 7, |out, version| request.encode(out, version));
    client.receive().is_some()
}

#[test]
fn client_with_its_password_is_served_and_one_with_another_is_not() {
    let fixture = start(&[]);
    let mut alice = Client::connect(fixture.address);
    assert_eq!(log_in(&mut alice, plain("alice", "alice's")), Ok(0));
    assert!(is_served(&mut alice));
    let mut eve = Client::connect(fixture.address);
    let refusal = log_in(&mut eve, plain("alice", "bob's"));
    assert_eq!(refusal, Err("Authentication failed: Invalid username or password".to_owned()));
    assert_eq!(eve.receive(), None, "the connection ends");
}

#[test]
fn only_versions_and_the_login_are_served_before_it_has_succeeded() {
    let fixture = start(&[]);
    assert!(!is_served(&mut Client::connect(fixture.address)));
    let mut halfway = Client::connect(fixture.address);
    let request = ApiVersionsRequest {
        client_software_name: "test".into(),
        client_software_version: "1".into(),
        ..ApiVersionsRequest::default()
    };
    let versions = call!(halfway, ApiVersions 4, request, ApiVersionsResponse);
    assert!(versions.api_keys.iter().any(|api| api.api_key == i16::from(ApiKey::SaslAuthenticate)));
    assert_eq!(shake_hands(&mut halfway, Mechanism::Plain).error_code, 0);
    assert!(!is_served(&mut halfway));
    let mut pipelined = Client::connect(fixture.address);
    let request = SaslHandshakeRequest { mechanism: "PLAIN".into() };
    let mut bytes = frame(ApiKey::SaslHandshake, 1, 1, |out, version| request.encode(out, version));
    bytes.extend(frame(ApiKey::Metadata, 12, 2, |out, version| MetadataRequest::default().encode(out, version)));
    pipelined.send_raw(&bytes);
    assert!(pipelined.receive().is_some());
    assert_eq!(pipelined.receive(), None);
}

#[test]
fn api_versions_after_the_handshake_is_an_illegal_state() {
    let fixture = start(&[]);
    let mut known = Client::connect(fixture.address);
    assert_eq!(log_in(&mut known, plain("alice", "alice's")), Ok(0));
    for mut client in [Client::connect(fixture.address), known] {
        assert_eq!(shake_hands(&mut client, Mechanism::Plain).error_code, 0);
        assert_eq!(call!(client, ApiVersions 2, ApiVersionsRequest::default(), ApiVersionsResponse).error_code, 34);
        assert_eq!(client.receive(), None, "the connection ends");
    }
}

#[test]
fn unknown_mechanism_is_refused_with_those_that_are_enabled() {
    let fixture = start(&[]);
    let mut client = Client::connect(fixture.address);
    let response = shake_hands(&mut client, Mechanism::OauthBearer);
    assert_eq!(response.error_code, 33);
    assert_eq!(response.mechanisms, ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"]);
    assert_eq!(client.receive(), None, "the connection ends");
}

#[test]
fn tokens_without_headers_are_taken_from_old_clients() {
    let fixture = start(&[]);
    let mut client = Client::connect(fixture.address);
    let request = SaslHandshakeRequest { mechanism: "PLAIN".into() };
    assert_eq!(call!(client, SaslHandshake 0, request, SaslHandshakeResponse).error_code, 0);
    client.send_raw(b"\0\0\0\x0e\0alice\0alice's");
    assert_eq!(client.receive(), Some(Vec::new()));
    assert!(is_served(&mut client));
}

#[test]
fn user_whose_credential_was_set_logs_in_until_it_is_deleted() {
    let fixture = start(&[]);
    let mut admin = Client::connect(fixture.broker.as_ref().expect("running").addresses()[1].1);
    for mechanism in ScramMechanism::ALL {
        let carol = || scram(mechanism, "carol", "c");
        let denied = format!(
            "Authentication failed during authentication due to invalid credentials with SASL mechanism {}",
            mechanism.name()
        );
        assert_eq!(log_in(&mut Client::connect(fixture.address), carol()), Err(denied.clone()));
        let set = ScramCredentialUpsertion {
            name: "carol".into(),
            mechanism: mechanism.number(),
            iterations: 4096,
            salt: b"salt".to_vec().into(),
            salted_password: mechanism.salted("c", b"salt", 4096).into(),
        };
        let request = AlterUserScramCredentialsRequest { upsertions: vec![set], ..Default::default() };
        let response = call!(admin, AlterUserScramCredentials 0, request, AlterUserScramCredentialsResponse);
        assert_eq!((response.results[0].error_code, &*response.results[0].user), (0, "carol"));
        assert_eq!(log_in(&mut Client::connect(fixture.address), carol()), Ok(0));
        let wrong = scram(mechanism, "carol", "d");
        assert_eq!(log_in(&mut Client::connect(fixture.address), wrong), Err(denied.clone()));
        let deletion = ScramCredentialDeletion { name: "carol".into(), mechanism: mechanism.number() };
        let request = AlterUserScramCredentialsRequest { deletions: vec![deletion], ..Default::default() };
        let response = call!(admin, AlterUserScramCredentials 0, request, AlterUserScramCredentialsResponse);
        assert_eq!(response.results[0].error_code, 0);
        assert_eq!(log_in(&mut Client::connect(fixture.address), carol()), Err(denied));
    }
}

#[test]
fn deleted_user_does_not_lock_out_others_after_a_restart() {
    let (mut fixture, mechanism, users) = (start(&[]), ScramMechanism::ALL[0], ["ann", "ben", "cleo"]);
    let mut admin = Client::connect(fixture.broker.as_ref().expect("running").addresses()[1].1);
    let set = users.map(|name| ScramCredentialUpsertion {
        name: name.into(),
        mechanism: mechanism.number(),
        iterations: 4096,
        salt: b"salt".to_vec().into(),
        salted_password: mechanism.salted("secret", b"salt", 4096).into(),
    });
    let deletion = ScramCredentialDeletion { name: "ben".into(), mechanism: mechanism.number() };
    for (upsertions, deletions) in [(set.to_vec(), vec![]), (vec![], vec![deletion])] {
        let request = AlterUserScramCredentialsRequest { deletions, upsertions };
        let response = call!(admin, AlterUserScramCredentials 0, request, AlterUserScramCredentialsResponse);
        assert!(response.results.iter().all(|result| result.error_code == 0));
    }
    for end in [Fixture::kill, Fixture::stop] {
        fixture = start_in(end(fixture), &[]);
        let logs_in = |user| log_in(&mut Client::connect(fixture.address), scram(mechanism, user, "secret")).is_ok();
        assert_eq!(users.map(logs_in), [true, false, true]);
    }
}

#[test]
fn client_logs_in_again_as_the_same_user_or_its_connection_ends() {
    let fixture = start(&[("connections.max.reauth.ms", "600000")]);
    let mut client = Client::connect(fixture.address);
    assert_eq!(log_in(&mut client, plain("alice", "alice's")), Ok(600_000));
    assert_eq!(log_in(&mut client, plain("alice", "alice's")), Ok(600_000));
    assert!(is_served(&mut client));
    let text = "Cannot change principals during re-authentication from User.alice: User.bob";
    assert_eq!(log_in(&mut client, plain("bob", "bob's")), Err(text.to_owned()));
    assert_eq!(client.receive(), None, "the connection ends");
}

/// Waits until a login of so long is over, on the broker's clock too.
#[expect(clippy::disallowed_methods, reason = "the time of a login has to pass")]
fn outlive(lifetime: Duration) {
    std::thread::sleep(lifetime + Duration::from_millis(1));
}

#[test]
fn after_its_time_only_another_login_is_served() {
    let fixture = start(&[("listener.name.clients.plain.connections.max.reauth.ms", "1")]);
    let mut client = Client::connect(fixture.address);
    assert_eq!(log_in(&mut client, plain("alice", "alice's")), Ok(1));
    outlive(Duration::from_millis(1));
    assert_eq!(log_in(&mut client, plain("alice", "alice's")), Ok(1));
    outlive(Duration::from_millis(1));
    assert!(!is_served(&mut client));
}

#[test]
fn large_request_is_refused_before_the_login() {
    let fixture = start(&[("sasl.server.max.receive.size", "1000")]);
    let mut client = Client::connect(fixture.address);
    client.send_raw(b"\0\0\x03\xe9");
    let mut nothing = [0];
    assert_eq!(client.0.read(&mut nothing).expect("a clean end"), 0);
}

#[test]
fn listener_without_sasl_knows_no_login() {
    let fixture = start(&[]);
    let mut client = Client::connect(fixture.broker.as_ref().expect("running").addresses()[1].1);
    assert_eq!(shake_hands(&mut client, Mechanism::Plain).error_code, 34);
    let response = call!(client, Metadata 12, MetadataRequest::default(), MetadataResponse);
    assert_eq!(response.brokers.len(), 1);
}

fn logged_in(fixture: &Fixture, login: Login) -> Client {
    let mut client = Client::connect(fixture.address);
    log_in(&mut client, login).expect("the user is known");
    client
}

/// Asks for a token that bob may renew.
fn create_token(client: &mut Client) -> CreateDelegationTokenResponse<'static> {
    let renewer = CreatableRenewers { principal_type: "User".into(), principal_name: "bob".into() };
    let request = CreateDelegationTokenRequest { renewers: vec![renewer], max_lifetime_ms: -1, ..Default::default() };
    call!(client, CreateDelegationToken 3, request, CreateDelegationTokenResponse)
}

#[test]
fn delegation_token_logs_its_owner_in_until_it_is_ended() {
    let fixture = start(&[("delegation.token.secret.key", "key")]);
    let mut alice = logged_in(&fixture, plain("alice", "alice's"));
    let token = create_token(&mut alice);
    assert_eq!((token.error_code, &*token.principal_name, token.hmac.len()), (0, "alice", 64));
    for mechanism in ScramMechanism::ALL {
        let (user, password) = (token.token_id.to_string(), TokenHmac::new(&token.hmac).password());
        let by_token = Login::Scram { mechanism, user, password, is_token: true };
        let mut client = Client::connect(fixture.address);
        let lifetime = log_in(&mut client, by_token).expect("the token counts");
        assert!((1..=86_400_000).contains(&lifetime), "{lifetime}");
        assert!(is_served(&mut client));
        assert_eq!(create_token(&mut client).error_code, 64, "a token must not beget others");
        let guessed = Login::Scram {
            mechanism,
            user: token.token_id.to_string(),
            password: Secret::new("guessed"),
            is_token: true,
        };
        assert!(log_in(&mut Client::connect(fixture.address), guessed).is_err());
    }

    let mut bob = logged_in(&fixture, plain("bob", "bob's"));
    let described = call!(bob, DescribeDelegationToken 3, DescribeDelegationTokenRequest { owners: None }, DescribeDelegationTokenResponse);
    assert_eq!((described.error_code, described.tokens.len()), (0, 1));
    assert_eq!((&described.tokens[0].token_id, &described.tokens[0].hmac), (&token.token_id, &token.hmac));
    let request = RenewDelegationTokenRequest { hmac: token.hmac.clone(), renew_period_ms: 60_000 };
    let renewed = bob.call(
        ApiKey::RenewDelegationToken,
        2,
        |out, version| request.encode(out, version),
        |body, version| RenewDelegationTokenResponse::decode(body, version).expect("the answer is whole"),
    );
    assert_eq!(renewed.error_code, 0);
    assert!(renewed.expiry_timestamp_ms < token.expiry_timestamp_ms);

    let request = ExpireDelegationTokenRequest { hmac: token.hmac.clone(), expiry_time_period_ms: -1 };
    let expired = alice.call(
        ApiKey::ExpireDelegationToken,
        2,
        |out, version| request.encode(out, version),
        |body, version| ExpireDelegationTokenResponse::decode(body, version).expect("the answer is whole"),
    );
    assert_eq!(expired.error_code, 0);
    let (user, password) = (token.token_id.to_string(), TokenHmac::new(&token.hmac).password());
    let by_token = Login::Scram { mechanism: ScramMechanism::Sha256, user, password, is_token: true };
    assert!(log_in(&mut Client::connect(fixture.address), by_token).is_err());
}

#[test]
fn there_are_no_delegation_tokens_without_a_key_or_a_login() {
    let fixture = start(&[]);
    assert_eq!(create_token(&mut logged_in(&fixture, plain("alice", "alice's"))).error_code, 61);
    let mut unknown = Client::connect(fixture.broker.as_ref().expect("running").addresses()[1].1);
    assert_eq!(create_token(&mut unknown).error_code, 64);
}

/// A broker that takes tokens by the keys at a URL.
fn start_with_keys(url: &str, settings: &[(&str, &str)]) -> Fixture {
    let class = "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler";
    let own = [
        ("listener.name.clients.sasl.enabled.mechanisms", "OAUTHBEARER"),
        ("listener.name.clients.oauthbearer.sasl.server.callback.handler.class", class),
        ("listener.name.clients.sasl.oauthbearer.jwks.endpoint.url", url),
        ("sasl.oauthbearer.expected.audience", "kafka"),
        ("sasl.oauthbearer.expected.issuer", "me"),
    ];
    start(&[&own, settings].concat())
}

/// Shows a token; gives the codes of both answers of a refusal. The client has to confirm that it has read it (RFC 7628).
fn refused(client: &mut Client, token: Login) -> [i16; 2] {
    assert_eq!(shake_hands(client, Mechanism::OauthBearer).error_code, 0);
    let (_, shown) = Exchange::begin(token, "nonce");
    [shown, vec![1]].map(|sent| {
        let request = SaslAuthenticateRequest { auth_bytes: sent.into() };
        call!(client, SaslAuthenticate 2, request, SaslAuthenticateResponse).error_code
    })
}

#[test]
fn token_of_the_identity_provider_logs_its_subject_in() {
    let signer = Signer::new("1");
    let mut keys = tempfile::NamedTempFile::new().expect("a file");
    write!(keys, "{}", signer.keys()).expect("it is written");
    let fixture = start_with_keys(&format!("file://{}", keys.path().display()), &[]);
    let mut alice = Client::connect(fixture.address);
    let lifetime = log_in(&mut alice, signer.token(CLAIMS)).expect("the token counts");
    assert!(lifetime > 0, "the login ends with the token");
    assert!(is_served(&mut alice));
    let mut late = Client::connect(fixture.address);
    assert_eq!(refused(&mut late, signer.token(&CLAIMS.replace("4102444800", "2"))), [0, 58]);
    assert_eq!(late.receive(), None, "the connection ends");
}

#[test]
#[expect(clippy::disallowed_methods, reason = "the wait for the new key has a bound")]
fn keys_at_a_url_are_followed_and_outlive_the_provider() {
    let (old, new) = (Signer::new("old"), Signer::new("new"));
    let provider = Provider::start(Some(old.keys()));
    let allowed = ("org.apache.kafka.sasl.oauthbearer.allowed.urls", &*format!("http://other, {}", provider.url));
    let fixture = start_with_keys(&provider.url, &[allowed]);
    let connect = || Client::connect(fixture.address);
    assert!(log_in(&mut connect(), old.token(CLAIMS)).is_ok());
    provider.set(Some(new.keys()));
    assert_eq!(refused(&mut connect(), new.token(CLAIMS)), [0, 58], "the new key is looked for from now on");
    // The next refresh is an hour away: only the unknown key can have caused this request.
    provider.asked.recv_timeout(Duration::from_secs(60)).expect("the first request");
    provider.asked.recv_timeout(Duration::from_secs(60)).expect("the request for the new key");
    // The broker has the answer soon.
    let deadline = Instant::now() + Duration::from_secs(60);
    while is_refused(&mut connect(), new.token(CLAIMS)) {
        assert!(Instant::now() < deadline, "the new key does not count");
    }
    assert_eq!(refused(&mut connect(), old.token(CLAIMS)), [0, 58], "the provider has taken its old key back");
}

/// Whether a token is refused.
fn is_refused(client: &mut Client, token: Login) -> bool {
    assert_eq!(shake_hands(client, Mechanism::OauthBearer).error_code, 0);
    let (_, shown) = Exchange::begin(token, "nonce");
    let request = SaslAuthenticateRequest { auth_bytes: shown.into() };
    !call!(client, SaslAuthenticate 2, request, SaslAuthenticateResponse).auth_bytes.is_empty()
}

#[test]
fn former_keys_count_while_the_provider_is_down() {
    let signer = Signer::new("1");
    let provider = Provider::start(None);
    let fixture = start_with_keys(
        &provider.url,
        &[
            ("org.apache.kafka.sasl.oauthbearer.allowed.urls", &provider.url),
            ("sasl.oauthbearer.jwks.endpoint.refresh.ms", "10"),
            ("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms", "10"),
            ("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", "20"),
        ],
    );
    assert!(is_refused(&mut Client::connect(fixture.address), signer.token(CLAIMS)), "there are no keys yet");
    provider.set(Some(signer.keys()));
    // A further request begins only after the answer to the one before was taken.
    provider.wait(3);
    assert!(log_in(&mut Client::connect(fixture.address), signer.token(CLAIMS)).is_ok());
    provider.set(None);
    provider.wait(3);
    assert!(log_in(&mut Client::connect(fixture.address), signer.token(CLAIMS)).is_ok());
}
