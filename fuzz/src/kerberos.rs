//! The tokens and files of Kerberos. The seeds are from a realm of MIT Kerberos that existed for one run.

use ottla_auth::kerberos::files::{Cache, Keytab, Profile};
use ottla_auth::kerberos::kdc::Request;
use ottla_auth::kerberos::{Acceptor, Cipher, Initiator, Moment, Principal, Refusal, Replays, Service};

const KEYTAB: &[u8] = include_bytes!("../seeds/keytab/services");
const CACHE: &[u8] = include_bytes!("../seeds/ticket_cache/kinit");
const FIRST_TOKEN: &[u8] = include_bytes!("../seeds/kerberos_token/java.first");
/// When the seeds were recorded.
const THEN: Moment<'static> = Moment { now_ms: 1_798_312_495_000, fill: &|bytes| bytes.fill(7) };

fn accept(token: &[u8], keytab: &Keytab, profile: &Profile) -> Result<Acceptor, Refusal> {
    let service = Service { principal: None, keytab, profile };
    Acceptor::begin(token, service, Box::<Replays>::default, THEN).map(|(acceptor, _)| acceptor)
}

fn recorded_keytab() -> Keytab {
    Keytab::parse(KEYTAB).expect("the seed is a keytab")
}

/// A message in each place of a login and of a request to a KDC. Only the user of the seeds gets in, and no server is believed.
pub fn kerberos_token(data: &[u8]) {
    let keytab = recorded_keytab();
    match accept(data, &keytab, &Profile::default()) {
        Ok(acceptor) => assert_eq!(acceptor.client().to_string(), "alice@EXAMPLE.COM"),
        Err(refusal) => assert!(!refusal.to_string().contains('\n')),
    }
    let _ = accept(FIRST_TOKEN, &keytab, &Profile::default()).expect("the seed is a valid token").step(data);
    let cache = Cache::parse(CACHE).expect("the seed is a cache");
    let ticket = cache.granting().expect("the seed has a ticket-granting ticket");
    assert!(Initiator::begin(ticket, THEN).0.step(data).is_err());
    assert!(Request::renewal(ticket, &Cipher::ALL, THEN).reply(data).is_err());
}

/// A keytab, as a broker and a client use it.
pub fn keytab(data: &[u8]) {
    let Some(keytab) = Keytab::parse(data) else { return };
    let _ = accept(FIRST_TOKEN, &keytab, &Profile::default());
    let _ = keytab.find(Some(&Principal::parse("alice")), None);
    if let Ok(principal) = keytab.find(None, None) {
        let keys = keytab.current(&principal, &Cipher::ALL);
        assert!(!keys.is_empty());
        let _ = Request::initial(&principal, &keys, keys.first(), THEN);
    }
}

/// A ticket cache, with a request by its ticket.
pub fn ticket_cache(data: &[u8]) {
    if let Some(ticket) = Cache::parse(data).as_ref().and_then(Cache::granting) {
        let _ = ticket.end();
        let _ = Request::renewal(ticket, &Cipher::ALL, THEN);
    }
}

/// A `krb5.conf`.
pub fn krb5_conf(data: &[u8]) {
    let mut profile = Profile::default();
    let _ = profile.add(&String::from_utf8_lossy(data), &mut |_, _| Ok(()));
    let _ = profile.kdcs(profile.realm_of("a.example.com").or(profile.default_realm()).unwrap_or_default());
    let _ = accept(FIRST_TOKEN, &recorded_keytab(), &profile);
}
