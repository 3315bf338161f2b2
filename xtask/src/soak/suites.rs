//! The suites of the soak. Each lane is a suite, so a new lane needs no row here.

/// One command that passes or fails.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct SoakSuite {
    pub(super) name: String,
    pub(super) command: String,
    /// The program from outside of this project that judges the results.
    pub(super) judge: Option<&'static str>,
}

/// The lanes that run with arguments.
const LANE_ARGUMENTS: &[(&str, &str)] = &[
    ("backup-growth", "--rounds 30"),
    ("backups", "--rounds 20"),
    ("drill", "--rounds 20"),
    ("java-plugins", "--rounds 20"),
    ("lake-faults", "--rounds 30"),
    ("lake-java", "--rounds 100"),
    ("lake-kills", "--rounds 100"),
    ("mongodb", "--rounds 100"),
    ("mqtt", "--rounds 100"),
    ("s3-sink", "--rounds 100"),
    ("sinks", "--rounds 100"),
    ("tier-figures", "--megabytes 2000"),
    ("tier-kills", "--rounds 100"),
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
    ("kill9-moved", "cargo run --release -p ottla-bench -- kill9 --rounds 20 --end move"),
    ("kill9-long", "cargo run --release -p ottla-bench -- kill9 --rounds 100"),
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
    let of_lane = |lane: &&str| {
        let arguments = LANE_ARGUMENTS.iter().find(|(own, _)| own == lane).map_or("", |(_, arguments)| arguments);
        (lane.to_string(), format!("interop/run {lane} {arguments}").trim_end().to_owned())
    };
    let lanes = lanes.iter().filter(|lane| COMMANDS.iter().all(|(name, _)| name != *lane)).map(of_lane);
    let others = COMMANDS.iter().map(|(name, command)| (name.to_string(), command.to_string()));
    let position = |name: &str| JUDGES.iter().position(|(own, _)| *own == name);
    let suite =
        |(name, command): (String, String)| SoakSuite { judge: position(&name).map(|at| JUDGES[at].1), name, command };
    let mut suites: Vec<SoakSuite> = lanes.chain(others).map(suite).collect();
    suites.sort_by_key(|suite| (position(&suite.name).unwrap_or(usize::MAX), suite.name.clone()));
    suites
}
