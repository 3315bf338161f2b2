//! Reads and advances the token, and allows or refuses changes.

use crate::home::TokenHome;
use crate::judge::{BEAT, Judge, REPAIR, Verdict, WATCH};
use crate::ledger::{Ledger, LedgerError};
use crate::notes::{Notes, Place, Token};
use bytes::Bytes;
use ottla_host::planted::{self, Bug};
use ottla_host::{Host, Monotonic};
use ottla_objects::{Put, StoreError};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// Time for which one read of the token allows changes to begin.
pub const LEASE: Duration = Duration::from_secs(1);
/// Time between two looks at the ledger, and at the store while the owner is not known.
const TICK: Duration = Duration::from_secs(1);
/// Ticks between two reads of the token while the owner is known.
const TICKS_AT_REST: u32 = 5;
/// Time for which a change waits for the first verdict.
const PATIENCE: Duration = Duration::from_secs(5);
/// Time for a read of the token. Each change begins with one, so its writer reports a store that hangs after this time.
const RESPONSE_MAX: Duration = Duration::from_secs(10);

/// Whether this cluster may change the store.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Standing {
    /// The token was not read yet.
    Unchecked,
    /// The store or the ledger fails.
    Unknown(StoreError),
    /// The cluster may be a fresh copy, and waits whether another one advances the token.
    Watching,
    /// It may.
    Owner,
    /// It may, because the store never had a token, and the right to write one is missing.
    Unguarded(String),
    /// Another cluster owns the store.
    Stale,
}

/// The guard of one store in one process. Clones share it.
#[derive(Clone)]
pub struct Guard(Arc<Shared>);

struct Shared {
    host: Host,
    purpose: &'static str,
    home: Box<dyn TokenHome>,
    ledger: Box<dyn Ledger>,
    standing: watch::Sender<Standing>,
    /// Lock order: a leaf.
    judge: Mutex<Judge>,
    /// When the last read began that returned a token of this cluster. Lock order: a leaf.
    confirmed: Mutex<Option<Monotonic>>,
}

impl From<LedgerError> for StoreError {
    fn from(error: LedgerError) -> StoreError {
        let text = format!("the cluster cannot note that it owns the store: {error}");
        match error {
            LedgerError::Denied(_) => StoreError::Refused(text),
            LedgerError::Unavailable(_) => StoreError::Failed(text),
        }
    }
}

impl Standing {
    /// Returns whether there is a verdict.
    #[must_use]
    pub fn is_settled(&self) -> bool {
        matches!(self, Standing::Owner | Standing::Unguarded(_) | Standing::Stale)
    }
}

impl Guard {
    /// Makes a guard that allows nothing until it runs. `purpose` names the writer in messages, such as "the lake".
    #[must_use]
    pub fn new(
        host: &Host,
        purpose: &'static str,
        home: impl TokenHome,
        ledger: Box<dyn Ledger>,
        place: Place,
    ) -> Guard {
        let writer = format!("{:016x}", host.chance.below("token writer", u64::MAX));
        let judge = Mutex::new(Judge::new(writer, place, ledger.is_durable()));
        let standing = watch::Sender::new(Standing::Unchecked);
        Guard(Arc::new(Shared {
            host: host.clone(),
            purpose,
            home: Box::new(home),
            ledger,
            standing,
            judge,
            confirmed: Mutex::default(),
        }))
    }

    /// Keeps the standing up to date and advances the token, until the future is dropped.
    pub async fn run(self) {
        loop {
            let standing = Box::pin(self.0.round()).await.unwrap_or_else(|error| self.0.after_failure(error));
            self.0.announce(standing.clone());
            match standing {
                Standing::Owner | Standing::Stale => self.0.rest().await,
                Standing::Unguarded(_) => self.0.host.sleep(BEAT).await,
                Standing::Unchecked | Standing::Unknown(_) | Standing::Watching => self.0.host.sleep(TICK).await,
            }
        }
    }

    /// Returns the standing, and its later changes.
    #[must_use]
    pub fn standing(&self) -> watch::Receiver<Standing> {
        self.0.standing.subscribe()
    }

    /// Succeeds if a change of the store may begin now.
    ///
    /// # Errors
    /// [`StoreError::Refused`] if the cluster is stale, and [`StoreError::Failed`] while that is not known.
    pub async fn confirm(&self) -> Result<(), StoreError> {
        let Shared { host, home, ledger, .. } = &*self.0;
        let asked = host.clock.monotonic();
        while !self.may_change().await? {
            // If two processes write such a ledger at once, it lacks the note of a token until its writer repairs that.
            if ledger.is_durable() || host.clock.monotonic().since(asked) >= REPAIR {
                return Err(StoreError::Failed(format!("the {home} lacks this cluster's token")));
            }
            host.sleep(TICK).await;
        }
        Ok(())
    }

    /// Returns false if the cluster counts as the owner, but does not know the store's token.
    async fn may_change(&self) -> Result<bool, StoreError> {
        let mut changes = self.standing();
        self.0.host.within(PATIENCE, async { drop(changes.wait_for(Standing::is_settled).await) }).await;
        let standing = changes.borrow().clone();
        match standing {
            Standing::Owner => Box::pin(self.0.renew_lease()).await,
            Standing::Unguarded(_) => Ok(true),
            Standing::Unknown(error) => Err(error),
            Standing::Unchecked => {
                Err(StoreError::Failed(format!("the owner of the {} is not known yet", self.0.home)))
            }
            Standing::Watching => Err(StoreError::Failed(self.0.why_watching())),
            Standing::Stale => Err(StoreError::Refused(self.0.why_stale())),
        }
    }
}

impl Shared {
    /// Waits for the next read of the token, or until another process has changed the notes.
    async fn rest(&self) {
        for _ in 0..TICKS_AT_REST {
            self.host.sleep(TICK).await;
            if self.ledger.glance().await.is_ok_and(|noted| noted != self.judge.lock().notes) {
                return;
            }
        }
    }

    async fn round(&self) -> Result<Standing, StoreError> {
        let found = self.read_token().await;
        if let Err(error @ (StoreError::Busy | StoreError::Failed(_))) = found {
            return Err(error);
        }
        match self.act_on(&found).await {
            Err(StoreError::Refused(why))
                if !matches!(found, Ok(Some(_))) && self.judge.lock().notes.stored.is_none() =>
            {
                Ok(Standing::Unguarded(why))
            }
            // The object exists, so the refusal of the read was a real one.
            Err(StoreError::Exists) => Err(found.err().unwrap_or(StoreError::Busy)),
            outcome => outcome,
        }
    }

    async fn act_on(&self, found: &Result<Option<Token>, StoreError>) -> Result<Standing, StoreError> {
        let mut noted = self.ledger.read().await?;
        // S3 refuses the read of a missing object to a user who may not list the bucket.
        let how = if found.is_ok() { Put::Replace } else { Put::Create };
        let mut token = found.clone().unwrap_or_default();
        if self.judge.lock().is_blank(&noted) && self.home.has_foreign_data().await? {
            self.judge.lock().disown(token.as_ref());
        }
        let verdict = self.judge.lock().judge(self.host.clock.monotonic(), token.as_ref(), &noted);
        if verdict == Verdict::Advance {
            let next = self.judge.lock().advance(token.clone());
            noted = self.note(&noted).await?;
            // The ledger may have taken long, and another cluster may have become the owner meanwhile.
            if found.is_ok() && self.read_token().await? != token {
                return Err(StoreError::Busy);
            }
            let text = serde_json::to_string(&next).expect("a token has only numbers and strings");
            self.home.write(text, how).await?;
            token = Some(next);
        }
        let standing = match (verdict, token) {
            (Verdict::Own | Verdict::Advance, Some(token)) => {
                self.judge.lock().become_owner(self.host.clock.monotonic(), token);
                Standing::Owner
            }
            (Verdict::Stale, _) => Standing::Stale,
            (Verdict::Own | Verdict::Advance | Verdict::Watch, _) => found.clone().map(|_| Standing::Watching)?,
        };
        // The verdict holds without this note, which the next round repeats.
        drop(self.note(&noted).await);
        Ok(standing)
    }

    /// Writes the notes unless the ledger has them, and returns them.
    async fn note(&self, noted: &Notes) -> Result<Notes, LedgerError> {
        let notes = self.judge.lock().notes.clone();
        if notes != *noted {
            self.ledger.write(&notes).await?;
        }
        Ok(notes)
    }

    /// An unknown token is read twice, so that damage on its way stops no cluster. One that stays damaged counts as missing.
    async fn read_token(&self) -> Result<Option<Token>, StoreError> {
        let read = || self.read_in_time();
        let bytes = match read().await {
            Err(StoreError::Missing) => return Ok(None),
            read => read?,
        };
        let token = serde_json::from_slice(&bytes).ok();
        let is_known = token.as_ref().is_some_and(|token| self.judge.lock().accepts(token));
        if is_known || read().await.is_ok_and(|again| again == bytes) { Ok(token) } else { Err(StoreError::Busy) }
    }

    async fn read_in_time(&self) -> Result<Bytes, StoreError> {
        let silent = || StoreError::Failed(format!("the {} has not responded within {RESPONSE_MAX:?}", self.home));
        self.host.within(RESPONSE_MAX, self.home.read()).await.ok_or_else(silent)?
    }

    /// Returns whether the store has a token of this cluster.
    async fn renew_lease(&self) -> Result<bool, StoreError> {
        let began = self.host.clock.monotonic();
        if self.confirmed.lock().is_some_and(|at| began.since(at) < LEASE) || planted::active(Bug::UnreadToken) {
            return Ok(true);
        }
        let token = self.read_token().await?;
        let is_accepted = || token.as_ref().is_some_and(|token| self.judge.lock().accepts(token));
        if !is_accepted() {
            let noted = self.ledger.read().await?;
            self.judge.lock().notes.merge(&noted);
        }
        if !is_accepted() {
            return Ok(false);
        }
        *self.confirmed.lock() = Some(began);
        Ok(true)
    }

    /// A failure changes no verdict. An owner still reads the token before each change.
    fn after_failure(&self, error: StoreError) -> Standing {
        self.judge.lock().interrupt(self.host.clock.monotonic());
        match &*self.standing.borrow() {
            known @ (Standing::Owner | Standing::Stale) => known.clone(),
            Standing::Unchecked | Standing::Unknown(_) | Standing::Watching | Standing::Unguarded(_) => {
                Standing::Unknown(error)
            }
        }
    }

    fn announce(&self, standing: Standing) {
        let before = self.standing.borrow().clone();
        let purpose = self.purpose;
        match &standing {
            _ if standing == before => return,
            Standing::Stale => tracing::error!("{}", self.why_stale()),
            Standing::Watching => tracing::info!("{}", self.why_watching()),
            Standing::Unguarded(why) => {
                tracing::warn!("{purpose} is not protected from a stale copy of this cluster: {why}")
            }
            Standing::Owner if matches!(before, Standing::Stale | Standing::Watching) => {
                tracing::info!("this cluster owns the {}, so {purpose} goes on", self.home);
            }
            Standing::Owner | Standing::Unchecked | Standing::Unknown(_) => {}
        }
        self.standing.send_replace(standing);
    }

    fn why_watching(&self) -> String {
        format!(
            "{} waits up to {} s, to see whether another copy of this cluster still uses the {}",
            self.purpose,
            WATCH.as_secs(),
            self.home
        )
    }

    fn why_stale(&self) -> String {
        format!(
            "{} only reads the {}, because another copy of this cluster has used it since; if this copy is to go on \
             instead, restore what it lacks, and then run `ottla take-over`",
            self.purpose, self.home
        )
    }
}
