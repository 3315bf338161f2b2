//! An enclosed request runs with the client's permissions, and requests that cannot be forwarded are rejected.

use crate::api::context::RequestContext;
use crate::api::own;
use crate::api::session::{ClientSession, ListenerKind};
use crate::api::table::{TABLE, tests::cx};
use crate::cluster::{Forwarded, Forwardee};
use crate::security::authentication::Identity;
use bytes::Bytes;
use ottla_host::Runtime;
use ottla_messages::api::{Api, ApiKey};
use ottla_messages::create_topics::{CreatableTopic, CreateTopicsApi, CreateTopicsRequest};
use ottla_messages::describe_quorum::{DescribeQuorumRequest, RequestPartitionData, RequestTopicData};
use ottla_messages::envelope::{EnvelopeApi, EnvelopeRequest, EnvelopeResponse};
use ottla_messages::frame::{Head, read_response};
use ottla_messages::records::metadata::MetadataRecord;
use ottla_messages::records::security::DefaultPrincipalData;
use ottla_metadata::Image;
use ottla_metadata::acl::{Acl, Membership, Operation, PatternType, Permission, Principal, ResourceType};
use ottla_wire::{ApiVersion, Cursor, Encoder, ErrorCode, Uuid};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

/// Lets brokers forward, and alice create topics and describe the cluster from one address.
fn rules() -> Image {
    let acl = |id: u8, resource_type: ResourceType, name: &str, principal: &str, host: &str, operation: Operation| {
        let acl = Acl {
            resource_type,
            pattern_type: PatternType::Literal,
            name: name.into(),
            principal: principal.into(),
            host: host.into(),
            operation,
            permission: Permission::Allow,
        };
        MetadataRecord::AccessControlEntry(acl.to_record(Uuid([id; 16])))
    };
    let mut image = Image::default();
    let brokers =
        acl(1, ResourceType::Cluster, "kafka-cluster", "User:ANONYMOUS", "10.0.0.2", Operation::ClusterAction);
    let alice = acl(2, ResourceType::Topic, "t", "User:alice", "10.1.2.3", Operation::Create);
    let looks = acl(3, ResourceType::Cluster, "kafka-cluster", "User:alice", "10.1.2.3", Operation::Describe);
    image.apply(&[brokers, alice, looks]).expect("records fit");
    image
}

const CREATE: ApiVersion = ApiVersion(7);

fn frame(head: &Head<'_>, body: impl FnOnce(&mut Encoder)) -> Vec<u8> {
    let mut out = Encoder::new();
    let write = |out: &mut Encoder, _| {
        body(out);
        Ok(())
    };
    head.write(&mut out, write).expect("a frame can be written");
    out.into_parts().0.split_off(4)
}

fn create_topics() -> Vec<u8> {
    let topic = CreatableTopic { name: "t".into(), num_partitions: 1, replication_factor: 1, ..Default::default() };
    let request = CreateTopicsRequest { topics: vec![topic], ..CreateTopicsRequest::default() };
    let head = Head { api: ApiKey::CreateTopics, version: CREATE, correlation_id: 42, client_id: Some("admin".into()) };
    frame(&head, |out| request.encode(out, CREATE).expect("a body can be written"))
}

/// Sends an envelope to a controller.
fn opened(runtime: &Runtime, cx: &Arc<RequestContext>, envelope: &EnvelopeRequest<'_>) -> EnvelopeResponse<'static> {
    let version = ApiVersion(0);
    let head = Head { api: ApiKey::Envelope, version, correlation_id: 7, client_id: None };
    let frame = frame(&head, |out| envelope.encode(out, version).expect("a body can be written"));
    let address = "10.0.0.2:9".parse().expect("an address");
    let peer = Arc::new(ClientSession::new(
        cx.clone(),
        Identity::ANONYMOUS,
        (address, address),
        ListenerKind::Controller,
        "CONTROLLER".into(),
    ));
    let served = runtime.block_on(own::serve(TABLE, peer, Bytes::from(frame))).expect("it is answered");
    let (id, mut body) = read_response(&served.response, ApiKey::Envelope, version).expect("a header");
    assert_eq!(id, 7);
    EnvelopeApi::decode(&mut body, version).expect("a response").into_owned()
}

#[test]
fn forwarded_describe_quorum_is_refused_by_a_node_that_does_not_lead() {
    let runtime = Runtime::start(1).expect("threads");
    let cx = cx(&runtime);
    cx.cluster.image_cell.store(Arc::new(rules()));
    let partitions = vec![RequestPartitionData::default()];
    let topics = vec![RequestTopicData { topic_name: "__cluster_metadata".into(), partitions }];
    let head = Head { api: ApiKey::DescribeQuorum, version: ApiVersion(2), correlation_id: 42, client_id: None };
    let request = frame(&head, |out| DescribeQuorumRequest { topics }.encode(out, head.version).expect("it fits"));
    let principal = Forwardee { principal: Principal::user("alice"), is_by_token: false, groups: None };
    let forwarded = Forwarded { frame: &request, principal, address: "10.1.2.3".parse().expect("an address") };
    let response = opened(&runtime, &cx, &forwarded.envelope().expect("it fits"));
    assert_eq!(response.error_code, ErrorCode::NOT_CONTROLLER.code());
}

#[test]
fn request_in_an_envelope_runs_with_the_rights_of_its_client() {
    let runtime = Runtime::start(1).expect("threads");
    let cx = cx(&runtime);
    cx.cluster.image_cell.store(Arc::new(rules()));
    let request = create_topics();
    let send = |name: &'static str, address: &str| {
        let principal = Forwardee { principal: Principal::user(name), is_by_token: false, groups: None };
        let address: IpAddr = address.parse().expect("an address");
        let forwarded = Forwarded { frame: &request, principal, address };
        opened(&runtime, &cx, &forwarded.envelope().expect("it fits"))
    };
    // The quorum has no leader here. Only an authorized request gets as far as NOT_CONTROLLER.
    assert_eq!(send("alice", "10.1.2.3").error_code, ErrorCode::NOT_CONTROLLER.code());
    for (name, address) in [("alice", "fe80::7"), ("alice", "10.0.0.2"), ("ANONYMOUS", "10.0.0.2")] {
        let response = send(name, address);
        assert_eq!(response.error_code, 0);
        let inner = response.response_data.expect("a response");
        let (id, mut body) = read_response(&inner, ApiKey::CreateTopics, CREATE).expect("a header");
        let topics = CreateTopicsApi::decode(&mut body, CREATE).expect("a response").topics;
        assert_eq!((id, topics[0].error_code), (42, ErrorCode::TOPIC_AUTHORIZATION_FAILED.code()), "{name} {address}");
    }
    drop(cx);
    runtime.stop(Duration::from_secs(1));
}

#[test]
fn envelopes_with_wrong_content_are_refused() {
    let runtime = Runtime::start(1).expect("threads");
    let cx = cx(&runtime);
    cx.cluster.image_cell.store(Arc::new(rules()));
    let request = create_topics();
    let with_start = |start: [u8; 4]| [&start[..], &request[4..]].concat();
    let principal = Forwardee { principal: Principal::user("a"), is_by_token: false, groups: None };
    let forwarded = Forwarded { frame: &request, principal, address: [10, 0, 0, 1].into() };
    let good = forwarded.envelope().expect("it fits");
    let cases = [
        (EnvelopeRequest { request_principal: None, ..good.clone() }, ErrorCode::PRINCIPAL_DESERIALIZATION_FAILURE),
        (
            EnvelopeRequest { request_principal: Some((&[0, 9][..]).into()), ..good.clone() },
            ErrorCode::PRINCIPAL_DESERIALIZATION_FAILURE,
        ),
        (EnvelopeRequest { client_host_address: (&[1; 5][..]).into(), ..good.clone() }, ErrorCode::INVALID_REQUEST),
        (EnvelopeRequest { request_data: (&[0][..]).into(), ..good.clone() }, ErrorCode::INVALID_REQUEST),
        (EnvelopeRequest { request_data: with_start([0, 0, 0, 9]).into(), ..good.clone() }, ErrorCode::INVALID_REQUEST),
        (
            EnvelopeRequest { request_data: with_start([0, 58, 0, 0]).into(), ..good.clone() },
            ErrorCode::INVALID_REQUEST,
        ),
        (EnvelopeRequest { request_data: with_start([0, 19, 0, 99]).into(), ..good }, ErrorCode::UNSUPPORTED_VERSION),
    ];
    for (envelope, code) in cases {
        assert_eq!(ErrorCode::from_code(opened(&runtime, &cx, &envelope).error_code), code);
    }
    drop(cx);
    runtime.stop(Duration::from_secs(1));
}

#[test]
fn principal_with_groups_is_still_kafkas_principal() {
    let groups = vec![Membership::of("ops"), Membership { is_proven: false, ..Membership::of("dev") }];
    for groups in [None, Some(Vec::new()), Some(groups), Some(vec![Membership::of("a"); 1_000])] {
        let principal = Forwardee { principal: Principal::user("a"), is_by_token: true, groups: groups.clone() };
        let forwarded = Forwarded { frame: &[], principal, address: [10, 0, 0, 1].into() };
        let bytes = forwarded.envelope().unwrap().request_principal.unwrap();
        let kafkas = DefaultPrincipalData::decode(&mut Cursor::new(&bytes[2..]), ApiVersion(0)).unwrap();
        assert_eq!(kafkas, DefaultPrincipalData { type_: "User".into(), name: "a".into(), token_authenticated: true });
        assert_eq!(Forwardee::decode(&bytes).unwrap().groups, groups);
    }
}
