//! How the tools that read a queue join its group, and leave it.

use crate::connection::{self, Properties};
use crate::failure::Failure;
use crate::{output, properties};
use ottla_client::{Client, ShareConsumer, Wait};
use std::fmt::Display;
use std::time::Duration;

/// Returns the settings of a file, replaced by `key=value` pairs.
pub(crate) fn settings(file: Option<&str>, pairs: &[String]) -> Result<Properties, Failure> {
    let mut settings = connection::properties(file)?;
    for text in pairs {
        let (key, value) = properties::pair(text).map_err(failure)?;
        settings.insert(key, value);
    }
    Ok(settings)
}

/// Connects, waiting up to `patience` for a broker.
pub(crate) fn connect(brokers: &str, settings: &Properties, patience: Duration) -> Result<Client, Failure> {
    let mut settings = settings.clone();
    connection::set_nodes(&mut settings, "bootstrap.servers", brokers);
    connection::client(&settings, patience)
}

/// Starts a member of `group` that reads `topic`.
pub(crate) fn join(
    client: &Client,
    [group, topic]: [&str; 2],
    settings: &Properties,
) -> Result<ShareConsumer, Failure> {
    let builder = client.share_consumer(group).topics([topic]);
    settings.iter().fold(builder, |builder, (name, value)| builder.set(name, value)).start().wait().map_err(failure)
}

/// Leaves the group. A failure is printed and ends nothing, because its records are delivered again.
pub(crate) fn leave(queue: ShareConsumer) {
    if let Err(error) = queue.close().wait() {
        output::note(format_args!("WARN {error}"));
    }
}

pub(crate) fn failure(error: impl Display) -> Failure {
    Failure::new(error.to_string())
}
