//! Which replica consumers read from.

use ottla_host::setting::Fault;

use super::Given;

/// The class whose place `Leader::nearest` of the replicas takes.
const BY_RACK: &str = "org.apache.kafka.common.replica.RackAwareReplicaSelector";

/// Whether consumers are sent to a replica in their own rack.
pub(super) fn reads_by_rack(read: &Given<'_>) -> Result<bool, Fault> {
    match read.text("replica.selector.class").as_deref() {
        None => Ok(false),
        Some(BY_RACK) => Ok(true),
        Some(class) => Err(Fault(format!(
            "replica.selector.class={class} cannot be loaded, as it is a Java class: use {BY_RACK}, which is built in, or \
             remove the setting"
        ))),
    }
}
