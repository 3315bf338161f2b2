//! The suites of the soak. Each lane is a suite, so a new lane needs no row here. The gate's `LANE-short` is a part of its lane.

/// One command that passes or fails.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct SoakSuite {
    pub(super) name: String,
    pub(super) command: String,
    /// The program from outside of this project that judges the results.
    pub(super) judge: Option<&'static str>,
}

/// Each lane runs at its default length. These also run with many rounds, as the suite `LANE-long`.
const LONG_LANES: &[(&str, u32)] = &[
    ("backup-growth", 30),
    ("backups", 20),
    ("drill", 20),
    ("java-plugins", 20),
    ("kill9", 100),
    ("lake-faults", 30),
    ("lake-java", 100),
    ("lake-kills", 100),
    ("mongodb", 100),
    ("mqtt", 100),
    ("s3-sink", 100),
    ("sinks", 100),
    ("tier-kills", 100),
];

/// The name and the shell command of each other suite. One with the name of a lane runs instead of that lane.
#[rustfmt::skip]
const COMMANDS: &[(&str, &str)] = &[
    ("ksqldb-cases", "test -d \"$KSQLDB_CASES\" || exit 77; cargo test --release -p ottla-sql --lib ksqldb -- --ignored --nocapture"),
    ("sql-duckdb", "interop/run sql --only files,duckdb --rounds 30"),
    ("sql-kills", "interop/run sql --only kills --rounds 30"),
    ("sql-model", "PROPTEST_CASES=100000 cargo test --release -p ottla-sql --lib model"),
    ("simulated-replication", "OTTLA_SEEDS=10000 cargo test --release -F ottla-host/planted -p ottla-replica --test cluster"),
    ("simulated-worlds", "OTTLA_SEEDS=10000 cargo test --release -F ottla-host/planted -p ottla-sim"),
    ("simulated-restarts", "OTTLA_SEEDS=100 cargo test --release -F ottla-host/planted -p ottla-broker --lib several::restarted"),
    ("simulated-leaders", "OTTLA_SEEDS=100 cargo test --release -F ottla-host/planted -p ottla-broker --lib -- several::planned several::shortened"),
    ("simulated-mirrors", "cargo test --release -F ottla-host/planted -p ottla-sim --test worlds many_seeds_leave -- --ignored"),
    ("log-model", "PROPTEST_CASES=200000 cargo test --release -F ottla-host/planted -p ottla-log a_log_holds_what_the_model_holds"),
    ("large-broker", "cargo test --release -p ottla-broker --test sockets large:: -- --nocapture --test-threads=1"),
    ("large-metadata", "cargo test --release -p ottla-metadata --test large -- --nocapture"),
    ("large-plans", "cargo test --release -p ottla-balance --lib -- --ignored --nocapture"),
    ("large-acls", "cargo test --release -p ottla-metadata --lib a_hundred_thousand_acls"),
    ("hostile-clients", "cargo test --release -p ottla-cli --test tools hostile::"),
    ("many-threads", "OTTLA_ROUNDS=100 cargo test --release -p ottla-broker --test sockets many_threads"),
    ("fuzz", "OTTLA_FUZZ_ROUNDS=1000000 cargo test --release -p ottla-fuzz"),
    ("drill", "interop/run drill --seed 5 --rounds 3 --minutes 2"),
    ("kill9-moved", "cargo run --release -p ottla-bench -- kill9 --rounds 20 --end move"),
    ("tier-figures", "interop/run tier-figures --megabytes 2000"),
    ("streams-kills", "cargo test --release -p ottla-streams --test streams -- --ignored after_50_kills"),
    ("streams-slow", "cargo test --release -p ottla-streams --lib -- --ignored two_thousand_slow_records"),
    ("growing-kafka", "interop/run growing --server kafka"),
    ("connect-kills", "interop/run connect --only kills --rounds 100"),
    ("registry-kills", "interop/run registry --only kills --rounds 100"),
    ("databases-kills", "interop/run databases --only kills --rounds 100"),
    ("tier-kills-minio", "interop/run tier-kills --only minio --rounds 100"),
    ("lake-commits", "cargo test --release -p ottla-lake --lib ten_thousand -- --ignored"),
    ("mirror-kills", "interop/run mirrors --only secured,oldest,ottla --rounds 100"),
    ("share-kills", "interop/run share --only kills --rounds 30"),
    ("readme-picture", "kept=$(mktemp); cp docs/console.png $kept; trap 'cp $kept docs/console.png; rm $kept' EXIT; interop/run readme-picture"),
    ("same-packages", "set -e; cargo xtask package; other=$(mktemp -d); git clone -q . $other; \
        mkdir -p $other/target/package; find target/package -name '*.fdata' -exec cp -t $other/target/package {} +; \
        (cd $other; CARGO_TARGET_DIR=$other/target cargo xtask package); cmp target/package/SHA256SUMS $other/target/package/SHA256SUMS; rm -rf $other"),
    ("broker-figures", "cargo run --release -p ottla-bench -- compare --rounds 5"),
];

/// The suites with a judge from outside, in the order of the page.
const JUDGES: &[(&str, &str)] = &[
    ("tier-apache", "Apache Kafka's tests of tiered storage"),
    ("answers", "the responses of Apache Kafka"),
    ("oracle", "Apache Kafka on the same files"),
    ("tools", "Apache Kafka's tools"),
    ("java", "Apache Kafka's Java clients"),
    ("librdkafka", "librdkafka"),
    ("python", "kafka-python"),
    ("go", "franz-go"),
    ("groups", "five clients in groups"),
    ("transactions", "five clients in transactions"),
    ("streams-judge", "Kafka Streams"),
    ("ksqldb-cases", "ksqlDB's query validation tests, from the folder `KSQLDB_CASES`"),
    ("sql-duckdb", "DuckDB"),
];

/// Returns all suites: those with a judge from outside, and then the others by their names.
pub(super) fn all_suites(lanes: &[&str]) -> Vec<SoakSuite> {
    let long = LONG_LANES
        .iter()
        .map(|(lane, rounds)| (format!("{lane}-long"), format!("interop/run {lane} --rounds {rounds}")));
    let is_suite = |lane: &&&str| !lane.ends_with("-short") && COMMANDS.iter().all(|(name, _)| name != *lane);
    let lanes = lanes.iter().filter(is_suite).map(|lane| (lane.to_string(), format!("interop/run {lane}"))).chain(long);
    let others = COMMANDS.iter().map(|(name, command)| (name.to_string(), command.to_string()));
    let position = |name: &str| JUDGES.iter().position(|(own, _)| *own == name);
    let suite =
        |(name, command): (String, String)| SoakSuite { judge: position(&name).map(|at| JUDGES[at].1), name, command };
    let mut suites: Vec<SoakSuite> = lanes.chain(others).map(suite).collect();
    suites.sort_by_key(|suite| (position(&suite.name).unwrap_or(usize::MAX), suite.name.clone()));
    suites
}
