//! The work by whose profile the packaged program is optimized. It needs no other program than Ottla.

use std::fmt::Write as _;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

use super::cluster::Cluster;
use crate::cluster::TopicShape;
use crate::failure::{Doing, Result, said};
use crate::protocol::link::tls;
use crate::server::contender::Contender;
use crate::server::process::output;
use crate::server::{Kind, layout};

const SECONDS: u32 = 3;
const ORDERS: u32 = 20_000;

/// Records a second, whether the clients use TLS, and further options of the producer.
const LOADS: [(u32, bool, &str); 8] = [
    (50, false, ""),
    (3000, false, ""),
    (3000, false, "--command-property linger.ms=0 enable.idempotence=false"),
    (3000, true, "--command-property compression.type=lz4"),
    (3000, true, "--command-property compression.type=zstd linger.ms=50"),
    (1000, false, "--command-property compression.type=gzip linger.ms=50"),
    (9000, false, "--command-property compression.type=snappy linger.ms=200 batch.size=200000"),
    (200, false, "--transaction-duration-ms 50"),
];

/// Each `SELECT` with a limit ends when its stored query has processed the last order.
const QUERIES: &str = "
    CREATE STREAM orders (id BIGINT, shop STRING, cents BIGINT, note STRING) WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='JSON');
    CREATE TABLE shops (shop STRING PRIMARY KEY, city STRING) WITH (VALUE_FORMAT='AVRO', PARTITIONS=1);
    INSERT INTO shops (ROWTIME, shop, city) VALUES (0, 's0', 'Oslo'), (0, 's1', 'Rome');
    CREATE STREAM large WITH (VALUE_FORMAT='AVRO') AS SELECT id, shop, cents FROM orders WHERE cents > 100;
    CREATE TABLE sums AS SELECT shop, SUM(cents) AS cents, MIN(id) AS id FROM large WINDOW TUMBLING (SIZE 1 MINUTE) GROUP BY shop;
    CREATE STREAM placed AS SELECT o.shop, id, city FROM orders o LEFT JOIN shops s ON o.shop = s.shop;
    CREATE MATERIALIZED VIEW totals AS SELECT o.shop, city, SUM(cents) AS cents, MIN(id) AS id
        FROM orders o LEFT JOIN shops s AS OF NOW ON o.shop = s.shop GROUP BY 1, 2;
    SELECT id FROM totals WHERE id = 0 EMIT CHANGES LIMIT 1;
    SELECT id FROM sums WHERE id = 0 EMIT CHANGES LIMIT 1;
    SELECT id FROM placed WHERE id = 0 EMIT CHANGES LIMIT 1;
    SELECT shop, COUNT(*) AS n, SUM(cents) AS total FROM orders WHERE cents > 10 GROUP BY shop ORDER BY total DESC LIMIT 5";

/// Runs the work. It fails unless all servers stop cleanly, because a process writes its counts when it exits.
pub(crate) fn run() -> Result<()> {
    let folder = crate::scratch_folder(None)?;
    let mut orders = String::new();
    for id in (0..ORDERS).rev() {
        let (shop, cents, note) = (id % 500, 999 - id % 1000, format!("order {id} ").repeat(40));
        // Writing to a string cannot fail.
        let _ = writeln!(orders, r#"{{"id":{id},"shop":"s{shop}","cents":{cents},"note":"{note}"}}"#);
    }
    std::fs::write(folder.path().join("orders"), orders).doing("write the orders")?;
    tls::write_stores(folder.path())?;
    replicate(folder.path())?;
    query(folder.path())
}

fn ottla(folder: &Path, words: &str) -> Result<Command> {
    let mut command = Command::new(layout::ottla_binary()?);
    command.args(words.split_whitespace()).current_dir(folder);
    Ok(command)
}

fn replicate(folder: &Path) -> Result<()> {
    let mut cluster = Cluster::start(&Contender::usual(Kind::Ottla), folder.join("nodes"), folder, false)?;
    for (rate, has_tls, options) in LOADS {
        let topic = cluster.create_topic(TopicShape::usual(12))?.topic;
        std::fs::write(folder.join("client"), cluster.client_settings(has_tls).join("\n")).doing("write settings")?;
        let address = cluster.client_address(has_tls);
        let both = format!(
            "--bootstrap-server {address} --command-config client --topic {topic} --num-records {}",
            rate * SECONDS
        );
        let reading = "--timeout 120000 --command-property isolation.level=read_committed --command-property auto.commit.interval.ms=50";
        let writing = "--payload-file orders --key-distribution random --record-key-range 1000";
        let mut consumer = ottla(folder, &format!("consumer-perf-test {both} {reading}"))?;
        let mut producer =
            ottla(folder, &format!("producer-perf-test {both} {writing} --throughput {rate} {options}"))?;
        std::thread::scope(|scope| {
            let reader = scope.spawn(|| output(&mut consumer));
            output(&mut producer)?;
            reader.join().map_err(|_| said("the thread of the consumer panicked"))?
        })?;
    }
    cluster.stop()
}

/// The temporary cluster ends when its input is closed, also after an error here.
fn query(folder: &Path) -> Result<()> {
    let mut command = ottla(folder, "--temporary")?;
    let mut server = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().doing("start ottla --temporary")?;
    let mut line = String::new();
    BufReader::new(server.stdout.as_mut().expect("the output is a pipe"))
        .read_line(&mut line)
        .doing("read its addresses")?;
    let addresses: serde_json::Value = serde_json::from_str(&line).map_err(said)?;
    let [brokers, registry, connect] = ["bootstrap_servers", "schema_registry_url", "connect_url"]
        .map(|name| addresses[name].as_str().unwrap_or_default());
    let orders = std::fs::File::open(folder.join("orders")).doing("open the orders")?;
    output(ottla(folder, &format!("console-producer --bootstrap-server {brokers} --topic orders"))?.stdin(orders))?;
    output(ottla(folder, &format!("sql -b {brokers} --registry {registry} --connect {connect}"))?.arg(QUERIES))?;
    let status = server.wait().doing("wait for the temporary cluster")?;
    status.success().then_some(()).ok_or_else(|| said(format_args!("the temporary cluster stopped with {status}")))
}
