//! Estimates the memory that the cluster's metadata takes on a node, in constant time.

use super::Image;

const TOPIC_BYTES: usize = 4096;
const PARTITION_BYTES: usize = 512;
/// An idle replica with its log.
const REPLICA_BYTES: usize = 3072;
/// An ACL, a credential, a token, a quota, or the settings of one resource.
const ENTRY_BYTES: usize = 1536;

impl Image {
    /// Returns the memory of the image alone.
    pub(crate) fn controller_memory_bytes(&self) -> usize {
        let entries = self.acls.len() + self.kept.len() + self.configs.len();
        self.topics.len() * TOPIC_BYTES + self.partitions * PARTITION_BYTES + entries * ENTRY_BYTES
    }

    /// Returns the memory of the image, and of an even part of all replicas.
    pub(crate) fn broker_memory_bytes(&self) -> usize {
        self.controller_memory_bytes() + self.replicas * REPLICA_BYTES / self.brokers.len().max(1)
    }
}
