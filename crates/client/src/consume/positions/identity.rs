//! Which topic a name stands for. One that is deleted and created again has the name of the old one, and other records.

use crate::partition::TopicPartition;
use ottla_wire::ids::Uuid;
use std::collections::{BTreeMap, BTreeSet};

/// Topics that are remembered although nothing of them is read.
const IDLE_MAX: usize = 1000;

/// The topics that a consumer reads or has read.
#[derive(Default, Debug)]
pub(in crate::consume) struct Identities(BTreeMap<String, Identity>);

#[derive(Debug)]
struct Identity {
    id: Uuid,
    /// Whether another topic had the name before, so that all records of this one are news.
    is_new: bool,
    /// How far each partition had been read when the metadata last lacked it.
    vanished_at: BTreeMap<i32, i64>,
}

impl Identity {
    fn new(id: Uuid, is_new: bool) -> Identity {
        Identity { id, is_new, vanished_at: BTreeMap::new() }
    }
}

impl Identities {
    /// Takes in the ids of the topics that are read. Returns those whose name stood for another topic before, each with the
    /// positions in the partitions that have vanished with the former topic.
    pub(in crate::consume) fn learn<'n>(
        &mut self,
        read: &BTreeSet<&'n str>,
        id: impl Fn(&str) -> Option<Uuid>,
    ) -> BTreeMap<&'n str, BTreeMap<i32, i64>> {
        let mut replaced = BTreeMap::new();
        for name in read {
            let Some(id) = id(name).filter(|id| !id.is_zero()) else { continue };
            match self.0.get_mut(*name) {
                None => drop(self.0.insert((*name).to_owned(), Identity::new(id, false))),
                Some(known) if known.id == id => {}
                Some(known) => {
                    drop(replaced.insert(*name, std::mem::replace(known, Identity::new(id, true)).vanished_at))
                }
            }
        }
        if self.0.len() > read.len() + IDLE_MAX {
            self.0.retain(|name, _| read.contains(name.as_str()));
        }
        replaced
    }

    /// Remembers how far a partition was read that the metadata does not have any more.
    pub(in crate::consume) fn note_vanished(&mut self, place: &TopicPartition, consumed_to: i64) {
        if let Some(identity) = self.0.get_mut(&place.topic) {
            identity.vanished_at.insert(place.partition, consumed_to);
        }
    }

    /// Whether the consumer knew another topic of that name.
    pub(in crate::consume) fn is_new(&self, name: &str) -> bool {
        self.0.get(name).is_some_and(|identity| identity.is_new)
    }
}
