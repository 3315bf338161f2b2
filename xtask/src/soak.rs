//! The heavy suites in full size, and the file that keeps what they printed.

use std::fmt::Write as _;
use std::path::Path;
use std::process::Command;
use std::{fs, io};

/// Lines kept of each suite's output.
const LINES_KEPT: usize = 40;

/// The title and the shell command of each suite.
const SUITES: &[(&str, &str)] = &[
    (
        "Simulated replication: 10,000 seeds",
        "OTTLA_SEEDS=10000 cargo test --release -F ottla-host/planted -p ottla-replica --test cluster",
    ),
    (
        "Simulation: 10,000 seeds, and all planted bugs",
        "OTTLA_SEEDS=10000 cargo test --release -F ottla-host/planted -p ottla-sim",
    ),
    (
        "Simulated restarts in a cluster: 100 seeds",
        "OTTLA_SEEDS=100 cargo test --release -F ottla-host/planted -p ottla-broker --lib several::restarted",
    ),
    (
        "Simulated changes of leader and shortened logs: 100 seeds",
        "OTTLA_SEEDS=100 cargo test --release -F ottla-host/planted -p ottla-broker --lib -- several::planned several::shortened",
    ),
    (
        "The log against its model: 200,000 lives",
        "PROPTEST_CASES=200000 cargo test --release -F ottla-host/planted -p ottla-log a_log_holds_what_the_model_holds",
    ),
    (
        "100,000 transactional ids after a start; compaction of 10,000,000 records beside requests",
        "cargo test --release -p ottla-broker --test large -- --nocapture --test-threads=1",
    ),
    (
        "Metadata of 100,000 partitions with three replicas",
        "cargo test --release -p ottla-metadata --test large -- --nocapture",
    ),
    ("Plans for 100 brokers in time", "cargo test --release -p ottla-balance --lib -- --ignored --nocapture"),
    ("100,000 ACLs in time", "cargo test --release -p ottla-metadata --lib a_hundred_thousand_acls"),
    ("A good client is served in time beside hostile ones", "cargo test --release -p ottla-cli --test tools hostile::"),
    (
        "Three brokers with 32 workers each: 100 rounds",
        "OTTLA_ROUNDS=100 cargo test --release -p ottla-broker --test sockets many_threads",
    ),
    ("Fuzz targets: 1,000,000 mutations each", "OTTLA_FUZZ_ROUNDS=1000000 cargo test --release -p ottla-fuzz"),
    (
        "kill -9, then a copy under another boot id: 20 rounds",
        "cargo run --release -p ottla-bench -- kill9 --rounds 20 --end move",
    ),
    ("kill -9 under idempotent load: 100 rounds", "cargo run --release -p ottla-bench -- kill9 --rounds 100"),
    (
        "Exactly once in Streams: 50 kills",
        "cargo test --release -p ottla-streams --test streams -- --ignored after_50_kills",
    ),
    (
        "Streams: slow records, and 90 s without brokers",
        "cargo test --release -p ottla-streams --lib -- --ignored two_thousand_slow_records",
    ),
    ("Lanes with real clients and Apache Kafka", "interop/run"),
    ("The drill: 20 seeds", "interop/run drill --rounds 20"),
    ("Adding, draining and replacing nodes of Apache Kafka", "interop/run growing --server kafka"),
    ("Connect and the schema registry: 100 kills each", "interop/run connect registry --only kills --rounds 100"),
    ("SQL: 30 kills, and 30 seeds beside DuckDB", "interop/run sql --only kills,duckdb --rounds 30"),
    ("SQL against its model: 100,000 queries", "PROPTEST_CASES=100000 cargo test --release -p ottla-sql --lib model"),
    ("Connect: what needs further starts of Java's worker", "interop/run connect-java"),
    ("Java plug-ins: failures, originals, and 20 kills", "interop/run java-plugins --rounds 20"),
    ("Figures of Java plug-ins", "interop/run java-figures"),
    ("Connectors for databases beside Debezium", "interop/run databases-debezium"),
    ("Connectors for databases: 100 kills each", "interop/run databases --only kills --rounds 100"),
    ("Search sink and HTTP sink against OpenSearch: 100 kills each", "interop/run sinks --rounds 100"),
    ("S3 sink against MinIO: 100 kills", "interop/run s3-sink --rounds 100"),
    ("Memory of the S3 sink with 200 partitions", "interop/run s3-sink-figures"),
    ("MQTT source against Mosquitto: 100 kills", "interop/run mqtt --rounds 100"),
    ("Figures of SQL", "interop/run sql-figures"),
    ("Figures of the MQTT source", "interop/run mqtt-figures"),
    ("MongoDB's sink and source beside the original: 100 kills", "interop/run mongodb --rounds 100"),
    ("Figures of MongoDB's sink and source", "interop/run mongodb-figures"),
    (
        "Figures of Connect and the schema registry",
        "interop/run connect-figures databases-figures registry-figures rules-figures",
    ),
    ("Figures of the container image and the console", "interop/run image-figures console-figures console-scale"),
    (
        "A build in another folder gives the same packages",
        "set -e; cargo xtask package; other=$(mktemp -d); git clone -q . $other; \
         (cd $other; CARGO_TARGET_DIR=$other/target cargo xtask package); \
         cmp target/package/SHA256SUMS $other/target/package/SHA256SUMS; rm -rf $other",
    ),
    ("Figures of temporary clusters", "interop/run temporary-figures"),
    ("Figures of tiered storage", "interop/run tier-figures --megabytes 2000"),
    ("Tiered storage: 100 kills", "interop/run tier-kills --rounds 100"),
    ("Tiered storage: 100 kills on MinIO", "interop/run tier-kills --only minio --rounds 100"),
    ("The lake on MinIO", "interop/run lake"),
    ("The lake: stopped tables, other programs and random records", "interop/run lake-faults --rounds 30"),
    ("The lake: 100 kills in each setup", "interop/run lake-kills --rounds 100"),
    ("The lake: Spark and Iceberg's library", "interop/run lake-java --rounds 100"),
    ("The lake: 10,000 commits", "cargo test --release -p ottla-lake --lib ten_thousand -- --ignored"),
    ("Figures of the lake", "interop/run lake-figures"),
    ("Apache Kafka's tests of tiered storage", "interop/run tier-apache"),
    ("Mirrors: 100 kills from each source", "interop/run mirrors --only secured,oldest,ottla --rounds 100"),
    (
        "Mirrors: random changes on both sides",
        "cargo test --release -F ottla-host/planted -p ottla-sim --test worlds many_seeds_leave -- --ignored",
    ),
    ("Figures of mirrors beside MirrorMaker", "interop/run mirror-figures"),
    ("Backups: a cluster that is lost after 20 kills, and Apache Kafka as a source", "interop/run backups --rounds 20"),
    ("Figures of backups beside a mirror", "interop/run backup-figures"),
    ("A restore from 6,000 points costs at most twice that from 600", "interop/run backup-growth --rounds 30"),
    ("Share groups: 30 kills", "interop/run share --only kills --rounds 30"),
    ("Figures of share groups and streams groups", "interop/run share-figures streams-groups-figures"),
    ("Comparison with Apache Kafka and the floor", "cargo run --release -p ottla-bench -- compare --rounds 5"),
];

/// Runs every suite and puts what they printed at the top of `target/soak.md`, under commit and date. Returns how many
/// suites ran; an error names those that failed, after all have run.
pub fn soak(root: &Path) -> Result<usize, String> {
    run("build", root, "cargo build --release --features ottla-cli/mongodb").map_err(|error| error.to_string())?;
    let mut section = format!(
        "## {} at {}\n",
        said(root, &["date", "+%Y-%m-%d"]),
        said(root, &["git", "rev-parse", "--short", "HEAD"])
    );
    let mut failed = Vec::new();
    for &(title, command) in SUITES {
        let ran = run(title, root, command).map_err(|error| error.to_string())?;
        let verdict = if ran.0 { "passed" } else { "failed" };
        let _ = write!(section, "\n### {}: {verdict}\n\n    {}\n", title, ran.1.join("\n    "));
        if !ran.0 {
            failed.push(title);
        }
    }
    keep(&root.join("target/soak.md"), &section).map_err(|error| format!("write target/soak.md: {error}"))?;
    if failed.is_empty() { Ok(SUITES.len()) } else { Err(format!("failed: {}", failed.join("; "))) }
}

/// Runs a command, shows its output, and returns whether it succeeded with the last lines that it printed.
fn run(title: &str, root: &Path, command: &str) -> io::Result<(bool, Vec<String>)> {
    println!("== {title}: {command}");
    let output = Command::new("sh").args(["-c", command]).current_dir(root).output()?;
    let text = String::from_utf8_lossy(&output.stdout);
    println!("{text}{}", String::from_utf8_lossy(&output.stderr));
    let lines: Vec<String> = text.lines().map(str::to_owned).collect();
    Ok((output.status.success(), lines[lines.len().saturating_sub(LINES_KEPT)..].to_vec()))
}

fn said(root: &Path, command: &[&str]) -> String {
    let output = Command::new(command[0]).args(&command[1..]).current_dir(root).output();
    output.map_or_else(|_| "unknown".to_owned(), |output| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

/// Puts a section above the older ones.
fn keep(page: &Path, section: &str) -> io::Result<()> {
    let older = if page.exists() { fs::read_to_string(page)? } else { String::new() };
    fs::write(page, format!("{section}\n{older}"))
}
