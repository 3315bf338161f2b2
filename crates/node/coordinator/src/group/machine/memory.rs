//! The memory of the groups, and what a request would add to it.

use super::Groups;
use crate::group::offsets::CommitTopic;
use crate::memory::{Addition, Footprint, GROUP_BYTES, MEMBER_BYTES, OFFSET_BYTES};

impl Footprint for Groups {
    fn memory_bytes(&self) -> usize {
        let groups = self.groups.iter().map(|(id, group)| GROUP_BYTES + id.len() + group.memory_bytes());
        let histories = self.histories.values().map(|text| text.len());
        groups.chain(histories).sum::<usize>() + self.offsets.memory_bytes()
    }
}

impl Groups {
    /// Returns what the join of a member would add.
    #[must_use]
    pub fn addition_of_join(&self, group: &str, member: &str) -> Addition {
        match self.any(group) {
            None => Addition::NewId(GROUP_BYTES),
            Some(group) if group.has_member(member) => Addition::Nothing,
            Some(_) => Addition::Growth(MEMBER_BYTES),
        }
    }

    /// Returns what a commit would add.
    #[must_use]
    pub fn addition_of_commit(&self, group: &str, topics: &[CommitTopic]) -> Addition {
        let new_offsets = |topic: &CommitTopic| {
            topic.partitions.iter().filter(|it| self.offsets.get(group, &topic.name, it.index).is_none()).count()
        };
        let bytes = topics.iter().map(new_offsets).sum::<usize>() * OFFSET_BYTES;
        match self.any(group) {
            None => Addition::NewId(GROUP_BYTES + bytes),
            Some(_) if bytes == 0 => Addition::Nothing,
            Some(_) => Addition::Growth(bytes),
        }
    }
}
