//! An application that creates a topic, or the settings of a group, for each job.

use super::{AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest, Scene, holds, new_topic};
use ottla_messages::delete_topics::DeleteTopicsRequest;
use ottla_metadata::ConfigResource;
use ottla_wire::ErrorCode;

const FULL: ErrorCode = ErrorCode::POLICY_VIOLATION;

async fn create(scene: &Scene, name: &str, partitions: i32) -> ErrorCode {
    let mut request = new_topic(name);
    request.topics[0].num_partitions = partitions;
    ErrorCode::from_code(scene.call(0, 7, &request).await.unwrap().body().unwrap().topics[0].error_code)
}

async fn set(scene: &Scene, resource_type: i8, resource: &str, name: &str) -> ErrorCode {
    let configs = vec![AlterableConfig { name: name.into(), config_operation: 0, value: Some("50000".into()) }];
    let resources = vec![AlterConfigsResource { resource_type, resource_name: resource.into(), configs }];
    let reply = scene.call(0, 1, &IncrementalAlterConfigsRequest { resources, validate_only: false }).await.unwrap();
    ErrorCode::from_code(reply.body().unwrap().responses[0].error_code)
}

#[test]
fn topic_that_exceeds_its_share_of_the_memory_is_refused_by_default() {
    holds(async |sim| {
        let scene = Scene::start(sim, |node| node.disk().limits().set_memory_bytes(8 << 20)).await;
        assert_eq!([create(&scene, "wide", 1200).await, create(&scene, "narrow", 10).await], [FULL, ErrorCode::NONE]);
    });
}

#[test]
fn deleted_topic_makes_room_and_existing_topics_work_beyond_the_bound() {
    holds(async |sim| {
        let scene = Scene::start(sim, |_| {}).await;
        let set_group = async |name| set(&scene, ConfigResource::GROUP, name, "consumer.session.timeout.ms").await;
        scene.configure("ottla.metadata.memory.bytes", "130000").await;
        assert_eq!([create(&scene, "a", 20).await, create(&scene, "b", 20).await], [ErrorCode::NONE, FULL]);
        let deletion = DeleteTopicsRequest { topic_names: vec!["a".into()], timeout_ms: 5000, ..Default::default() };
        scene.call(0, 5, &deletion).await.unwrap();
        assert_eq!([create(&scene, "b", 20).await, set_group("known").await], [ErrorCode::NONE; 2]);
        scene.configure("ottla.metadata.memory.bytes", "1").await;
        assert_eq!([create(&scene, "b", 20).await, set_group("new").await], [ErrorCode::TOPIC_ALREADY_EXISTS, FULL]);
        assert_eq!(set(&scene, ConfigResource::TOPIC, "b", "retention.ms").await, ErrorCode::NONE);
        assert_eq!(create(&scene, "__transaction_state", 1).await, ErrorCode::NONE);
        assert_eq!(scene.until_written("b").await, 0);
    });
}
