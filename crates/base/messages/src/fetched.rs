//! What a fetch response proves as a whole.

use crate::fetch::FetchResponse;
use ottla_wire::batch::StoredBatches;

impl FetchResponse<'_> {
    /// Returns whether no partition has a whole batch, an error, a divergence or a redirect.
    ///
    /// Only then does a partition without records prove that it has none. A broker responds as soon as one partition has a
    /// result, and may have yet to load the cold or remote records of the others.
    #[must_use]
    pub fn has_no_result(&self) -> bool {
        self.responses.iter().flat_map(|topic| &topic.partitions).all(|data| {
            let is_served = data.error_code == 0 && data.diverging_epoch.epoch < 0 && data.preferred_read_replica < 0;
            is_served && data.records.is_none_or(|records| StoredBatches::new(records.bytes()).next().is_none())
        })
    }
}
