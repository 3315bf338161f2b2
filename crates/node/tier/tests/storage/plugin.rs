//! Objects that the plug-in has written; see `tests/data/plugin/README.md`.

use crate::world::{Segment, consume, run};
use bytes::Bytes;
use ottla_objects::Key;
use ottla_tier::storage::{Indexes, RemoteError, SegmentRef};
use ottla_wire::ids::{Offset, Uuid};

const PATH: &str = "p/topic1-lZ6vvmajTWKDBUTV6SQAtQ/42/00000000000000000100-adh9f8BMS4anaUnD8KWfWg";
const SUFFIXES: [&str; 3] = ["log", "indexes", "rsm-manifest"];

fn file(name: &str) -> Vec<u8> {
    std::fs::read(format!("{}/tests/data/plugin/{name}", env!("CARGO_MANIFEST_DIR"))).unwrap()
}

fn segment() -> Segment {
    let name = SegmentRef {
        topic: "topic1".into(),
        topic_id: Uuid::parse("lZ6vvmajTWKDBUTV6SQAtQ").unwrap(),
        partition: 42,
        id: Uuid::parse("adh9f8BMS4anaUnD8KWfWg").unwrap(),
        start_offset: Offset(100),
        end_offset: Offset(109),
        size: 780,
        custom_metadata: None,
    };
    let joined = Bytes::from(file("plain.indexes"));
    let indexes = Indexes {
        offset: joined.slice(..8),
        time: Bytes::new(),
        producer_snapshot: "snapshot".into(),
        leader_epochs: "0\n1\n3 100\n".into(),
        aborted: joined.slice(26..),
    };
    Segment { name, bytes: file("plain.log"), indexes }
}

#[test]
fn objects_of_the_plugin_are_read() {
    for kind in ["plain", "packed"] {
        run("key.prefix=p/", async |world| {
            for suffix in SUFFIXES {
                world.replace(&Key::new(format!("{PATH}.{suffix}")).unwrap(), file(&format!("{kind}.{suffix}"))).await;
            }
            let mut segment = segment();
            segment.name.custom_metadata = Some(file(&format!("{kind}.custom")).into());
            assert_eq!(consume(&world.host, &world.storage, &[&segment], 100).await, (segment.bytes.clone(), None));
            assert_eq!(world.storage.indexes(&segment.name).await.unwrap(), segment.indexes);
            assert_eq!(world.storage.aborted(&segment.name).await.unwrap()[0].last_offset, Offset(104));
            assert_eq!(
                world.storage.find_time(&segment.name, 106_500, Offset(0)).await.unwrap().unwrap().offset,
                Offset(107)
            );
        });
    }
}

#[test]
fn upload_writes_the_objects_of_the_plugin() {
    run(
        "key.prefix=p/ chunk.size=300 custom.metadata.fields.include=REMOTE_SIZE,OBJECT_PREFIX,OBJECT_KEY",
        async |world| {
            let custom = world.storage.upload(&world.prepare(&segment())).await.unwrap().unwrap();
            assert_eq!(world.key(".log").as_str(), format!("{PATH}.log"));
            assert_eq!(world.object(".log").await, file("plain.log"));
            assert_eq!(world.object(".rsm-manifest").await, file("plain.rsm-manifest"));
            assert_eq!(world.object(".indexes").await[..60], file("plain.indexes"));
            // The size counts the 24 bytes of the trailer, too.
            let mut expected = file("plain.custom");
            expected[3] += 2 * 24;
            assert_eq!(custom, expected);
        },
    );
}

#[test]
fn segment_of_an_unknown_key_pair_names_the_remedy() {
    run("key.prefix=p/ encryption.key.pairs=", async |world| {
        world.replace(&Key::new(format!("{PATH}.rsm-manifest")).unwrap(), file("packed.rsm-manifest")).await;
        let error = world.storage.indexes(&segment().name).await.unwrap_err();
        assert!(matches!(error, RemoteError::Damaged(text) if text.contains("\"k1\"; add that pair")));
    });
}
