//! The policy against the verdicts of Apache Kafka, which the lane `certificates` records and checks.

use super::host::covers;
use super::{Certificate, Role, Trusted, Untrusted, check_database_host, check_host};
use crate::tls::encoding::sections;
use crate::tls::name;
use rustls::pki_types::CertificateDer;

/// A day in 2100, at which all edges are valid but the expired ones.
const NOW_S: i64 = 4_102_444_800;

fn read(file: &str) -> String {
    std::fs::read_to_string(format!("{}/tests/data/edges/{file}", env!("CARGO_MANIFEST_DIR"))).unwrap()
}

fn certificates(file: &str) -> Vec<CertificateDer<'static>> {
    sections(&read(file))
        .unwrap()
        .into_iter()
        .filter(|one| one.label == "CERTIFICATE")
        .map(|one| one.der.into())
        .collect()
}

fn trusted() -> Trusted {
    Trusted::new(
        certificates("trusted.crt"),
        rustls::crypto::aws_lc_rs::default_provider().signature_verification_algorithms,
    )
}

fn as_client(trusted: &Trusted, chain: &[CertificateDer<'_>], now_s: i64) -> Result<String, Untrusted> {
    trusted.check(&Certificate::parse(&chain[0])?, &chain[1..], Role::Client, now_s)?;
    Ok(format!("User:{}", name::subject(&chain[0]).unwrap()))
}

fn as_server(trusted: &Trusted, chain: &[CertificateDer<'_>], host: &str) -> Result<String, Untrusted> {
    let peer = Certificate::parse(&chain[0])?;
    trusted.check(&peer, &chain[1..], Role::Server, NOW_S)?;
    check_host(&peer, host).map(|()| "trusted".to_owned())
}

#[test]
fn each_edge_has_kafkas_verdict_or_a_listed_refusal() {
    let trusted = trusted();
    let stricter = read("stricter.txt");
    let recorded = read("kafka.txt");
    assert!(recorded.lines().count() > 35);
    for line in recorded.lines().skip(1) {
        let (edge, kafkas) = line.split_once(" | ").unwrap();
        let chain = certificates(&format!("{edge}.pem"));
        let host = if edge.starts_with("address-") { "127.0.0.1" } else { "localhost" };
        let own = [as_server(&trusted, &chain, host), as_client(&trusted, &chain, NOW_S)];
        match stricter.lines().find_map(|line| line.strip_prefix(&format!("{edge} | "))) {
            Some(words) => {
                assert_ne!(kafkas, "refused | refused", "{edge}");
                assert!(
                    own.iter().all(|one| one.as_ref().is_err_and(|why| why.to_string().contains(words))),
                    "{edge}: {own:?}"
                );
            }
            None => assert_eq!(
                own.each_ref().map(|one| one.as_deref().unwrap_or("refused")).join(" | "),
                kafkas,
                "{edge}: {own:?}"
            ),
        }
    }
}

#[test]
fn certificate_is_refused_before_its_time_or_with_too_many_others() {
    let mut chain = certificates("by-middle.pem");
    assert!(as_client(&trusted(), &chain, 0).unwrap_err().to_string().contains("not valid before"));
    chain.resize(11, chain[1].clone());
    assert!(as_client(&trusted(), &chain, NOW_S).unwrap_err().to_string().contains("too many"));
}

#[test]
fn change_of_any_signed_byte_in_a_chain_is_refused() {
    let trusted = trusted();
    let chain = certificates("constrained-within.pem");
    for (link, der) in chain.iter().enumerate() {
        let signed_bytes = Certificate::parse(der).unwrap().x509.tbs_certificate.as_ref().len();
        for at in 4..4 + signed_bytes {
            let mut bytes = der.to_vec();
            bytes[at] ^= 1 << (at % 8);
            let mut changed = chain.clone();
            changed[link] = bytes.into();
            assert!(as_client(&trusted, &changed, NOW_S).is_err(), "byte {at} of certificate {link}");
        }
    }
}

#[test]
fn star_stands_for_a_part_of_the_first_label() {
    let hosts = ["DB.example", "a.db.example", "example", ".example", "db.example.org"];
    assert_eq!(hosts.map(|host| covers("*.example", host)), [true, false, false, false, false]);
    assert!(covers("kafka-*.example", "kafka-1.example") && !covers("kafka-*.example", "db-1.example"));
    assert!(!covers("*", "db") && !covers("a.*.example", "a.db.example"));
}

#[test]
fn database_may_have_its_address_as_a_name() {
    let names = |edge: &str, host| check_database_host(&certificates(&format!("{edge}.pem"))[0], host).is_ok();
    for edge in ["address-named", "address-as-common-name", "address-as-dns-name"] {
        assert!(names(edge, "127.0.0.1") && !names(edge, "127.0.0.2"), "{edge}");
    }
    assert!(names("host-common-name", "localhost") && !names("host-common-name-beside-name", "localhost"));
}

#[test]
fn constraints_of_a_truststore_entry_do_not_take_a_user_for_a_host() {
    let chain = certificates("constrained-common-name.pem");
    assert!(as_client(&trusted(), &chain, NOW_S).is_err());
    assert!(as_client(&Trusted::new(chain[1..].to_vec(), trusted().algorithms), &chain[..1], NOW_S).is_ok());
}

#[test]
fn only_a_database_may_have_an_underscore_in_its_host() {
    for name in ["db_1.example", "*.example"] {
        let made = rcgen::generate_simple_self_signed([name.to_owned()]).unwrap().cert;
        let refusal = check_host(&Certificate::parse(made.der()).unwrap(), "db_1.example").unwrap_err();
        assert!(refusal.to_string().contains("underscore"));
        assert_eq!(check_database_host(made.der(), "db_1.example"), Ok(()));
    }
}

#[test]
fn subject_with_an_unreadable_part_is_not_taken_for_its_other_parts() {
    let whole = certificates("subject-two-values.pem").remove(0);
    // The identifiers of CN and UID, which share the last part.
    for id in [[6, 3, 0x55, 4, 3], [6, 10, 9, 0x92, 0x26]] {
        let mut der = whole.to_vec();
        der[whole.windows(id.len()).rposition(|bytes| bytes == id).unwrap() - 2] = 4;
        assert!(Certificate::parse(&der).is_err_and(|why| why.to_string().contains("malformed in its names")));
    }
}
