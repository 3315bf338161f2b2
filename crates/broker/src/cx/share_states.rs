//! The state of share partitions, and the feature that enables share groups.

use super::Cx;
pub(crate) use crate::coordinators::NOTICE;
use crate::coordinators::StateClient;
pub(crate) use ottla_coordinator::share::*;
use std::sync::Arc;

impl Cx {
    /// Returns the client of the share coordinators.
    pub(crate) fn share_states(&self) -> &Arc<StateClient> {
        self.coordinators.share_states()
    }

    /// Returns the finalized `share.version`: 1 enables share groups, and 2 adds dead letters.
    pub(crate) fn share_version(&self) -> i16 {
        self.image().feature("share.version")
    }
}
