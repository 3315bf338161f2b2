//! Checks that produced records name schemas of their subjects (`confluent.value.schema.validation`).
//!
//! A broker has one lookup at the registry at a time, and pauses after each that fails. A connection waits with one claim at a
//! time and in the order of arrival, so invented ids neither flood the registry nor keep other producers out.

mod claims;
mod order;
#[cfg(test)]
mod tests;
mod verdicts;

pub(crate) use claims::{CLAIMS_MAX, Claim, Claims};
use order::Postponed;
pub(crate) use order::{Position, Writer};
use ottla_host::setting::Fault;
use ottla_host::{Host, Monotonic};
use ottla_schema::client::{ClientError, RegistryClient};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
pub(crate) use verdicts::Objection;
use verdicts::{Lookup, Step, Verdicts};

/// A request begins no lookup after this time.
const WAIT_MAX: Duration = Duration::from_secs(5);
/// The time that one node of the registry has for a response.
const RESPONSE_MAX_MS: &str = "3000";
/// Pause after a lookup that has not confirmed its claim.
const PAUSE: Duration = Duration::from_millis(50);
/// Interval at which the claims in use are looked up again.
const RENEWAL: Duration = Duration::from_secs(30);
const URL: &str = "schema.registry.url";
const NO_REGISTRY: &str = "the broker has neither a schema registry of its own nor confluent.schema.registry.url";

pub(crate) struct SchemaCheck {
    host: Host,
    registry: OnceLock<RegistryClient>,
    /// Held during a lookup. It has the earliest time for the next one.
    turn: tokio::sync::Mutex<Monotonic>,
    /// Lock order: a leaf.
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    verdicts: Verdicts,
    postponed: Postponed,
}

/// A batch that is checked.
pub(crate) struct Candidate<'a> {
    pub(crate) topic: &'a Arc<str>,
    pub(crate) claims: &'a [Claim],
    /// None unless its producer is idempotent.
    pub(crate) position: Option<Position>,
}

impl SchemaCheck {
    pub(crate) fn new(host: Host) -> SchemaCheck {
        SchemaCheck { host, registry: OnceLock::new(), turn: tokio::sync::Mutex::default(), state: Mutex::default() }
    }

    /// Uses the registry that the broker's settings `confluent.*` name, if they name one.
    pub(crate) fn connect_as_configured(&self, given: &BTreeMap<String, String>) -> Result<(), Fault> {
        let own = given.iter().filter_map(|(name, value)| {
            let name = name.strip_prefix("confluent.")?;
            let prefix = if name.starts_with("ssl.") { "schema.registry." } else { "" };
            Some((format!("{prefix}{name}"), value.clone()))
        });
        self.connect(own.collect())
    }

    /// Uses the registry in these settings of a serializer, unless one is in use already.
    pub(crate) fn connect(&self, mut settings: BTreeMap<String, String>) -> Result<(), Fault> {
        if self.registry.get().is_none() && settings.get(URL).is_some_and(|url| !url.trim().is_empty()) {
            settings.insert("max.retries".to_owned(), "0".to_owned());
            settings.insert("http.read.timeout.ms".to_owned(), RESPONSE_MAX_MS.to_owned());
            let client = RegistryClient::new(&settings)?;
            self.registry.get_or_init(|| client);
        }
        Ok(())
    }

    /// Returns whether the batch can be stored without [`SchemaCheck::confirm`].
    pub(crate) fn passes(&self, batch: &Candidate<'_>) -> bool {
        let mut state = self.state.lock();
        batch.position.is_none_or(|position| !state.postponed.has(&position.writer))
            && batch.claims.iter().all(|claim| state.verdicts.accepts(claim))
    }

    /// Looks up the claims of a batch, until one is not confirmed. Its request was there at the time `arrived`.
    pub(crate) async fn confirm(&self, batch: &Candidate<'_>, arrived: Monotonic) -> Result<(), Objection> {
        if batch.position.is_some_and(|position| self.state.lock().postponed.is_behind(position)) {
            return Err(Objection::Postponed(
                "an earlier batch of this producer waits for the schema registry".to_owned(),
            ));
        }
        let result = self.decide_all(batch, arrived).await;
        if let Some(position) = batch.position {
            let postponed = &mut self.state.lock().postponed;
            match result {
                Err(Objection::Postponed(_)) => postponed.insert(position, self.host.clock.monotonic()),
                Ok(()) | Err(Objection::Invalid { .. }) => postponed.remove(position),
            }
        }
        result
    }

    /// Returns why a schema that is new to this broker would not be checked now.
    pub(crate) fn trouble(&self) -> Option<String> {
        if self.registry.get().is_none() {
            return Some(NO_REGISTRY.to_owned());
        }
        self.state.lock().verdicts.outage().map(str::to_owned)
    }

    /// Finds out about deleted schemas, for as long as the task runs. Batches with known schemas never wait for that.
    pub(crate) async fn renew(self: Arc<SchemaCheck>) {
        loop {
            self.host.sleep(RENEWAL).await;
            let now = self.host.clock.monotonic();
            self.state.lock().postponed.expire(now);
            let used = self.state.lock().verdicts.begin_renewal(now);
            for (claim, topic) in used {
                Box::pin(self.look_up(&mut *self.turn.lock().await, claim, topic)).await;
                if self.trouble().is_some() {
                    break;
                }
            }
        }
    }

    async fn decide_all(&self, batch: &Candidate<'_>, arrived: Monotonic) -> Result<(), Objection> {
        for claim in batch.claims {
            self.decide(*claim, batch.topic, arrived).await?;
        }
        Ok(())
    }

    async fn decide(&self, claim: Claim, topic: &Arc<str>, arrived: Monotonic) -> Result<(), Objection> {
        let step = || self.state.lock().verdicts.step(&claim, arrived, self.host.clock.monotonic());
        loop {
            match step() {
                Step::Decided(result) => return result,
                Step::WaitUntil(time) => self.host.tasks.sleep_until(time).await,
                Step::Ask => {
                    let left = (arrived + WAIT_MAX).since(self.host.clock.monotonic());
                    let turn = self.host.within(left, self.turn.lock()).await.filter(|_| !left.is_zero());
                    let mut turn = turn.ok_or_else(|| {
                        Objection::Postponed("too many lookups wait for the schema registry".to_owned())
                    })?;
                    // Another request may have looked up the same claim meanwhile.
                    if step() == Step::Ask {
                        self.look_up(&mut turn, claim, topic.clone()).await;
                    }
                }
            }
        }
    }

    async fn look_up(&self, next_at: &mut Monotonic, claim: Claim, topic: Arc<str>) {
        let id = claim.id.expect("a claim without an id is refused at its first step");
        self.host.tasks.sleep_until(*next_at).await;
        let asked = self.host.clock.monotonic();
        // This comes first, because a client can end the lookup by closing its connection.
        *next_at = asked + PAUSE;
        let result = match self.registry.get() {
            Some(registry) => registry.check_subject(&self.host, &topic, claim.part(), &claim.naming(), id).await,
            None => Err(ClientError::Unavailable(NO_REGISTRY.to_owned())),
        };
        match &result {
            Ok(()) => *next_at = asked,
            Err(ClientError::Unavailable(reason)) if self.state.lock().verdicts.outage().is_none() => {
                tracing::warn!(%topic, reason, "records with new schemas are not stored until the schema registry responds");
            }
            Err(_) => {}
        }
        self.state.lock().verdicts.note(Lookup { claim, topic, asked, result }, self.host.clock.monotonic());
    }
}
