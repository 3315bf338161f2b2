//! What an authority demands of the certificates below it: their names and their policies.

use super::refusal::{Reason, Untrusted, shortened};
use super::{Certificate, host};
use crate::tls::name::{self, Canonical};
use std::mem::discriminant;
use std::net::IpAddr;
use x509_parser::prelude::{GeneralName, NameConstraints, ParsedExtension};

/// The encoded object identifier `anyPolicy`.
const ANY_POLICY: &[u8] = &[0x55, 0x1d, 0x20, 0];

/// Which names of a certificate must meet the constraints.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Names {
    /// The subject and the alternative names. A root that is limited to a domain can so issue `CN=alice`.
    Stated,
    /// Also the common name as a host and the subject's mail address, as Java demands below an intermediate.
    Implied,
}

/// Checks the name constraints of `authority`. The path begins with the peer's certificate.
pub(super) fn check_names(
    authority: &Certificate<'_>,
    path: &[&Certificate<'_>],
    checked: Names,
) -> Result<(), Untrusted> {
    let Ok(Some(constraints)) = authority.x509.name_constraints() else { return Ok(()) };
    for (at, below) in path.iter().enumerate() {
        let is_renewed_authority = at > 0 && below.is_self_issued();
        if !is_renewed_authority && !allows_all(constraints.value, below, checked) {
            return Err(below.refusal(Reason::Constrained(shortened(&name::printed(authority.x509.subject())))));
        }
    }
    Ok(())
}

fn allows_all(constraints: &NameConstraints<'_>, certificate: &Certificate<'_>, checked: Names) -> bool {
    let subject = certificate.x509.subject();
    let common = certificate.common_name().unwrap_or_default();
    let octets = common.parse().ok().map(|address| match address {
        IpAddr::V4(address) => address.octets().to_vec(),
        IpAddr::V6(address) => address.octets().to_vec(),
    });
    // Parts of the subject stand in for alternative names of a kind that the certificate lacks.
    let as_host = octets.as_deref().map(GeneralName::IPAddress);
    let as_host = as_host.or_else(|| host::is_dns_name(&common).then_some(GeneralName::DNSName(&common)));
    let mail = subject.iter_email().filter_map(|address| address.as_str().ok()).map(GeneralName::RFC822Name);
    let alternatives = certificate.alternative_names();
    let mut names: Vec<GeneralName<'_>> = mail.collect();
    names.extend(as_host);
    names.retain(|name| {
        checked == Names::Implied && alternatives.iter().all(|other| discriminant(other) != discriminant(name))
    });
    names.extend((!certificate.subject.is_empty()).then(|| GeneralName::DirectoryName(subject.clone())));
    names.iter().chain(alternatives).all(|name| allows(constraints, name))
}

/// A name that cannot be compared with a constraint of its kind is refused.
fn allows<'a>(constraints: &NameConstraints<'a>, name: &GeneralName<'a>) -> bool {
    let is_of_kind = |base: &&GeneralName<'a>| discriminant(*base) == discriminant(name);
    let mut excluded = constraints.excluded_subtrees.iter().flatten().map(|tree| &tree.base).filter(is_of_kind);
    let mut permitted =
        constraints.permitted_subtrees.iter().flatten().map(|tree| &tree.base).filter(is_of_kind).peekable();
    excluded.all(|base| is_within(name, base) == Some(false) && !is_wildcard_for(name, base))
        && (permitted.peek().is_none() || permitted.any(|base| is_within(name, base) == Some(true)))
}

fn is_wildcard_for(name: &GeneralName<'_>, base: &GeneralName<'_>) -> bool {
    matches!((name, base), (GeneralName::DNSName(name), GeneralName::DNSName(base)) if host::covers(name, base))
}

/// Returns None for names that cannot be compared.
fn is_within(name: &GeneralName<'_>, base: &GeneralName<'_>) -> Option<bool> {
    use GeneralName::{DNSName, DirectoryName, IPAddress, RFC822Name, URI};
    Some(match (name, base) {
        (_, DNSName("") | RFC822Name("") | URI("")) => return None,
        (DNSName(name), DNSName(base)) => is_at(name, base) || is_at(name, &format!(".{base}")),
        (DirectoryName(name), DirectoryName(base)) => Canonical::of(name).starts_with(&Canonical::of(base)),
        (IPAddress(address), IPAddress(base)) => {
            let (network, mask) = base.split_at(base.len() / 2);
            let mut bytes = address.iter().zip(network).zip(mask);
            let is_inside =
                address.len() == network.len() && bytes.all(|((own, network), mask)| (own ^ network) & mask == 0);
            // To Java, a network with bits outside of its mask has no addresses.
            if is_inside && network.iter().zip(mask).any(|(network, mask)| network & !mask != 0) {
                return None;
            }
            is_inside
        }
        (RFC822Name(name), RFC822Name(base)) if base.contains('@') => name.eq_ignore_ascii_case(base),
        (RFC822Name(name), RFC822Name(base)) => is_at(name.rsplit_once('@')?.1, base),
        (URI(name), URI(base)) => is_at(name.parse::<hyper::Uri>().ok()?.host()?, base),
        _ => return None,
    })
}

/// Returns whether `host` is `base`, or lies below a `base` that begins with a dot.
fn is_at(host: &str, base: &str) -> bool {
    if base.starts_with('.') {
        return host.to_ascii_lowercase().ends_with(&base.to_ascii_lowercase());
    }
    host.eq_ignore_ascii_case(base)
}

/// Checks `requireExplicitPolicy`. It is met only by a policy that passes all certificates without a mapping.
pub(super) fn check_policies(path: &[&Certificate<'_>]) -> Result<(), Untrusted> {
    for (below, certificate) in path.iter().enumerate() {
        certificate.require(!maps(certificate, ANY_POLICY), Reason::Malformed("policy mappings"))?;
        let constraints = certificate.x509.policy_constraints().ok().flatten();
        if constraints
            .and_then(|one| one.value.require_explicit_policy)
            .is_some_and(|skipped| skipped as usize <= below)
        {
            let is_shared =
                |policy: &[u8]| path.iter().all(|one| policies(one).contains(&policy) && !maps(one, policy));
            certificate.require(policies(certificate).into_iter().any(is_shared), Reason::Policy)?;
        }
    }
    Ok(())
}

fn policies<'a>(certificate: &'a Certificate<'_>) -> Vec<&'a [u8]> {
    let listed = certificate.extensions().find_map(|extension| match extension {
        ParsedExtension::CertificatePolicies(policies) => Some(policies),
        _ => None,
    });
    listed.into_iter().flatten().map(|policy| policy.policy_id.as_bytes()).filter(|id| *id != ANY_POLICY).collect()
}

fn maps(certificate: &Certificate<'_>, policy: &[u8]) -> bool {
    let Ok(Some(extension)) = certificate.x509.policy_mappings() else { return false };
    let mut mappings = extension.value.mappings.iter();
    mappings.any(|one| [one.issuer_domain_policy.as_bytes(), one.subject_domain_policy.as_bytes()].contains(&policy))
}
