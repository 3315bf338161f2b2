//! How the records of a change source show a value that the log lacks. The sources write these marks, and the sink reads them.

use crate::connection::hex;
use md5::{Digest, Md5};
pub(crate) use ottla_connector::changes::{NEW_KEY, OLD_KEY, UNAVAILABLE};

/// This parameter marks the schema of a column that only snapshots have, because the log omits it.
pub(crate) const SNAPSHOT_ONLY: &str = "__ottla.snapshot.only";

/// Returns the placeholder in an array of UUIDs: the UUID of version 3 that Java makes of these bytes.
pub(crate) fn placeholder_uuid(placeholder: &[u8]) -> String {
    let mut bytes: [u8; 16] = Md5::digest(placeholder).into();
    bytes[6] = bytes[6] & 0x0f | 0x30;
    bytes[8] = bytes[8] & 0x3f | 0x80;
    [0..4, 4..6, 6..8, 8..10, 10..16].map(|part| hex(&bytes[part])).join("-")
}
