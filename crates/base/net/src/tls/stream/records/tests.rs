//! Authentic records that no library sends, and the limits of a key.

use super::super::TlsStream;
use super::super::key::RECORD_BYTES;
use super::super::tests::{Judged, Pair, connected, drain, pattern, task, write};
use super::{FRUITLESS_MAX, KEY_UPDATE};
use crate::tls::refusal;
use bytes::BytesMut;
use ottla_host::net::Stream;
use rustls::ContentType::{self, Alert, ApplicationData, ChangeCipherSpec, Handshake};
use std::task::Poll;

/// Returns two ends that have both left rustls.
fn in_place() -> Pair {
    let mut pair = connected("TLSv1.3", 1 << 20);
    for end in [&mut pair.client, &mut pair.server] {
        write(end, b"first");
    }
    for end in [&mut pair.client, &mut pair.server] {
        assert!(drain(end, 100, &mut Vec::new()).is_pending());
    }
    pair
}

/// Queues a record, which leaves before the next data.
fn queue(end: &mut TlsStream, kind: ContentType, content: &[u8]) {
    let mut unsent = std::mem::take(&mut end.session.bytes.unsent);
    end.session.records().unwrap().send(&mut unsent, kind, content).unwrap();
    end.session.bytes.unsent = unsent;
}

/// Sends data from the client. Returns the alert that comes back, or None if the server has read the data.
fn verdict(mut pair: Pair) -> Option<&'static str> {
    write(&mut pair.client, b"data");
    let mut read = Vec::new();
    if drain(&mut pair.server, 100, &mut read).is_pending() {
        assert_eq!(read, b"data");
        return None;
    }
    assert_eq!(read, b"");
    let Poll::Ready(Err(error)) = drain(&mut pair.client, 100, &mut read) else { panic!("no alert") };
    refusal(&error)
}

#[test]
fn records_against_the_protocol_end_the_connection_with_their_alert() {
    let cases: [(ContentType, &[u8], Option<&str>); 12] = [
        (ApplicationData, b"", None),
        (Alert, &[1, 90], None),
        // The type 0 makes the type before it and these zeros the padding of an empty record.
        (ContentType::Unknown(0), &[23, 0, 0], None),
        (ContentType::Unknown(0), &[0, 0], Some("UnexpectedMessage")),
        (ChangeCipherSpec, &[1], Some("UnexpectedMessage")),
        (Alert, &[1, 0, 0], Some("DecodeError")),
        (Handshake, b"", Some("DecodeError")),
        (Handshake, &[24, 0], Some("UnexpectedMessage")),
        (Handshake, &[24, 0, 0, 1, 2], Some("DecodeError")),
        (Handshake, &[24, 0, 0, 1, 0, 24], Some("UnexpectedMessage")),
        (Handshake, &[4, 0, 0, 0], Some("UnexpectedMessage")),
        (Handshake, &[24, 1, 0, 0], Some("DecodeError")),
    ];
    for (kind, content, alert) in cases {
        let mut pair = in_place();
        queue(&mut pair.client, kind, content);
        assert_eq!(verdict(pair), alert, "{kind:?} {content:?}");
    }
}

#[test]
fn a_wrong_header_is_refused_before_its_record_has_arrived() {
    let [high, low] = (RECORD_BYTES as u16 + 257).to_be_bytes();
    for (header, alert) in [([23, 3, 3, high, low], "RecordOverflow"), ([21, 3, 3, 1, 0], "UnexpectedMessage")] {
        let pair = in_place();
        pair.to_server.lock().extend(header);
        assert_eq!(verdict(pair), Some(alert));
    }
}

#[test]
fn a_changed_repeated_or_missing_record_is_refused() {
    let edits: [fn(&mut Vec<u8>); 4] =
        [|sent| sent[2] ^= 1, |sent| sent[5] ^= 1, |sent| *sent = sent.repeat(2), Vec::clear];
    for edit in edits {
        let mut pair = in_place();
        queue(&mut pair.client, ApplicationData, b"");
        write(&mut pair.client, b"");
        let mut sent: Vec<u8> = pair.to_server.lock().drain(..).collect();
        edit(&mut sent);
        pair.to_server.lock().extend(sent);
        assert_eq!(verdict(pair), Some("BadRecordMac"));
    }
}

#[test]
fn a_frame_is_decrypted_in_its_own_buffer_wherever_a_packet_ends() {
    let sent = pattern(2 * RECORD_BYTES + 100);
    let mut pair = in_place();
    let edges = [0, 32, RECORD_BYTES + 54, 2 * RECORD_BYTES + 76, 2 * RECORD_BYTES + 160];
    for cut in edges.into_iter().flat_map(|edge| edge.max(6) - 6..edge + 6) {
        write(&mut pair.client, &sent[..10]);
        write(&mut pair.client, &sent[10..]);
        let late = pair.to_server.lock().split_off(cut);
        let mut buffer = BytesMut::with_capacity(4 + pair.server.room_for(sent.len()));
        buffer.extend_from_slice(b"kept");
        let place = buffer.as_ptr();
        while pair.server.poll_read(&mut task(), &mut buffer).is_ready() {}
        assert!(buffer[4..] == sent[..buffer.len() - 4], "a part of a record is no data; cut at {cut}");
        pair.to_server.lock().extend(late);
        assert!(matches!(pair.server.poll_read(&mut task(), &mut buffer), Poll::Ready(Ok(1..))));
        assert!(buffer == [b"kept", &sent[..]].concat() && buffer.as_ptr() == place, "cut at {cut}");
    }
}

#[test]
fn of_a_changed_record_and_those_behind_it_nothing_stays_in_the_buffer() {
    for room in [4, 3_000, 1 << 20] {
        let mut pair = in_place();
        write(&mut pair.client, b"authentic");
        write(&mut pair.client, &[b'x'; 5_000]);
        *pair.to_server.lock().back_mut().unwrap() ^= 1;
        write(&mut pair.client, b"later");
        let mut buffer = BytesMut::with_capacity(room);
        while let Poll::Ready(Ok(1..)) = pair.server.poll_read(&mut task(), &mut buffer) {}
        assert!(matches!(pair.server.poll_read(&mut task(), &mut buffer), Poll::Ready(Err(_))));
        assert_eq!(buffer, b"authentic"[..], "with room for {room} bytes");
    }
}

#[test]
fn records_without_data_are_limited_in_a_row() {
    let mut pair = in_place();
    for _ in 0..2 {
        (0..FRUITLESS_MAX).for_each(|_| queue(&mut pair.client, ApplicationData, b""));
        write(&mut pair.client, b"data");
        assert!(drain(&mut pair.server, 100, &mut Vec::new()).is_pending());
    }
    (0..=FRUITLESS_MAX).for_each(|_| queue(&mut pair.client, ApplicationData, b""));
    assert_eq!(verdict(pair), Some("UnexpectedMessage"));
}

#[test]
fn a_reader_may_ask_for_a_new_key_after_each_record_that_it_gets() {
    for (records, alert) in [(100, None), (0, Some("UnexpectedMessage"))] {
        let mut pair = in_place();
        (0..records).for_each(|_| _ = write(&mut pair.server, b"data"));
        assert!(drain(&mut pair.client, 1000, &mut Vec::new()).is_pending());
        for _ in 0..100 {
            queue(&mut pair.client, Handshake, &[24, 0, 0, 1, 1]);
            let client = pair.client.session.records().unwrap();
            client.sealing = super::Key::new(client.secrets.next_sealing().unwrap()).unwrap();
        }
        assert_eq!(verdict(pair), alert, "after {records} records");
    }
}

#[test]
fn a_key_update_may_span_records() {
    let mut pair = in_place();
    KEY_UPDATE.chunks(2).for_each(|part| queue(&mut pair.client, Handshake, part));
    let records = pair.client.session.records().unwrap();
    records.sealing = super::Key::new(records.secrets.next_sealing().unwrap()).unwrap();
    assert_eq!(verdict(pair), None);
}

#[test]
fn nothing_is_read_after_the_end_or_written_after_closing() {
    let mut pair = in_place();
    write(&mut pair.client, b"last");
    queue(&mut pair.client, Alert, &[1, 0]);
    write(&mut pair.client, b"too late");
    let mut read = Vec::new();
    assert!(matches!(drain(&mut pair.server, 100, &mut read), Poll::Ready(Ok(()))));
    assert_eq!(read, b"last");
    pair.server.session.close().unwrap();
    let refused = pair.server.session.encrypt(1, &mut |_| Ok(1));
    assert_eq!(refused.unwrap_err().kind(), std::io::ErrorKind::BrokenPipe);
}

#[test]
fn a_key_is_replaced_before_the_limit_of_its_cipher_and_when_the_peer_asks() {
    let mut judged = Judged::new("TLS_AES_256_GCM_SHA384");
    let used = |judged: &mut Judged| judged.server.session.records().unwrap().sealing.used();
    write(&mut judged.server, b"a");
    judged.peer.refresh_traffic_keys().unwrap();
    assert_eq!(judged.arrived(), b"a");
    assert!(drain(&mut judged.server, 100, &mut Vec::new()).is_pending());
    write(&mut judged.server, b"b");
    assert_eq!(used(&mut judged), 1);
    let records = judged.server.session.records().unwrap();
    assert_eq!(std::mem::replace(&mut records.records_max, 3), 1 << 24);
    for _ in 0..5 {
        write(&mut judged.server, b"c");
        assert!(used(&mut judged) < 3);
    }
    assert_eq!(judged.arrived(), b"bccccc");
    let long = pattern(7 * RECORD_BYTES + 1);
    let mut taken = 0;
    while taken < long.len() {
        taken += write(&mut judged.server, &long[taken..]);
        assert!(used(&mut judged) < 3, "one write passes the limit");
    }
    assert!(judged.arrived() == long);
}
