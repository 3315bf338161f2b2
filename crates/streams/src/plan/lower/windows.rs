//! Stores of windows.

use super::{Lowered, Lowering, TableKind};
use crate::plan::{Operation, StepId, TopologyError, Windowing};
use crate::stores::StoreSpec;
use std::collections::BTreeSet;

impl Lowering<'_> {
    /// Makes the store of an aggregate one of windows.
    pub(super) fn windowed(&mut self, id: StepId, windows: Windowing, store: StoreSpec) -> StoreSpec {
        let naming = &self.steps[id].naming;
        if let Some(retention_ms) = naming.retention_ms.filter(|retention| *retention < windows.needed_ms) {
            let (store, needed_ms) = (store.name.clone(), windows.needed_ms);
            self.fault.get_or_insert(TopologyError::Retention { store, retention_ms, needed_ms });
        }
        StoreSpec {
            kind: windows.store(naming.retention_ms, naming.emits_final),
            window_size: windows.size,
            cached: store.cached && windows.caches(naming.emits_final),
            ..store
        }
    }

    /// Has the windows of a step close by the clock too. If a suppression waits for them, the aggregate before it has to close them
    /// as well: otherwise a late record would change a row that was handed on as the last one.
    pub(super) fn close_when_idle(&mut self, lowered: &mut Lowered, operation: &Operation, idle_ms: i64) {
        match operation {
            Operation::Aggregate { windows: Some(_), .. } | Operation::Cogroup(_) if lowered.windows.is_some() => {}
            Operation::Suppress { of, .. } => self.close_above(*of, idle_ms),
            _ => {
                let operator = lowered.name.clone();
                self.fault.get_or_insert(TopologyError::NothingWaits { operator });
            }
        }
        if let Some(windows) = &mut lowered.windows {
            windows.idle_ms.get_or_insert(idle_ms);
        }
    }

    fn close_above(&mut self, of: StepId, idle_ms: i64) {
        let (mut open, mut seen) = (vec![of], BTreeSet::new());
        while let Some(of) = open.pop() {
            if !seen.insert(of) {
                continue;
            }
            let lowered = &mut self.done[of];
            match lowered.table.as_ref().map(|table| table.kind) {
                Some(TableKind::Derived(parent) | TableKind::Suppressed(parent)) => open.push(parent),
                Some(TableKind::Joined(left, right)) => open.extend([left, right]),
                Some(TableKind::Aggregate) => {
                    if let Some(windows) = &mut lowered.windows {
                        windows.idle_ms.get_or_insert(idle_ms);
                    }
                }
                Some(TableKind::Source) | None => {}
            }
        }
    }
}
