//! An application of Kafka Streams stops, the same one in Rust goes on, and Kafka Streams after it: with the offsets, the changelogs and
//! the topics of each other. The lane `streams` has the Java side, names the cluster in `KAFKA_URL` and runs this.
#![expect(clippy::unwrap_used, reason = "a test fails by unwrap")]

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ottla_client::admin::{Configs, Lag, LogOffsets, Offsets, SettingSource, Topic};
use ottla_client::{At, Client, Consumer, Event, NewRecord, Start, TopicPartition};
use ottla_streams::{Running, Streams, StreamsBuilder, TimeWindows, Topology};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tempfile::TempDir;
use tokio::task::spawn_blocking;

/// Has the command line of the Java application, an argument a line.
const JAVA: &str = "KAFKA_STREAMS_APPLICATION";
const APPLICATION: &str = "shared";
/// No step takes longer, also on a busy machine.
const PATIENCE: Duration = Duration::from_secs(240);
const PARTITIONS: i32 = 3;
/// Lines of a turn. They end in the middle of a window.
const LINES: i64 = 1500;
const LINE_MS: i64 = 10;
const WINDOW_MS: i64 = 10_000;
const WORDS: i64 = 7;
/// What words are, by the turn in which the table learns it.
const KINDS: [&[(&str, &str)]; 3] = [
    &[("all", "usual"), ("word-0", "rare"), ("word-1", "rare"), ("word-2", "rare")],
    &[("word-1", "odd"), ("word-3", "rare"), ("word-4", "rare")],
    &[("word-2", "odd"), ("word-5", "rare")],
];

/// The topology of `interop/lanes/streams/Shared.java`.
fn topology() -> Topology {
    let builder = StreamsBuilder::new();
    let kinds = builder.table::<String, String>("kinds").named("kind-of-word");
    let lines = builder.stream::<(), String>("sentences");
    let words = lines.flat_map_values(|_, line, words| words.extend(line.split(' ').map(str::to_owned)));
    let words = words.group_by(|_, word| word.clone());
    let counts = words.count().named("counts");
    counts.to("word-counts");
    counts.join(&kinds, |_, count, kind| format!("{kind} {count}")).to("word-kinds");
    let windows =
        TimeWindows::tumbling(Duration::from_millis(WINDOW_MS.unsigned_abs())).grace(Duration::from_hours(24));
    words.windowed_by(windows).count().named("windows").to("word-windows");
    builder.build().unwrap()
}

/// The newest value of each key, with its time.
type Rows = BTreeMap<Vec<u8>, (Vec<u8>, i64)>;

/// What the input makes of topics, byte for byte, if each record counts once.
#[derive(Default)]
struct Expected {
    topics: BTreeMap<String, Rows>,
    /// Largest times of the partitions of inputs.
    times: BTreeMap<TopicPartition, i64>,
}

impl Expected {
    /// Counts a word in a topic.
    fn count(&mut self, topic: &str, key: &[u8], time: i64) {
        let row = self.topics.entry(topic.to_owned()).or_default().entry(key.to_vec()).or_default();
        let count = row.0.first_chunk().map_or(0, |bytes| i64::from_be_bytes(*bytes)) + 1;
        *row = (count.to_be_bytes().into(), row.1.max(time));
    }

    fn learn(&mut self, word: &str, time: i64) {
        let changelog = |store: &str| format!("{APPLICATION}-{store}-changelog");
        self.count("word-counts", word.as_bytes(), time);
        self.count(&changelog("counts"), word.as_bytes(), time);
        let window = (time - time % WINDOW_MS).to_be_bytes();
        self.count("word-windows", &[word.as_bytes(), &window].concat(), time);
        self.count(&changelog("windows"), &[word.as_bytes(), &window, &[0; 4]].concat(), time);
    }

    /// Joins the counts with the kinds.
    fn join(&mut self) {
        let joined =
            self.topics[&format!("{APPLICATION}-kind-of-word-changelog")].iter().filter_map(|(word, (kind, told))| {
                let (count, counted) = self.topics["word-counts"].get(word)?;
                let count = i64::from_be_bytes(*count.first_chunk()?);
                let text = format!("{} {count}", String::from_utf8_lossy(kind));
                Some((word.clone(), (text.into_bytes(), *counted.max(told))))
            });
        let joined = joined.collect();
        self.topics.insert("word-kinds".to_owned(), joined);
    }
}

/// Which application works.
enum Turn {
    Java(Child),
    Rust(Running),
}

struct World {
    client: Client,
    address: String,
    state: TempDir,
    begin: i64,
    expected: Expected,
}

impl World {
    async fn new() -> World {
        let address = std::env::var("KAFKA_URL").unwrap().trim_start_matches("kafka://").to_owned();
        let client = Client::connect(&address).await.unwrap();
        for topic in ["sentences", "kinds", "word-counts", "word-kinds", "word-windows"] {
            client.admin().create(Topic::named(topic).partitions(PARTITIONS).replicas(1)).await.unwrap();
        }
        // Recent times, because changelogs of windows are deleted by age.
        let now = i64::try_from(SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis()).unwrap();
        World {
            client,
            address,
            state: TempDir::new().unwrap(),
            begin: now - now % WINDOW_MS,
            expected: Expected::default(),
        }
    }

    /// Writes the lines and the rows of the table of a turn.
    async fn feed(&mut self, turn: usize) {
        let producer = self.client.producer().start().await.unwrap();
        for (word, kind) in KINDS[turn] {
            let written =
                producer.send(NewRecord::to("kinds").key(*word).value(*kind).timestamp(self.begin)).await.unwrap();
            self.expected.times.insert(TopicPartition::new("kinds", written.partition), self.begin);
            let changelog = self.expected.topics.entry(format!("{APPLICATION}-kind-of-word-changelog")).or_default();
            changelog.insert(word.as_bytes().to_vec(), (kind.as_bytes().to_vec(), self.begin));
        }
        let first = i64::try_from(turn).unwrap() * LINES;
        for line in first..first + LINES {
            let (time, partition) = (self.begin + line * LINE_MS, i32::try_from(line).unwrap() % PARTITIONS);
            let text = format!("all word-{}", line % WORDS);
            let record = NewRecord::to("sentences").value(&text).timestamp(time).partition(partition);
            drop(producer.enqueue(record).await.unwrap());
            text.split(' ').for_each(|word| self.expected.learn(word, time));
            self.expected.times.insert(TopicPartition::new("sentences", partition), time);
        }
        producer.close().await.unwrap();
        self.expected.join();
    }

    /// Settings that both applications understand.
    fn settings(&self, name: &str, guarantee: &str) -> PathBuf {
        let file = self.state.path().join(format!("{name}.properties"));
        let text = format!(
            "bootstrap.servers={}\nstate.dir={}\ncommit.interval.ms=200\nconsumer.session.timeout.ms=6000\nprocessing.guarantee={guarantee}\n",
            self.address,
            self.state.path().join(name).display()
        );
        std::fs::write(&file, text).unwrap();
        file
    }

    async fn start_rust(&self, application: &'static str) -> Running {
        let settings = self.settings("rust", "exactly_once_v2");
        let start = move || Streams::new(application, topology()).config(settings).start();
        spawn_blocking(start).await.unwrap().unwrap()
    }

    fn start_java(&self, guarantee: &str) -> Child {
        let line = std::env::var(JAVA).unwrap();
        let mut command = Command::new(line.lines().next().unwrap());
        command.args(line.lines().skip(1)).arg(APPLICATION).arg(self.settings("java", guarantee));
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap()
    }

    /// Reads topics until `is_done` says so of the rows and the reader.
    async fn read(
        &self,
        topics: &[&str],
        is_done: impl Fn(&BTreeMap<String, Rows>, &Consumer) -> bool,
    ) -> BTreeMap<String, Rows> {
        let reader = self.client.reader().topics(topics.iter().copied()).start_at(Start::Earliest);
        let reader = reader.set("isolation.level", "read_committed");
        let (mut reader, mut found) = (reader.start().await.unwrap(), BTreeMap::new());
        let read = async {
            while !is_done(&found, &reader) {
                let Some(Event::Records(held)) = reader.next_event_within(Duration::from_millis(100)).await.unwrap()
                else {
                    continue;
                };
                let rows: &mut Rows = found.entry(held.topic().to_owned()).or_default();
                for record in held.records() {
                    let value = record.value.map(|value| (value.to_vec(), record.timestamp));
                    rows.insert(record.key.unwrap().to_vec(), value.unwrap());
                }
                held.done();
            }
        };
        let ended = tokio::time::timeout(PATIENCE, read).await;
        assert!(ended.is_ok(), "after {PATIENCE:?}, the topics have {}", show(&found));
        found
    }

    /// Waits until the results are right and all is committed.
    async fn wait(&self) {
        let topics = ["word-counts", "word-kinds", "word-windows"];
        self.read(&topics, |found, _| topics.iter().all(|topic| found.get(*topic) == self.expected.topics.get(*topic)))
            .await;
        let is_committed = async || {
            let lag = self.client.admin().describe(Lag::of(APPLICATION)).await.unwrap();
            lag.iter().all(|lag| lag.records == 0)
        };
        let wait = async {
            while !is_committed().await {
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        };
        tokio::time::timeout(PATIENCE, wait).await.expect("a group that has processed all has no lag");
    }

    /// Compares all topics, once the application has stopped.
    async fn check_topics(&self) {
        let admin = self.client.admin();
        let topics: Vec<&str> = self.expected.topics.keys().map(String::as_str).collect();
        let places =
            topics.iter().flat_map(|topic| (0..PARTITIONS).map(|partition| TopicPartition::new(*topic, partition)));
        let ends = admin.describe(LogOffsets::of(places, At::Latest)).await.unwrap();
        let ends: BTreeMap<_, _> =
            ends.into_iter().map(|(place, end)| (place, end.unwrap().map_or(0, |end| end.offset))).collect();
        let is_read = |reader: &Consumer| {
            ends.iter().all(|(place, end)| reader.position(place).is_some_and(|position| position.offset >= *end))
        };
        let found = self.read(&topics, |_, reader| is_read(reader)).await;
        for topic in topics {
            let (found, expected) = (&found[topic], &self.expected.topics[topic]);
            assert!(found == expected, "{topic} has {} instead of {}", show(found), show(expected));
        }
    }

    /// Compares what is committed, once the application has stopped.
    async fn check_offsets(&self, needs_seals: bool) {
        let admin = self.client.admin();
        let committed = admin.describe(Offsets::of(APPLICATION)).await.unwrap();
        for (place, time) in &self.expected.times {
            let metadata = STANDARD.decode(&committed[place].metadata).unwrap();
            let (version_and_time, entries) = metadata.split_at(9);
            assert_eq!(version_and_time, [&[2][..], &time.to_be_bytes()].concat(), "{place}");
            let names = entry_names(entries);
            assert!(names.iter().all(|name| name.starts_with(b"ottla1 ")), "{place}");
            assert!(!needs_seals || names.len() == 1, "{place} has {} seals", names.len());
            assert!(committed[place].leader_epoch.is_some(), "{place}");
        }
        let inputs = LogOffsets::of(committed.keys().cloned(), At::Latest);
        for (place, end) in admin.describe(inputs).await.unwrap() {
            assert_eq!(committed[&place].offset, end.unwrap().unwrap().offset, "{place}");
        }
    }

    /// Has an application work on its share of the input, and stops it.
    async fn turn(&mut self, number: usize, application: Turn) {
        self.feed(number).await;
        self.wait().await;
        let needs_seals = matches!(application, Turn::Rust(_));
        match application {
            Turn::Java(mut process) => {
                // It stops when its input ends.
                drop(process.stdin.take());
                let ended = spawn_blocking(|| process.wait_with_output()).await.unwrap().unwrap();
                assert!(ended.status.success(), "{}", ended.status);
                assert_eq!(String::from_utf8(ended.stdout).unwrap().trim(), topology().describe().trim());
            }
            Turn::Rust(running) => spawn_blocking(|| running.close()).await.unwrap().unwrap(),
        }
        self.check_topics().await;
        self.check_offsets(needs_seals).await;
    }

    /// Returns the partitions of the application's own topics and the settings that they have of their own.
    async fn internal(&self, application: &str) -> BTreeMap<&'static str, (usize, Vec<(String, Option<String>)>)> {
        let mut found = BTreeMap::new();
        for suffix in [
            "counts-repartition",
            "counts-changelog",
            "windows-repartition",
            "windows-changelog",
            "kind-of-word-changelog",
        ] {
            let name = format!("{application}-{suffix}");
            let topic = self.client.admin().describe(Topic::named(&name)).await.unwrap();
            let settings = self.client.admin().describe(Configs::topic(&name)).await.unwrap();
            let own = settings.into_iter().filter(|setting| setting.source == SettingSource::Topic);
            found.insert(suffix, (topic.partitions.len(), own.map(|setting| (setting.name, setting.value)).collect()));
        }
        found
    }
}

/// Returns the names in Kafka Streams' map of processor metadata, where `ottla-streams` keeps its seals.
fn entry_names(map: &[u8]) -> Vec<&[u8]> {
    let mut names = Vec::new();
    let (count, mut rest) = map.split_first_chunk().unwrap_or((&[0; 4], map));
    for _ in 0..u32::from_be_bytes(*count) {
        let (length, entry) = rest.split_first_chunk().unwrap();
        let (name, value) = entry.split_at(u32::from_be_bytes(*length) as usize);
        names.push(name);
        rest = &value[size_of::<i64>()..];
    }
    assert!(rest.is_empty(), "the map ends after its last entry");
    names
}

fn show(rows: &impl std::fmt::Debug) -> String {
    format!("{rows:?}").chars().take(1500).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "the lane `streams` runs it, because it needs Java"]
async fn java_and_rust_take_turns() {
    let mut world = World::new().await;
    let java = Turn::Java(world.start_java("at_least_once"));
    world.turn(0, java).await;
    println!("ok   Kafka Streams counts the first third, and stops");
    let rust = Turn::Rust(world.start_rust(APPLICATION).await);
    world.turn(1, rust).await;
    println!("ok   ottla-streams goes on with its offsets and changelogs");
    let java = Turn::Java(world.start_java("exactly_once_v2"));
    world.turn(2, java).await;
    println!("ok   Kafka Streams goes on with those of ottla-streams, and each record counts once");
    spawn_blocking({
        let twin = world.start_rust("twin").await;
        || twin.close()
    })
    .await
    .unwrap()
    .unwrap();
    assert_eq!(world.internal("twin").await, world.internal(APPLICATION).await);
    println!("ok   both make the same topics for an application");
}
