//! The suites of the soak. Each lane is a suite, so a new lane needs no row here. The gate's `LANE-short` is a part of its lane.

use std::collections::BTreeMap;

/// One command that passes or fails.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct SoakSuite {
    pub(super) name: String,
    pub(super) command: String,
    pub(super) purpose: SuitePurpose,
}

impl SoakSuite {
    /// Returns whether `interop/run` runs it. The other suites build what they test.
    pub(super) fn is_lane(&self) -> bool {
        self.command.starts_with("interop/run ")
    }
}

#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) enum SuitePurpose {
    /// A program from outside of this project judges the results.
    Judge(&'static str),
    Rules,
    /// It repeats another suite or a test of the gate with more rounds.
    Search,
    Figures,
}

/// Names with their shell commands. A suite with the name of a lane runs instead of that lane.
type SuiteTable = &'static [(&'static str, &'static str)];

#[rustfmt::skip]
const RULES: SuiteTable = &[
    ("ksqldb-cases", "test -d \"$KSQLDB_CASES\" || exit 77; cargo test --release -p ottla-sql --lib ksqldb -- --ignored --nocapture"),
    ("sql-duckdb", "interop/run sql --only files,duckdb --rounds 30"),
    ("sql-tpc", "interop/run sql --only tpch,tpcds"),
    ("sql-views", "interop/run sql --only tpch-views,nexmark-views,database-views,captured-views,slow-views"),
    ("drill", "interop/run drill --seed 5 --rounds 3 --minutes 2"),
    ("drill-upgrade", "interop/run drill --rounds 1 --only upgrade"),
    ("growing-kafka", "interop/run growing --server kafka"),
    ("kill9-moved", "interop/run kill9 --rounds 20 --only move"),
    ("lake-commits", "cargo test --release -p ottla-lake --lib ten_thousand -- --ignored"),
    ("neighbours", "interop/run neighbours --seconds 30 --prepare 120"),
    // The tool does not follow a re-export into another crate, so it also gets the crates behind the registry and Connect.
    ("semver", "cargo install --locked --root target/semver cargo-semver-checks@0.52.0 && for release in 0cc1a5c 5809b86; do \
        target/semver/bin/cargo-semver-checks semver-checks --baseline-rev $release --release-type minor \
        -p ottla-client -p ottla-streams -p ottla-testing -p ottla-registry -p ottla-schema -p ottla-connect -p ottla-connector || exit; done"),
    ("streams-slow", "cargo test --release -p ottla-streams --lib -- --ignored two_thousand_slow_records"),
    ("same-packages", "set -e; cargo xtask package; other=$(mktemp -d); git clone -q . $other; \
        mkdir -p $other/target/package; find target/package -name '*.profdata' -exec cp -t $other/target/package {} +; \
        (cd $other; CARGO_TARGET_DIR=$other/target cargo xtask package); cmp target/package/SHA256SUMS $other/target/package/SHA256SUMS; rm -rf $other"),
];

#[rustfmt::skip]
const SEARCHES: SuiteTable = &[
    ("fuzz", "fuzz/run 300"),
    ("planted-bugs", "cargo test --release -F ottla-host/planted -p ottla-sim -p ottla-raft -p ottla-replica -p ottla-metadata --no-fail-fast -- --show-output planted _caught && \
        cargo test --release -p ottla-sql -p ottla-streams --lib --no-fail-fast -- --show-output each_planted_bug"),
    ("simulated-brokers", "OTTLA_SEED_FACTOR=20 xtask/new-seeds 3600 -F ottla-host/planted -p ottla-broker -p ottla-raft -p ottla-replica -- \
        tests::several tests::crashes tests::world::quorum no_seed_breaks_safety what_is_acknowledged_is_on"),
    ("simulated-views", "OTTLA_SEED_FACTOR=50 xtask/new-seeds 3600 -p ottla-sql --lib -- random_view_equals rewriting_keeps_the_rows"),
    ("simulated-worlds", "OTTLA_SEED_FACTOR=10 xtask/new-seeds 3600 -F ottla-host/planted -p ottla-sim --test worlds -- --skip every_planted_bug"),
    ("sql-kills", "interop/run sql --only kills --rounds 30"),
    ("streams-kills", "cargo test --release -p ottla-streams --test streams -- --ignored after_50_kills"),
];

/// The lanes `*figures` belong to these too. Those with many workloads or a JVM get the sizes and warm-ups of the manual's
/// figures, because their defaults take hours.
#[rustfmt::skip]
const FIGURES: SuiteTable = &[
    ("console-scale", "interop/run console-scale"),
    ("databases-figures", "interop/run databases-figures --prepare 110"),
    ("distance-figures", "interop/run distance-figures --prepare 240 --rounds 3 --seconds 5 --records 30000"),
    ("hostile-clients", "cargo test --release -p ottla-cli --test tools hostile::"),
    ("lake-figures", "interop/run lake-figures --prepare 120"),
    ("large-acls", "cargo test --release -p ottla-metadata --lib a_hundred_thousand_acls"),
    ("large-broker", "cargo test --release -p ottla-broker --test sockets large:: -- --nocapture --test-threads=1"),
    ("large-metadata", "cargo test --release -p ottla-metadata --test large -- --nocapture"),
    ("large-plans", "cargo test --release -p ottla-balance --lib -- --ignored --nocapture"),
    ("mirror-figures", "interop/run mirror-figures --prepare 100"),
    ("read-figures", "interop/run read-figures --seconds 5"),
    ("share-figures", "interop/run share-figures --prepare 85"),
    ("sql-figures", "interop/run sql-figures --records 400000 --prepare 15"),
    ("view-figures", "interop/run view-figures --records 200000 --prepare 1 --only streams,flink,nexmark && \
        interop/run view-figures --records 1000000 --seconds 30 --only scaling,latency,growth,memory,idle"),
];

/// It takes a picture for the manual, and proves nothing.
const PICTURE_LANE: &str = "readme-picture";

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
    (
        "ksqldb-cases",
        "ksqlDB's query validation tests, [not all of which give the same rows](testing.md#ksqldbs-cases)",
    ),
    ("sql-duckdb", "DuckDB"),
    ("sql-tpc", "PostgreSQL, with the queries of TPC-H and TPC-DS"),
    ("sql-views", "DuckDB and PostgreSQL, for materialized views"),
];

/// Returns all suites: those with a judge from outside, and then the others by their names.
pub(super) fn all_suites(lanes: &[&str]) -> Vec<SoakSuite> {
    let mut rows = BTreeMap::new();
    for lane in lanes.iter().filter(|lane| !lane.ends_with("-short") && **lane != PICTURE_LANE) {
        let purpose = if lane.ends_with("figures") { SuitePurpose::Figures } else { SuitePurpose::Rules };
        rows.insert(*lane, (format!("interop/run {lane}"), purpose));
    }
    for (table, purpose) in
        [(RULES, SuitePurpose::Rules), (SEARCHES, SuitePurpose::Search), (FIGURES, SuitePurpose::Figures)]
    {
        rows.extend(table.iter().map(|(name, command)| (*name, (command.to_string(), purpose))));
    }
    let judged =
        JUDGES.iter().filter_map(|(name, judge)| Some((*name, (rows.remove(name)?.0, SuitePurpose::Judge(judge)))));
    let all = Vec::from_iter(judged).into_iter().chain(rows);
    all.map(|(name, (command, purpose))| SoakSuite { name: name.to_owned(), command, purpose }).collect()
}
