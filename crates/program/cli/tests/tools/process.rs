//! The program as a process of its own, and what the system tells about it.

use std::fs::File;
use std::io::{BufRead, BufReader, Lines};
use std::net::SocketAddr;
use std::process::{Child, ChildStdout, Command, Stdio};

/// A broker that was started as a user does.
pub(crate) struct Server {
    child: Child,
    pub(crate) address: SocketAddr,
    /// Its standard output stays open, so that the rest of the banner goes somewhere.
    _output: Lines<BufReader<ChildStdout>>,
    data: tempfile::TempDir,
}

/// File with the log, in the folder of the data.
const LOG: &str = "log";

impl Server {
    /// Starts one with settings, `key=value`.
    #[allow(dead_code, reason = "only the tests of tools need no environment")]
    pub(crate) fn start_with(settings: &[&str]) -> Server {
        Server::start_with_environment(&[], settings)
    }

    /// Starts one with environment variables and settings.
    pub(crate) fn start_with_environment(environment: &[(&str, &str)], settings: &[&str]) -> Server {
        Server::start_in(tempfile::tempdir().unwrap(), environment, settings)
    }

    /// Stops it cleanly, passes its log directory to `change`, and starts it again with default settings.
    #[allow(dead_code, reason = "only the tests of tools restart a broker")]
    pub(crate) fn restart_after(mut self, change: impl FnOnce(&std::path::Path)) -> Server {
        let data = std::mem::replace(&mut self.data, tempfile::tempdir().unwrap());
        assert!(self.stop());
        change(&data.path().join("data"));
        Server::start_in(data, &[], &[])
    }

    fn start_in(data: tempfile::TempDir, environment: &[(&str, &str)], settings: &[&str]) -> Server {
        let mut child = Command::new(env!("CARGO_BIN_EXE_ottla"))
            .args(["start", "--listen", "127.0.0.1:0", "--override", "ottla.http.listener="])
            .args(["--override", "ottla.quick.start=", "--data"])
            .arg(data.path().join("data"))
            .args(settings.iter().flat_map(|setting| ["--override", *setting]))
            .envs(environment.iter().copied())
            .stdout(Stdio::piped())
            .stderr(File::create(data.path().join(LOG)).unwrap())
            .spawn()
            .unwrap();
        let mut banner = BufReader::new(child.stdout.take().unwrap()).lines();
        let line = banner.by_ref().find_map(|line| line.unwrap().trim().strip_prefix("broker").map(str::to_owned));
        let line = line.expect("the banner tells where the broker is");
        let port = line.split_whitespace().next().and_then(|at| at.rsplit_once(':')).unwrap().1;
        let address = SocketAddr::from(([127, 0, 0, 1], port.parse().unwrap()));
        Server { child, address, _output: banner, data }
    }

    /// A number of `/proc/PID/status` in bytes.
    fn bytes_of(&self, field: &str) -> u64 {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.child.id())).unwrap();
        let line = status.lines().find_map(|line| line.strip_prefix(field)).unwrap();
        line.trim_matches([':', ' ', '\t', 'k', 'B']).parse::<u64>().unwrap() * 1024
    }

    /// Memory that it has in RAM, without the pages of the program. Those are most of an unoptimized build.
    pub(crate) fn resident(&self) -> u64 {
        self.bytes_of("RssAnon")
    }

    /// The most that it ever had in RAM, likewise.
    pub(crate) fn resident_peak(&self) -> u64 {
        self.bytes_of("VmHWM").saturating_sub(self.bytes_of("RssFile"))
    }

    /// What it has logged.
    pub(crate) fn log(&self) -> String {
        std::fs::read_to_string(self.data.path().join(LOG)).unwrap()
    }

    /// Asks it to stop; whether it did so cleanly.
    pub(crate) fn stop(self) -> bool {
        let id = i32::try_from(self.child.id()).ok().and_then(rustix::process::Pid::from_raw).unwrap();
        rustix::process::kill_process(id, rustix::process::Signal::TERM).unwrap();
        self.ends()
    }

    /// Waits for its end; whether it was clean.
    pub(crate) fn ends(mut self) -> bool {
        self.child.wait().unwrap().success()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // It is gone already where it was stopped.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
