//! The rules for one certificate: its form, its time, its key, and what that key may be used for.

use super::refusal::{Reason, Untrusted, shortened};
use crate::tls::encoding::{elements, fields};
use crate::tls::name::{self, Canonical};
use rustls::pki_types::SignatureVerificationAlgorithm;
use std::collections::BTreeSet;
use x509_parser::objects::{oid_registry, oid2sn};
use x509_parser::prelude::{FromDer, GeneralName, ParsedExtension, X509Certificate, X509Extension, X509Version};
use x509_parser::public_key::PublicKey;

pub(in crate::tls) const SUPPORTED_KEYS: &str = "RSA of 2048 to 8192 bits, ECDSA on P-256, P-384 or P-521, or Ed25519";
/// Kinds of keys by the object identifier of their curve or algorithm.
const ACCEPTED_KINDS: [(&str, &str); 4] = [
    ("1.2.840.10045.3.1.7", "ECDSA on P-256"),
    ("1.3.132.0.34", "ECDSA on P-384"),
    ("1.3.132.0.35", "ECDSA on P-521"),
    ("1.3.101.112", "Ed25519"),
];
const REFUSED_KINDS: [(&str, &str); 4] = [
    ("1.3.132.0.10", "ECDSA on secp256k1"),
    ("1.2.840.10040.4.1", "DSA"),
    ("1.2.840.113549.1.1.10", "RSASSA-PSS"),
    ("1.3.101.113", "Ed448"),
];
/// The first byte of a point with both coordinates. Java reads no other form.
const UNCOMPRESSED: u8 = 4;
/// Extensions that restrict a certificate, and so must be readable: key usage, alternative names, basic, name and policy
/// constraints, extended key usage, and Netscape's type.
const RESTRICTIONS: [&str; 7] =
    ["2.5.29.15", "2.5.29.17", "2.5.29.19", "2.5.29.30", "2.5.29.36", "2.5.29.37", "2.16.840.1.113730.1.1"];

type Algorithms<'a> = &'a [&'static dyn SignatureVerificationAlgorithm];

/// What the owner of a certificate is in a connection.
#[derive(Clone, Copy)]
pub(in crate::tls) enum Role {
    Client,
    Server,
}

/// A well-formed certificate: no extension is there twice, and each restriction is readable.
pub(in crate::tls) struct Certificate<'a> {
    pub(super) der: &'a [u8],
    pub(in crate::tls) x509: X509Certificate<'a>,
    pub(in crate::tls) subject: Canonical,
    pub(in crate::tls) issuer: Canonical,
}

impl<'a> Certificate<'a> {
    pub(in crate::tls) fn parse(der: &'a [u8]) -> Result<Certificate<'a>, Untrusted> {
        let Ok(([], x509)) = X509Certificate::from_der(der) else {
            return Err(Untrusted::new("", Reason::Malformed("encoding")));
        };
        let parsed =
            Certificate { der, subject: Canonical::of(x509.subject()), issuer: Canonical::of(x509.issuer()), x509 };
        parsed.check_form()?;
        Ok(parsed)
    }

    fn check_form(&self) -> Result<(), Untrusted> {
        let x509 = &self.x509;
        let is_old = [X509Version::V1, X509Version::V2].contains(&x509.version()) && x509.extensions().is_empty();
        self.require(is_old || x509.version() == X509Version::V3, Reason::Malformed("version"))?;
        self.require(x509.signature_algorithm == x509.tbs_certificate.signature, Reason::Malformed("signature"))?;
        let mut seen = BTreeSet::new();
        let are_clear = x509.extensions().iter().all(|one| seen.insert(one.oid.as_bytes()) && !is_unreadable(one));
        self.require(are_clear, Reason::Malformed("extensions"))?;
        self.require(name::is_whole(x509.subject()) && name::is_whole(x509.issuer()), Reason::Malformed("names"))?;
        let has_other_name = matches!(x509.subject_alternative_name(), Ok(Some(names)) if names.critical);
        self.require(!self.subject.is_empty() || has_other_name, Reason::Malformed("subject, which is empty"))?;
        self.require(!self.issuer.is_empty(), Reason::Malformed("issuer, which is empty"))
    }

    pub(super) fn refusal(&self, reason: Reason) -> Untrusted {
        Untrusted::new(&name::printed(self.x509.subject()), reason)
    }

    pub(super) fn require(&self, holds: bool, otherwise: Reason) -> Result<(), Untrusted> {
        if holds { Ok(()) } else { Err(self.refusal(otherwise)) }
    }

    pub(super) fn issuer_name(&self) -> String {
        shortened(&name::printed(self.x509.issuer()))
    }

    pub(super) fn extensions(&self) -> impl Iterator<Item = &ParsedExtension<'a>> {
        self.x509.extensions().iter().map(X509Extension::parsed_extension)
    }

    pub(in crate::tls) fn alternative_names(&self) -> &[GeneralName<'a>] {
        self.x509.subject_alternative_name().ok().flatten().map_or(&[], |names| &names.value.general_names)
    }

    /// Returns the most specific common name.
    pub(super) fn common_name(&self) -> Option<String> {
        name::text(self.x509.subject().iter_common_name().last()?)
    }

    pub(in crate::tls) fn is_self_issued(&self) -> bool {
        self.subject == self.issuer
    }

    /// Returns whether its extensions let it issue certificates.
    pub(super) fn is_authority(&self) -> bool {
        self.x509.is_ca()
            && self.x509.key_usage().is_ok_and(|usage| usage.is_none_or(|usage| usage.value.key_cert_sign()))
    }

    /// Returns whether it may issue certificates as an entry of a truststore. Old roots have no extensions. Java exempts every
    /// such certificate, but one that an authority has signed belongs to a client or a server.
    pub(in crate::tls) fn is_root(&self) -> bool {
        self.is_authority() || (self.x509.version() != X509Version::V3 && self.is_self_issued())
    }

    pub(super) fn check_time(&self, now_s: i64) -> Result<(), Untrusted> {
        let valid = self.x509.validity();
        self.require(now_s <= valid.not_after.timestamp(), Reason::Expired(valid.not_after.to_string()))?;
        self.require(now_s >= valid.not_before.timestamp(), Reason::Early(valid.not_before.to_string()))
    }

    pub(in crate::tls) fn key_kind(&self) -> String {
        let public = self.x509.public_key();
        match public.parsed() {
            Ok(PublicKey::RSA(key)) => return format!("RSA of {} bits", key.key_size()),
            Ok(PublicKey::EC(point)) if !point.data().starts_with(&[UNCOMPRESSED]) => {
                return "a compressed point".to_owned();
            }
            _ => {}
        }
        let curve = public.algorithm.parameters.as_ref().and_then(|parameters| parameters.as_oid().ok());
        let id = curve.as_ref().unwrap_or(&public.algorithm.algorithm).to_id_string();
        let known = ACCEPTED_KINDS.iter().chain(&REFUSED_KINDS).find(|(known, _)| *known == id);
        known.map_or_else(|| shortened(&format!("algorithm {id}")), |(_, kind)| (*kind).to_owned())
    }

    pub(super) fn check_key(&self) -> Result<(), Untrusted> {
        let kind = self.key_kind();
        let is_accepted = match self.x509.public_key().parsed() {
            Ok(PublicKey::RSA(key)) => (2048..=8192).contains(&key.key_size()),
            _ => ACCEPTED_KINDS.iter().any(|(_, accepted)| *accepted == kind),
        };
        self.require(is_accepted, Reason::Key(kind))
    }

    pub(super) fn check_critical_extensions(&self) -> Result<(), Untrusted> {
        let unknown = self.x509.extensions().iter().find(|one| one.critical && !is_understood(one.parsed_extension()));
        unknown.map_or(Ok(()), |one| Err(self.refusal(Reason::Critical(shortened(&one.oid.to_id_string())))))
    }

    pub(super) fn check_role(&self, role: Role) -> Result<(), Untrusted> {
        use ParsedExtension::{ExtendedKeyUsage, KeyUsage, NSCertType};
        let lacking = self.extensions().find_map(|extension| match (extension, role) {
            (KeyUsage(usage), _) if !usage.digital_signature() => Some("the key usage digitalSignature"),
            (ExtendedKeyUsage(usage), _) if usage.any => None,
            (ExtendedKeyUsage(usage), Role::Client) if !usage.client_auth => Some("the extended key usage clientAuth"),
            (ExtendedKeyUsage(usage), Role::Server) if !usage.server_auth => Some("the extended key usage serverAuth"),
            (NSCertType(kind), Role::Client) if !kind.ssl_client() => Some("the Netscape type client"),
            (NSCertType(kind), Role::Server) if !kind.ssl_server() => Some("the Netscape type server"),
            _ => None,
        });
        lacking.map_or(Ok(()), |usage| Err(self.refusal(Reason::Usage(usage))))
    }

    pub(super) fn check_signed_by(&self, issuer: &Certificate<'_>, known: Algorithms<'_>) -> Result<(), Untrusted> {
        issuer.check_key()?;
        let named = fields(self.der).and_then(|fields| Some(fields.get(1)?.data));
        let fitting: Vec<_> =
            known.iter().copied().filter(|one| Some(one.signature_alg_id().as_ref()) == named).collect();
        if fitting.is_empty() {
            let id = &self.x509.signature_algorithm.algorithm;
            let name = oid2sn(id, oid_registry()).map_or_else(|_| id.to_id_string(), str::to_owned);
            return Err(self.refusal(Reason::Algorithm(shortened(&name))));
        }
        let proven = issuer.check_proof(&fitting, self.x509.tbs_certificate.as_ref(), &self.x509.signature_value.data);
        proven.map_err(|_| self.refusal(Reason::Signature(self.issuer_name())))
    }

    /// Checks that its key has signed a message by one of `algorithms`.
    pub(in crate::tls) fn check_proof(
        &self,
        algorithms: Algorithms<'_>,
        message: &[u8],
        signature: &[u8],
    ) -> Result<(), Untrusted> {
        let public = self.x509.public_key();
        let kind = fields(public.raw).and_then(|fields| Some(fields.first()?.data));
        let mut fitting = algorithms.iter().filter(|one| Some(one.public_key_alg_id().as_ref()) == kind);
        let key = &public.subject_public_key.data;
        self.require(fitting.any(|one| one.verify_signature(key, message, signature).is_ok()), Reason::Proof)
    }
}

fn is_unreadable(extension: &X509Extension<'_>) -> bool {
    match extension.parsed_extension() {
        ParsedExtension::ParseError { .. } => RESTRICTIONS.contains(&extension.oid.to_id_string().as_str()),
        ParsedExtension::SubjectAlternativeName(names) => {
            names.general_names.iter().any(|name| matches!(name, GeneralName::Invalid(..)))
        }
        ParsedExtension::NameConstraints(read) => {
            let trees = read.permitted_subtrees.iter().chain(&read.excluded_subtrees).flatten();
            let readable = trees.filter(|tree| !matches!(tree.base, GeneralName::Invalid(..)));
            count_subtrees(extension.value) != Some(readable.count())
        }
        _ => false,
    }
}

/// Counts encoded name constraints, because the parser drops a list that it cannot read, and with it the restriction. Returns
/// None if one has a least or greatest distance, which Java refuses and the parser skips.
fn count_subtrees(constraints: &[u8]) -> Option<usize> {
    let mut count = 0;
    for list in fields(constraints)? {
        for tree in elements(list.data)? {
            let is_plain = elements(tree.data)?.iter().skip(1).all(|bound| bound.tag().0 == 0 && bound.data == [0]);
            count += is_plain.then_some(1)?;
        }
    }
    Some(count)
}

fn is_understood(critical: &ParsedExtension<'_>) -> bool {
    match critical {
        ParsedExtension::CertificatePolicies(policies) => policies.iter().all(|one| one.policy_qualifiers.is_none()),
        ParsedExtension::BasicConstraints(_)
        | ParsedExtension::ExtendedKeyUsage(_)
        | ParsedExtension::InhibitAnyPolicy(_)
        | ParsedExtension::KeyUsage(_)
        | ParsedExtension::NameConstraints(_)
        | ParsedExtension::PolicyConstraints(_)
        | ParsedExtension::PolicyMappings(_)
        | ParsedExtension::SubjectAlternativeName(_) => true,
        _ => false,
    }
}
