//! The options that are handled around the tools: `--profile` and `--json`.

mod choice;
pub(crate) mod profiles;
mod readings;

pub use choice::{Caller, Chosen, apply_profile, profile_option, take_profile};
pub use readings::{READINGS, with_json};

use crate::failure::Failure;
use crate::output::{self, json};
use clap::ArgMatches;

/// What those options mean for one command line.
#[derive(Debug, Default)]
pub struct Common {
    is_json: bool,
    /// Whether the program was called by the name of one of Kafka's scripts, whose exit codes then apply.
    is_script: bool,
    /// The profile, if the command may change something.
    announced: Option<Chosen>,
}

impl Common {
    /// Refuses `--json` for an action that prints none, before that action can change anything.
    pub fn read(program: &ArgMatches, chosen: Option<Chosen>, caller: Caller) -> Result<Common, Failure> {
        let Some((tool, matches)) = program.subcommand() else { return Ok(Common::default()) };
        let is_json = readings::given(matches, readings::JSON);
        let is_reading = readings::is_reading(tool, matches);
        if is_json && !is_reading {
            let all = readings::actions(tool).join(", ");
            let listed = all.rsplit_once(", ").map(|(first, last)| format!("{first} or {last}"));
            return Err(Failure::new(format!("--json needs {}", listed.unwrap_or(all))));
        }
        let announced = chosen.filter(|_| !is_reading && tool != "consume");
        Ok(Common { is_json, is_script: caller == Caller::Script, announced })
    }

    /// Runs a command.
    pub fn around(&self, command: impl FnOnce() -> Result<(), Failure>) -> Result<(), Failure> {
        self.announced.iter().for_each(output::note);
        if self.is_json {
            return json::print(command);
        }
        command().or_else(|failure| if self.is_script && failure.is_ignored_by_kafka { Ok(()) } else { Err(failure) })
    }
}
