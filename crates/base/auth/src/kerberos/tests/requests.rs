//! A client believes a KDC's reply only if it belongs to the request. The lane `kerberos` sends the requests to a real KDC.

use super::super::der::{self, Element};
use super::super::kdc::{AS_REPLY_USAGE, AS_REQUEST, KdcError, REPLY_PARTS, Request, TGS_REQUEST};
use super::super::messages::{ERROR, encoded_key, encrypted};
use super::super::{Cipher, Key, Principal};
use super::{NOW_S, at, fill, name};

const GRANTING: &str = "krbtgt/EXAMPLE.COM";

fn request(key: &Key) -> Request {
    Request::initial(&name("alice"), std::slice::from_ref(key), None, at(NOW_S))
}

fn reply(request: &Request, key: &Key, server: &Principal) -> Vec<u8> {
    let nonce = Element::message(&request.bytes, AS_REQUEST).unwrap().field(4).unwrap().field(7).unwrap();
    let part = der::fields(&[
        (0, encoded_key(&Key::random(Cipher::Aes128Sha1, &fill))),
        (2, nonce.encoded.to_vec()),
        (5, der::time(NOW_S)),
        (7, der::time(NOW_S + 60)),
        (9, der::text(&server.realm)),
        (10, server.encoded_name()),
    ]);
    let part = encrypted(key, AS_REPLY_USAGE, &der::application(REPLY_PARTS[1], &part), &fill);
    let fields =
        [(3, der::text("EXAMPLE.COM")), (4, name("alice").encoded_name()), (5, der::octets(b"ticket")), (6, part)];
    der::application(AS_REQUEST + 1, &der::fields(&fields))
}

#[test]
fn reply_needs_the_key_the_nonce_and_the_service_of_the_request() {
    let key = Key::random(Cipher::Aes256Sha1, &fill);
    let own = request(&key);
    assert_eq!(own.reply(&reply(&own, &key, &name(GRANTING))).unwrap().end_s, NOW_S + 60);
    let other_key = reply(&own, &Key::random(Cipher::Aes256Sha1, &fill), &name(GRANTING));
    let other_nonce = reply(&request(&key), &key, &name(GRANTING));
    for wrong in [other_key, other_nonce, reply(&own, &key, &name("krbtgt/OTHER.COM"))] {
        assert_eq!(own.reply(&wrong).unwrap_err(), KdcError::Unproven);
    }
    assert_eq!(own.reply(b"HTTP/1.1 400").unwrap_err(), KdcError::Malformed);
}

#[test]
fn reply_needs_the_client_of_the_request_in_any_letter_case() {
    let key = Key::random(Cipher::Aes256Sha1, &fill);
    let refusal = |client| {
        let own = Request::initial(&name(client), std::slice::from_ref(&key), None, at(NOW_S));
        own.reply(&reply(&own, &key, &name(GRANTING))).err()
    };
    assert_eq!(["Alice", "bob"].map(refusal), [None, Some(KdcError::OtherClient(name("alice")))]);
}

#[test]
fn error_of_a_kdc_has_a_remedy_and_stays_on_one_line() {
    let error = der::application(ERROR, &der::fields(&[(6, der::integer(6)), (11, der::text("NOT\n_FOUND"))]));
    let refusal = request(&Key::random(Cipher::Aes256Sha1, &fill)).reply(&error).unwrap_err();
    let expected = "it does not know the client: check the principal and its realm (Kerberos error 6, NOT_FOUND)";
    assert_eq!(refusal.to_string(), expected);
}

#[test]
fn plain_request_has_no_options_and_only_the_older_ciphers() {
    let key = Key::random(Cipher::Aes256Sha1, &fill);
    let first = request(&key);
    let granting = first.reply(&reply(&first, &key, &name(GRANTING))).unwrap();
    let plain = Request::plain_for_service(&granting, name("kafka/host"), &Cipher::ALL, at(NOW_S));
    let body = Element::message(&plain.bytes, TGS_REQUEST).unwrap().field(4).unwrap();
    assert_eq!(body.field(0).unwrap().flags(), Some(0));
    let mut ciphers: Vec<i64> = body.field(8).unwrap().items().unwrap().filter_map(Element::integer).collect();
    ciphers.sort_unstable();
    assert_eq!(ciphers, [17, 18]);
}

#[test]
fn integers_are_minimal_and_signed() {
    for (value, content) in [(0, &[0][..]), (127, &[127]), (128, &[0, 128]), (-128, &[128]), (0x8003, &[0, 0x80, 3])] {
        let encoded = der::integer(value);
        assert_eq!(&encoded[2..], content);
        assert_eq!(Element::first(&encoded).unwrap().integer(), Some(value.into()));
    }
    assert_eq!(Element::first(&der::integer(-1)).unwrap().unsigned(), Some(u32::MAX));
}
