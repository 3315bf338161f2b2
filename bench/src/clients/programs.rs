//! The programs that put the same load on a broker, each by another client.

use std::path::{Path, PathBuf};
use std::process::Command;

use super::Needed;
use crate::failure::{Doing, Failure, Result};
use crate::server::jvm::LineProgram;
use crate::server::layout;
use crate::server::process::output;

/// A client.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, clap::ValueEnum)]
pub(crate) enum Program {
    /// The Rust client of this repository.
    Ottla,
    /// librdkafka: `cc` has to find its header and library (Debian's librdkafka-dev).
    Librdkafka,
    /// franz-go, built by Go.
    FranzGo,
    /// Apache Kafka's Java client.
    Java,
}

impl Program {
    pub(super) fn name(self) -> &'static str {
        match self {
            Program::Ottla => "ottla",
            Program::Librdkafka => "librdkafka",
            Program::FranzGo => "franz-go",
            Program::Java => "java",
        }
    }

    /// Builds the program in `folder`.
    pub(super) fn built(self, folder: &Path) -> Result<Built> {
        let sources = layout::repository().join("bench/clients");
        let path = folder.join(self.name());
        match self {
            Program::Ottla => {
                Ok(Built::Native { path: std::env::current_exe().doing("find this program")?, verb: Some("client") })
            }
            Program::Librdkafka => {
                let source = sources.join("librdkafka").join("client.c");
                output(
                    Command::new("cc").args(["-std=gnu23", "-O2"]).arg(source).arg("-o").arg(&path).arg("-lrdkafka"),
                )?;
                Ok(Built::Native { path, verb: None })
            }
            Program::FranzGo => {
                let build = ["build", "-mod=readonly", "-o"];
                output(Command::new("go").args(build).arg(&path).arg(".").current_dir(sources.join("go")))?;
                Ok(Built::Native { path, verb: None })
            }
            Program::Java => LineProgram::java("broker", "java", "Client").map(Built::Java),
        }
    }
}

/// A client that is ready to run.
pub(super) enum Built {
    /// Each run is a process.
    Native {
        path: PathBuf,
        verb: Option<&'static str>,
    },
    Java(LineProgram),
}

impl Built {
    /// Does one run, and returns what the program has measured of itself.
    pub(super) fn run(&mut self, arguments: &[String]) -> Result<Needed> {
        let said = match self {
            Built::Native { path, verb } => output(Command::new(path).args(*verb).args(arguments))?,
            Built::Java(program) => program.run(arguments)?,
        };
        let numbers: Vec<f64> = said.split_whitespace().filter_map(|word| word.parse().ok()).collect();
        match numbers[..] {
            [seconds, cpu_seconds] => Ok(Needed { seconds, cpu_seconds }),
            _ => Err(Failure::Said(format!("a client has measured {said:?}"))),
        }
    }
}
