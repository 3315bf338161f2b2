//! Measures the memory of the coordinators, and checks the requests that add to it against the budget for ids.

use super::ids::IdCreator;
use super::shards::{Kind, Shards};
use super::{Coordinators, partition_of};
use ottla_coordinator::group::offsets::CommitTopic;
use ottla_coordinator::memory::{Addition, GROUP_BYTES, ID_BYTES, MEMBER_BYTES, OFFSET_BYTES};
use ottla_coordinator::transaction::Transactions;
use ottla_metadata::condition::IdKind;
use ottla_wire::ErrorCode;
use std::sync::Arc;
use std::time::Duration;

/// Time between two measurements without notable growth. It is taken once more for each `BYTES_PER_INTERVAL` of state.
const MEASURE_INTERVAL: Duration = Duration::from_secs(5);
const BYTES_PER_INTERVAL: usize = 64 << 20;

impl Coordinators {
    /// Measures the coordinators, for as long as the task runs.
    pub(crate) async fn measure_ids(self: Arc<Self>) {
        loop {
            let groups = self.groups.memory_bytes().await + self.share_states.shards.memory_bytes().await;
            self.ids.set_measured(IdKind::Groups, groups);
            let transactions = self.transactions.memory_bytes().await;
            self.ids.set_measured(IdKind::TransactionalIds, transactions);
            let intervals = 1 + (groups + transactions) / BYTES_PER_INTERVAL;
            self.host.within(MEASURE_INTERVAL * intervals as u32, self.ids.grown.notified()).await;
        }
    }

    /// Checks that there is memory for a member that joins a group of any kind.
    pub(crate) async fn admit_join(
        &self,
        creator: IdCreator<'_>,
        group: &str,
        member: &str,
        request_bytes: usize,
    ) -> Result<(), ErrorCode> {
        let addition = self.examine(IdKind::Groups, &self.groups, group, |it| it.addition_of_join(group, member)).await;
        self.ids.admit(IdKind::Groups, creator, addition, request_bytes)?;
        self.ids.expect_growth(IdKind::Groups, GROUP_BYTES + MEMBER_BYTES + request_bytes);
        Ok(())
    }

    /// Checks that there is memory for the offsets of a commit.
    pub(crate) async fn admit_commit(
        &self,
        creator: IdCreator<'_>,
        group: &str,
        topics: &[CommitTopic],
        request_bytes: usize,
    ) -> Result<(), ErrorCode> {
        let addition =
            self.examine(IdKind::Groups, &self.groups, group, |it| it.addition_of_commit(group, topics)).await;
        self.ids.admit(IdKind::Groups, creator, addition, request_bytes)?;
        let offsets: usize = topics.iter().map(|topic| topic.partitions.len()).sum();
        self.ids.expect_growth(IdKind::Groups, GROUP_BYTES + offsets * OFFSET_BYTES + request_bytes);
        Ok(())
    }

    /// Checks that a transactional id is known, or that there is memory for it.
    pub(crate) async fn admit_transactional_id(&self, creator: IdCreator<'_>, id: &str) -> Result<(), ErrorCode> {
        let kind = IdKind::TransactionalIds;
        let of_init = |known: &Transactions| known.get(id).map_or(Addition::NewId(ID_BYTES), |_| Addition::Nothing);
        let addition = self.examine(kind, &self.transactions, id, of_init).await;
        self.ids.admit(kind, creator, addition, id.len())?;
        self.ids.expect_growth(kind, ID_BYTES + id.len());
        Ok(())
    }

    /// Returns what a request adds, unless memory is plentiful. A coordinator that does not serve refuses the request itself.
    async fn examine<M: Kind>(
        &self,
        kind: IdKind,
        shards: &Shards<M>,
        id: &str,
        addition: impl Fn(&M) -> Addition,
    ) -> Addition {
        if !self.ids.is_watched(kind) {
            return Addition::Nothing;
        }
        let Some(index) = partition_of(&self.image.load(), M::topic(), id) else { return Addition::Nothing };
        shards.read(index, addition).await.unwrap_or(Addition::Nothing)
    }
}
