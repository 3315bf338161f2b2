//! Requests of other replicas: the state decides, records and snapshots are read here.

use super::peers::Reply;
use super::task::{Failure, Task};
use super::{Incoming, READ_BYTES_MAX};
use crate::log::LogError;
use crate::log::from_batch_of;
use crate::snapshot;
use crate::state::event::{Answer, Body, Event, Found, Refusal, Request, RequestToken};
use crate::state::ids::OffsetAndEpoch;
use bytes::Bytes;
use ottla_host::disk::{Open, read_exact_at};
use ottla_wire::ids::Offset;
use std::collections::BTreeMap;
use std::io;
use tokio::sync::oneshot;

/// Who waits for which answer, and how many bytes of records or snapshot it may bring.
#[derive(Debug, Default)]
pub(super) struct Inbox {
    waiting: BTreeMap<RequestToken, (oneshot::Sender<Reply>, u32)>,
    last: u64,
}

impl Inbox {
    fn add(&mut self, done: oneshot::Sender<Reply>, bytes_max: u32) -> RequestToken {
        self.last += 1;
        let token = RequestToken(self.last);
        self.waiting.insert(token, (done, bytes_max));
        token
    }
}

impl Task {
    pub(super) async fn on_request(&mut self, incoming: Incoming) -> Result<(), Failure> {
        let Incoming { request, done } = incoming;
        let bytes_max = match &request {
            Request::Fetch { bytes_max, .. } | Request::FetchSnapshot { bytes_max, .. } => *bytes_max,
            Request::Vote { .. }
            | Request::BeginEpoch { .. }
            | Request::EndEpoch { .. }
            | Request::UpdateVoter { .. } => 0,
        };
        let token = self.inbox.add(done, bytes_max.min(READ_BYTES_MAX));
        self.handle(Event::Request { token, request }).await
    }

    /// Adds the bytes that an answer stands for, and sends it.
    pub(super) fn answer(&mut self, token: RequestToken, mut answer: Answer) -> Result<(), Failure> {
        let Some((done, bytes_max)) = self.inbox.waiting.remove(&token) else { return Ok(()) };
        let bytes = match &mut answer.body {
            _ if answer.refusal.is_some() => Bytes::new(),
            Body::Fetch { found: Found::Records { from }, .. } => self.records(*from, bytes_max)?,
            Body::FetchSnapshot { snapshot, position, length, size } => {
                match self.piece(*snapshot, *position, bytes_max) {
                    Ok(Some((bytes, whole))) => {
                        (*length, *size) = (bytes.len() as u64, whole);
                        bytes
                    }
                    Ok(None) => {
                        answer.refusal = Some(Refusal::PositionOutOfRange);
                        Bytes::new()
                    }
                    Err(error) => {
                        tracing::warn!(%snapshot, %error, "metadata snapshot cannot be read for another replica");
                        answer.refusal = Some(Refusal::SnapshotNotFound);
                        Bytes::new()
                    }
                }
            }
            Body::Fetch { .. } | Body::Vote { .. } | Body::BeginEpoch | Body::EndEpoch | Body::UpdateVoter => {
                Bytes::new()
            }
        };
        // The replica may have gone.
        let _ = done.send(Reply { answer, bytes });
        Ok(())
    }

    fn records(&self, from: Offset, bytes_max: u32) -> Result<Bytes, Failure> {
        if from >= self.log.end() {
            return Ok(Bytes::new());
        }
        let bytes = match self.log.read(from, bytes_max) {
            Ok(bytes) => bytes,
            // No file can be opened at the moment. The replica fetches again.
            Err(LogError::DiskFull) => return Ok(Bytes::new()),
            Err(LogError::Failed(error)) => return Err(format!("read the metadata log: {error}").into()),
        };
        let skipped = bytes.len() - from_batch_of(&bytes, from).len();
        Ok(Bytes::from(bytes).slice(skipped..))
    }

    /// A piece of a snapshot's file and the size of all of it; None from a position behind its end.
    fn piece(&self, id: OffsetAndEpoch, position: u64, bytes_max: u32) -> io::Result<Option<(Bytes, u64)>> {
        let file = self.host.disk.open(&self.dir.join(snapshot::file_name(id)), Open::Read)?;
        let size = file.len()?;
        if position >= size {
            return Ok(None);
        }
        let length = (size - position).min(u64::from(bytes_max.max(1)));
        let mut bytes = vec![0; length as usize];
        read_exact_at(&*file, &mut bytes, position)?;
        Ok(Some((Bytes::from(bytes), size)))
    }
}
