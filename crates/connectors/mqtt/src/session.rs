//! The session during one connection: its subscriptions, and the messages that wait for their commit.
//!
//! Why no message of QoS 1 or 2 is lost while the server keeps the session:
//! - The client id is committed before the first connection, so every later task finds the session.
//! - The cursor counts messages. A message is acknowledged when a cursor that counts it is committed.
//! - Packet ids are forgotten with their connection. The server sends their messages again, and they are written again.

use crate::filter;
use crate::link::{Broken, Link};
use crate::login::Login;
use crate::options::Options;
use crate::packet::{self, Ack, FAILURE, Incoming, Message, Version, reason};
use data_encoding::HEXLOWER;
use ottla_connector::{Record, Room, Wait, begin_notice, host, report_skipped};
use ottla_host::Monotonic;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

/// The longest wait of a poll for messages.
pub(crate) const TURN: Duration = Duration::from_millis(500);
/// The longest wait while a commit is expected, because the reader learns of commits only between polls.
const SHORT_TURN: Duration = Duration::from_millis(60);
const ID_PREFIX: &str = "ottla";
const ID_RANDOM_BYTES: usize = 9;

/// The offset. It has no position, because the server keeps that in the session.
#[derive(Serialize, Deserialize, Default, Clone, PartialEq, Eq)]
#[serde(default)]
pub(crate) struct Cursor {
    pub(crate) client_id: String,
    /// The client id before a change of `mqtt.client.id`, until its session has given up its shared subscriptions.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) former_id: Option<String>,
    /// The filters to which the session may be subscribed.
    pub(crate) filters: BTreeSet<String>,
    /// Whether the server has confirmed the subscriptions of a session that it is to keep.
    pub(crate) has_session: bool,
    pub(crate) lost_sessions: u64,
    /// The messages that were received, with their repetitions.
    pub(crate) messages: u64,
}

pub(crate) struct Session {
    options: Arc<Options>,
    pub(crate) link: Link,
    keep_alive: Duration,
    pub(crate) began: Monotonic,
    last_message: Monotonic,
    pub(crate) is_subscribed: bool,
    /// In the order of arrival, which MQTT demands of acknowledgements.
    unacknowledged: VecDeque<Unacknowledged>,
    /// Shows that the server has granted a lower QoS.
    downgrade: Option<Wait>,
    /// Shows that a message has matched none of the filters.
    stray: Option<Wait>,
}

struct Unacknowledged {
    /// The cursor's count behind the message.
    messages: u64,
    packet: [u8; 4],
}

/// Returns an id of at most 23 letters and digits, which every server must accept.
pub(crate) fn new_client_id() -> String {
    let mut bytes = [0; ID_RANDOM_BYTES];
    host().chance.fill("MQTT client id", &mut bytes);
    format!("{ID_PREFIX}{}", HEXLOWER.encode(&bytes))
}

/// Returns whether an id is one of [`new_client_id`], which no other client uses.
pub(crate) fn is_generated(id: &str) -> bool {
    let random = id.strip_prefix(ID_PREFIX).and_then(|digits| HEXLOWER.decode(digits.as_bytes()).ok());
    random.is_some_and(|bytes| bytes.len() == ID_RANDOM_BYTES)
}

impl Session {
    /// Subscribes even if the server has the session, because a crash may have come between login and subscription.
    pub(crate) fn begin(options: Arc<Options>, login: Login, cursor: &Cursor) -> Session {
        let Login { mut link, keep_alive, .. } = login;
        let version = if link.version == Version::Five { "5" } else { "3.1.1" };
        tracing::info!(server = %link.server, version, client_id = cursor.client_id, "connected to the MQTT server");
        packet::subscribe(&options.settings, link.version, &mut link.output);
        let removed = cursor.filters.iter().filter(|filter| !options.settings.filters.contains(filter));
        let removed: Vec<String> = removed.cloned().collect();
        if !removed.is_empty() {
            packet::unsubscribe(removed, link.version, &mut link.output);
        }
        let now = host().clock.monotonic();
        Session {
            options,
            link,
            keep_alive,
            began: now,
            last_message: now,
            is_subscribed: false,
            unacknowledged: VecDeque::new(),
            downgrade: None,
            stray: None,
        }
    }

    /// Sends what is due, and pushes the messages that have arrived. The room may have records after an error.
    pub(crate) async fn poll(&mut self, cursor: &mut Cursor, room: &mut Room) -> Result<(), Broken> {
        let host = host();
        self.take_packets(cursor, room)?;
        let end = host.clock.monotonic() + self.turn();
        // A large message takes many reads, and the runtime would pause after each poll without records.
        while !room.is_full()
            && let Some(received) = host.within(self.patience(room, host.clock.monotonic()), self.link.receive()).await
        {
            received?;
            self.take_packets(cursor, room)?;
            if !room.is_empty() || host.clock.monotonic() >= end {
                break;
            }
        }
        let now = host.clock.monotonic();
        if !room.is_empty() {
            self.last_message = now;
        }
        let timeout_s = self.options.settings.connect_timeout_s;
        // A backlog of messages may come before the SUBACK.
        if !self.is_subscribed && now.since(self.last_message) > Duration::from_secs(timeout_s.into()) {
            return Err(self.link.lost(format_args!("has not confirmed the subscription within {timeout_s} s")));
        }
        self.link.keep_alive(self.keep_alive)
    }

    /// Acknowledges the messages that a committed cursor counts.
    pub(crate) fn acknowledge(&mut self, committed: &Cursor) {
        while let Some(first) = self.unacknowledged.pop_front_if(|first| first.messages <= committed.messages) {
            self.link.output.extend_from_slice(&first.packet);
        }
    }

    fn turn(&self) -> Duration {
        TURN.min(self.keep_alive / 4)
    }

    fn patience(&self, room: &Room, now: Monotonic) -> Duration {
        if room.is_empty() && self.unacknowledged.is_empty() {
            self.turn()
        } else if room.is_empty() && now.since(self.last_message) > SHORT_TURN {
            SHORT_TURN
        } else {
            Duration::ZERO
        }
    }

    fn take_packets(&mut self, cursor: &mut Cursor, room: &mut Room) -> Result<(), Broken> {
        while !room.is_full()
            && let Some(packet) = self.link.packet()?
        {
            match packet {
                Incoming::Message(message) => {
                    self.count(&message, cursor);
                    self.note_stray(&message, cursor);
                    room.push(record(&self.options.topic, message));
                }
                Incoming::Oversized { message, bytes, .. } => {
                    self.skip(&message, bytes)?;
                    self.count(&message, cursor);
                }
                // Kafka has had the message since its PUBREC.
                Incoming::Released(id) => self.link.output.extend_from_slice(&Ack::Completed.of(id)),
                Incoming::Subscribed(codes) => self.confirm(&codes, cursor)?,
                Incoming::Unsubscribed(codes) => self.forget_filters(&codes, cursor),
                Incoming::Pong => {}
                Incoming::Disconnected(code) => {
                    return Err(self.link.lost(format_args!("has ended the connection ({})", reason(code))));
                }
                Incoming::Accepted { .. } | Incoming::Refused(_) => {
                    return Err(self.link.lost("does not send valid MQTT: it has sent a second CONNACK"));
                }
            }
        }
        Ok(())
    }

    fn count(&mut self, message: &Message, cursor: &mut Cursor) {
        cursor.messages = cursor.messages.saturating_add(1);
        if message.qos > 0 {
            let ack = if message.qos == 1 { Ack::Stored } else { Ack::Received };
            self.unacknowledged.push_back(Unacknowledged { messages: cursor.messages, packet: ack.of(message.id) });
        }
    }

    /// The session may still have messages for a filter that is being unsubscribed.
    fn note_stray(&mut self, message: &Message, cursor: &Cursor) {
        let may_share_id = !self.options.settings.client_id.is_empty() && self.stray.is_none();
        if may_share_id && !cursor.filters.iter().any(|filter| filter::matches(filter, &message.topic)) {
            self.stray = Some(begin_notice(&format!(
                "A message on the topic {} is written although it matches no filter of mqtt.topics. Another client may \
                 have subscribed with the same mqtt.client.id; give each its own.",
                self.options.secrets.excerpt(message.topic.as_bytes())
            )));
        }
    }

    fn skip(&self, message: &Message, bytes: usize) -> Result<(), Broken> {
        let why = format!(
            "{} has sent a message of {bytes} bytes on the topic {}, but mqtt.max.packet.bytes is {}",
            self.link.server,
            self.options.secrets.excerpt(message.topic.as_bytes()),
            self.options.settings.packet_bytes_max
        );
        if !self.options.skips_oversized {
            return Err(Broken::Refused(format!("{why}; raise it, or skip such messages with errors.tolerance=all")));
        }
        tracing::warn!("{why}; the message is skipped");
        report_skipped(&why);
        Ok(())
    }

    fn confirm(&mut self, codes: &[u8], cursor: &mut Cursor) -> Result<(), Broken> {
        let settings = &self.options.settings;
        let server = &self.link.server;
        if codes.len() != settings.filters.len() {
            return Err(self.link.lost("does not send valid MQTT: its SUBACK does not have a code for each filter"));
        }
        let grants = || settings.filters.iter().zip(codes);
        if let Some((filter, &code)) = grants().find(|(_, code)| **code >= FAILURE) {
            return Err(Broken::Refused(format!(
                "{server} refuses the subscription to {filter} ({}); allow it there, or change mqtt.topics",
                reason(code)
            )));
        }
        self.downgrade = grants().find(|(_, qos)| **qos == 0 && settings.qos > 0).map(|(filter, _)| {
            begin_notice(&format!("Messages can be lost, because {server} grants only QoS 0 for {filter}."))
        });
        self.is_subscribed = true;
        cursor.has_session = !settings.is_clean;
        Ok(())
    }

    fn forget_filters(&self, codes: &[u8], cursor: &mut Cursor) {
        match codes.iter().find(|code| **code >= FAILURE) {
            None => cursor.filters.retain(|filter| self.options.settings.filters.contains(filter)),
            Some(&code) => tracing::warn!(
                server = %self.link.server,
                reason = reason(code),
                "the server keeps a subscription that mqtt.topics no longer has, so its messages still arrive"
            ),
        }
    }
}

fn record(topic: &Arc<str>, message: Message) -> Record {
    let headers = vec![
        ("mqtt.message.id".to_owned(), i32::from(message.id).into()),
        ("mqtt.qos".to_owned(), i32::from(message.qos).into()),
        ("mqtt.retained".to_owned(), message.is_retained.into()),
        ("mqtt.duplicate".to_owned(), message.is_duplicate.into()),
    ];
    Record { headers, ..Record::new(topic.clone(), message.payload).with_key(message.topic) }
}
