//! Which key pairs the kept points of a backup need.

use super::state::State;
use ottla_host::CollectTree;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// What a restore needs a key pair for.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum KeyNeed {
    /// No kept point needs the pair.
    Free,
    /// Only earlier points need the pair.
    EarlierPoints,
    /// The newest point needs the pair.
    NewestPoint,
}

impl State {
    /// Returns the need for each pair that the backup has used. A pack that does not name its pair may need any.
    pub(crate) fn key_needs(&self) -> BTreeMap<String, KeyNeed> {
        let has_unnamed = self.packs.iter().any(|pack| !pack.names_content());
        let of_state = |last: u64| match last {
            _ if last == self.number || has_unnamed => KeyNeed::NewestPoint,
            _ if last >= self.oldest => KeyNeed::EarlierPoints,
            _ => KeyNeed::Free,
        };
        let mut needs: BTreeMap<String, KeyNeed> =
            self.key_uses.iter().map(|(pair, last)| (pair.clone(), of_state(*last))).collect_tree();
        let newest = self.point.iter().flat_map(|point| point.spans()).map(|span| span.history).collect_tree();
        for pack in &self.packs {
            let Some(pair) = &pack.key_pair else { continue };
            let need = if pack.may_hold(&newest) { KeyNeed::NewestPoint } else { KeyNeed::EarlierPoints };
            let known = needs.entry(pair.clone()).or_insert(need);
            *known = need.max(*known);
        }
        needs
    }
}

#[cfg(test)]
mod tests {
    use super::{KeyNeed, State};

    #[test]
    fn pack_that_names_no_key_pair_keeps_every_pair_in_use() {
        let pack = serde_json::from_str(r#"{"id":{"state":1,"nonce":1},"index_at":1,"size":2}"#).unwrap();
        let mut state = State { number: 9, oldest: 5, key_uses: [("old".to_owned(), 2)].into(), ..State::default() };
        assert_eq!(state.key_needs()["old"], KeyNeed::Free);
        state.packs.push(pack);
        assert_eq!(state.key_needs()["old"], KeyNeed::NewestPoint);
    }
}
