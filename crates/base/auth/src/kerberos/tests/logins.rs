//! Logins that are accepted, and the reason of each refusal.

use super::super::acceptor::{INVALID, TRANSIT_CHECKED};
use super::super::files::Profile;
use super::super::gss::{self, Context, Sender};
use super::super::messages::{Authenticator, TICKET, TICKET_PART, encoded_key};
use super::super::{Acceptor, Cipher, Initiator, Key, Principal, Refusal, Replays, Service, Ticket, Unproven, der};
use super::{NOW_S, at, cache, fill, keytab, name, profile};

macro_rules! recorded {
    ($($name:literal),*) => {
        [$((&include_bytes!(concat!("recorded/", $name, ".first"))[..], &include_bytes!(concat!("recorded/", $name, ".last"))[..])),*]
    };
}

const KAFKA: &str = "kafka/localhost";

/// A broker with the recorded keytab.
struct Broker {
    principal: Option<Principal>,
    profile: Profile,
    replays: Replays,
}

impl Broker {
    fn new() -> Broker {
        Broker { principal: Some(name(KAFKA)), profile: Profile::default(), replays: Replays::default() }
    }

    fn begin(&mut self, token: &[u8], now_s: i64) -> Result<(Acceptor, Vec<u8>), Refusal> {
        let service = Service { principal: self.principal.as_ref(), keytab: &keytab(), profile: &self.profile };
        Acceptor::begin(token, service, || &mut self.replays, at(now_s))
    }

    fn refusal(&mut self, token: &[u8]) -> String {
        self.begin(token, NOW_S).unwrap_err().to_string()
    }
}

/// What a KDC would put into a ticket of alice.
struct Issue {
    flags: u32,
    transited: &'static str,
    start_s: i64,
    end_s: i64,
    cipher: i64,
    version: u32,
    service_key: Key,
}

fn usual() -> Issue {
    let service_key = keytab().newest(&name(KAFKA), Cipher::Aes256Sha1).unwrap().clone();
    Issue { flags: 0, transited: "", start_s: NOW_S - 3600, end_s: NOW_S + 3600, cipher: 18, version: 1, service_key }
}

impl Issue {
    fn ticket(&self) -> Ticket {
        let key = Key::random(Cipher::Aes256Sha1, &fill);
        let part = der::fields(&[
            (0, der::flags(self.flags)),
            (1, encoded_key(&key)),
            (2, der::text("EXAMPLE.COM")),
            (3, name("alice").encoded_name()),
            (4, der::fields(&[(0, der::integer(1)), (1, der::octets(self.transited.as_bytes()))])),
            (5, der::time(self.start_s)),
            (7, der::time(self.end_s)),
        ]);
        let part = self.service_key.encrypt(gss::TICKET_USAGE, &der::application(TICKET_PART, &part), &fill);
        let part =
            der::fields(&[(0, der::integer(self.cipher)), (1, der::integer(self.version)), (2, der::octets(&part))]);
        let fields = [(0, der::integer(5)), (1, der::text("EXAMPLE.COM")), (2, name(KAFKA).encoded_name()), (3, part)];
        let encoded = der::application(TICKET, &der::fields(&fields));
        Ticket { client: name("alice"), server: name(KAFKA), start_s: 0, end_s: 0, renew_until_s: 0, key, encoded }
    }

    fn token(&self) -> Vec<u8> {
        Initiator::begin(&self.ticket(), at(NOW_S)).1
    }
}

/// Logs in without mutual authentication and without a subkey, as Go's clients do, and sends `choice` as the last token.
fn choose(choice: &[u8], sender: Sender) -> Result<Option<Vec<u8>>, String> {
    let ticket = usual().ticket();
    let authenticator = Authenticator {
        client: name("alice"),
        checksum_type: gss::FLAGS_CHECKSUM,
        checksum: gss::flags_checksum(gss::INTEGRITY),
        time_s: NOW_S,
        microseconds: 0,
        subkey: None,
        sequence: Some(7),
    };
    let first = gss::framed(gss::REQUEST, &ticket.present(&authenticator, 0, gss::AUTHENTICATOR_USAGE, &fill));
    let (mut acceptor, offer) = Broker::new().begin(&first, NOW_S).unwrap();
    let context = Context { key: ticket.key, is_acceptor_subkey: false, sequence: 0 };
    assert_eq!(context.verify(Sender::Acceptor, &offer).unwrap(), gss::NO_LAYER);
    acceptor.step(&context.sign(sender, choice)).map_err(|refusal| refusal.to_string())
}

#[test]
fn tokens_of_java_and_of_mit_are_accepted_with_each_cipher() {
    for (first, last) in recorded!("java", "mit17", "mit18", "mit19", "mit20") {
        let (mut acceptor, _) = Broker { principal: None, ..Broker::new() }.begin(first, NOW_S).unwrap();
        assert_eq!(acceptor.step(last), Ok(None));
        assert_eq!(acceptor.client(), &name("alice"));
    }
}

#[test]
fn both_ends_prove_themselves_with_a_ticket_of_kinit() {
    let ticket = cache().tickets.into_iter().find(|ticket| ticket.server == name(KAFKA)).unwrap();
    let (mut initiator, first) = Initiator::begin(&ticket, at(NOW_S));
    let (mut acceptor, reply) = Broker::new().begin(&first, NOW_S).unwrap();
    let offer = acceptor.step(&initiator.step(&reply).unwrap().unwrap()).unwrap().unwrap();
    assert_eq!(acceptor.step(&initiator.step(&offer).unwrap().unwrap()), Ok(None));
    assert_eq!(initiator.step(&[]), Ok(None));
}

#[test]
fn client_does_not_believe_the_reply_to_another_login() {
    let ticket = usual().ticket();
    let (_, recorded) = Broker::new().begin(&Initiator::begin(&ticket, at(NOW_S - 1)).1, NOW_S).unwrap();
    assert_eq!(Initiator::begin(&ticket, at(NOW_S)).0.step(&recorded), Err(Unproven));
    assert_eq!(Initiator::begin(&ticket, at(NOW_S)).0.step(&[]), Err(Unproven));
}

#[test]
fn replay_is_refused_also_after_the_clock_is_set_back() {
    let mut broker = Broker::new();
    let token = usual().token();
    assert!(broker.begin(&token, NOW_S).is_ok());
    assert_eq!(broker.refusal(&token), "the login of alice@EXAMPLE.COM is a replay of an earlier one");
    assert!(broker.begin(&Initiator::begin(&usual().ticket(), at(NOW_S + 301)).1, NOW_S + 301).is_ok());
    assert!(broker.refusal(&token).contains("replay"));
}

#[test]
fn full_replay_cache_refuses_logins_until_entries_are_too_old() {
    let mut broker = Broker { replays: Replays::holding(1), ..Broker::new() };
    let token = |seconds| Initiator::begin(&usual().ticket(), at(seconds)).1;
    assert!(broker.begin(&token(NOW_S), NOW_S).is_ok());
    assert_eq!(broker.begin(&token(NOW_S + 300), NOW_S + 300).unwrap_err(), Refusal::ReplaysFull(name("alice")));
    assert!(broker.begin(&token(NOW_S + 301), NOW_S + 301).is_ok());
}

#[test]
fn ticket_counts_within_its_lifetime_and_the_clock_skew() {
    assert!(Broker::new().begin(&Issue { end_s: NOW_S - 300, ..usual() }.token(), NOW_S).is_ok());
    let expired = Broker::new().refusal(&Issue { end_s: NOW_S - 301, ..usual() }.token());
    assert_eq!(expired, "the ticket of alice@EXAMPLE.COM has expired at 2026-12-26T19:09:54Z");
    for early in [Issue { start_s: NOW_S + 301, ..usual() }, Issue { flags: INVALID, ..usual() }] {
        assert_eq!(Broker::new().refusal(&early.token()), "the ticket of alice@EXAMPLE.COM is not valid yet");
    }
}

#[test]
fn skewed_clock_is_refused() {
    let token = |offset| Initiator::begin(&usual().ticket(), at(NOW_S + offset)).1;
    for sign in [-1, 1] {
        assert!(Broker::new().begin(&token(sign * 300), NOW_S).is_ok());
        assert!(Broker::new().refusal(&token(sign * 301)).contains("differs from this node's by 301 s"));
    }
    let mut strict = Broker { profile: profile("[libdefaults]\nclockskew = 1m"), ..Broker::new() };
    assert!(strict.refusal(&token(61)).contains("by 61 s"));
}

#[test]
fn missing_key_version_is_named_unless_the_newest_key_fits() {
    let old = Issue { version: 7, service_key: Key::random(Cipher::Aes256Sha1, &fill), ..usual() };
    let expected =
        "the keytab has no key of version 7 and type aes256-cts-hmac-sha1-96 for kafka/localhost@EXAMPLE.COM";
    assert!(Broker::new().refusal(&old.token()).starts_with(expected));
    assert!(Broker::new().begin(&Issue { version: 7, ..usual() }.token(), NOW_S).is_ok());
}

#[test]
fn ticket_for_another_service_is_refused_although_the_keytab_has_its_key() {
    let [(first, _)] = recorded!("mit18");
    assert!(Broker::new().refusal(first).starts_with("the ticket is for the service type18/localhost@EXAMPLE.COM"));
}

#[test]
fn cipher_that_is_weak_or_not_permitted_is_named() {
    assert!(Broker::new().refusal(&Issue { cipher: 23, ..usual() }.token()).contains("uses arcfour-hmac (RC4)"));
    let mut strict = Broker { profile: profile("[libdefaults]\npermitted_enctypes = aes-sha2"), ..Broker::new() };
    assert!(strict.refusal(&usual().token()).contains("uses aes256-cts-hmac-sha1-96"));
}

#[test]
fn changed_bit_is_refused_in_ticket_authenticator_and_last_token() {
    let [(first, last)] = recorded!("java");
    let changed = |token: &[u8], at: usize| [&token[..at], &[token[at] ^ 1], &token[at + 1..]].concat();
    assert!(Broker::new().refusal(&changed(first, 200)).starts_with("the ticket fails its integrity check"));
    for at in [first.len() - 1, first.len() - 13, first.len() - 100] {
        assert_eq!(Broker::new().begin(&changed(first, at), NOW_S).unwrap_err(), Refusal::Integrity("authenticator"));
    }
    let (mut acceptor, _) = Broker::new().begin(first, NOW_S).unwrap();
    // Bytes 4 and 5 repeat the length of the checksum, and are not signed.
    for at in (0..4).chain(6..last.len()) {
        assert_eq!(acceptor.step(&changed(last, at)), Err(Refusal::Integrity("last token")), "byte {at}");
    }
}

#[test]
fn truncated_token_is_malformed() {
    let [(first, _)] = recorded!("java");
    for length in 0..first.len() {
        assert_eq!(Broker::new().refusal(&first[..length]), "the client's first token is malformed");
    }
}

#[test]
fn sender_must_be_the_owner_of_the_ticket() {
    let token = Initiator::begin(&Ticket { client: name("admin"), ..usual().ticket() }, at(NOW_S)).1;
    assert_eq!(
        Broker::new().refusal(&token),
        "the ticket belongs to alice@EXAMPLE.COM, but admin@EXAMPLE.COM has sent it"
    );
}

#[test]
fn path_through_other_realms_must_be_checked_by_the_kdc() {
    assert!(Broker::new().refusal(&Issue { transited: "OTHER.COM", ..usual() }.token()).contains("has not checked"));
    let checked = Issue { transited: "OTHER.COM", flags: TRANSIT_CHECKED, ..usual() };
    assert!(Broker::new().begin(&checked.token(), NOW_S).is_ok());
}

#[test]
fn foreign_authorization_id_is_refused() {
    let wanting = |id: &str| choose(&[&gss::NO_LAYER, id.as_bytes()].concat(), Sender::Initiator);
    for own in ["", "alice", "alice@EXAMPLE.COM", "kafka@localhost", "kafka/localhost@EXAMPLE.COM"] {
        assert_eq!(wanting(own), Ok(None), "{own}");
    }
    for foreign in ["admin", "admin@EXAMPLE.COM", "alice@OTHER.COM", "Alice", "alice/admin"] {
        assert!(wanting(foreign).unwrap_err().starts_with(&format!("alice@EXAMPLE.COM wants to act as {foreign:?}")));
    }
}

#[test]
fn security_layer_and_reflected_offer_are_refused() {
    assert!(choose(&[4, 0, 16, 0], Sender::Initiator).unwrap_err().contains("use SASL_SSL"));
    assert!(choose(&gss::NO_LAYER, Sender::Acceptor).unwrap_err().contains("integrity"));
}

#[test]
fn rotated_token_is_read() {
    let context = Context { key: Key::random(Cipher::Aes128Sha1, &fill), is_acceptor_subkey: false, sequence: 1 };
    let mut token = context.sign(Sender::Initiator, b"payload");
    token[7] = 12;
    token[16..].rotate_right(12);
    assert_eq!(context.verify(Sender::Initiator, &token).unwrap(), b"payload");
}

#[test]
fn every_length_is_decrypted_and_only_for_its_usage() {
    for key in Cipher::ALL.map(|cipher| Key::random(cipher, &fill)) {
        for plain in (0..50).map(|length| (1..=length).collect::<Vec<u8>>()) {
            let encrypted = key.encrypt(7, &plain, &fill);
            assert_eq!(key.decrypt(8, &encrypted), None);
            assert_eq!(key.decrypt(7, &encrypted[..plain.len()]), None);
            assert_eq!(key.decrypt(7, &encrypted), Some(plain));
        }
    }
}

#[test]
fn keys_are_not_printed() {
    let ticket = usual().ticket();
    let (initiator, first) = Initiator::begin(&ticket, at(NOW_S));
    let acceptor = Broker::new().begin(&first, NOW_S).unwrap().0;
    let printed = format!("{ticket:?} {initiator:?} {acceptor:?} {:?} {:?}", keytab(), cache());
    let lists = printed.split('[').skip(1);
    assert_eq!(lists.filter(|list| list.starts_with(|char: char| char.is_ascii_digit())).count(), 0, "{printed}");
}
