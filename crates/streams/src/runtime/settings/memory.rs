//! The size of the memory budget.

use super::{CACHE_MAX_BYTES, CACHE_MAX_BYTES_BUFFERING, Given, UNCOMMITTED_MAX_BYTES};
use crate::runtime::StreamsError;
use crate::stores::{CHANGE_OVERHEAD, MemoryBudget, MemoryPool};
use ottla_host::Host;
use ottla_host::reserves::MemoryUse;
use ottla_host::setting::{Kind, Setting, Valid};
use std::sync::Arc;

pub(super) const MEMORY_BYTES: Setting = Setting::new("ottla.state.memory.bytes", Kind::Long, "-1").valid(Valid::AtLeast(-1)).doc(
    "Memory for state, caches and records on their way, which all applications of a process with the same value share. With -1, it is a quarter of the process's limit and at most 1 GiB, or what the settings `statestore.*` ask for.",
);
const DEFAULT_BYTES_MAX: usize = 1 << 30;

impl Given {
    /// Returns the budget of the application. Its default never cuts a size that is set.
    pub(in crate::runtime) fn budget(&self, host: &Host) -> Result<Arc<MemoryBudget>, StreamsError> {
        if let Ok(bytes) = usize::try_from(self.number(&MEMORY_BYTES)?) {
            return Ok(MemoryBudget::shared(bytes));
        }
        let mut bytes = host.reserves.memory_for(MemoryUse::StreamsState).min(DEFAULT_BYTES_MAX);
        let sizes = [
            (CACHE_MAX_BYTES, MemoryPool::Cached),
            (CACHE_MAX_BYTES_BUFFERING, MemoryPool::Cached),
            (UNCOMMITTED_MAX_BYTES, MemoryPool::Uncommitted),
        ];
        for (setting, pool) in sizes.iter().filter(|(setting, _)| self.has(setting)) {
            let wanted = usize::try_from(self.number(setting)?).unwrap_or(usize::MAX);
            bytes = bytes.max(pool.budget_for(wanted.saturating_mul(CHANGE_OVERHEAD)));
        }
        Ok(MemoryBudget::shared(bytes))
    }
}
