//! The authentication phase of a connection, in which no other requests are served.

use crate::api::call::{Outcome, Work};
use crate::api::session::ClientSession;
use crate::api::table;
use crate::net::end::End;
use crate::net::inbox::FrameError;
use crate::net::memory::Account;
use crate::net::server::Server;
use crate::security::authentication::Login;
use bytes::{Buf, Bytes, BytesMut};
use ottla_host::net::Stream;
use std::future::{pending, poll_fn};
use std::io::IoSlice;
use std::sync::Arc;
use std::time::Duration;

/// Buffer space reserved for each read.
const READ_BYTES: usize = 4 << 10;
/// Bytes of a usual login. A larger one needs memory of the clients' budget, and never waits for it.
const LOGIN_BYTES: usize = 16 << 10;
/// Size of a frame's length prefix.
const LENGTH_BYTES: usize = 4;

/// Runs a step that comes before the requests of a connection. It ends early if the broker stops, or after `max`.
pub(crate) async fn before_requests<T>(
    server: &Server,
    max: Option<Duration>,
    step: impl Future<Output = Result<T, End>>,
) -> Result<T, End> {
    let stopped = server.stop.notified();
    tokio::pin!(stopped);
    stopped.as_mut().enable();
    if server.is_stopping() {
        return Err(End::Stopping);
    }
    let late = async {
        let Some(max) = max else { return pending().await };
        server.host.tasks.sleep_until(server.host.clock.monotonic() + max).await;
        max
    };
    tokio::select! {
        biased;
        () = stopped => Err(End::Stopping),
        done = step => done,
        max = late => Err(End::Slow(max)),
    }
}

/// A connection whose client is not known yet.
pub(crate) struct Entry<'a> {
    pub(crate) server: &'a Arc<Server>,
    pub(crate) stream: &'a mut dyn Stream,
    /// The session of a client without rights, for the few requests that are served.
    pub(crate) session: Arc<ClientSession>,
    /// Bytes that have arrived and are not used.
    pub(crate) received: BytesMut,
}

impl Entry<'_> {
    /// Authenticates the client. Returns any bytes received after the exchange.
    ///
    /// # Errors
    /// Why the connection ends: the client could not log in, took too long, or is gone.
    pub(crate) async fn log_in(mut self, login: &Login) -> Result<BytesMut, End> {
        let server = self.server.clone();
        let idle_max = server.limits.bounds().idle_max;
        before_requests(&server, idle_max, self.exchange(login))
            .await
            .map_err(|end| end.or_refused_token(Some(login)))?;
        Ok(self.received)
    }

    async fn exchange(&mut self, login: &Login) -> Result<(), End> {
        while login.identity().is_none() {
            let frame = self.frame(login.settings().receive_bytes_max).await?;
            if login.takes_raw_tokens() {
                self.take_token(login, &frame).await?;
            } else {
                self.serve(login, frame).await?;
            }
            if let Some(reason) = login.failure() {
                return Err(End::of_login(Some(login), reason.to_owned()));
            }
        }
        Ok(())
    }

    /// Responds to a raw SASL token with the next token. An invalid token closes the connection without a response.
    async fn take_token(&mut self, login: &Login, token: &[u8]) -> Result<(), End> {
        let cx = &self.server.cx;
        let Ok(answer) = login.step(&cx.cluster, token) else {
            login.pause(&cx.cluster).await;
            return Ok(());
        };
        if login.is_known_by_ticket() {
            return Ok(());
        }
        let length = u32::try_from(answer.token.len()).unwrap_or_default();
        self.send(&[&length.to_be_bytes(), &*answer.token].concat()).await
    }

    async fn serve(&mut self, login: &Login, frame: Bytes) -> Result<(), End> {
        let Some((key, _)) = frame.split_first_chunk::<2>() else {
            return Err(End::Request("a request is too short for its header".to_owned()));
        };
        if let Some(reason) = login.refusal(i16::from_be_bytes(*key), self.server.host.clock.monotonic()) {
            let hint = "Is the client's security.protocol that of the listener?";
            return Err(End::Request(format!("{reason} at listener {}. {hint}", self.session.listener)));
        }
        let work = Work { peer: self.session.clone(), slot: 0, frame, buffer: Vec::new(), stopwatch: None };
        let begun = table::serve(work, &self.server.meters).map_err(End::Request)?;
        match begun.future.await {
            Outcome::Answer(answer) => self.send(&answer.bytes).await,
            Outcome::Silence => Ok(()),
            Outcome::Detached(_) => Err(End::Request("records are not taken before authentication".to_owned())),
            Outcome::Close(reason) => Err(End::Request(reason)),
        }
    }

    /// Returns the next frame, without its length prefix. Memory for it is taken as its bytes arrive.
    async fn frame(&mut self, bytes_max: usize) -> Result<Bytes, End> {
        let mut account = Account::new(&self.server.limits.client_memory);
        loop {
            if let Some(length) = self.received.first_chunk::<LENGTH_BYTES>() {
                let announced = i32::from_be_bytes(*length);
                let length = usize::try_from(announced).ok().filter(|length| *length <= bytes_max);
                let length = length.ok_or_else(|| match FrameError::of_length(announced, bytes_max) {
                    FrameError::Tls => End::Frame(FrameError::Tls),
                    FrameError::TooLong { .. } | FrameError::TooShort { .. } => End::Request(format!(
                        "a request of {announced} bytes was announced before authentication, sasl.server.max.receive.size \
                         allows {bytes_max}"
                    )),
                })?;
                if self.received.len() >= LENGTH_BYTES + length {
                    self.received.advance(LENGTH_BYTES);
                    return Ok(self.received.split_to(length).freeze());
                }
            }
            self.received.reserve(READ_BYTES);
            if self.received.len() > LOGIN_BYTES {
                account.set(self.received.capacity());
                if !account.budget().is_ample(0) {
                    return Err(End::Request(
                        "memory is too short for so large a request before authentication".to_owned(),
                    ));
                }
            }
            if poll_fn(|task| self.stream.poll_read(task, &mut self.received)).await? == 0 {
                return Err(End::Closed);
            }
        }
    }

    async fn send(&mut self, mut bytes: &[u8]) -> Result<(), End> {
        while !bytes.is_empty() {
            let sent = poll_fn(|task| self.stream.poll_write(task, &[IoSlice::new(bytes)])).await?;
            if sent == 0 {
                return Err(End::Closed);
            }
            bytes = &bytes[sent.min(bytes.len())..];
        }
        Ok(())
    }
}
