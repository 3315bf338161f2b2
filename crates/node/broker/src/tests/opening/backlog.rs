//! Logs are created and removed while the broker follows further metadata.

use super::{FAST, RECORDS, SLOW, STALL, World};
use crate::broker::Broker;
use ottla_client::Client;
use ottla_client::admin::Configs;
use ottla_log::LogDir;
use ottla_log::dir::checkpoint::LOG_START;
use ottla_messages::records::metadata::{ConfigRecord, MetadataRecord};
use ottla_metadata::Image;
use ottla_metadata::controller::{Command, NewTopic, TopicChoice};
use ottla_sim::{Crash, Sim};
use ottla_wire::{ErrorCode, Uuid};
use std::sync::Arc;
use std::time::Duration;

const SECOND: Duration = Duration::from_secs(1);

fn create() -> Command {
    let topic = NewTopic { name: "t".into(), partitions: 2, replication_factor: 1, ..NewTopic::default() };
    Command::CreateTopics { topics: vec![topic], validate_only: false }
}

fn delete() -> Command {
    Command::DeleteTopics(vec![TopicChoice { name: Some("t".into()), id: Uuid::ZERO }])
}

/// Commits a command, and asserts that the broker shows its result within a second.
async fn follow(world: &World, broker: &Broker, command: &Command) {
    broker.server.cx.cluster.control.commit(command).await.expect("it takes commands");
    world.sim.sleep(SECOND).await;
    assert_eq!(broker.metadata().load().topic("t").is_some(), matches!(command, Command::CreateTopics { .. }));
}

/// Creates `t` anew. Its log in the slow directory is not made for a quarter of `STALL`.
async fn create_on_stalled_disk(sim: Sim) -> (World, Broker) {
    let world = World::prepare(sim).await;
    let broker = world.start().await;
    world.sim.sleep(SECOND).await;
    follow(&world, &broker, &delete()).await;
    world.node.disk().stall_lane("log-dir /slow", STALL / 4);
    follow(&world, &broker, &create()).await;
    (world, broker)
}

fn assert_no_log(dirs: &[Arc<LogDir>]) {
    for dir in dirs {
        let (logs, _) = dir.partitions().expect("the disk answers");
        assert!(logs.iter().all(|log| !["t-0", "t-1"].contains(&log.dir_name.as_str())), "{logs:?}");
    }
}

#[test]
fn stalled_directory_delays_no_metadata_and_is_reported_as_lag() {
    Sim::run(1, async |sim: Sim| {
        let world = World::prepare(sim).await;
        let broker = world.start().await;
        world.sim.sleep(SECOND).await;
        world.node.disk().stall_lane("log-dir /slow", STALL / 4);
        for command in [delete(), create(), delete(), create()] {
            follow(&world, &broker, &command).await;
        }
        let lag = || broker.server.cx.cluster.control.membership.metadata_lag(world.node.host().clock.monotonic());
        assert!(lag() > 3 * SECOND);
        world.sim.sleep(STALL / 4).await;
        assert_eq!(lag(), Duration::ZERO);
        assert_eq!([world.entry(SLOW, LOG_START), world.entry(FAST, LOG_START)], [None; 2]);
        let mut client = world.connect().await;
        for index in [0, 1].repeat(RECORDS as usize) {
            assert_eq!(client.produce(index).await.0, 0);
        }
        world.node.crash(Crash::Process);
        world.node.restart();
        let _broker = world.start().await;
        world.sim.sleep(SECOND).await;
        for index in 0..2 {
            assert_eq!(
                world.connect().await.first_offset(index).await,
                (0, 0),
                "the log start of the deleted topic applies"
            );
        }
    });
}

#[test]
fn topic_that_is_deleted_while_its_logs_are_created_leaves_no_log() {
    Sim::run(1, async |sim: Sim| {
        let (world, broker) = create_on_stalled_disk(sim).await;
        follow(&world, &broker, &delete()).await;
        world.sim.sleep(STALL / 4).await;
        assert_no_log(&broker.server.cx.partitions.storage.dirs());
    });
}

#[test]
fn shutdown_removes_the_logs_of_a_deleted_topic_that_waits_for_a_disk() {
    Sim::run(1, async |sim: Sim| {
        let (world, broker) = create_on_stalled_disk(sim).await;
        follow(&world, &broker, &delete()).await;
        let dirs = broker.server.cx.partitions.storage.dirs();
        broker.stop().await;
        assert_no_log(&dirs);
    });
}

#[test]
fn setting_is_in_force_while_logs_of_its_topic_wait_for_a_disk() {
    Sim::run(1, async |sim: Sim| {
        let (world, broker) = create_on_stalled_disk(sim).await;
        let client = Client::config().host(world.client.host()).bootstrap("broker:9092").connect().await;
        let change = Configs::topic("t").set("max.message.bytes", 20);
        client.expect("it serves").admin().alter(change).await.expect("the setting is valid");
        let hosted = broker.server.cx.partitions.topic("t").expect("the topic is hosted");
        let open = hosted.open().next().expect("the fast directory has made its log").index();
        let code = world.connect().await.produce(open.0).await.0;
        assert_eq!(ErrorCode::from_code(code), ErrorCode::MESSAGE_TOO_LARGE);
    });
}

#[test]
fn only_a_default_of_topics_makes_a_broker_visit_its_topics() {
    Sim::run(1, async |sim: Sim| {
        let world = World::prepare(sim).await;
        let broker = world.start().await;
        let hosted = || broker.server.cx.partitions.topic("t").expect("the topic is hosted");
        for (name, visits) in [("leader.replication.throttled.rate", false), ("log.retention.ms", true)] {
            let before = hosted();
            let mut image = Image::clone(&broker.metadata().load());
            let record = ConfigRecord {
                resource_type: 4,
                resource_name: "1".into(),
                name: name.into(),
                value: Some("900000".into()),
            };
            let delta = image.apply(&[MetadataRecord::Config(record)]).expect("the record fits");
            broker.apply(image, &delta).await;
            assert_eq!(!Arc::ptr_eq(&before, &hosted()), visits, "{name}");
        }
    });
}
