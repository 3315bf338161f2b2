//! Calls every row in every version, and demands one event for each change and each refusal.

use super::questions::{Question, ask};
use super::{RequestContext, Row, TABLE, about, answer, cx, expected};
use ottla_auth::audit::{Destination, Record, TOPIC, Trail};
use ottla_host::{BoxFuture, Runtime};
use ottla_messages::api::ApiKey;
use ottla_messages::leave_group::{LeaveGroupRequest, MemberIdentity};
use ottla_messages::records::metadata::{FeatureLevelRecord, MetadataRecord, PartitionRecord, TopicRecord};
use ottla_metadata::Image;
use ottla_metadata::acl::{Acl, Operation, PatternType, Permission, ResourceType};
use ottla_wire::{ApiVersion, Uuid};
use parking_lot::Mutex;
use serde_json::Value;
use std::sync::Arc;

const ID: Uuid = Uuid([7; 16]);

/// Parts of the names of APIs that only read, or that are the work of producers and group members. A new API is a
/// change unless it is added here.
const NO_CHANGES: &str = "Describe List Fetch Metadata Find ApiVersions OffsetForLeaderEpoch Sasl Telemetry Produce ToTxn \
                          EndTxn TxnOffsetCommit JoinGroup SyncGroup Heartbeat ShareAcknowledge TopologyDescription";

#[derive(Clone, Default)]
struct Events(Arc<Mutex<Vec<Value>>>);

impl Destination for Events {
    fn write<'a>(&'a self, records: &'a [Record]) -> BoxFuture<'a, Result<(), String>> {
        self.0.lock().extend(records.iter().map(|record| serde_json::from_str(&record.value).unwrap()));
        Box::pin(async { Ok(()) })
    }
}

struct Node {
    cx: Arc<RequestContext>,
    events: Events,
    runtime: Runtime,
}

impl Node {
    /// Returns a node whose ACLs give `permission` for everything.
    fn with(permission: Permission) -> Node {
        let runtime = Runtime::start(1).unwrap();
        let events = Events::default();
        let mut cx = cx(&runtime);
        let audit = &mut Arc::get_mut(&mut cx).unwrap().access.audit;
        Arc::get_mut(audit).unwrap().trail =
            Trail::with_topic(&runtime.host(), "a".to_owned(), &|_| Box::new(events.clone()));
        let mut records = vec![
            MetadataRecord::Topic(TopicRecord { name: "orders".into(), topic_id: ID }),
            MetadataRecord::Partition(PartitionRecord {
                topic_id: ID,
                replicas: vec![1],
                isr: vec![1],
                leader: 1,
                ..Default::default()
            }),
        ];
        for (name, feature_level) in [("group.version", 1), ("share.version", 2), ("streams.version", 1)] {
            records.push(MetadataRecord::FeatureLevel(FeatureLevelRecord { name: name.into(), feature_level }));
        }
        for &resource_type in ResourceType::ALL {
            let acl = Acl {
                resource_type,
                pattern_type: PatternType::Literal,
                name: "*".into(),
                principal: "User:*".into(),
                host: "*".into(),
                operation: Operation::All,
                permission,
            };
            records.push(MetadataRecord::AccessControlEntry(acl.to_record(Uuid([resource_type as u8; 16]))));
        }
        let mut image = Image::default();
        image.apply(&records).unwrap();
        cx.cluster.image_cell.store(Arc::new(image));
        Node { cx, events, runtime }
    }

    /// Returns the events of one request.
    fn events_of(&self, row: &Row, question: &Question) -> Vec<Value> {
        answer(&self.runtime, &self.cx, row, question).unwrap();
        let trail = &self.cx.access.audit.trail;
        self.runtime.block_on(trail.flush());
        while trail.backlog().unwrap().waiting > 0 {
            self.runtime.block_on(trail.flush());
        }
        std::mem::take(&mut *self.events.0.lock())
    }
}

fn rows_and_versions() -> impl Iterator<Item = (&'static Row, ApiVersion)> {
    TABLE.iter().flat_map(|row| {
        (row.key.info().versions.min..=row.key.info().versions.max).map(move |it| (row, ApiVersion(it)))
    })
}

fn is_one_of(events: &[Value], row: &Row) -> bool {
    let [event] = events else { return false };
    event["api"]["operation"] == row.key.info().name
        && event["actor"]["user"]["uid"] == "User:ANONYMOUS"
        && event["actor"]["app_name"] == "eve"
        && event["src_endpoint"]["ip"] == "127.0.0.1"
        && event["resources"][0]["name"].is_string()
}

#[test]
fn every_changing_api_gives_one_event() {
    let node = Node::with(Permission::Allow);
    for (row, version) in rows_and_versions() {
        let is_between_nodes = row.operation == Operation::ClusterAction && row.key != ApiKey::WriteTxnMarkers;
        let is_change =
            !is_between_nodes && !NO_CHANGES.split_whitespace().any(|part| row.key.info().name.contains(part));
        assert_eq!(row.audited.is_some(), is_change, "{} needs a line in audit/apis.rs", row.key);
        let question = match row.key {
            _ if !is_change => continue,
            // Only members can send these versions.
            ApiKey::LeaveGroup if version.0 < 3 => continue,
            ApiKey::LeaveGroup => {
                ask(version, &LeaveGroupRequest { members: vec![MemberIdentity::default()], ..Default::default() })
            }
            key => about(key, version, "orders", ID),
        };
        let events = node.events_of(row, &question);
        assert!(is_one_of(&events, row), "{} {version:?}: {events:?}", row.key);
        assert!(!events[0].to_string().contains("response"), "the outcome is not found: {events:?}");
    }
}

#[test]
fn every_refusal_gives_one_event() {
    let node = Node::with(Permission::Deny);
    let mut faults = Vec::new();
    for (row, version) in rows_and_versions().filter(|(row, version)| expected(row, *version).is_some()) {
        let events = node.events_of(row, &about(row.key, version, "orders", ID));
        if !is_one_of(&events, row) || events[0]["status_code"] != "denied" {
            faults.push(format!("{} version {} has {} events", row.key, version.0, events.len()));
        }
    }
    assert!(faults.is_empty(), "{faults:#?}");
}

#[test]
fn all_rights_neither_create_nor_write_the_audit_topic() {
    assert_eq!(TOPIC, ottla_metadata::internal::AUDIT.name);
    let node = Node::with(Permission::Allow);
    for row in TABLE.iter().filter(|row| [ApiKey::Produce, ApiKey::CreateTopics].contains(&row.key)) {
        assert_eq!(node.events_of(row, &about(row.key, ApiVersion(7), TOPIC, ID))[0]["status_code"], "denied");
    }
}
