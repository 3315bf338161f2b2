//! A writer between a model of the runtime and a store in memory.

use super::*;
use ottla_connector::data::{Field, Type};
use ottla_connector::{Batch, Data, Properties, Record, Schema, Settings, Value};
use ottla_objects::testing::MemoryStore;
use serde_json::json;
use std::collections::BTreeMap;

/// 2024-03-31T00:30:00Z, half an hour before summer time begins in Europe.
const NOW: i64 = 1_711_845_000_000;
const MINUTE: i64 = 60_000;

struct World {
    given: Properties,
    store: Arc<MemoryStore>,
    log: Vec<Record>,
    now: i64,
    committed: i64,
    announced: Option<Arc<str>>,
    /// The planted bug: an announcement is committed only after the call that uploads.
    uploads_first: bool,
    writer: Option<PartitionWriter>,
    position: i64,
    rejected: BTreeMap<i64, String>,
}

fn properties(settings: &str) -> Properties {
    let all = format!("s3.bucket.name=b format.class=JsonFormat flush.size=1000 {settings}");
    all.split_whitespace()
        .filter_map(|pair| pair.split_once('='))
        .map(|(name, value)| (name.into(), value.into()))
        .collect()
}

fn options(given: &Properties) -> Done<Options> {
    Options::new(&S3SinkSettings::read(given).map_err(Fault::stuck)?, given)
}

fn at(ms: i64, value: serde_json::Value) -> Record {
    Record { timestamp: Some(ms), ..Record::new("t", value) }
}

fn numbers(count: i64) -> Vec<Record> {
    (0..count).map(|number| at(NOW, json!(number))).collect()
}

impl World {
    fn new(settings: &str, log: Vec<Record>) -> World {
        World {
            given: properties(settings),
            store: Arc::default(),
            log,
            now: NOW,
            committed: 0,
            announced: None,
            uploads_first: false,
            writer: None,
            position: 0,
            rejected: BTreeMap::new(),
        }
    }

    /// Delivers records in one batch. The worker crashes right after the last of `calls`, if the batch needs so many.
    async fn deliver(&mut self, count: usize, calls: usize) {
        if self.writer.is_none() {
            let sink = S3Sink::new(options(&self.given).unwrap(), self.store.clone());
            self.writer = Some(sink.write(&TopicPartition::new("t", 3)).await.unwrap().0);
            self.position = self.committed;
        }
        let records: Vec<_> = (0..).zip(self.log.clone()).skip(self.position as usize).take(count).collect();
        self.position += records.len() as i64;
        let mut batch =
            Batch { may_reject: true, announcement: self.announced.clone(), ..Batch::new(records, self.position) };
        for call in 1.. {
            let safe = self.writer.as_mut().unwrap().step(&mut batch, self.now).await.unwrap();
            self.rejected.append(batch.rejected.get_mut());
            if call == calls {
                self.writer = None;
                return;
            }
            let is_put_off = std::mem::take(&mut batch.is_put_off);
            if !(is_put_off && self.uploads_first) {
                self.committed = self.committed.max(safe);
                self.announced.clone_from(&batch.announcement);
            }
            if !is_put_off {
                return;
            }
        }
    }

    async fn run(&mut self) {
        self.deliver(usize::MAX, 0).await;
    }

    async fn objects(&self) -> Vec<(String, String)> {
        let mut objects = Vec::new();
        for key in self.store.keys() {
            let bytes = self.store.get(&key, 0..u64::MAX).await.unwrap();
            objects.push((key.to_string(), String::from_utf8_lossy(&bytes).into_owned()));
        }
        objects
    }

    fn names(&self) -> Vec<String> {
        self.store.keys().iter().map(Key::to_string).collect()
    }

    fn starts(&self) -> Vec<i64> {
        let start = |name: String| name.rsplit('+').next().unwrap()[..10].parse().unwrap();
        self.names().into_iter().map(start).collect()
    }
}

async fn written(settings: &str, log: Vec<Record>) -> World {
    let mut world = World::new(settings, log);
    world.run().await;
    world
}

/// Returns whether each record is in the store once, after crashes with cuts and directories by the clock.
async fn survives_crashes(seed: u64, uploads_first: bool) -> bool {
    let settings = "partitioner.class=TimeBasedPartitioner partition.duration.ms=300000 path.format=HH/mm \
        rotate.schedule.interval.ms=120000 flush.size=9";
    let mut world = World { uploads_first, ..World::new(settings, numbers(60)) };
    let mut state = seed;
    let mut below = |bound: u64| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) % bound
    };
    while world.committed < 60 {
        world.now += below(3) as i64 * MINUTE;
        world.deliver(below(12) as usize, below(6) as usize).await;
    }
    let objects = world.objects().await;
    let mut found: Vec<i64> =
        objects.iter().flat_map(|(_, text)| text.lines()).map(|line| line.parse().unwrap()).collect();
    found.sort_unstable();
    found == (0..60).collect::<Vec<_>>()
}

#[tokio::test]
async fn each_record_is_stored_once_after_crashes() {
    for seed in 0..40 {
        assert!(survives_crashes(seed, false).await, "seed {seed}");
    }
}

#[tokio::test]
async fn upload_before_its_cut_is_caught() {
    let mut caught = 0;
    for seed in 0..10 {
        caught += usize::from(!survives_crashes(seed, true).await);
    }
    assert!(caught >= 5, "{caught}");
}

#[tokio::test]
async fn nothing_is_uploaded_in_the_call_that_announces() {
    let mut world = World::new("flush.size=2", numbers(5));
    world.deliver(5, 1).await;
    assert_eq!(world.starts(), [0; 0]);
    world.deliver(5, 2).await;
    assert_eq!((world.starts(), world.committed), (vec![0], 0));
    assert_eq!(world.announced.as_deref(), Some("s3-cut 0 2 1711845000000"));
}

#[tokio::test]
async fn objects_have_the_names_of_the_original() {
    let time = "timestamp.extractor=Record partitioner.class=io.confluent.connect.storage.partitioner.";
    let pattern = format!("{time}TimeBasedPartitioner partition.duration.ms=600000 path.format");
    let cases = [
        (String::new(), "topics/t/partition=3/t+3+0000000000.json"),
        (
            "s3.compression.type=gzip topics.dir= file.delim=- filename.offset.zero.pad.width=2".into(),
            "t/partition=3/t-3-00.json.gz",
        ),
        ("format.class=AvroFormat directory.delim=_ topics.dir=a/b".into(), "a/b_t_partition=3_t+3+0000000000.avro"),
        ("s3.schema.partition.affix.type=PREFIX".into(), "topics/t/schema_name=null/partition=3/t+3+0000000000.json"),
        (
            "partitioner.class=FieldPartitioner partition.field.name=a.b,n,x".into(),
            "topics/t/a.b=c d/n=7/x=null/t+3+0000000000.json",
        ),
        (format!("{time}DailyPartitioner timezone=-08:00"), "topics/t/year=2024/month=03/day=30/t+3+0000000000.json"),
        (
            format!("{time}HourlyPartitioner timezone=Europe/Berlin"),
            "topics/t/year=2024/month=03/day=31/hour=03/t+3+0000000000.json",
        ),
        (format!("{pattern}='dt'=YYYY-MM-dd/HHmm/"), "topics/t/dt=2024-03-31/0100/t+3+0000000000.json"),
        (
            format!("{pattern}=yy/MMMM/EEE/xxxx-ww/D/ha locale=en-US"),
            "topics/t/24/March/Sun/2024-13/91/1AM/t+3+0000000000.json",
        ),
        (format!("{pattern}=YYYYMMddHH timestamp.extractor=RecordField"), "topics/t/2020010201/t+3+0000000000.json"),
    ];
    for (settings, name) in cases {
        let value = json!({"a": {"b": "c d"}, "n": 7, "timestamp": "2020-01-02T03:04:05.678+02:00"});
        assert_eq!(
            written(&format!("flush.size=1 {settings}"), vec![at(NOW + 37 * MINUTE, value)]).await.names(),
            [name]
        );
    }
}

#[tokio::test]
async fn text_of_a_record_stays_within_one_directory() {
    let log = ["../../x", "a\n%2F", &"x".repeat(1024)].map(|text| at(NOW, json!({"f": text})));
    let world = written("flush.size=1 partitioner.class=FieldPartitioner partition.field.name=f", log.into()).await;
    assert_eq!(
        world.names(),
        ["topics/t/f=..%2F..%2Fx/t+3+0000000000.json", "topics/t/f=a%0A%252F/t+3+0000000001.json"]
    );
    assert!(world.rejected[&2].contains("1,024"));
}

#[tokio::test]
async fn part_that_other_servers_refuse_makes_a_bad_record() {
    let log = || vec![at(NOW, json!({"f": "x".repeat(254)}))];
    let settings = "flush.size=1 partitioner.class=FieldPartitioner partition.field.name=f";
    assert_eq!(written(settings, log()).await.starts(), [0]);
    assert!(written(&format!("{settings} store.url=http://localhost:9000"), log()).await.rejected[&0].contains("255"));
}

#[tokio::test]
async fn renamed_topic_makes_folders_but_stays_below_the_top() {
    let world = written("flush.size=1", ["db/a", "../a"].map(|topic| Record::new(topic, 1)).into()).await;
    assert_eq!(world.names(), ["topics/db/a/partition=3/t+3+0000000000.json"]);
    assert!(world.rejected.contains_key(&1));
}

#[tokio::test]
async fn full_files_before_a_fatal_record_are_uploaded() {
    let log = [numbers(5), vec![at(NOW, json!(null))], numbers(3)].concat();
    let mut world = written("flush.size=2", log).await;
    assert_eq!((world.starts(), world.committed), (vec![0, 2], 4));
    let fault = world.writer.as_mut().unwrap().step(&mut Batch::new(Vec::new(), 9), NOW).await.unwrap_err();
    assert!(fault.to_string().starts_with("offset 5 has no value"), "{fault}");
}

#[tokio::test]
async fn timestamps_and_directories_cut_as_in_the_original() {
    let log = || [0, 5, 10, 25, 31, 29, 32].map(|minutes| at(NOW + minutes * MINUTE, json!(1))).into();
    let hourly = "partitioner.class=HourlyPartitioner timestamp.extractor=Record";
    assert_eq!(written(&format!("{hourly} rotate.interval.ms=600000"), log()).await.starts(), [0, 2, 3, 5, 4]);
    assert_eq!(written(&format!("{hourly} flush.size=7"), log()).await.starts(), [0, 4]);
    assert_eq!(written(&format!("{hourly} partitioner.max.open.files=1"), log()).await.starts(), [0, 5, 4]);
}

#[tokio::test]
async fn silent_partition_closes_within_the_interval() {
    for settings in ["", "partitioner.class=DailyPartitioner timestamp.extractor=Record"] {
        let mut world = written(&format!("rotate.interval.ms=60000 {settings}"), numbers(2)).await;
        for (seconds, committed) in [(57, 0), (58, 2)] {
            world.now = NOW + seconds * 1000;
            world.run().await;
            assert_eq!(world.committed, committed);
        }
    }
}

#[test]
fn schedule_begins_anew_at_midnight() {
    let zone = time::zone("Europe/Berlin").unwrap();
    let next = |now, hours: i64| (time::next_scheduled(now, hours * 60 * MINUTE, &zone).unwrap() - NOW) / MINUTE;
    assert_eq!([next(NOW, 1), next(NOW, 5), next(NOW + 1200 * MINUTE, 5)], [30, 210, 1290]);
}

#[tokio::test]
async fn tombstones_keys_and_headers_have_files_of_their_own() {
    let record = |value| Record { headers: vec![("h".into(), 5.into())], ..at(NOW, value).with_key("k") };
    let settings = "flush.size=2 behavior.on.null.values=write store.kafka.keys=true store.kafka.headers=true \
        keys.format.class=JsonFormat headers.format.class=JsonFormat";
    let world = written(settings, vec![record(json!([1])), at(NOW, json!(2)), record(json!(null))]).await;
    let headers = "{\"headers\":[{\"key\":\"h\",\"value\":\"5\"}]}\n";
    let expected = [
        ("partition=3/t+3+0000000000.headers", headers),
        ("partition=3/t+3+0000000000", "[1]\n"),
        ("partition=3/t+3+0000000000.keys", "\"k\"\n"),
        ("tombstone/t+3+0000000002.headers", headers),
        ("tombstone/t+3+0000000002.keys", "\"k\"\n"),
    ];
    assert_eq!(world.objects().await, expected.map(|(name, text)| (format!("topics/t/{name}.json"), text.to_owned())));
    assert!(world.rejected[&1].contains("no key"));
}

#[tokio::test]
async fn compatibility_decides_between_conversion_and_cut() {
    let record = |is_new: bool, has_version: bool| {
        let mut fields = vec![Field::new("a", Schema::of(if is_new { Type::Int64 } else { Type::Int32 }))];
        fields.extend(is_new.then(|| Field::new("b", Schema::of(Type::Boolean).optional())));
        let schema = Schema { version: has_version.then_some(is_new.into()), ..Schema::of(Type::Struct(fields)) };
        let values = if is_new { vec![Value::Int64(2), Value::Boolean(true)] } else { vec![Value::Int32(1)] };
        Record::new("t", Data::new(schema, Value::Struct(values)))
    };
    for has_version in [true, false] {
        let log = || [false, true, false, true].map(|is_new| record(is_new, has_version)).into();
        assert_eq!(written("flush.size=3", log()).await.starts(), [0, 1, 2]);
        let objects = written("flush.size=3 schema.compatibility=BACKWARD", log()).await.objects().await;
        assert_eq!(objects[1].1, "{\"a\":2,\"b\":true}\n{\"a\":1,\"b\":null}\n{\"a\":2,\"b\":true}\n");
    }
}

fn with_optional(name: &str, value: Value) -> Record {
    let field = Field::new(name, Schema { default: Value::Int32(7), ..Schema::of(Type::Int32).optional() });
    Record::new("t", Data::new(Schema::of(Type::Struct(vec![field])), Value::Struct(vec![value])))
}

#[tokio::test]
async fn versions_with_different_fields_fill_their_files_side_by_side_also_after_a_crash() {
    let log = (0..8).map(|n| with_optional(["a", "b"][n as usize % 2], Value::Int32(n))).collect();
    let mut world = World::new("flush.size=4 schema.compatibility=BACKWARD", log);
    world.deliver(8, 2).await;
    world.run().await;
    assert_eq!(world.starts(), [0, 1, 4, 5]);
    assert_eq!(world.objects().await[1].1, "{\"b\":1}\n{\"b\":3}\n");
}

#[tokio::test]
async fn null_does_not_become_the_default_in_a_file_or_in_its_name() {
    let settings = "flush.size=1 partitioner.class=FieldPartitioner partition.field.name=a";
    let objects = written(settings, vec![with_optional("a", Value::Null)]).await.objects().await;
    assert_eq!(objects, [("topics/t/a=null/t+3+0000000000.json".to_owned(), "{\"a\":null}\n".to_owned())]);
}

#[tokio::test]
async fn rows_beyond_the_buffer_come_back_from_the_disk() {
    let log: Vec<_> = (0..30).map(|letter| Record::new("t", vec![b'A' + letter; 100_000])).collect();
    let expected: String =
        (0..30).map(|letter| format!("{};", char::from(b'A' + letter).to_string().repeat(100_000))).collect();
    let mut world = World::new(
        "format.class=ByteArrayFormat format.bytearray.separator=; flush.size=30 task.buffer.bytes=2097152",
        log,
    );
    for _ in 0..6 {
        world.deliver(5, 0).await;
    }
    assert!(world.objects().await == [("topics/t/partition=3/t+3+0000000000.bin".to_owned(), expected)]);
}

#[test]
fn unusable_settings_are_named_first() {
    let timed = "partitioner.class=TimeBasedPartitioner partition.duration.ms=1";
    let cases = [
        ("topics.dir=a/".to_owned(), "topics.dir"),
        ("format.class=AvroFormat s3.compression.type=gzip".into(), "format.class"),
        ("behavior.on.null.values=write".into(), "behavior.on.null.values"),
        ("s3.endpoint=http://localhost:9000".into(), "store.url"),
        ("partitioner.class=my.Own".into(), "partitioner.class"),
        ("timezone=Mars/Olympus".into(), "timezone"),
        (format!("{timed} path.format=date=YYYY"), "path.format"),
        (format!("{timed} path.format=/YYYY"), "path.format"),
        (format!("{timed} path.format=MMMM locale=de"), "path.format"),
    ];
    for (settings, name) in cases {
        let fault = options(&properties(&settings)).err().unwrap().to_string();
        assert!(fault.starts_with(name), "{fault}");
    }
}
