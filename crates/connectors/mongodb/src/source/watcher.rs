//! Reads the first copy and then the change stream.

use super::fragments::Fragments;
use super::plan::{Original, Plan, time_of};
use super::position::{Copied, Cursor, Position};
use super::query::{Query, Response};
use super::records::Records;
use super::settings::SourceSettings;
use super::{originals, renames};
use crate::document::{ID, get, lookup};
use crate::json::Style;
use crate::server::{Patience, Server, Setback, UNAUTHORIZED, code_of};
use mongodb::bson::{RawBson, RawDocument, RawDocumentBuf};
use mongodb::error::Error;
use ottla_connector::data::Type;
use ottla_connector::{Data, Done, Fault, Metric, Reader, Record, Room, Schema, Unit, Value, host};
use ottla_host::{BoxFuture, Monotonic};
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

const POLL_TIME: Duration = Duration::from_secs(1);
/// Without records, the offset is stored this often, because each move costs a commit in Kafka.
const IDLE_MOVE: Duration = Duration::from_secs(10);
/// A response that is this late is shown in the status.
const LATE: Duration = Duration::from_secs(5);
/// After this time without a response, a change stream is opened anew.
const SILENCE_MAX: Duration = Duration::from_secs(300);
const HISTORY_LOST: [i32; 3] = [136, 260, 286];
const STREAM_FATAL: i32 = 280;
const TOO_LARGE: i32 = 10334;
const NO_REPLICA_SET: i32 = 40573;
pub(super) const NEEDS_REPLICA_SET: &str = "connection.uri names a standalone server, which has no change streams. \
    Start it with --replSet and run rs.initiate(); one member is enough";

const SKIPPED: Metric = Metric::counter(
    "kafka_connect_mongodb_skipped_events_total",
    Unit::Records,
    "Change events that did not fit their schema and were tolerated",
)
.with_labels(&["connector", "task"]);

pub(crate) struct Watcher {
    server: Server,
    plan: Arc<Plan>,
    records: Records,
    /// It lies behind the records that were pushed. A new query begins there.
    position: Position,
    /// The collections that the copy has yet to finish. None until they are listed.
    originals: Option<VecDeque<Original>>,
    /// The search for renamed collections that follows the last collection of a copy.
    search: Option<BoxFuture<'static, Result<Vec<Original>, Setback>>>,
    /// What the searches have found. None before the first.
    renamed: Option<Vec<Original>>,
    fragments: Fragments,
    /// The token with which the stream was opened, and the last one whose event the server has not found.
    opened_at: Option<RawDocumentBuf>,
    unfound: Option<RawDocumentBuf>,
    query: Option<Query>,
    response: Option<Response>,
    /// When the query was begun, or last asked for a response.
    asked: Option<Monotonic>,
    /// When the cursor was last moved.
    moved: Option<Monotonic>,
    poll_size: usize,
    heartbeats: Heartbeats,
    patience: Patience,
}

struct Heartbeats {
    topic: Arc<str>,
    /// Zero if there are none.
    interval: Duration,
    last: Option<(Monotonic, RawDocumentBuf)>,
}

impl Reader for Watcher {
    type Cursor = Cursor;

    async fn poll(&mut self, cursor: &mut Cursor, room: &mut Room) -> Done {
        let was_copying = self.position.copy.is_some();
        if self.response.is_none()
            && let Err(setback) = Box::pin(self.receive()).await
        {
            self.query = None;
            return self.patience.bear(setback).await;
        }
        let now = host().clock.monotonic();
        if self.response.is_some() {
            self.take(room)?;
            if room.is_empty() && !was_copying {
                room.extend(self.heartbeats.due(now, self.position.token.as_deref())?);
            }
        }
        let is_due = was_copying || !room.is_empty() || self.moved.is_none_or(|moved| now - moved >= IDLE_MOVE);
        if is_due && self.position.token.is_some() {
            *cursor = self.position.cursor().map_err(Fault::stuck)?;
            self.moved = Some(now);
        }
        room.measure(&SKIPPED, self.records.skipped as f64);
        Ok(())
    }
}

impl Watcher {
    pub(super) fn new(
        server: Server,
        plan: Arc<Plan>,
        records: Records,
        position: Position,
        settings: &SourceSettings,
    ) -> Watcher {
        Watcher {
            patience: server.patience(),
            server,
            plan,
            records,
            position,
            originals: None,
            search: None,
            renamed: None,
            fragments: Fragments::default(),
            opened_at: None,
            unfound: None,
            query: None,
            response: None,
            asked: None,
            moved: None,
            poll_size: settings.poll_size,
            heartbeats: Heartbeats {
                topic: settings.heartbeat_topic.as_str().into(),
                interval: settings.heartbeat_interval,
                last: None,
            },
        }
    }

    /// A copy begins after the stream's first token is known.
    fn is_copying(&self) -> bool {
        self.position.copy.is_some() && self.position.token.is_some()
    }

    /// Waits for up to a second for the next response.
    async fn receive(&mut self) -> Result<(), Setback> {
        let host = host();
        loop {
            if self.query.is_none() {
                self.query = self.begin().await?;
                self.asked.take_if(|_| self.query.is_some());
                self.fragments.clear();
            }
            let asked = *self.asked.get_or_insert(host.clock.monotonic());
            let Some(query) = &mut self.query else { return self.note_silence(host.clock.monotonic() - asked) };
            let Some(next) = host.within(POLL_TIME, query.next()).await else {
                return self.note_silence(host.clock.monotonic() - asked);
            };
            self.asked = None;
            if next.as_ref().is_err_and(is_token_unfound) && self.unfound != self.opened_at {
                self.unfound.clone_from(&self.opened_at);
                self.query = None;
                continue;
            }
            self.response = next.map_err(|error| self.setback(&error))?;
            if self.response.is_some() {
                self.patience.end();
                return Ok(());
            }
            self.query = None;
            if !self.is_copying() {
                tracing::info!(
                    "the watched collection or database was dropped or renamed; the change stream goes on behind that"
                );
                return Ok(());
            }
            self.originals.as_mut().and_then(VecDeque::pop_front);
        }
    }

    /// Returns None while the search for renamed collections goes on.
    async fn begin(&mut self) -> Result<Option<Query>, Setback> {
        while let Position { token: Some(token), copy: Some(copied) } = &mut self.position {
            if self.originals.is_none() {
                let all = originals::list(&self.server, &self.plan).await?;
                self.originals = Some(all.into_iter().filter(|original| original.name >= copied.namespace).collect());
            }
            if let Some(next) = self.originals.as_ref().and_then(VecDeque::front) {
                // The position stays behind the listed collections, so that a restart finds the renamed ones again.
                if let Some(present) = &next.renamed_to {
                    tracing::warn!(
                        collection = next.name,
                        present,
                        "a collection was renamed during the copy, and is copied anew"
                    );
                } else if next.name != copied.namespace {
                    tracing::info!(collection = next.name, "the copy of a collection begins");
                    *copied = Copied { namespace: next.name.clone(), id: None };
                }
                return Ok(Some(Query::begin(&self.server, self.plan.copy(next, copied.id.as_ref(), token))));
            }
            let search = || Box::pin(renames::list(self.server.clone(), self.plan.clone(), token.clone())) as _;
            let Some(found) = host().within(POLL_TIME, self.search.get_or_insert_with(search)).await else {
                return Ok(None);
            };
            self.search = None;
            self.take_renamed(found?);
        }
        self.opened_at.clone_from(&self.position.token);
        let request = match &self.opened_at {
            Some(token) if self.unfound == self.opened_at => self.plan.watch_leniently(token),
            token => self.plan.watch(token.as_deref()),
        };
        Ok(Some(Query::begin(&self.server, request)))
    }

    /// Adds renamed collections to the copy, or ends it. After the first search, only those count that were renamed again.
    fn take_renamed(&mut self, mut found: Vec<Original>) {
        if let Some(earlier) = &self.renamed {
            found.retain(|now| !earlier.contains(now) && earlier.iter().any(|before| before.name == now.name));
        }
        if found.is_empty() {
            tracing::info!("the copy is complete, and the changes since its begin follow");
            self.position.copy = None;
        }
        self.renamed.get_or_insert_default().extend(found.clone());
        self.originals = Some(found.into());
    }

    fn note_silence(&mut self, time: Duration) -> Result<(), Setback> {
        let why = format!("MongoDB at {} is slow or does not respond", self.server.hosts);
        if time >= SILENCE_MAX && !self.is_copying() {
            return Err(Setback::Later(why));
        }
        if time >= self.plan.await_time + LATE {
            self.patience.show(format!("{why}. The task waits for it"));
        }
        Ok(())
    }

    /// Pushes the events of the response until the room is full, and moves the position behind them.
    fn take(&mut self, room: &mut Room) -> Done {
        let Some(mut response) = self.response.take() else { return Ok(()) };
        let mut count: usize = 0;
        let mut last = None;
        for document in response.documents() {
            if let Some(event) = self.fragments.join(document)? {
                match self.records.of(&event) {
                    Ok(record) => room.extend(record),
                    Err(fault) if count == 0 => return Err(fault),
                    // The events before it are committed first.
                    Err(_) => break,
                }
                self.fragments.clear();
                last = Some(document);
            }
            count += 1;
            if room.is_full() || room.len() >= self.poll_size {
                break;
            }
        }
        if let Some(last) = last {
            self.pass(last)?;
        }
        response.advance(count);
        if !response.is_taken() {
            self.response = Some(response);
        } else if !self.is_copying() && self.fragments.is_empty() {
            self.position.token = response.end_token().map(ToOwned::to_owned).or(self.position.token.take());
            // The first response has brought the token, and the copy comes next.
            self.query.take_if(|_| self.position.copy.is_some());
            if self.position.token.is_none() && self.position.copy.is_some() {
                return Err(Fault::stuck(
                    "the server names no place at which its change stream begins, so it cannot be copied",
                ));
            }
        }
        Ok(())
    }

    fn pass(&mut self, event: &RawDocument) -> Done {
        let original = self.originals.as_ref().and_then(VecDeque::front);
        let is_sorted = original.is_some_and(|original| original.is_sorted);
        match &mut self.position.copy {
            Some(_) if original.is_some_and(|original| original.renamed_to.is_some()) => {}
            Some(copied) => copied.id = lookup(event, "_id._id").filter(|_| is_sorted).map(RawBson::from),
            None => {
                let token = get(event, ID).and_then(|token| token.as_document());
                let missing = || Fault::stuck("an event has no resume token. The pipeline must keep the field _id");
                self.position.token = Some(token.ok_or_else(missing)?.to_owned());
            }
        }
        Ok(())
    }

    fn setback(&self, error: &Error) -> Setback {
        let why = match self.server.setback(error) {
            Setback::Stuck(why) => why,
            later @ Setback::Later(_) => return later,
        };
        Setback::Stuck(match code_of(error) {
            Some(NO_REPLICA_SET) => NEEDS_REPLICA_SET.to_owned(),
            Some(_) if is_token_unfound(error) => format!(
                "{why}. The oplog lacks the event of the connector's offset, as after a restore or in another deployment. \
                 Set a new offset.partition.name, with startup.mode=timestamp and the start time {} for the changes that \
                 the oplog has since then, or with startup.mode=copy_existing",
                self.opened_at.as_deref().and_then(time_of).map_or(0, |time| time.time)
            ),
            Some(code) if HISTORY_LOST.contains(&code) => format!(
                "{why}. The changes since the connector's offset or start time are no longer available. To go on without \
                 them, delete its offsets or set a new offset.partition.name; startup.mode=copy_existing then copies anew"
            ),
            Some(UNAUTHORIZED) => {
                format!("{why}. The source needs the actions find and changeStream on all that it watches")
            }
            Some(TOO_LARGE) => format!(
                "{why}. An event exceeds 16 MiB; remove large fields with $project in pipeline, or end it with $changeStreamSplitLargeEvent"
            ),
            _ => why,
        })
    }
}

fn is_token_unfound(error: &Error) -> bool {
    code_of(error) == Some(STREAM_FATAL) && error.kind.to_string().contains("was not found")
}

impl Heartbeats {
    fn due(&mut self, now: Monotonic, token: Option<&RawDocument>) -> Done<Option<Record>> {
        let is_new = |token: &&RawDocument| {
            self.last.as_ref().is_none_or(|(time, last)| now - *time > self.interval && **last != **token)
        };
        let Some(token) = token.filter(|_| !self.interval.is_zero()).filter(is_new) else { return Ok(None) };
        self.last = Some((now, token.to_owned()));
        let value = Data::new(Schema::of(Type::Bytes).optional(), Value::Null);
        Ok(Some(Record::new(self.topic.clone(), value).with_key(Style::Relaxed.document(token).map_err(Fault::stuck)?)))
    }
}
