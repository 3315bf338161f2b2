//! Writes transaction markers on behalf of other brokers' coordinators.

use super::Cx;
pub(crate) use crate::markers::{TransactionEnd, Unmarked};
use std::sync::Arc;

impl Cx {
    /// Ends a producer's transaction in partitions of this broker, given as topic and index; the outcomes are in their
    /// order.
    pub(crate) async fn write_markers(
        &self,
        end: &TransactionEnd,
        partitions: &[(Arc<str>, i32)],
    ) -> Vec<Result<(), Unmarked>> {
        self.coordinators.write_markers(end, partitions).await
    }
}
