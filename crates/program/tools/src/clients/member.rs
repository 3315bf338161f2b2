//! How the tools that read a queue join its group, and leave it.

use crate::connection::Properties;
use crate::failure::Failure;
use crate::output;
use ottla_client::{Client, ShareConsumer, Wait};

/// Starts a member of `group` that reads `topic`.
pub(crate) fn join(
    client: &Client,
    [group, topic]: [&str; 2],
    settings: &Properties,
) -> Result<ShareConsumer, Failure> {
    let builder = client.share_consumer(group).topics([topic]);
    settings.iter().fold(builder, |builder, (name, value)| builder.set(name, value)).start().wait().map_err(Failure::of)
}

/// Leaves the group. A failure is printed and ends nothing, because its records are delivered again.
pub(crate) fn leave(queue: ShareConsumer) {
    if let Err(error) = queue.close().wait() {
        output::note(format_args!("WARN {error}"));
    }
}
