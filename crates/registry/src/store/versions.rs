//! All versions, indexed by subject, id, GUID and the versions that they refer to.

use crate::record::{Guid, Version, subject};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The version number that stands for the newest live version.
pub(crate) const LATEST: i32 = -1;

/// Selects versions by their soft deletion.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Selection {
    Live,
    Deleted,
    All,
}

/// No list in an index is empty.
type Index<K> = BTreeMap<K, Vec<Arc<Version>>>;

#[derive(Clone, Default)]
pub(crate) struct Versions {
    /// Each list is ordered by version number.
    by_subject: Index<String>,
    by_reference: Index<(String, i32)>,
    by_context: BTreeMap<String, Ids>,
}

/// The ids of one context.
#[derive(Clone, Default)]
struct Ids {
    by_id: Index<i32>,
    guids: BTreeSet<(Guid, i32)>,
    /// The highest id ever seen; it never falls.
    max: i32,
}

impl Selection {
    pub(crate) fn has(self, version: &Version) -> bool {
        match self {
            Selection::Live => !version.deleted,
            Selection::Deleted => version.deleted,
            Selection::All => true,
        }
    }

    fn of(self, list: Option<&Vec<Arc<Version>>>) -> impl DoubleEndedIterator<Item = &Version> {
        list.into_iter().flatten().map(Arc::as_ref).filter(move |version| self.has(version))
    }
}

impl Versions {
    pub(super) fn insert(&mut self, version: Version) {
        self.remove(&version.subject, version.number);
        let version = Arc::new(version);
        for reference in &version.references {
            self.by_reference.entry(version.target(reference)).or_default().push(version.clone());
        }
        let ids = self.by_context.entry(version.context().to_owned()).or_default();
        ids.max = ids.max.max(version.id);
        ids.guids.insert((version.guid, version.id));
        ids.by_id.entry(version.id).or_default().push(version.clone());
        let list = self.by_subject.entry(version.subject.clone()).or_default();
        list.insert(list.partition_point(|earlier| earlier.number < version.number), version);
    }

    pub(super) fn remove(&mut self, subject: &str, number: i32) {
        let Some(version) = self.numbered(subject, number).cloned() else { return };
        unlist(&mut self.by_subject, &version.subject, &version);
        for reference in &version.references {
            unlist(&mut self.by_reference, &version.target(reference), &version);
        }
        let ids = self.by_context.get_mut(version.context()).expect("insert has added the context");
        unlist(&mut ids.by_id, &version.id, &version);
        if !Selection::All.of(ids.by_id.get(&version.id)).any(|other| other.guid == version.guid) {
            ids.guids.remove(&(version.guid, version.id));
        }
    }

    pub(super) fn soft_delete(&mut self, subject: &str, last: i32) {
        let live = self.of(subject, Selection::Live).filter(|version| version.number <= last);
        for version in live.cloned().collect::<Vec<_>>() {
            self.insert(Version { deleted: true, ..version });
        }
    }

    /// Marks all ids up to this one as given.
    pub(super) fn reserve(&mut self, context: &str, id: i32) {
        let ids = self.by_context.entry(context.to_owned()).or_default();
        ids.max = ids.max.max(id);
    }

    fn numbered(&self, subject: &str, number: i32) -> Option<&Arc<Version>> {
        let list = self.by_subject.get(subject)?;
        list.get(list.binary_search_by_key(&number, |version| version.number).ok()?)
    }

    pub(crate) fn get(&self, subject: &str, number: i32, selection: Selection) -> Option<&Version> {
        match number {
            LATEST => self.of(subject, Selection::Live).next_back(),
            _ => self.numbered(subject, number).map(Arc::as_ref).filter(|version| selection.has(version)),
        }
    }

    /// Returns the versions of a subject, oldest first.
    pub(crate) fn of<'v>(
        &'v self,
        subject: &str,
        selection: Selection,
    ) -> impl DoubleEndedIterator<Item = &'v Version> + use<'v> {
        selection.of(self.by_subject.get(subject))
    }

    pub(crate) fn has(&self, subject: &str, selection: Selection) -> bool {
        self.of(subject, selection).next().is_some()
    }

    /// Returns all subjects in order, soft-deleted ones included.
    pub(crate) fn subjects(&self) -> impl Iterator<Item = &str> {
        self.by_subject.keys().map(String::as_str)
    }

    pub(crate) fn in_scope<'v>(&'v self, scope: &str, selection: Selection) -> impl Iterator<Item = &'v Version> {
        self.subjects().filter(move |name| subject::is_in(name, scope)).flat_map(move |name| self.of(name, selection))
    }

    /// Returns the versions that a CLEAR_SUBJECT record covers. Without a subject, it covers all contexts.
    pub(crate) fn cleared_by<'v>(&'v self, scope: &str, selection: Selection) -> impl Iterator<Item = &'v Version> {
        self.in_scope(if scope.is_empty() { subject::GLOBAL_SCOPE } else { scope }, selection)
    }

    /// Returns the versions that share an id, soft-deleted ones included.
    pub(crate) fn with_id<'v>(&'v self, context: &str, id: i32) -> impl Iterator<Item = &'v Version> + use<'v> {
        Selection::All.of(self.by_context.get(context).and_then(|ids| ids.by_id.get(&id)))
    }

    /// Returns one version for each id that has this GUID, the highest id first.
    pub(crate) fn with_guid<'v>(&'v self, context: &str, guid: Guid) -> impl Iterator<Item = &'v Version> {
        let ids = self.by_context.get(context).into_iter();
        let found = ids.flat_map(move |ids| ids.guids.range((guid, i32::MIN)..=(guid, i32::MAX)).rev());
        found.filter_map(move |(_, id)| self.with_id(context, *id).find(|version| version.guid == guid))
    }

    pub(crate) fn referrers(&self, target: &Version, selection: Selection) -> impl Iterator<Item = &Version> {
        selection.of(self.by_reference.get(&(target.subject.clone(), target.number)))
    }

    pub(crate) fn max_id(&self, context: &str) -> i32 {
        self.by_context.get(context).map_or(0, |ids| ids.max)
    }
}

fn unlist<K: Ord>(index: &mut Index<K>, key: &K, version: &Arc<Version>) {
    let Some(list) = index.get_mut(key) else { return };
    list.retain(|listed| !Arc::ptr_eq(listed, version));
    if list.is_empty() {
        index.remove(key);
    }
}
