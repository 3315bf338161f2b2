//! Lists all groups, and their offsets. Offsets come in pages, so that other commands run in between.

use super::Groups;
use crate::group::Answer;
use crate::group::command::{Survey, Surveyed};
use std::collections::BTreeSet;
use std::ops::Bound;
use std::sync::Arc;

/// Most groups of a page, and offsets after which no further group is taken.
const PAGE_MAX: (usize, usize) = (1000, 5000);

impl Groups {
    /// ListGroups; `states` and `types` in lower case, empty for all.
    pub(super) fn list(&self, states: &BTreeSet<String>, types: &BTreeSet<String>) -> Answer {
        let wanted = |names: &BTreeSet<String>, name: &str| names.is_empty() || names.contains(&name.to_lowercase());
        let listings = self.groups.iter().map(|(id, group)| group.listing(id));
        Answer::Listed(listings.filter(|one| wanted(states, one.state) && wanted(types, one.kind)).collect())
    }

    /// Returns the groups after `after` that have members or offsets.
    pub(super) fn survey(&self, after: Option<&Arc<str>>) -> Answer {
        let first = after.map_or(Bound::Unbounded, |after| Bound::Excluded(after.clone()));
        let mut page = Survey::default();
        let (groups_max, offsets_max) = PAGE_MAX;
        let mut offsets_taken = 0;
        for (at, (id, group)) in self.groups.range((first, Bound::Unbounded)).enumerate() {
            if at == groups_max || offsets_taken >= offsets_max {
                page.is_last = false;
                return Answer::Surveyed(page);
            }
            let offsets = self.offsets.of_group(id);
            let offsets: Vec<_> =
                offsets.map(|(topic, partition, committed)| (topic.clone(), partition, committed.offset)).collect();
            offsets_taken += offsets.len();
            page.groups.push(Surveyed { group: id.clone(), members: group.member_count(), offsets });
        }
        Answer::Surveyed(page)
    }
}
