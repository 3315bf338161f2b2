//! Who may issue: the search for a path from a peer's certificate to an authority of the truststore (RFC 5280, section 6).

use super::constraints::Names;
use super::refusal::{Reason, Untrusted};
use super::{Certificate, Trusted, constraints};
use x509_parser::prelude::ParsedExtension;

/// The most steps to a sent issuer in one search. Certificates that sign each other would make millions of paths.
const STEPS_MAX: usize = 32;

struct PathSearch<'a> {
    trusted: &'a Trusted,
    sent: &'a [Certificate<'a>],
    now_s: i64,
    steps: usize,
}

/// Checks that `peer` has a valid path through some of `sent`. The error is that of the first path that was tried.
pub(super) fn find(
    trusted: &Trusted,
    peer: &Certificate<'_>,
    sent: &[Certificate<'_>],
    now_s: i64,
) -> Result<(), Untrusted> {
    PathSearch { trusted, sent, now_s, steps: 0 }.extend(&[], peer)
}

impl PathSearch<'_> {
    /// Looks for the issuer of `last`. The certificates `before` it begin with the peer's, and each is signed by the next.
    fn extend(&mut self, before: &[&Certificate<'_>], last: &Certificate<'_>) -> Result<(), Untrusted> {
        let path = [before, &[last]].concat();
        let mut first_refusal = None;
        for entry in self.trusted.entries.iter().filter(|entry| entry.subject == last.issuer) {
            let root = Certificate::parse(&entry.der)?;
            let Err(refusal) = self.check_root(&root, last, &path) else { return Ok(()) };
            first_refusal.get_or_insert(refusal);
        }
        let is_new = |issuer: &&Certificate<'_>| path.iter().all(|used| used.der != issuer.der);
        for issuer in self.sent.iter().filter(|issuer| issuer.subject == last.issuer).filter(is_new) {
            self.steps += 1;
            last.require(self.steps <= STEPS_MAX, Reason::LongChain)?;
            let checked = self.check_intermediate(issuer, last, &path).and_then(|()| self.extend(&path, issuer));
            // Names are compared last, so that a stranger cannot cause that work.
            let Err(refusal) = checked.and_then(|()| constraints::check_names(issuer, &path, Names::Implied)) else {
                return Ok(());
            };
            first_refusal.get_or_insert(refusal);
        }
        Err(first_refusal.unwrap_or_else(|| last.refusal(Reason::UnknownIssuer(last.issuer_name()))))
    }

    /// As in Java, the time and the path length of an entry of the truststore do not count.
    fn check_root(
        &self,
        root: &Certificate<'_>,
        last: &Certificate<'_>,
        path: &[&Certificate<'_>],
    ) -> Result<(), Untrusted> {
        last.check_signed_by(root, self.trusted.algorithms.all)?;
        root.require(root.is_root(), Reason::NoAuthority)?;
        last.require(!names_other_issuer(last, root), Reason::IssuerId)?;
        constraints::check_names(root, path, Names::Stated)?;
        constraints::check_policies(path)
    }

    fn check_intermediate(
        &self,
        issuer: &Certificate<'_>,
        last: &Certificate<'_>,
        path: &[&Certificate<'_>],
    ) -> Result<(), Untrusted> {
        last.check_signed_by(issuer, self.trusted.algorithms.all)?;
        issuer.require(issuer.is_authority(), Reason::NoAuthority)?;
        issuer.check_time(self.now_s)?;
        issuer.check_critical_extensions()?;
        let below = path.iter().skip(1).filter(|authority| !authority.is_self_issued()).count();
        let below_max =
            issuer.x509.basic_constraints().ok().flatten().and_then(|basic| basic.value.path_len_constraint);
        issuer.require(below_max.is_none_or(|max| below <= max as usize), Reason::PathLength)
    }
}

/// Returns whether the authority key identifier of `issued` contradicts `root`.
fn names_other_issuer(issued: &Certificate<'_>, root: &Certificate<'_>) -> bool {
    let key_id = root.extensions().find_map(|extension| match extension {
        ParsedExtension::SubjectKeyIdentifier(id) => Some(id.0),
        _ => None,
    });
    issued.extensions().any(|extension| {
        let ParsedExtension::AuthorityKeyIdentifier(named) = extension else { return false };
        let is_other_key = named.key_identifier.as_ref().zip(key_id).is_some_and(|(named, own)| named.0 != own);
        let is_other_serial = named.authority_cert_serial.is_some_and(|serial| serial != root.x509.raw_serial());
        is_other_key || (is_other_serial && root.is_authority())
    })
}
