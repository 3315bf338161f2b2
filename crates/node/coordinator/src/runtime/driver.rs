//! The task of one partition. It passes commands, log events and time to the state, and runs the resulting effects.

use super::load::replay;
use super::replica::{Replica, ReplicaError};
use super::shard::{Ask, Asked, Inbox, QUEUE_MAX, Reply};
use super::shared::Shared;
use super::state::{Effect, Effects, Event, RuntimeSettings, State};
use crate::machine::{Machine, Now, Refused, Ticket};
use ottla_host::planted::{self, Bug};
use ottla_host::{Host, Monotonic};
use ottla_wire::ids::Offset;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, watch};

/// Upper limit of one read, whatever the settings allow, because many partitions load concurrently.
const LOAD_BYTES_MAX: usize = 1 << 20;
/// Replicas are missing for a moment whenever a cluster starts or stops. Only a longer lack needs an operator.
const LACK_OF_REPLICAS_MAX: Duration = Duration::from_secs(10);

/// The broker's order to a shard.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Order {
    /// Go on.
    Serve,
    /// Write and commit what was decided, answer, and end.
    Finish,
    /// End at once: another broker leads.
    Unload,
}

/// The parts that a shard needs to run.
pub struct Plan<M: Machine> {
    /// The outside.
    pub host: Host,
    /// Named in log lines: `__consumer_offsets-7`.
    pub name: String,
    /// The partition.
    pub replica: Arc<dyn Replica>,
    /// Bounds and times.
    pub settings: RuntimeSettings,
    /// Bytes of the log read at once (`offsets.load.buffer.size`).
    pub load_bytes: usize,
    /// Makes an empty machine.
    pub fresh: Box<dyn Fn() -> M + Send>,
    /// The latest metadata, as a command. The machine receives it after loading and on every change.
    pub news: watch::Receiver<M::Command>,
    /// The broker's current order.
    pub orders: watch::Receiver<Order>,
    /// The queue's end.
    pub asked: Inbox<M>,
}

/// Runs the shard until it is unloaded or has finished.
pub async fn run<M>(plan: Plan<M>)
where
    M: Machine + Send,
    M::Command: Clone + Send + Sync,
    M::Answer: Send,
    M::Refusal: Send,
{
    let mut effects = Vec::new();
    let state = State::new(plan.settings, plan.fresh, &mut effects);
    let Inbox { asked, shared } = plan.asked;
    shared.open(plan.host.clock.clone(), state);
    let mut driver = Driver {
        host: plan.host,
        name: plan.name,
        replica: plan.replica,
        load_bytes: plan.load_bytes.min(LOAD_BYTES_MAX),
        news: plan.news,
        orders: plan.orders,
        asked,
        shared,
        replies: BTreeMap::new(),
        next_ticket: 1,
        seen: Offset(0),
        lack_is_reported_at: None,
    };
    driver.refresh_limits();
    driver.apply(effects).await;
    driver.serve().await;
}

struct Driver<M: Machine> {
    host: Host,
    name: String,
    replica: Arc<dyn Replica>,
    load_bytes: usize,
    news: watch::Receiver<M::Command>,
    orders: watch::Receiver<Order>,
    asked: mpsc::Receiver<Asked<M>>,
    shared: Arc<Shared<M>>,
    replies: BTreeMap<Ticket, Reply<M>>,
    next_ticket: u64,
    /// The last high watermark that was passed to the state.
    seen: Offset,
    /// None while enough replicas are in sync, and after the report.
    lack_is_reported_at: Option<Monotonic>,
}

impl<M: Machine> Drop for Driver<M> {
    fn drop(&mut self) {
        self.shared.close();
    }
}

/// The reason why the task woke up.
enum Woken<M: Machine> {
    Asked(Option<Asked<M>>),
    News,
    Orders,
    Moved(Result<Offset, ReplicaError>),
    Time,
    /// A deadline comes sooner.
    Sooner,
}

impl<M> Driver<M>
where
    M: Machine + Send,
    M::Command: Clone + Send + Sync,
    M::Answer: Send,
    M::Refusal: Send,
{
    async fn serve(&mut self) {
        while !self.shared.with(|state| state.is_unloaded()) {
            let order = *self.orders.borrow_and_update();
            match order {
                Order::Serve => {}
                Order::Finish if self.shared.with(|state| state.is_settled()) => break,
                Order::Finish => {}
                Order::Unload => {
                    self.step(Event::Unloaded).await;
                    break;
                }
            }
            let takes = order == Order::Serve;
            match self.wake(takes).await {
                Woken::Asked(Some(asked)) => self.take_run(asked).await,
                Woken::Asked(None) => self.step(Event::Unloaded).await,
                Woken::News => self.tell_news().await,
                Woken::Orders | Woken::Sooner => {}
                Woken::Time => self.tick(takes).await,
                Woken::Moved(Ok(watermark)) => {
                    self.seen = watermark;
                    self.step(Event::Committed(watermark)).await;
                }
                Woken::Moved(Err(ReplicaError::NotLeader)) => self.step(Event::Unloaded).await,
                Woken::Moved(Err(error @ (ReplicaError::Failed(_) | ReplicaError::Refused(_)))) => {
                    self.fail(&error).await
                }
            }
        }
        // Dropping the replies and the queue gives all waiting callers NOT_COORDINATOR.
    }

    /// Waits for something to do. A shard that finishes takes no command.
    async fn wake(&mut self, takes: bool) -> Woken<M> {
        let deadline = self.shared.with(|state| state.deadline());
        let tasks = &self.host.tasks;
        let timer = async {
            match deadline {
                Some(deadline) => tasks.sleep_until(deadline).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            biased;
            changed = self.orders.changed() => match changed {
                Ok(()) => Woken::Orders,
                // The sender was dropped, so the broker has stopped.
                Err(_) => Woken::Asked(None),
            },
            moved = self.replica.moved(self.seen) => Woken::Moved(moved),
            Ok(()) = self.news.changed() => Woken::News,
            () = timer => Woken::Time,
            () = self.shared.sooner() => Woken::Sooner,
            asked = self.asked.recv(), if takes => Woken::Asked(asked),
        }
    }

    /// Decides a command and all that wait behind it, so that their records share a batch.
    async fn take_run(&mut self, first: Asked<M>) {
        let mut next = Some(first);
        let mut taken = 0;
        while let Some(Asked { ask, reply }) = next {
            let ticket = self.ticket(reply);
            let event = match ask {
                Ask::Command(command) => Event::Asked(ticket, command),
                Ask::End(marker) => Event::Ended(ticket, marker),
            };
            self.step(event).await;
            taken += 1;
            next = if taken < QUEUE_MAX { self.asked.try_recv().ok() } else { None };
        }
        self.step(Event::Idle).await;
    }

    /// Decides queued commands, then expired timers. A member must not expire while a slow disk keeps its heartbeat in
    /// the queue.
    async fn tick(&mut self, takes: bool) {
        if takes && let Ok(first) = self.asked.try_recv() {
            self.take_run(first).await;
        }
        // The commands may be based on newer metadata, so the timers must see that metadata, too.
        if self.news.has_changed().unwrap_or(false) {
            self.tell_news().await;
        }
        self.step(Event::Tick).await;
    }

    fn ticket(&mut self, reply: Option<Reply<M>>) -> Ticket {
        let Some(reply) = reply else { return Ticket::NOBODY };
        let ticket = Ticket(self.next_ticket);
        self.next_ticket += 1;
        self.replies.insert(ticket, reply);
        ticket
    }

    async fn tell_news(&mut self) {
        let news = self.news.borrow_and_update().clone();
        self.step(Event::Asked(Ticket::NOBODY, news)).await;
        self.step(Event::Idle).await;
    }

    fn now(&self) -> Now {
        let wall = self.host.clock.wall();
        let doubted_ms = wall.0.saturating_sub(self.host.expiry_time_at(wall).0);
        Now { monotonic: self.host.clock.monotonic(), wall, doubted_ms }
    }

    fn refresh_limits(&mut self) {
        let limits = self.replica.limits();
        let previous = self.shared.with(|state| state.replace_limits(limits));
        if limits.lacks_replicas != previous.lacks_replicas {
            self.lack_is_reported_at =
                limits.lacks_replicas.then(|| self.host.clock.monotonic() + LACK_OF_REPLICAS_MAX);
        }
        if self.lack_is_reported_at.take_if(|due| *due <= self.host.clock.monotonic()).is_some() {
            tracing::warn!(
                partition = self.name,
                "the coordinator refuses writes: fewer replicas are in sync than min.insync.replicas; start the missing \
                 brokers or lower the setting of the topic"
            );
        }
    }

    async fn step(&mut self, event: Event<M::Command>) {
        self.refresh_limits();
        let mut effects = Vec::new();
        let now = self.now();
        let news = &mut self.news;
        self.shared.with(|state| {
            let was_active = state.machine().is_some();
            state.step(now, event, &mut effects);
            if !was_active && state.machine().is_some() {
                // The metadata may have changed while the machine was loading.
                let news = news.borrow_and_update().clone();
                state.step(now, Event::Asked(Ticket::NOBODY, news), &mut effects);
                state.step(now, Event::Idle, &mut effects);
            }
        });
        self.apply(effects).await;
    }

    async fn apply(&mut self, effects: Effects<M>) {
        let mut effects = VecDeque::from(effects);
        while let Some(effect) = effects.pop_front() {
            let event = match effect {
                Effect::Answer(ticket, answer) => {
                    self.reply(ticket, answer);
                    continue;
                }
                Effect::RefuseAll(why) => {
                    self.refuse_all(why);
                    continue;
                }
                Effect::Append(batch) => match self.replica.append(batch).await {
                    Ok(end) => Event::Appended(end),
                    Err(error) => self.failure(&error),
                },
                Effect::Load => self.load().await,
            };
            let mut more = Vec::new();
            // Without followers, a batch is committed as soon as it is written.
            self.seen = self.replica.watermark();
            let (now, committed) = (self.now(), Event::Committed(self.seen));
            self.shared.with(|state| {
                state.step(now, event, &mut more);
                state.step(now, committed, &mut more);
            });
            effects.extend(more);
        }
    }

    fn reply(&mut self, ticket: Ticket, answer: Result<M::Answer, M::Refusal>) {
        if let Some(reply) = self.replies.remove(&ticket) {
            // The asker may have gone.
            let _ = reply.send(answer);
        }
    }

    fn refuse_all(&mut self, why: Refused) {
        for (_, reply) in std::mem::take(&mut self.replies) {
            let _ = reply.send(Err(why.into()));
        }
    }

    async fn fail(&mut self, error: &ReplicaError) {
        let event = self.failure(error);
        self.step(event).await;
    }

    fn failure(&self, error: &ReplicaError) -> Event<M::Command> {
        match error {
            ReplicaError::NotLeader => Event::Unloaded,
            ReplicaError::Failed(reason) => {
                tracing::warn!(partition = self.name, reason, "the coordinator cannot write; it is loaded again");
                Event::NotAppended
            }
            ReplicaError::Refused(refused) => Event::Refused(*refused),
        }
    }

    async fn load(&mut self) -> Event<M::Command> {
        let begun = self.host.clock.monotonic();
        match self.replay_log().await {
            Ok(end) => {
                self.told_loaded(begun, end);
                Event::Loaded(end)
            }
            Err(Unread::NotLeader) => Event::Unloaded,
            Err(Unread::Failed(reason)) => {
                tracing::error!(partition = self.name, reason, "the coordinator cannot be loaded");
                Event::NotLoaded
            }
        }
    }

    fn told_loaded(&self, begun: Monotonic, end: Offset) {
        let took = self.host.clock.monotonic().since(begun);
        tracing::debug!(partition = self.name, end = end.0, took_ms = took.as_millis() as u64, "coordinator loaded");
    }

    /// Replays the whole log. Meanwhile callers get COORDINATOR_LOAD_IN_PROGRESS.
    async fn replay_log(&mut self) -> Result<Offset, Unread> {
        let mut at = self.replica.start();
        let mut scratch = Vec::new();
        let unread = i64::from(planted::active(Bug::ShortLoad));
        while at < self.replica.end().plus(-unread) {
            if *self.orders.borrow() == Order::Unload {
                return Err(Unread::NotLeader);
            }
            let bytes = self.replica.read(at, self.load_bytes).await?;
            let replayed =
                self.shared.with(|state| state.loading().map(|machine| replay(machine, &bytes, &mut scratch)));
            let replayed = replayed.ok_or_else(|| Unread::Failed("nothing is loading".to_owned()))?;
            let next = replayed.map_err(|error| Unread::Failed(error.to_string()))?;
            // Compaction may have removed all batches up to the log end.
            let Some(next) = next.filter(|next| *next > at) else { break };
            at = next;
            self.refuse_loading();
            tokio::task::yield_now().await;
        }
        Ok(at.max(self.replica.end()))
    }

    fn refuse_loading(&mut self) {
        while let Ok(Asked { reply, .. }) = self.asked.try_recv() {
            if let Some(reply) = reply {
                let _ = reply.send(Err(Refused::Loading.into()));
            }
        }
    }
}

enum Unread {
    NotLeader,
    Failed(String),
}

impl From<ReplicaError> for Unread {
    fn from(error: ReplicaError) -> Unread {
        match error {
            ReplicaError::NotLeader => Unread::NotLeader,
            ReplicaError::Failed(reason) => Unread::Failed(reason),
            ReplicaError::Refused(refused) => Unread::Failed(refused.to_string()),
        }
    }
}
