//! Runs the `credential_process` of a profile.

use super::keys::{DOCUMENT_BYTES_MAX, Issued, KeyError};
use ottla_host::Host;
use std::io::{self, Read};
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use tokio::sync::oneshot;

/// Errors do not repeat the command or its output, because both may have secrets.
const NAME: &str = "the profile's credential_process";
const RUN_MAX: Duration = Duration::from_secs(60);
const EXIT_POLL: Duration = Duration::from_millis(5);

/// A process that ends with its caller.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        drop(self.0.kill().and_then(|()| self.0.wait()));
    }
}

pub(super) async fn issue(host: &Host, command: &str) -> Result<Issued, KeyError> {
    let output = host.within(RUN_MAX, output(host, command)).await.unwrap_or(Err(io::ErrorKind::TimedOut.into()));
    Issued::of_json(NAME, &output.map_err(|error| KeyError::not_issued(NAME, error))?)
}

async fn output(host: &Host, command: &str) -> io::Result<String> {
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", command]).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null());
    let mut running = Running(shell.spawn()?);
    let pipe = running.0.stdout.take().expect("the output is piped").take(DOCUMENT_BYTES_MAX);
    let (sender, text) = oneshot::channel();
    // A child of the program may keep the pipe open, so no shared thread waits for it.
    std::thread::Builder::new()
        .name("aws-keys".to_owned())
        .spawn(move || drop(sender.send(io::read_to_string(pipe))))?;
    let text = text.await.map_err(io::Error::other)?;
    loop {
        match running.0.try_wait()? {
            Some(status) if status.success() => return text,
            Some(status) => return Err(io::Error::other(format!("it has ended with {status}"))),
            None => host.sleep(EXIT_POLL).await,
        }
    }
}
