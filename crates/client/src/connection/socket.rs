//! The socket of a connection: sends what is queued, and reads answers while a caller waits for one.

use super::bell::Bell;
use super::error::Broken;
use super::inflight::Inflight;
use bytes::{Buf, Bytes, BytesMut};
use ottla_host::net::Stream;
use ottla_net::tls::refusal;
use ottla_wire::encoder::Cut;
use ottla_wire::frame::{self, Front, PREFIX};
use std::collections::VecDeque;
use std::io::IoSlice;
use std::task::{Context, Poll};

/// Room that a read has at least.
const READ_BYTES: usize = 16 << 10;
/// Most room that is made for an answer before its size is known.
const EXPECTED_MAX: usize = 256 << 10;
/// A larger answer gets its memory by doubling while its bytes really arrive.
const RESERVE_MAX: usize = 1 << 20;
/// Most frames and parts of frames that leave in one write.
const PARTS_MAX: usize = 16;
/// Bytes of the correlation id, with which every answer begins.
const ID_BYTES: usize = 4;

/// What the callers of a connection share. Its lock is held while the socket is read or written, which never waits.
pub(super) struct Socket {
    stream: Box<dyn Stream>,
    /// Frames or their parts to send, of which `sent` bytes of the first have left. None is empty.
    outgoing: VecDeque<Bytes>,
    sent: usize,
    incoming: BytesMut,
    /// Size of the last answer on the wire.
    last_bytes: usize,
    answer_bytes_max: usize,
    pub(super) inflight: Inflight,
    /// Why nothing is sent or read any more.
    pub(super) broken: Option<Broken>,
}

impl Socket {
    pub(super) fn new(stream: Box<dyn Stream>, answer_bytes_max: usize) -> Socket {
        Socket {
            stream,
            outgoing: VecDeque::new(),
            sent: 0,
            incoming: BytesMut::new(),
            last_bytes: 0,
            answer_bytes_max,
            inflight: Inflight::default(),
            broken: None,
        }
    }

    /// Queues the frame of a request, with the region that each cut names in its place.
    pub(super) fn send(&mut self, mut frame: Bytes, cuts: &[Cut], regions: &[Bytes]) {
        let mut at = 0;
        for cut in cuts {
            self.outgoing.push_back(frame.split_to(cut.at - at));
            self.outgoing.push_back(regions[cut.id as usize].clone());
            at = cut.at;
        }
        if !frame.is_empty() {
            self.outgoing.push_back(frame);
        }
    }

    /// Whether the system has taken all frames.
    pub(super) fn has_sent_all(&self) -> bool {
        self.outgoing.is_empty()
    }

    /// Sends and reads as much as is possible without waiting. `cx` is woken when there is more to do, unless nobody waits
    /// for an answer. The caller of the request `own` is not woken for its answer: it looks for it afterwards.
    pub(super) fn drive(&mut self, cx: &mut Context<'_>, bell: &Bell, own: i32) {
        if self.broken.is_some() {
            return;
        }
        let done = self.write(cx).and_then(|()| self.read(cx, bell, own));
        if let Err(broken) = done {
            self.end(broken, bell);
        }
    }

    /// Sends and reads nothing any more.
    pub(super) fn end(&mut self, broken: Broken, bell: &Bell) {
        self.broken.get_or_insert(broken);
        self.outgoing = VecDeque::new();
        self.incoming = BytesMut::new();
        bell.ring();
    }

    /// Notices a peer that has closed or broken the connection while nothing was asked.
    pub(super) fn check(&mut self, cx: &mut Context<'_>, bell: &Bell) {
        // A late answer may take several reads.
        while !self.inflight.is_awaited() && self.broken.is_none() {
            match self.read_once(cx, bell, None) {
                Ok(true) => {}
                Ok(false) => return,
                Err(broken) => self.broken = Some(broken),
            }
        }
    }

    fn write(&mut self, cx: &mut Context<'_>) -> Result<(), Broken> {
        while let Some(first) = self.outgoing.front() {
            let rest = self.outgoing.iter().skip(1).take(PARTS_MAX - 1);
            let mut parts = [IoSlice::new(&[]); PARTS_MAX];
            let frames = std::iter::once(&first[self.sent..]).chain(rest.map(|part| &part[..]));
            let count = parts.iter_mut().zip(frames).map(|(part, frame)| *part = IoSlice::new(frame)).count();
            match self.stream.poll_write(cx, &parts[..count]) {
                Poll::Ready(Ok(0)) => return Err(Broken::Closed),
                Poll::Ready(Ok(taken)) => self.has_sent(taken),
                Poll::Ready(Err(error)) => return self.read_last_words(cx, error.kind()),
                Poll::Pending => return Ok(()),
            }
        }
        Ok(())
    }

    fn has_sent(&mut self, taken: usize) {
        self.sent += taken;
        while let Some(first) = self.outgoing.front()
            && self.sent >= first.len()
        {
            self.sent -= first.len();
            self.outgoing.pop_front();
        }
    }

    fn read(&mut self, cx: &mut Context<'_>, bell: &Bell, own: i32) -> Result<(), Broken> {
        while self.inflight.is_awaited() && self.read_once(cx, bell, Some(own))? {}
        Ok(())
    }

    /// Reads what has arrived; false if that is nothing.
    fn read_once(&mut self, cx: &mut Context<'_>, bell: &Bell, own: Option<i32>) -> Result<bool, Broken> {
        self.make_room();
        match self.stream.poll_read(cx, &mut self.incoming) {
            Poll::Pending => return Ok(false),
            Poll::Ready(Ok(0)) => return Err(Broken::Closed),
            Poll::Ready(Ok(_)) => {}
            Poll::Ready(Err(error)) => return Err(Broken::io(&error)),
        }
        while let Some(frame) = self.next_frame()? {
            let id = frame.first_chunk().map(|id: &[u8; ID_BYTES]| i32::from_be_bytes(*id));
            let id = id.ok_or(Broken::Short { size: frame.len() })?;
            self.inflight.answered(id, frame)?;
            // A task that wakes itself makes the runtime wake another thread.
            if own != Some(id) {
                bell.ring_for(id);
            }
        }
        Ok(true)
    }

    fn next_frame(&mut self) -> Result<Option<Bytes>, Broken> {
        let size = match frame::front(&self.incoming, self.answer_bytes_max) {
            Ok(Front::Whole(frame)) => frame.len(),
            Ok(Front::Partial { .. }) => return Ok(None),
            Err(error) => return Err(Broken::foreign(&self.incoming, error)),
        };
        self.last_bytes = PREFIX + size;
        self.incoming.advance(PREFIX);
        Ok(Some(self.incoming.split_to(size).freeze()))
    }

    /// Takes memory for the answer at the front, but not on its word alone.
    fn make_room(&mut self) {
        let held = self.incoming.len();
        if held == 0 {
            // An answer like the last one arrives with one read, and in the same memory if its reader has let go of that.
            let expected = self.stream.room_for(self.last_bytes.min(EXPECTED_MAX));
            if self.incoming.capacity() <= expected && !self.incoming.try_reclaim(expected + 1) {
                self.incoming = BytesMut::with_capacity(expected + READ_BYTES);
            }
            return;
        }
        let missing = match frame::front(&self.incoming, self.answer_bytes_max) {
            Ok(Front::Partial { missing }) if held >= PREFIX => missing,
            Ok(_) | Err(_) => 0,
        };
        let room = self.incoming.capacity() - held;
        let wanted = missing.min(RESERVE_MAX.max(held));
        // The earlier a buffer grows, the fewer bytes move. One that doubles must not move at every read.
        let may_wait = if missing > RESERVE_MAX { READ_BYTES } else { missing };
        if room == 0 || room < may_wait {
            self.incoming.reserve(self.stream.room_for(wanted.max(READ_BYTES)));
        }
    }

    /// A write failed. The peer may have said why before it closed: a TLS listener answers with an alert.
    fn read_last_words(&mut self, cx: &mut Context<'_>, kind: std::io::ErrorKind) -> Result<(), Broken> {
        self.make_room();
        match self.stream.poll_read(cx, &mut self.incoming) {
            Poll::Ready(Ok(1..)) => match frame::front(&self.incoming, self.answer_bytes_max) {
                Err(error) => Err(Broken::foreign(&self.incoming, error)),
                Ok(_) => Err(Broken::Io(kind)),
            },
            Poll::Ready(Err(error)) if refusal(&error).is_some() => Err(Broken::io(&error)),
            Poll::Ready(_) | Poll::Pending => Err(Broken::Io(kind)),
        }
    }
}
