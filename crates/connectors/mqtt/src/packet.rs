//! The packets of a subscriber in both versions of MQTT. `rumqttc` reads and writes those that have fields of any length.

use crate::settings::MqttSettings;
use bytes::{Buf, BytesMut};
use rumqttc::mqttbytes::v4 as three;
use rumqttc::v5::mqttbytes::v5 as five;

pub(crate) const PING: [u8; 2] = [0xC0, 0];
pub(crate) const DISCONNECT: [u8; 2] = [0xE0, 0];
const SUBSCRIBE_ID: u16 = 1;
const UNSUBSCRIBE_ID: u16 = 2;
/// The reason codes from this one on are failures.
pub(crate) const FAILURE: u8 = 0x80;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Version {
    Five,
    /// Version 3.1.1.
    Three,
}

/// The first bytes of the packets that acknowledge a packet id.
#[derive(Clone, Copy)]
pub(crate) enum Ack {
    /// PUBACK, for QoS 1.
    Stored = 0x40,
    /// PUBREC, for QoS 2.
    Received = 0x50,
    /// PUBCOMP, for a PUBREL.
    Completed = 0x70,
}

pub(crate) enum Incoming {
    Accepted {
        has_session: bool,
        keep_alive_s: Option<u16>,
    },
    /// The reason code of a CONNACK.
    Refused(u8),
    Message(Message),
    /// A message without its payload, of which `rest` bytes follow in the stream.
    Oversized {
        message: Message,
        bytes: usize,
        rest: usize,
    },
    Released(u16),
    /// The granted QoS or the reason code for each filter.
    Subscribed(Vec<u8>),
    /// The reason code for each filter; none in version 3.1.1.
    Unsubscribed(Vec<u8>),
    Pong,
    Disconnected(u8),
}

#[derive(Default)]
pub(crate) struct Message {
    pub(crate) topic: String,
    pub(crate) payload: Vec<u8>,
    pub(crate) id: u16,
    pub(crate) qos: u8,
    pub(crate) is_retained: bool,
    pub(crate) is_duplicate: bool,
}

/// What is wrong with a packet.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Malformed {
    #[error("a length has more than four bytes")]
    Length,
    #[error("a packet of type {0} is not meant for a subscriber, or has wrong fields")]
    Packet(u8),
    #[error("a packet of type {0} has {1} bytes, which exceeds mqtt.max.packet.bytes")]
    TooLarge(u8, usize),
}

/// Removes the first packet from `input` if it is whole.
pub(crate) fn read(input: &mut BytesMut, version: Version, bytes_max: usize) -> Result<Option<Incoming>, Malformed> {
    let Some((&first, mut rest)) = input.split_first() else { return Ok(None) };
    let kind = first >> 4;
    if !matches!(kind, 2 | 3 | 6 | 9 | 11 | 13 | 14) {
        return Err(Malformed::Packet(kind));
    }
    let Some(length) = take_length(&mut rest)? else { return Ok(None) };
    let head = input.len() - rest.len();
    if head + length > bytes_max {
        return if kind == 3 { oversized(input, head, length) } else { Err(Malformed::TooLarge(kind, head + length)) };
    }
    if rest.len() < length {
        return Ok(None);
    }
    let mut frame = input.split_to(head + length);
    let packet = match (kind, &frame[head..]) {
        (2, &[_, code, ..]) if code != 0 => Some(Incoming::Refused(code)),
        (2 | 3, _) if version == Version::Five => read_five(&mut frame),
        (2 | 3, _) => read_three(&mut frame),
        (6, &[high, low, ..]) => Some(Incoming::Released(u16::from_be_bytes([high, low]))),
        (9, body) => codes(body, version).map(Incoming::Subscribed),
        (11, body) => codes(body, version).map(Incoming::Unsubscribed),
        (13, []) => Some(Incoming::Pong),
        (14, body) => Some(Incoming::Disconnected(body.first().copied().unwrap_or(0))),
        _ => None,
    };
    let is_valid = |it: &Incoming| !matches!(it, Incoming::Message(message) if message.qos > 0 && message.id == 0);
    packet.filter(is_valid).map(Some).ok_or(Malformed::Packet(kind))
}

/// Takes a variable byte integer. Returns None if it is not whole.
fn take_length(bytes: &mut &[u8]) -> Result<Option<usize>, Malformed> {
    let mut length = 0;
    for shift in [0, 7, 14, 21] {
        let Ok(byte) = bytes.try_get_u8() else { return Ok(None) };
        length |= usize::from(byte & 0x7F) << shift;
        if byte < 0x80 {
            return Ok(Some(length));
        }
    }
    Err(Malformed::Length)
}

/// Takes the topic and the packet id of a message whose payload is not to be held in memory.
fn oversized(input: &mut BytesMut, head: usize, length: usize) -> Result<Option<Incoming>, Malformed> {
    let qos = (input[0] >> 1) & 3;
    let mut body = &input[head..];
    let Ok(topic_bytes) = body.try_get_u16().map(usize::from) else { return Ok(None) };
    let known = 2 + topic_bytes + if qos > 0 { 2 } else { 0 };
    if qos == 3 || known > length {
        return Err(Malformed::Packet(3));
    }
    if input.len() < head + known {
        return Ok(None);
    }
    let (topic, mut body) = body.split_at(topic_bytes);
    let id = if qos > 0 { body.get_u16() } else { 0 };
    let message = Message { topic: String::from_utf8_lossy(topic).into_owned(), id, qos, ..Message::default() };
    input.advance(head + known);
    Ok(Some(Incoming::Oversized { message, bytes: head + length, rest: length - known }))
}

/// Returns what follows the packet id and the properties of a SUBACK or UNSUBACK.
fn codes(body: &[u8], version: Version) -> Option<Vec<u8>> {
    let mut rest = body.get(2..)?;
    let properties = if version == Version::Five { take_length(&mut rest).ok()?? } else { 0 };
    rest.get(properties..).map(<[u8]>::to_vec)
}

fn read_five(frame: &mut BytesMut) -> Option<Incoming> {
    match five::Packet::read(frame, None).ok()? {
        five::Packet::ConnAck(it) => Some(Incoming::Accepted {
            has_session: it.session_present,
            keep_alive_s: it.properties.and_then(|properties| properties.server_keep_alive),
        }),
        five::Packet::Publish(it) => Some(Incoming::Message(Message {
            topic: String::from_utf8(it.topic.to_vec()).ok()?,
            payload: it.payload.to_vec(),
            id: it.pkid,
            qos: it.qos as u8,
            is_retained: it.retain,
            is_duplicate: it.dup,
        })),
        _ => None,
    }
}

fn read_three(frame: &mut BytesMut) -> Option<Incoming> {
    match three::Packet::read(frame, usize::MAX).ok()? {
        three::Packet::ConnAck(it) => Some(Incoming::Accepted { has_session: it.session_present, keep_alive_s: None }),
        three::Packet::Publish(it) => Some(Incoming::Message(Message {
            topic: it.topic,
            payload: it.payload.to_vec(),
            id: it.pkid,
            qos: it.qos as u8,
            is_retained: it.retain,
            is_duplicate: it.dup,
        })),
        _ => None,
    }
}

/// The session that a CONNECT asks for.
#[derive(Clone, Copy)]
pub(crate) struct Identity<'a> {
    pub(crate) client_id: &'a str,
    pub(crate) is_clean: bool,
}

/// Appends a CONNECT. It names no largest packet, because a server drops larger messages without a word.
pub(crate) fn connect(settings: &MqttSettings, identity: Identity<'_>, version: Version, out: &mut BytesMut) {
    let has_login = !settings.user.is_empty();
    let is_written = match version {
        Version::Five => {
            let properties = five::ConnectProperties {
                // The session does not expire, as in version 3.1.1.
                session_expiry_interval: (!identity.is_clean).then_some(u32::MAX),
                receive_maximum: Some(u16::MAX),
                ..five::ConnectProperties::new()
            };
            let connect = five::Connect {
                keep_alive: settings.keep_alive_s,
                client_id: identity.client_id.to_owned(),
                clean_start: identity.is_clean,
                properties: Some(properties),
            };
            connect.write(&None, &has_login.then(|| five::Login::new(&settings.user, &settings.password)), out).is_ok()
        }
        Version::Three => {
            let connect = three::Connect {
                keep_alive: settings.keep_alive_s,
                clean_session: identity.is_clean,
                login: has_login.then(|| three::Login::new(&settings.user, &settings.password)),
                ..three::Connect::new(identity.client_id)
            };
            connect.write(out).is_ok()
        }
    };
    assert!(is_written, "three texts are far smaller than the largest packet");
}

pub(crate) fn subscribe(settings: &MqttSettings, version: Version, out: &mut BytesMut) {
    let qos = settings.qos as u8;
    let is_written = match version {
        Version::Five => {
            let filter = |path| five::Filter {
                // A session that goes on has had the retained messages.
                retain_forward_rule: five::RetainForwardRule::OnNewSubscribe,
                ..five::Filter::new(path, rumqttc::v5::mqttbytes::qos(qos).expect("the setting is from 0 to 2"))
            };
            let filters = settings.filters.iter().map(filter).collect();
            five::Subscribe { pkid: SUBSCRIBE_ID, filters, properties: None }.write(out).is_ok()
        }
        Version::Three => {
            let qos = rumqttc::qos(qos).expect("the setting is from 0 to 2");
            let filters = settings.filters.iter().map(|path| three::SubscribeFilter::new(path.clone(), qos)).collect();
            three::Subscribe { pkid: SUBSCRIBE_ID, filters }.write(out).is_ok()
        }
    };
    assert!(is_written, "a config is far smaller than the largest packet");
}

pub(crate) fn unsubscribe(filters: Vec<String>, version: Version, out: &mut BytesMut) {
    let is_written = match version {
        Version::Five => five::Unsubscribe { pkid: UNSUBSCRIBE_ID, filters, properties: None }.write(out).is_ok(),
        Version::Three => three::Unsubscribe { pkid: UNSUBSCRIBE_ID, topics: filters }.write(out).is_ok(),
    };
    assert!(is_written, "an offset is far smaller than the largest packet");
}

impl Ack {
    /// Returns the packet, which is the same in both versions.
    pub(crate) fn of(self, id: u16) -> [u8; 4] {
        let [high, low] = id.to_be_bytes();
        [self as u8, 2, high, low]
    }
}

/// Returns the meaning of a reason code. Those below 6 are the codes of a CONNACK in version 3.1.1.
pub(crate) fn reason(code: u8) -> String {
    let meaning = match code {
        1 | 0x84 => "unsupported version",
        2 | 0x85 => "invalid client id",
        3 | 0x88 => "server unavailable",
        4 | 0x86 => "wrong user or password",
        5 | 0x87 => "not authorized",
        0x89 => "server busy",
        0x8A => "banned",
        0x8B => "server shutting down",
        0x8D => "keep-alive timeout",
        0x8E => "another client has the same client id",
        0x8F => "invalid topic filter",
        0x97 => "quota exceeded",
        0x9E => "no shared subscriptions",
        0xA2 => "no wildcards",
        _ => return format!("code {code:#04x}"),
    };
    format!("{meaning}, code {code:#04x}")
}
