//! What one process concludes from the store's token and the cluster's notes.

use crate::notes::{Notes, Place, Rank, Token};
use ottla_host::Monotonic;
use ottla_host::planted::{self, Bug};
use std::time::Duration;

/// Time between two tokens.
pub const BEAT: Duration = Duration::from_secs(15);
/// Time for which a cluster that may be a copy watches the token. A live cluster replaces a dead writer in half of it.
pub const WATCH: Duration = Duration::from_secs(60);
/// Time after which another process of the cluster advances the token in place of its writer.
const RELIEF: Duration = Duration::from_secs(20);
/// Time in which a writer repairs notes that a concurrent write has replaced.
pub(crate) const REPAIR: Duration = Duration::from_secs(4);
/// Most tokens that a power loss takes from a ledger in the page cache.
const LOST_MAX: u64 = 4;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Verdict {
    Own,
    /// The cluster owns the store once this process has written the next token.
    Advance,
    Watch,
    Stale,
}

pub(crate) struct Judge {
    /// All that this process has read from the ledger, or wants there.
    pub(crate) notes: Notes,
    writer: String,
    place: Place,
    is_durable: bool,
    /// The first number that the ledger lacked at the start. A copy never gets it from its original.
    fresh: Option<u64>,
    /// Whether this process was an owner, so that it is not in a copy.
    was_owner: bool,
    sighting: Option<Sighting>,
    /// Since when the store's tokens are unknown.
    unknown_since: Option<Monotonic>,
    has_seen_change: bool,
}

/// What every read of the store has returned since some time.
struct Sighting {
    token: Option<Token>,
    since: Monotonic,
}

impl Judge {
    pub(crate) fn new(writer: String, place: Place, is_durable: bool) -> Judge {
        Judge {
            notes: Notes::default(),
            writer,
            place,
            is_durable,
            fresh: None,
            was_owner: false,
            sighting: None,
            unknown_since: None,
            has_seen_change: false,
        }
    }

    /// Judges a token. `noted` must be read after it, so that it has every token of this cluster.
    pub(crate) fn judge(&mut self, now: Monotonic, token: Option<&Token>, noted: &Notes) -> Verdict {
        let (rank, rival) = (self.notes.rank(), self.notes.rival);
        let verdict = self.decide(now, token, noted);
        debug_assert!(self.notes.rank() >= rank.max(noted.rank()), "the notes have lost a token");
        debug_assert!(self.notes.rival >= rival.max(noted.rival), "the notes have lost a rival");
        debug_assert!(
            verdict != Verdict::Own || token.is_some_and(|it| self.notes.knows(it)),
            "a foreign token is owned"
        );
        debug_assert!(verdict != Verdict::Own || !self.notes.is_deposed(), "a deposed cluster owns the store");
        debug_assert!(verdict != Verdict::Stale || self.notes.had_rival(), "a cluster is stale without a rival");
        verdict
    }

    fn decide(&mut self, now: Monotonic, token: Option<&Token>, noted: &Notes) -> Verdict {
        self.notes.merge(noted);
        let fresh = *self.fresh.get_or_insert(self.notes.rank().number.saturating_add(1));
        let unchanged = self.sight(now, token);
        match token {
            Some(token) if token.rank.generation < self.notes.generation && !self.notes.is_stale() => {
                return Verdict::Advance;
            }
            Some(token) if !self.notes.knows(token) => return self.judge_unknown(now, token, unchanged),
            Some(_) | None => self.unknown_since = None,
        }
        let is_original = self.is_original() || token.is_some_and(|token| token.rank.number >= fresh);
        // A delayed request can bring back a token that a stale copy knows, and anybody can delete one.
        if self.notes.is_deposed() || self.notes.is_stale() && !(is_original && token.is_some()) {
            return Verdict::Stale;
        }
        let is_first = token.is_none() && self.notes.stored.is_none();
        if !is_original && !is_first && unchanged < WATCH && !planted::active(Bug::SkippedWatch) {
            self.notes.awaited = self.notes.awaited.max(fresh);
            return Verdict::Watch;
        }
        // A start advances the token, so that a copy of the stopped cluster is stale from then on.
        let fresh = if planted::active(Bug::KeptToken) { 0 } else { fresh };
        let is_current = |token: &Token| token.rank.number >= fresh && !self.is_due(token, unchanged);
        if token.is_some_and(is_current) { Verdict::Own } else { Verdict::Advance }
    }

    /// Returns whether neither the ledger nor this process knows a token or a rival.
    pub(crate) fn is_blank(&self, noted: &Notes) -> bool {
        [&self.notes, noted].iter().all(|notes| notes.writers.is_empty() && !notes.had_rival())
    }

    /// Notes that another cluster has written the data, so that only an operator can give the store to this one.
    pub(crate) fn disown(&mut self, token: Option<&Token>) {
        let rival = Some(Rank { generation: token.map_or(0, |token| token.rank.generation), number: 0 });
        self.notes.merge(&Notes { rival, running_rival: rival, ..Notes::default() });
    }

    fn judge_unknown(&mut self, now: Monotonic, token: &Token, unchanged: Duration) -> Verdict {
        let since = *self.unknown_since.get_or_insert(now);
        if self.may_have_lost(token) {
            return if unchanged < WATCH { Verdict::Watch } else { Verdict::Advance };
        }
        if !self.is_durable && !self.notes.is_stale() && now.since(since) < REPAIR {
            return Verdict::Watch;
        }
        if !self.notes.is_stale() || self.notes.rival.is_some_and(|rival| rival.generation < token.rank.generation) {
            self.notes.rival = Some(Rank { generation: token.rank.generation, ..self.notes.rank() });
        }
        if self.has_seen_change {
            self.notes.running_rival = self.notes.rival;
        }
        Verdict::Stale
    }

    /// Returns whether this site wrote the token, and its note has expired or was not yet on the disk at a power loss.
    fn may_have_lost(&self, token: &Token) -> bool {
        let own = self.notes.rank();
        if self.is_durable || self.has_seen_change || self.notes.running_rival >= Some(own) {
            return false;
        }
        let is_close =
            token.rank.generation == own.generation && token.rank.number <= own.number.saturating_add(LOST_MAX);
        token.site == self.place.site && (self.notes.writers.is_empty() || is_close && token.boot != self.place.boot)
    }

    fn is_due(&self, token: &Token, unchanged: Duration) -> bool {
        if token.writer != self.writer {
            return unchanged >= RELIEF;
        }
        unchanged >= BEAT || self.notes.awaited > token.rank.number || self.notes.is_stale()
    }

    /// Returns for how long the store has had this token.
    fn sight(&mut self, now: Monotonic, token: Option<&Token>) -> Duration {
        self.has_seen_change |= self.sighting.take_if(|known| known.token.as_ref() != token).is_some();
        now.since(self.sighting.get_or_insert_with(|| Sighting { token: token.cloned(), since: now }).since)
    }

    /// Begins the watch anew, because a store that is away also keeps a live cluster from advancing the token.
    pub(crate) fn interrupt(&mut self, now: Monotonic) {
        self.sighting.iter_mut().filter(|_| !self.was_owner).for_each(|sighting| sighting.since = now);
    }

    fn is_original(&self) -> bool {
        self.was_owner || self.place.proof.as_ref().is_some_and(|proof| self.notes.places.contains_key(proof))
    }

    /// Returns whether an owner may go on while the store has this token.
    pub(crate) fn accepts(&self, token: &Token) -> bool {
        self.notes.knows(token) && token.rank.generation == self.notes.generation && !self.notes.is_deposed()
    }

    /// Returns the next token. The notes have it, and must be in the ledger before it goes to the store.
    pub(crate) fn advance(&mut self, stored: Option<Token>) -> Token {
        let own = self.notes.rank();
        let found = stored.as_ref().map_or(own, |token| token.rank);
        let rank = Rank {
            generation: own.generation.max(found.generation),
            number: own.number.max(found.number).saturating_add(1),
        };
        let writers = [(self.writer.clone(), rank.number)].into();
        self.notes.merge(&Notes { generation: rank.generation, writers, stored, ..Notes::default() });
        let token =
            Token { rank, writer: self.writer.clone(), site: self.place.site.clone(), boot: self.place.boot.clone() };
        debug_assert!(self.notes.knows(&token), "a token would reach the store without its note");
        token
    }

    /// Notes that the store has a token of this cluster.
    pub(crate) fn become_owner(&mut self, now: Monotonic, token: Token) {
        self.sight(now, Some(&token));
        let places = self
            .place
            .proof
            .iter()
            .filter(|_| !self.was_owner)
            .map(|proof| (proof.clone(), token.rank.number))
            .collect();
        let stored = (!self.notes.has_taken_over()).then_some(token);
        self.notes.merge(&Notes { places, stored, ..Notes::default() });
        self.was_owner = true;
    }
}
