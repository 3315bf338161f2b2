//! The first connection of a tool, which waits for brokers that are not up yet.

use super::Properties;
use crate::failure::Failure;
use crate::output;
use ottla_client::{Client, Config, ConnectError, Wait};
use ottla_host::setting::Setting;
use std::time::{Duration, Instant};

/// Returns the settings of a client.
pub(crate) fn config(properties: &Properties) -> Config {
    Client::config().set_all(properties)
}

/// Returns the time that a setting has. The client reports a value that is no number.
pub(crate) fn timeout(properties: &Properties, setting: &Setting) -> Duration {
    let mut texts = properties.get(setting.name).map(String::as_str).into_iter().chain(setting.default.text());
    Duration::from_millis(texts.find_map(|text| text.trim().parse().ok()).unwrap_or_default())
}

/// Connects. If no broker is up, prints one line to standard error and waits for `timeout`; `Duration::MAX` has no end.
pub fn client(properties: &Properties, timeout: Duration) -> Result<Client, Failure> {
    let begun = Instant::now();
    let connected = match config(properties).connect_timeout(Duration::ZERO).connect().wait() {
        Err(ConnectError::Cluster(error)) if error.may_pass() && begun.elapsed() < timeout => {
            let limit =
                if timeout == Duration::MAX { "until one is up".to_owned() } else { format!("for up to {timeout:?}") };
            output::note(format_args!("WARN Waiting for a broker {limit}: {error}"));
            match config(properties).connect_timeout(timeout.saturating_sub(begun.elapsed())).connect().wait() {
                // The line above has the reason.
                Err(last) if last.to_string() == error.to_string() && output::is_one_stream() => {
                    return Err(Failure::new(format!("no broker has responded within {timeout:?}")));
                }
                connected => connected,
            }
        }
        connected => connected,
    };
    connected.map_err(|error| match error {
        ConnectError::Cluster(error) => Failure::of_request(error),
        other => Failure::of(other),
    })
}
