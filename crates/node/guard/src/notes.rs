//! The token in the store, and what a cluster's ledger notes about it.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use twox_hash::XxHash3_64;

/// Most writers and most places in the notes, which must fit into the 4,096 bytes of a committed offset.
const ENTRIES_MAX: usize = 48;

/// The order of tokens.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub(crate) struct Rank {
    /// It rises when an operator takes the store over.
    pub(crate) generation: u64,
    /// It rises with every token.
    pub(crate) number: u64,
}

/// The content of the object in the store.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub(crate) struct Token {
    pub(crate) rank: Rank,
    /// The random id of the process that wrote it. No process of a copy has that id.
    pub(crate) writer: String,
    /// The site of that process, and the boot of its machine.
    pub(crate) site: String,
    pub(crate) boot: String,
}

/// Where a process runs.
#[derive(Clone, Debug)]
pub struct Place {
    pub(crate) site: String,
    pub(crate) boot: String,
    pub(crate) proof: Option<String>,
}

/// What a cluster knows of its tokens. Every field only grows, so the notes of several processes merge in any order.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(default)]
pub struct Notes {
    pub(crate) generation: u64,
    /// The last number of each recent writer. It covers earlier ones, which a delayed request can bring back.
    pub(crate) writers: BTreeMap<String, u64>,
    /// A recent token that the store was seen to have. It stays known, however many writers fail to replace it.
    pub(crate) stored: Option<Token>,
    /// The proofs of the places where owners have run, each with the number at that time.
    pub(crate) places: BTreeMap<String, u64>,
    /// The number for which a new process waits.
    pub(crate) awaited: u64,
    /// How far another cluster was seen to be.
    pub(crate) rival: Option<Rank>,
    /// The same, if it was seen to advance the token. Its token is then none whose note this cluster has lost.
    pub(crate) running_rival: Option<Rank>,
}

impl Place {
    /// Returns the place of a process beside the brokers. On one machine, the same addresses lead to the same cluster.
    #[must_use]
    pub fn of_client(boot_id: String, bootstrap_servers: &str) -> Place {
        Place::new(bootstrap_servers, &[boot_id])
    }

    /// `site` names the installation and outlasts a reboot, such as its addresses and its directory. No copy has the
    /// same site and the same `ids`: that of the boot, and then those of its directories. An empty id proves nothing.
    #[must_use]
    pub fn new(site: &str, ids: &[String]) -> Place {
        let hash = |text: &str| format!("{:016x}", XxHash3_64::oneshot(text.as_bytes()));
        let is_proved = !ids.is_empty() && ids.iter().all(|id| !id.is_empty());
        Place {
            site: hash(site),
            boot: ids.first().cloned().unwrap_or_default(),
            proof: is_proved.then(|| hash(&format!("{site} {}", ids.join(" ")))),
        }
    }
}

impl Notes {
    /// Merges the notes in some texts, and passes over other texts.
    pub fn parse<'a>(texts: impl IntoIterator<Item = &'a str>) -> Notes {
        let mut all = Notes::default();
        texts.into_iter().filter_map(|text| serde_json::from_str(text).ok()).for_each(|notes| all.merge(&notes));
        all
    }

    /// Returns the text that [`Notes::parse`] reads.
    #[must_use]
    pub fn text(&self) -> String {
        serde_json::to_string(self).expect("all keys are strings")
    }

    /// Returns whether the cluster has found that another one owns the store.
    #[must_use]
    pub fn is_stale(&self) -> bool {
        self.rival.is_some_and(|rival| rival >= self.rank())
    }

    /// Returns whether an operator has given the store to another cluster.
    #[must_use]
    pub fn is_deposed(&self) -> bool {
        self.rival.is_some_and(|rival| rival.generation > self.generation)
    }

    /// Returns whether the cluster was ever stale.
    #[must_use]
    pub fn had_rival(&self) -> bool {
        self.rival.is_some()
    }

    /// Lets the cluster replace the token of its rival, once these notes are in its ledger.
    pub fn take_over(&mut self) {
        self.generation = self.generation.max(self.rival.map_or(0, |rival| rival.generation.saturating_add(1)));
    }

    /// Returns whether the store was seen to have a token of the present generation.
    #[must_use]
    pub fn has_taken_over(&self) -> bool {
        !self.is_stale() && self.stored.as_ref().is_some_and(|token| token.rank.generation == self.generation)
    }

    pub(crate) fn rank(&self) -> Rank {
        Rank { generation: self.generation, number: self.writers.values().copied().max().unwrap_or(0) }
    }

    pub(crate) fn knows(&self, token: &Token) -> bool {
        self.writers.get(&token.writer).is_some_and(|last| *last >= token.rank.number)
            || self.stored.as_ref() == Some(token)
    }

    pub(crate) fn merge(&mut self, other: &Notes) {
        self.generation = self.generation.max(other.generation);
        merge_newest(&mut self.writers, &other.writers);
        self.stored = self.stored.take().max(other.stored.clone());
        merge_newest(&mut self.places, &other.places);
        self.awaited = self.awaited.max(other.awaited);
        self.running_rival = self.running_rival.max(other.running_rival);
        self.rival = self.rival.max(other.rival);
    }
}

fn merge_newest(own: &mut BTreeMap<String, u64>, other: &BTreeMap<String, u64>) {
    for (name, number) in other {
        let known = own.entry(name.clone()).or_default();
        *known = (*known).max(*number);
    }
    while own.len() > ENTRIES_MAX
        && let Some(oldest) = own.iter().min_by_key(|(_, number)| **number).map(|(name, _)| name.clone())
    {
        own.remove(&oldest);
    }
}
