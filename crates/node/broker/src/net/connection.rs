//! One connection: starts every complete request that was read, batches their appends, and sends the responses together
//! in order.
//!
//! Each turn sends ready responses, reads once and starts the eligible requests. It then writes the affected partitions
//! (one vectored write each, for any number of requests), polls the requests again and queues ready responses.
//!
//! Between queueing batches and writing them, the connection yields, so that other readable connections of the thread
//! can add their batches. The first connection to resume writes for all. A connection that is alone, or has read a
//! large request, does not yield.
//!
//! A connection also yields between two requests when it has used up its time slice.

mod closing;
mod flight;
mod intake;
mod parting;
mod slice;
mod stall;
mod watches;

use crate::api::call::{Outcome, Work};
use crate::api::session::{ClientSession, REQUESTS_MAX, Stage};
use crate::api::table::{self, Traffic};
use crate::net::end::End;
use crate::net::inbox::{FREE_BYTES, Front, Inbox};
use crate::net::outbox::Outbox;
use crate::net::server::Server;
use crate::net::sockets::ListedSocket;
use bytes::{Bytes, BytesMut};
use flight::{Flight, State};
use intake::Accounts;
use ottla_host::net::Stream;
use ottla_host::tasks::WorkAccount;
use ottla_host::{BoxFuture, Monotonic};
use slice::TimeSlice;
use stall::StallWatch;
use std::collections::VecDeque;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use watches::Watches;

/// Number of turns after which the connection yields to other tasks.
const TURNS_MAX: usize = 32;
/// Requests of at least this size are written immediately. An extra system call costs less than losing the bytes from
/// the CPU cache while other connections run.
const LARGE_REQUEST: usize = 32 << 10;
/// Unsent responses in bytes (regions of files included) beyond which no further request is begun.
const OUTBOX_BYTES_MAX: usize = 64 << 20;

enum Turn {
    Again,
    Wait,
    /// Batches are queued; other connections may add theirs before they are written.
    Gather,
    End(End),
}

/// A connection as a task.
pub(crate) struct Connection {
    server: Arc<Server>,
    socket: ListedSocket,
    peer: Arc<ClientSession>,
    inbox: Inbox,
    outbox: Outbox,
    flights: VecDeque<Flight>,
    watches: Watches,
    next_slot: usize,
    accounts: Accounts,
    work: Arc<WorkAccount>,
    /// Memory of the responses that the last write has left in the outbox.
    unsent_bytes: usize,
    stall: StallWatch,
    slice: TimeSlice,
    /// Whether the last read found no further byte of a partial request.
    awaits_rest: bool,
    /// Whether a write has shown that the client has left.
    is_unwritable: bool,
    /// Whether the listener may close the connection at any moment.
    is_guest: bool,
    /// Whether a request has named the client.
    is_introduced: bool,
    /// Timer for the end of the client's throttle time.
    pause: Option<BoxFuture<'static, ()>>,
    /// The connection has yielded since it queued batches that are still unwritten.
    has_gathered: bool,
    /// Set when no more requests are accepted. The connection closes once those in flight are complete.
    ending: Option<End>,
    /// Set once the write side is closed. Expires when the peer has had time to close too.
    parting: Option<BoxFuture<'static, ()>>,
    stop: Pin<Box<tokio::sync::futures::OwnedNotified>>,
    /// The waker registered with `stop` and `idle`. They are polled again only if the waker changes, or if nothing else
    /// woke the task.
    known: Option<Waker>,
    last_read: Monotonic,
    idle: Option<BoxFuture<'static, ()>>,
    /// When `idle` ends.
    idle_until: Monotonic,
}

impl Connection {
    /// Serves the requests of `peer`. `received` holds the bytes already read.
    pub(crate) fn new(
        server: Arc<Server>,
        stream: Box<dyn Stream>,
        peer: Arc<ClientSession>,
        received: BytesMut,
        work: Arc<WorkAccount>,
    ) -> Connection {
        let mut stop = Box::pin(server.stop.clone().notified_owned());
        stop.as_mut().enable();
        let last_read = server.host.clock.monotonic();
        Connection {
            socket: ListedSocket::new(&server.sockets, &peer, stream),
            watches: Watches::new(&peer),
            peer,
            inbox: Inbox::of(received),
            outbox: Outbox::default(),
            flights: VecDeque::new(),
            next_slot: 0,
            accounts: Accounts::new(&server.limits),
            work,
            unsent_bytes: 0,
            stall: StallWatch::default(),
            slice: TimeSlice::default(),
            awaits_rest: false,
            is_unwritable: false,
            is_guest: false,
            is_introduced: false,
            pause: None,
            has_gathered: false,
            ending: None,
            parting: None,
            stop,
            known: None,
            last_read,
            idle: None,
            idle_until: last_read,
            server,
        }
    }

    /// Makes this the connection of a guest, and returns its session.
    pub(super) fn become_guest(&mut self) -> Arc<ClientSession> {
        self.is_guest = true;
        self.peer.clone()
    }

    fn turn(&mut self, task: &mut Context<'_>) -> Turn {
        // Write queued batches before anything can close the connection, even if no request waits for them.
        if std::mem::take(&mut self.has_gathered) {
            self.serve(task);
            return Turn::Again;
        }
        let sent = match self.send(task) {
            Ok(sent) => sent,
            Err(end) => return Turn::End(end),
        };
        self.watches.sent(&self.peer, self.outbox.sent_count());
        if (sent && self.flights.is_empty()) || self.is_abandoned() {
            match self.ending.take() {
                None => {}
                Some(End::Stopping) => return self.part(task),
                Some(end) => return Turn::End(end),
            }
        }
        let read = self.read(task);
        self.begin_all(task);
        if !self.peer.writes.is_empty() && self.flights.back().is_some_and(|last| last.bytes < LARGE_REQUEST) {
            self.has_gathered = true;
            return Turn::Gather;
        }
        let served = self.serve(task);
        if self.flights.iter().all(|flight| flight.bytes == 0) {
            self.inbox.rest(self.server.buffers.local());
        }
        let ended = self.ending.is_some() && self.flights.is_empty() && self.outbox.is_empty();
        if read || served || ended || self.is_abandoned() { Turn::Again } else { Turn::Wait }
    }

    /// Reads once if more requests are allowed. Returns whether bytes or their end arrived.
    fn read(&mut self, task: &mut Context<'_>) -> bool {
        self.awaits_rest = false;
        if !self.takes_requests() || self.is_paused(task) {
            self.watches.first_read = None;
            self.accounts.of_inbox().leave_queue();
            return false;
        }
        let front = match self.inbox.front(self.server.limits.bounds().request_bytes_max) {
            Ok(front) => front,
            Err(error) => {
                self.ending = Some(error.into());
                return true;
            }
        };
        if matches!(front, Front::Whole { .. }) || self.poll_room(front, task).is_pending() {
            return false;
        }
        match self.socket.poll(|stream| stream.poll_read(task, self.inbox.buffer())) {
            Poll::Ready(Ok(0)) => self.ending = Some(End::Closed),
            Poll::Ready(Ok(bytes)) => {
                self.stall.note_moved(bytes);
                self.last_read = self.server.host.clock.monotonic();
                self.slice.note_time(self.last_read);
                if front == Front::Nothing || self.watches.first_read.is_none() {
                    self.watches.first_read = Some(self.last_read);
                }
            }
            Poll::Ready(Err(error)) => self.ending = Some(error.into()),
            Poll::Pending => {
                self.awaits_rest = !self.inbox.buffer().is_empty();
                return false;
            }
        }
        true
    }

    /// Returns whether a further request may begin. While memory is short, a client has to read its responses first.
    fn takes_requests(&self) -> bool {
        let in_memory = self.outbox.memory_bytes();
        self.ending.is_none()
            && self.flights.len() < REQUESTS_MAX
            && self.outbox.bytes() <= OUTBOX_BYTES_MAX
            && (in_memory <= FREE_BYTES || self.server.limits.client_memory.is_ample(in_memory))
    }

    /// Returns whether the connection is muted because its client exceeds a quota (KIP-219).
    fn is_paused(&mut self, task: &mut Context<'_>) -> bool {
        while let Some(end) = self.peer.pause.end() {
            if self.server.host.clock.monotonic() >= end {
                self.peer.pause.clear(end);
                self.pause = None;
                continue;
            }
            let tasks = &self.server.host.tasks;
            let pause = self.pause.get_or_insert_with(|| tasks.sleep_until(end));
            if pause.as_mut().poll(task).is_pending() {
                return true;
            }
            // It was paused for longer meanwhile.
            self.pause = None;
        }
        false
    }

    /// Runs a turn, pays for its memory, and charges its time to the client's quota, if there are quotas.
    fn counted_turn(&mut self, task: &mut Context<'_>) -> Turn {
        let begin = self.peer.cx.access.quotas.exist().then(|| self.server.host.clock.monotonic());
        let turn = self.turn(task);
        self.pay();
        self.note_backlog();
        if let Some(begin) = begin {
            self.peer.pause.has_worked(self.server.host.clock.monotonic().since(begin));
        }
        turn
    }

    /// Writes partitions, polls requests in flight and starts new ones until no more can start. Returns whether
    /// responses were queued.
    fn serve(&mut self, task: &mut Context<'_>) -> bool {
        let mut answered = false;
        loop {
            self.peer.writes.write_queued();
            for flight in &mut self.flights {
                flight.poll(task, &*self.server.host.clock);
            }
            self.peer.writes.write_queued();
            answered |= self.queue_answers();
            if !self.begin_all(task) {
                return answered;
            }
        }
    }

    fn begin_all(&mut self, task: &mut Context<'_>) -> bool {
        let mut begun = false;
        while !self.inbox.buffer().is_empty() && self.takes_requests() {
            let front = match self.inbox.front(self.server.limits.bounds().request_bytes_max) {
                Ok(front) => front,
                Err(error) => {
                    self.ending = Some(error.into());
                    break;
                }
            };
            let Front::Whole { length, key } = front else { break };
            self.accounts.of_inbox().leave_queue();
            self.accounts.traffic = Traffic::of(key);
            self.stall.excuse();
            if self.is_paused(task) || !self.may_begin(key) || !self.has_time_for(key, length, task) {
                break;
            }
            if self.is_guest && table::is_produce(key) {
                // The connection may be closed before the response, and the producer would send its records again.
                self.ending = Some(End::Crowded);
                break;
            }
            let frame = self.inbox.take(length);
            self.begin(frame);
            begun = true;
        }
        begun
    }

    /// Returns whether the stages of the requests in flight let a request of `key` begin.
    fn may_begin(&self, key: i16) -> bool {
        let least = if table::is_produce(key) { Stage::Submitted } else { Stage::Settled };
        self.flights.iter().all(|flight| match flight.state {
            State::Ended(_) => true,
            State::Running(_) => self.peer.pipeline.stage(flight.slot) >= least,
        })
    }

    /// Creates the request's future and polls it once, which queues the batches of a produce request. A no-op waker is
    /// enough, because each future is polled again after the partitions are written.
    fn begin(&mut self, frame: Bytes) {
        if !self.is_introduced {
            self.introduce(&frame);
        }
        let slot = self.next_slot;
        self.next_slot = (slot + 1) % REQUESTS_MAX;
        self.peer.pipeline.begin(slot);
        self.peer.pipeline.note_request(self.flights.len());
        let bytes = frame.len();
        let stopwatch = self.watches.start(&self.peer, &frame, self.last_read);
        let buffer = self.outbox.buffer();
        let work = Work { peer: self.peer.clone(), slot, frame, buffer, stopwatch: stopwatch.clone() };
        self.server.meters.bytes_in.add(bytes as u64);
        let begun = match self.refusal(&work.frame) {
            Some(reason) => Err(reason),
            None => table::serve(work, &self.server.meters),
        };
        let (state, row) = match begun {
            Err(reason) => (State::Ended(Outcome::Close(reason)), None),
            Ok(begun) => (State::Running(begun.future), Some(begun.row)),
        };
        let mut flight =
            Flight { state, slot, bytes, traffic: self.accounts.traffic, row, arrived: self.last_read, stopwatch };
        flight.poll(&mut Context::from_waker(Waker::noop()), &*self.server.host.clock);
        self.flights.push_back(flight);
    }

    /// Adds the connection to the broker's clients, under the client id of its first request.
    #[cold]
    fn introduce(&mut self, frame: &Bytes) {
        self.is_introduced = true;
        let peer = &self.peer;
        if peer.is_node() {
            return;
        }
        let client_id = watches::client_id(frame);
        peer.presence.introduce(peer.identity.principal.clone(), client_id, peer.address.ip(), self.last_read);
        peer.cx.partitions.clients.connect(peer.connection, peer.presence.clone());
    }

    /// Returns why a request is not served: its client has to log in again first.
    fn refusal(&self, frame: &Bytes) -> Option<String> {
        let (login, (key, _)) = (self.peer.login.as_ref()?, frame.split_first_chunk::<2>()?);
        login.refusal(i16::from_be_bytes(*key), self.last_read)
    }

    /// Moves the responses that are next in order to the outbox.
    fn queue_answers(&mut self) -> bool {
        let Some(Flight { state: State::Ended(_), .. }) = self.flights.front() else { return false };
        let now = self.server.host.clock.monotonic();
        let meters = &self.server.meters;
        while let Some(Flight { state: State::Ended(_), .. }) = self.flights.front() {
            let Some(Flight { state: State::Ended(outcome), row, arrived, stopwatch, .. }) = self.flights.pop_front()
            else {
                break;
            };
            if let Some(row) = row {
                meters.answered(row, u64::try_from(now.since(arrived).as_micros()).unwrap_or(u64::MAX));
            }
            match outcome {
                Outcome::Answer(answer) => {
                    meters.bytes_out.add(answer.total() as u64);
                    self.outbox.push(answer);
                    if let Some(reason) = self.peer.login.as_ref().and_then(|login| login.failure()) {
                        self.ending = Some(End::of_login(self.peer.login.as_deref(), reason.to_owned()));
                        self.flights.clear();
                        break;
                    }
                }
                Outcome::Silence => {}
                Outcome::Detached(_) => unreachable!("a flight goes on with the rest of a detached request"),
                Outcome::Close(reason) => {
                    self.ending = Some(End::Request(reason));
                    self.flights.clear();
                    break;
                }
            }
            if let Some(stopwatch) = stopwatch {
                self.watches.queued(stopwatch, now, self.outbox.queued_count());
            }
        }
        true
    }

    /// Ends the connection if it has been idle too long, and otherwise arms the idle timer.
    fn check_idle(&mut self, task: &mut Context<'_>) -> Option<End> {
        let idle_max = self.server.limits.bounds().idle_max?;
        loop {
            let now = self.server.host.clock.monotonic();
            let silent = now.since(self.last_read);
            let busy = !self.flights.is_empty();
            if silent >= idle_max && !busy {
                return Some(End::Idle);
            }
            let from = if busy { now } else { self.last_read };
            let tasks = &self.server.host.tasks;
            if self.idle.is_none() {
                self.idle_until = from + idle_max;
            }
            let timer = self.idle.get_or_insert_with(|| tasks.sleep_until(self.idle_until));
            if timer.as_mut().poll(task).is_pending() {
                return None;
            }
            self.idle = None;
        }
    }
}

impl Future for Connection {
    type Output = ();

    fn poll(self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<()> {
        let this = self.get_mut();
        let is_known = this.known.as_ref().is_some_and(|known| known.will_wake(task.waker()));
        if !is_known {
            this.known = Some(task.waker().clone());
            let _ = this.stop.as_mut().poll(task);
        }
        if this.ending.is_none() && this.server.is_stopping() {
            this.ending = Some(End::Stopping);
        }
        this.slice = TimeSlice::default();
        for turn in 0..TURNS_MAX {
            let end = match this.counted_turn(task) {
                Turn::Again => continue,
                Turn::Gather => {
                    // Requeue this task behind the tasks that are already ready.
                    task.waker().wake_by_ref();
                    return Poll::Pending;
                }
                Turn::Wait if turn > 0 && is_known && this.server.host.clock.monotonic() < this.idle_until => None,
                Turn::Wait => this.check_idle(task),
                Turn::End(end) => Some(end),
            };
            let Some(end) = end.or_else(|| this.check_stall(task)) else { return Poll::Pending };
            this.server.log_end(&end.or_refused_token(this.peer.login.as_deref()), this.peer.address);
            return Poll::Ready(());
        }
        task.waker().wake_by_ref();
        Poll::Pending
    }
}
