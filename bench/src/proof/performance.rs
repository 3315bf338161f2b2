//! kafka-producer-perf-test, Apache Kafka's own load, against each server in turn.

use std::path::PathBuf;

use crate::failure::{Doing, Failure, Result};
use crate::protocol::topics;
use crate::server::warm_up::WarmUp;
use crate::server::{Kind, Server, jvm, process};

const PARTITIONS: i32 = 4;

/// Arguments of `performance`.
#[derive(clap::Args, Clone, Debug)]
pub(crate) struct Options {
    /// Servers.
    #[arg(long, value_delimiter = ',', default_value = "ottla,kafka")]
    servers: Vec<Kind>,
    /// Records of each run.
    #[arg(long, default_value_t = 1_000_000)]
    records: u64,
    /// Bytes of each record.
    #[arg(long, default_value_t = 1000)]
    size: u32,
    /// Rounds, each server in turn.
    #[arg(long, default_value_t = 3)]
    rounds: u32,
    #[command(flatten)]
    warm_up: WarmUp,
    /// Folder for the servers' data.
    #[arg(long)]
    folder: Option<PathBuf>,
}

/// Measures and prints the tool's last line and the CPU of the server.
pub(crate) fn run(options: &Options) -> Result<()> {
    let folder = crate::scratch_folder(options.folder.as_deref())?;
    let mut servers = Vec::new();
    for kind in &options.servers {
        let mut server = super::formatted(*kind, folder.path())?;
        server.start()?;
        options.warm_up.server(*kind, "producer-perf-test", || Ok(measure(&mut server, options)?.cpu_seconds))?;
        servers.push(server);
    }
    for _ in 0..options.rounds {
        for server in &mut servers {
            let Outcome { line, cpu_seconds } = measure(server, options)?;
            println!("{:<14} {line}; {cpu_seconds:.2} s of CPU", server.kind.name());
        }
    }
    Ok(())
}

/// The tool's last line, and the CPU of the server.
struct Outcome {
    line: String,
    cpu_seconds: f64,
}

fn measure(server: &mut Server, options: &Options) -> Result<Outcome> {
    let topic = format!("performance-{}", crate::wall_ms());
    let mut client = server.connect()?;
    topics::create(&mut client, &topics::NewTopic { name: &topic, partitions: PARTITIONS, configs: &[] })?;
    let before = process::cpu(server.pid()?)?;
    let line = tool(&server.address().to_string(), &topic, options)?;
    let cpu_seconds = process::cpu(server.pid()?)?.saturating_sub(before).as_secs_f64();
    topics::delete(&mut client, &topic)?;
    Ok(Outcome { line, cpu_seconds })
}

fn tool(address: &str, topic: &str, options: &Options) -> Result<String> {
    let mut command = jvm::command(&jvm::words("tools", None)?)?;
    command.args(["org.apache.kafka.tools.ProducerPerformance", "--topic", topic, "--throughput", "-1"]);
    command.args(["--num-records", &options.records.to_string(), "--record-size", &options.size.to_string()]);
    command.args(["--bootstrap-server", address, "--command-property", "acks=all"]);
    let done = command.output().doing("run kafka-producer-perf-test")?;
    let said = String::from_utf8_lossy(&done.stdout);
    match said.lines().rev().find(|line| line.contains("99.9th")) {
        Some(line) => Ok(line.to_owned()),
        None => {
            Err(Failure::Said(format!("kafka-producer-perf-test: {said}{}", String::from_utf8_lossy(&done.stderr))))
        }
    }
}
