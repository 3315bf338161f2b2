//! A client's way to the broker: connections that break, answers that are lost, requests that arrive much later.

use bytes::BytesMut;
use ottla_host::Host;
use ottla_host::net::Stream;
use ottla_messages::api::ApiKey;
use ottla_messages::frame::{Head, read_response};
use ottla_sim::{Random, Sim};
use ottla_wire::{ApiVersion, Cursor, EncodeError, Encoder};
use std::future::poll_fn;
use std::io::IoSlice;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// Time after which a client gives up a request, and the connection with it.
const PATIENCE: Duration = Duration::from_secs(4);
/// Longest time that the network holds back the end of a request, as a power of two in ms. Short times are as likely as
/// long ones, so that many requests arrive within the next transaction.
const DELAY_MAX_LOG_MS: u64 = 13;

/// A client's way to the broker.
pub(super) struct Link {
    pub(super) sim: Sim,
    host: Host,
    pub(super) random: Random,
    /// Nothing goes wrong any more.
    pub(super) calm: Arc<AtomicBool>,
    stream: Option<Box<dyn Stream>>,
    received: BytesMut,
}

impl Link {
    pub(super) fn new(sim: &Sim, name: &str, calm: &Arc<AtomicBool>) -> Link {
        Link {
            sim: sim.clone(),
            host: sim.node("clients").host(),
            random: sim.random(name),
            calm: Arc::clone(calm),
            stream: None,
            received: BytesMut::with_capacity(16 << 10),
        }
    }

    pub(super) async fn pause(&mut self, most_ms: u64) {
        let time = Duration::from_millis(1 + self.random.below(most_ms));
        self.sim.sleep(time).await;
    }

    fn is_disturbed(&mut self, per_million: u32) -> bool {
        !self.calm.load(Ordering::Relaxed) && self.random.chance(per_million)
    }

    /// Sends a request and waits for its answer. None if none comes: the request may be carried out nevertheless, at once
    /// or much later, and the next one goes by a new connection.
    pub(super) async fn call<T>(
        &mut self,
        (key, version): (ApiKey, i16),
        body: impl Fn(&mut Encoder, ApiVersion) -> Result<(), EncodeError>,
        decode: impl FnOnce(&mut Cursor<'_>, ApiVersion) -> T,
    ) -> Option<T> {
        let frame = frame(key, version, body);
        if self.stream.is_none() {
            self.received.clear();
            self.stream = self.host.net.connect("broker", 9092).await.ok();
        }
        let Some(mut stream) = self.stream.take() else {
            self.pause(200).await;
            return None;
        };
        if self.is_disturbed(40_000) {
            self.sim.meet("delayed request");
            self.delay(stream, frame);
            return None;
        }
        let is_lost = self.is_disturbed(20_000);
        let sim = self.sim.clone();
        let answer = tokio::select! {
            biased;
            answer = exchange(&mut stream, &frame, &mut self.received) => answer,
            () = sim.sleep(PATIENCE) => None,
        };
        if is_lost {
            self.sim.meet("lost answer");
            return None;
        }
        let answer = answer?;
        self.stream = Some(stream);
        Some(open(&answer, key, version, decode))
    }

    /// The end of the request arrives when the client has long given up its connection.
    fn delay(&mut self, mut stream: Box<dyn Stream>, frame: Vec<u8>) {
        let most_ms = 1 << self.random.below(DELAY_MAX_LOG_MS);
        let (sim, time) = (self.sim.clone(), Duration::from_millis(self.random.below(most_ms)));
        self.sim.spawn("delayed request", async move {
            let (start, end) = frame.split_at(frame.len() - 1);
            if send(&mut stream, start).await.is_none() {
                return;
            }
            sim.sleep(time).await;
            let mut received = BytesMut::with_capacity(4096);
            if exchange(&mut stream, end, &mut received).await.is_some() {
                sim.meet("late request carried out or refused");
            }
        });
    }
}

async fn send(stream: &mut Box<dyn Stream>, mut left: &[u8]) -> Option<()> {
    while !left.is_empty() {
        let sent = poll_fn(|cx| stream.poll_write(cx, &[IoSlice::new(left)])).await.ok()?;
        left = &left[sent..];
    }
    Some(())
}

/// Sends bytes and reads one answer; None if the connection ends before.
async fn exchange(stream: &mut Box<dyn Stream>, frame: &[u8], received: &mut BytesMut) -> Option<Vec<u8>> {
    send(stream, frame).await?;
    loop {
        if let Some(length) = received.first_chunk::<4>() {
            let length = 4 + i32::from_be_bytes(*length) as usize;
            if received.len() >= length {
                return Some(received.split_to(length)[4..].to_vec());
            }
        }
        received.reserve(16 << 10);
        let read = poll_fn(|cx| stream.poll_read(cx, received)).await.ok()?;
        if read == 0 {
            return None;
        }
    }
}

fn frame(key: ApiKey, version: i16, body: impl FnOnce(&mut Encoder, ApiVersion) -> Result<(), EncodeError>) -> Vec<u8> {
    let head = Head { api: key, version: ApiVersion(version), correlation_id: 1, client_id: Some("client".into()) };
    let mut out = Encoder::new();
    head.write(&mut out, body).unwrap();
    out.into_parts().0
}

fn open<T>(answer: &[u8], key: ApiKey, version: i16, decode: impl FnOnce(&mut Cursor<'_>, ApiVersion) -> T) -> T {
    let version = ApiVersion(version);
    let (_, mut cursor) = read_response(answer, key, version).unwrap();
    decode(&mut cursor, version)
}
