//! Each difference between two inventories is found, with its weight.

use super::{BrokerServices, compare, notes, obstacles};
use crate::inventory::{Group, Inventory, OpenTransaction, Part, Partition, Topic, WithoutAcl};
use crate::kind::Weight;
use crate::query::Settings;
use crate::settings::tests::{configs, rules};
use ottla_client::admin::Acl;
use ottla_client::{Committed, TopicPartition};
use ottla_wire::Uuid;
use serde_json::json;

const ID: Uuid = Uuid([1; 16]);

/// Returns a cluster whose topic `t` ends at 10, and has these settings.
fn cluster(overrides: &str, defaults: &str) -> Inventory {
    let settings = Settings { overrides: configs(overrides), effective: configs(&format!("{defaults} {overrides}")) };
    let partitions = vec![Partition { end: Some(10), ..Partition::default() }];
    let topics = [("t".to_owned(), Topic { id: ID, partitions, settings: Some(settings) })].into();
    Inventory { topics, without_acl: WithoutAcl::SuperUsers, ..Inventory::default() }
}

fn plain() -> Inventory {
    cluster("", "")
}

fn with_group(offset: i64, has_members: bool) -> Inventory {
    let offsets = [(TopicPartition::new("t", 0), Committed { offset, ..Committed::default() })].into();
    Inventory { groups: [("g".to_owned(), Group { offsets, has_members, ..Group::default() })].into(), ..plain() }
}

fn with_schema(id: i32, text: &str, level: &str) -> Inventory {
    let version = json!({ "subject": "s", "version": 1, "id": id, "schema": text });
    let schemas = json!({ "versions": [version], "configs": { "s": { "compatibilityLevel": level } } });
    Inventory { schemas: serde_json::from_value(schemas).unwrap(), ..plain() }
}

fn kinds(source: &Inventory, here: &Inventory) -> String {
    compare(source, here, &rules("")).iter().map(|it| it.kind.row().name).collect::<Vec<_>>().join(" ")
}

#[test]
fn stored_inventory_is_read_back_and_equals_itself() {
    let acls = [Acl::deny("User:a")].into();
    let mut inventory = Inventory { acls, groups: with_group(3, false).groups, ..with_schema(7, "x", "FULL") };
    inventory.schemas.as_mut().unwrap().versions[0].is_deleted = true;
    let stored: Inventory = serde_json::from_str(&serde_json::to_string(&inventory).unwrap()).unwrap();
    assert_eq!(stored, inventory);
    assert_eq!(kinds(&stored, &inventory), "");
}

#[test]
fn effective_settings_weigh_by_their_declaration() {
    let of_defaults = |name: &str| kinds(&cluster("", &format!("{name}=2")), &cluster("", &format!("{name}=1")));
    assert_eq!(of_defaults("message.timestamp.after.max.ms"), "topic-setting");
    assert_eq!(["segment.ms", "min.insync.replicas"].map(of_defaults), ["local-setting"; 2]);
    assert_eq!(kinds(&cluster("ottla.lake.enable=true", ""), &plain()), "topic-setting");
    assert_eq!(kinds(&plain(), &cluster("ottla.lake.enable=true", "")), "local-setting");
    assert_eq!(kinds(&cluster("max.message.bytes=78", ""), &plain()), "");
}

#[test]
fn numbers_are_compared_by_their_value() {
    let ratio = |text: &str| cluster(&format!("min.cleanable.dirty.ratio={text}"), "");
    assert_eq!(kinds(&ratio("1.0E-4"), &ratio("0.0001")), "");
}

#[test]
fn unknown_settings_and_values_are_named() {
    let source = cluster("message.format.version=2.1 segment.bytes=100", "confluent.tier.enable=false");
    let expected = "These settings are not copied, because this cluster does not have them: message.format.version (2.1 \
        there, none here) in topic t, segment.bytes (100 there, none here) in topic t.";
    assert_eq!(notes(&compare(&source, &plain(), &rules(""))), [expected]);
}

#[test]
fn topics_are_named_in_both_directions() {
    assert_eq!(kinds(&plain(), &Inventory::default()), "missing-topic");
    assert_eq!(kinds(&Inventory::default(), &plain()), "extra-topic");
    let other_topics = ["__ottla_connect_offsets", "_ottla_mirrors", "_schemas"].map(String::from).into();
    assert_eq!(kinds(&Inventory { other_topics, ..plain() }, &plain()), "left-out-topic uncopied-registry");
}

#[test]
fn offsets_are_compared_in_both_directions_and_up_to_the_end() {
    let at = |theirs, ours| kinds(&with_group(theirs, true), &with_group(ours, false));
    assert_eq!([at(5, 4), at(5, 5), at(5, 6), at(99, 10)], ["group-behind", "", "group-ahead", ""]);
    assert_eq!(kinds(&plain(), &with_group(5, false)), "extra-offsets");
    assert_eq!(kinds(&with_group(5, true), &with_group(5, true)), "split-group");
}

#[test]
fn unseen_part_is_an_obstacle_and_never_counts_as_empty() {
    let mut source = plain();
    source.miss(Part::Groups, None, &"refused");
    source.miss(Part::Acls, None, &"refused");
    assert_eq!(
        kinds(&source, &Inventory { acls: [Acl::allow("User:a")].into(), ..plain() }),
        "hidden-groups unread-access"
    );
}

#[test]
fn acl_that_exists_only_here_prevents_a_failback() {
    let here = Inventory { acls: [Acl::allow("User:leaver")].into(), ..plain() };
    let former_standby = format!("ottla.mirror.name=east ottla.mirror.state=stopped ottla.mirror.source.topic.id={ID}");
    assert_eq!(kinds(&plain(), &here), "extra-acl");
    assert_eq!(kinds(&cluster(&former_standby, ""), &here), "revoked-acl");
}

#[test]
fn open_source_is_an_obstacle_until_it_is_accepted() {
    for without_acl in [WithoutAcl::NoAuthorizer, WithoutAcl::Everyone, WithoutAcl::PerhapsEveryone] {
        let found = compare(&Inventory { without_acl, ..plain() }, &plain(), &rules(""));
        assert!(obstacles(&found)[0].trouble.remedy.contains("differences.accept=locked-out"));
        let weights = ["", "differences.accept=locked-out"].map(|text| found[0].weight(&rules(text)));
        assert_eq!(weights, [Weight::Obstacle, Weight::Note]);
    }
}

#[test]
fn only_a_hanging_transaction_is_an_obstacle() {
    let open = |is_hanging| vec![OpenTransaction { topic: "t".into(), partition: 0, first_offset: 3, is_hanging }];
    let found = [false, true].map(|hangs| kinds(&Inventory { transactions: open(hangs), ..plain() }, &plain()));
    assert_eq!(found, ["open-transaction", "hanging-transaction"]);
}

#[test]
fn schemas_differ_by_id_content_and_level_but_not_by_form() {
    let beside = |id, text, level| kinds(&with_schema(7, r#"{"a":1,"b":2}"#, "FULL"), &with_schema(id, text, level));
    assert_eq!(beside(7, r#"{ "b": 2, "a": 1 }"#, "FULL"), "");
    assert_eq!(beside(7, "{}", "NONE"), "schema-setting schema-text");
    assert_eq!(beside(8, "{}", "FULL"), "schema-id");
}

#[test]
fn copied_group_and_schema_check_need_the_services_of_the_brokers() {
    let acls = [Acl::allow("Group:payments"), Acl::allow("User:a")].into();
    let here = Inventory { acls, ..cluster("confluent.value.schema.validation=true", "") };
    let missing = |services: BrokerServices, keys: &str| {
        services.missing(&here, &rules(keys)).iter().map(|it| it.kind.row().name).collect::<Vec<_>>().join(" ")
    };
    let whole = BrokerServices { knows_members: true, schema_trouble: None, names_registry: true };
    assert_eq!(missing(BrokerServices::default(), ""), "unknown-members schema-check");
    assert_eq!(missing(BrokerServices { schema_trouble: Some("down".into()), ..whole }, ""), "schema-check");
    let copied = "schema.registry.url=http://a target.schema.registry.url=http://b";
    assert_eq!(missing(BrokerServices { names_registry: false, ..whole.clone() }, copied), "");
    assert_eq!(missing(whole, ""), "");
}
