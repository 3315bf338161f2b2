//! Instances of an application that are processes of their own, so that they can be killed. Each runs a test of the
//! same program.
#![expect(clippy::unwrap_used, reason = "a test fails by unwrap")]

use ottla_streams::Streams;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

/// Names the settings file in processes that are instances.
const SETTINGS: &str = "OTTLA_STREAMS_SETTINGS";

/// Runs the application if this process is an instance.
pub(crate) fn run(application: Streams) {
    if let Ok(settings) = std::env::var(SETTINGS) {
        application.config(settings).run().unwrap();
    }
}

/// A process that is killed when this is dropped.
pub(crate) struct Instance {
    process: Child,
    /// Its state directory.
    pub(crate) state: PathBuf,
}

impl Instance {
    /// Starts an instance on a cluster. `test` is the one that calls `run`.
    pub(crate) fn start(test: &str, address: &str, state: PathBuf, settings: &[(&str, &str)]) -> Instance {
        let own = format!("bootstrap.servers={address}\nstate.dir={}\n", state.display());
        let given: String = settings.iter().map(|(name, value)| format!("{name}={value}\n")).collect();
        let file = state.with_extension("properties");
        std::fs::write(&file, own + &given).unwrap();
        let mut command = Command::new(std::env::current_exe().unwrap());
        command.args([test, "--exact", "--ignored", "--nocapture"]).env(SETTINGS, file);
        Instance { process: command.stdout(Stdio::null()).spawn().unwrap(), state }
    }
}

impl Drop for Instance {
    fn drop(&mut self) {
        self.process.kill().unwrap();
        self.process.wait().unwrap();
    }
}
