//! From exec to the first acknowledgement, and the memory of an idle broker.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use crate::failure::Result;
use crate::protocol::topics;
use crate::server::{Kind, Server, layout, process};

const TOPIC: &str = "startup";
const IDLE: Duration = Duration::from_secs(5);

/// Arguments of `startup`.
#[derive(clap::Args, Clone, Debug)]
pub(crate) struct Options {
    /// Servers.
    #[arg(long, value_delimiter = ',', default_value = "ottla,kafka")]
    pub(crate) servers: Vec<Kind>,
    /// Starts of each kind; medians are shown.
    #[arg(long, default_value_t = 5)]
    pub(crate) rounds: u32,
    /// Folder for the servers' data.
    #[arg(long)]
    pub(crate) folder: Option<PathBuf>,
}

/// The medians of one server, from exec to the first acknowledgement.
pub(crate) struct StartFigures {
    pub(crate) server: Kind,
    pub(crate) with_format: Duration,
    pub(crate) after_stop: Duration,
    pub(crate) after_kill: Duration,
    pub(crate) idle_megabytes: f64,
}

/// Measures, prints and returns the figures of each server.
pub(crate) fn run(options: &Options) -> Result<Vec<StartFigures>> {
    let mut all = Vec::new();
    for kind in &options.servers {
        let folder = crate::scratch_folder(options.folder.as_deref())?;
        if kind.is_jvm() {
            // Finding the JDK and the jars is no part of a start.
            layout::broker_jvm()?;
        }
        let (mut fresh, mut clean, mut killed, mut idle) = (Vec::new(), Vec::new(), Vec::new(), 0);
        for round in 0..options.rounds {
            let began = Instant::now();
            let mut server = super::formatted(*kind, &folder.path().join(round.to_string()))?;
            fresh.push(first_ack(&mut server, began, true)?);
            server.stop()?;
            clean.push(first_ack(&mut server, Instant::now(), false)?);
            server.kill()?;
            killed.push(first_ack(&mut server, Instant::now(), false)?);
            if round + 1 == options.rounds {
                std::thread::sleep(IDLE);
                idle = process::resident(server.pid()?)?;
            }
        }
        let [with_format, after_stop, after_kill] = [fresh, clean, killed].map(super::median);
        let idle_megabytes = idle as f64 / 1e6;
        println!(
            "{:<14} exec to first ack: {with_format:.1?} with format, {after_stop:.1?} after a clean stop, \
             {after_kill:.1?} after kill -9; idle {idle_megabytes:.1} MB",
            kind.name(),
        );
        all.push(StartFigures { server: *kind, with_format, after_stop, after_kill, idle_megabytes });
    }
    Ok(all)
}

fn first_ack(server: &mut Server, began: Instant, create: bool) -> Result<Duration> {
    server.spawn()?;
    let mut client = server.connect()?;
    if create {
        topics::create(&mut client, &topics::NewTopic { name: TOPIC, partitions: 1, configs: &[] })?;
    }
    topics::ack_every_partition(&mut client, TOPIC, 1)?;
    Ok(began.elapsed())
}
