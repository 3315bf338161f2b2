//! The groups that a login states.

use super::{
    Client, Exchange, Fixture, Login, Mechanism, ScramMechanism, Secret, TokenHmac, log_in, shake_hands, start,
};
use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD as BASE64;
use ottla_messages::api::ApiKey;
use ottla_messages::create_acls::{AclCreation, CreateAclsRequest, CreateAclsResponse};
use ottla_messages::create_delegation_token::{CreateDelegationTokenRequest, CreateDelegationTokenResponse};
use ottla_messages::metadata::{MetadataRequest, MetadataRequestTopic, MetadataResponse};
use ottla_messages::sasl_authenticate::{SaslAuthenticateRequest, SaslAuthenticateResponse};
use ottla_metadata::acl::Permission;
use ottla_wire::ErrorCode;

const UNSECURED: &str =
    "org.apache.kafka.common.security.oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler";

/// Starts a broker at which the group `dev` may see the topic `granted`, and all but that group the topic `withheld`.
fn furnished() -> Fixture {
    let fixture = start(&[
        ("listener.name.clients.sasl.enabled.mechanisms", "OAUTHBEARER,SCRAM-SHA-256"),
        ("listener.name.clients.oauthbearer.sasl.server.callback.handler.class", UNSECURED),
        ("listener.name.clients.ottla.groups.claim", "groups"),
        ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
        ("super.users", "Group:admins"),
        ("delegation.token.secret.key", "a long text"),
    ]);
    let rules = [
        ("granted", "Group:dev", Permission::Allow),
        ("withheld", "User:*", Permission::Allow),
        ("withheld", "Group:dev", Permission::Deny),
    ];
    let creations = rules.map(|(topic, principal, permission)| AclCreation {
        resource_type: 2,
        resource_name: topic.into(),
        principal: principal.into(),
        host: "*".into(),
        operation: 2,
        permission_type: permission.code(),
        ..Default::default()
    });
    let mut admin = Client::connect(fixture.address);
    log_in(&mut admin, bearer(r#""groups":["admins"]"#)).expect("a valid token");
    let request = CreateAclsRequest { creations: creations.into() };
    assert_eq!(call!(admin, CreateAcls 3, request, CreateAclsResponse).results[0].error_code, 0);
    fixture
}

fn bearer(claim: &str) -> Login {
    let claims = format!(r#"{{"sub":"dana","exp":4102444800,{claim}}}"#);
    Login::Bearer(Secret::new(format!("{}.{}.", BASE64.encode(r#"{"alg":"none"}"#), BASE64.encode(claims))))
}

fn seen(client: &mut Client) -> String {
    let topics =
        ["granted", "withheld"].map(|name| MetadataRequestTopic { name: Some(name.into()), ..Default::default() });
    let request =
        MetadataRequest { topics: Some(topics.into()), allow_auto_topic_creation: false, ..Default::default() };
    let topics = call!(client, Metadata 12, request, MetadataResponse).topics.into_iter();
    topics
        .filter(|topic| topic.error_code != ErrorCode::TOPIC_AUTHORIZATION_FAILED.code())
        .filter_map(|topic| topic.name)
        .collect()
}

#[test]
fn reauthentication_replaces_the_groups_and_unknown_groups_refuse_it() {
    let fixture = furnished();
    let mut dana = Client::connect(fixture.address);
    log_in(&mut dana, bearer(r#""groups":["dev"]"#)).unwrap();
    assert_eq!(seen(&mut dana), "granted");
    log_in(&mut dana, bearer(r#""other":["dev"]"#)).unwrap();
    assert_eq!(seen(&mut dana), "withheld");
    shake_hands(&mut dana, Mechanism::OauthBearer);
    let (_, token) = Exchange::begin(bearer(r#""_claim_names":{"groups":"src1"}"#), "nonce");
    let request = SaslAuthenticateRequest { auth_bytes: token.into() };
    assert_eq!(
        *call!(dana, SaslAuthenticate 2, request, SaslAuthenticateResponse).auth_bytes,
        *br#"{"status":"invalid_token"}"#
    );
}

#[test]
fn own_delegation_token_keeps_the_denials_of_a_group_but_not_its_rights() {
    let fixture = furnished();
    let mut dana = Client::connect(fixture.address);
    log_in(&mut dana, bearer(r#""groups":["dev"]"#)).unwrap();
    let token =
        call!(dana, CreateDelegationToken 3, CreateDelegationTokenRequest::default(), CreateDelegationTokenResponse);
    let password = TokenHmac::new(&token.hmac[..]).password();
    let mut job = Client::connect(fixture.address);
    let login =
        Login::Scram { mechanism: ScramMechanism::Sha256, user: token.token_id.into(), password, is_token: true };
    log_in(&mut job, login).unwrap();
    assert_eq!(seen(&mut job), "");
}
