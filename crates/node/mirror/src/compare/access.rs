//! Compares rights, quotas, users, and the broker settings that applications depend on.

use super::difference::{Comparison, contrast};
use crate::inventory::{Inventory, Part, WithoutAcl, acl_text};
use crate::kind::Kind;
use ottla_client::admin::{Acl, Pattern};

pub(super) fn compare(comparison: &mut Comparison<'_>) {
    let Comparison { source, here, .. } = *comparison;
    let is_seen = |part| source.has_seen(part) && here.has_seen(part);
    compare_defaults(comparison);
    if is_seen(Part::Acls) {
        let extra = if is_failback(source, here) { Kind::RevokedAcl } else { Kind::ExtraAcl };
        source.acls.difference(&here.acls).for_each(|acl| comparison.add(Kind::MissingAcl, described(acl)));
        here.acls.difference(&source.acls).for_each(|acl| comparison.add(extra, described(acl)));
    }
    for name in source.quotas.keys().chain(here.quotas.keys()).filter(|_| is_seen(Part::Quotas)) {
        let theirs = source.quotas.get(name).map(|limit| limit.value);
        let ours = here.quotas.get(name).map(|limit| limit.value);
        if theirs != ours {
            comparison.add(if ours.is_none() { Kind::MissingQuota } else { Kind::Quota }, contrast(name, theirs, ours));
        }
    }
    if is_seen(Part::Users) {
        source.users.difference(&here.users).for_each(|user| comparison.add(Kind::MissingUser, user));
        here.users.difference(&source.users).for_each(|user| comparison.add(Kind::ExtraUser, user));
    }
    for (key, theirs) in &source.broker_settings {
        if let Some(ours) = here.broker_settings.get(key).filter(|ours| *ours != theirs) {
            comparison.add(Kind::LocalSetting, contrast(key, Some(theirs), Some(ours)));
        }
    }
}

/// Returns whether the source has been a copy of this cluster, so that it once had the ACLs from here.
fn is_failback(source: &Inventory, here: &Inventory) -> bool {
    let mut origins = source.topics.iter().filter_map(|(name, topic)| Some((name, topic.mirror()?.source_topic_id?)));
    source.without_acl != WithoutAcl::NoAuthorizer
        && origins.any(|(name, id)| here.topics.get(name).is_some_and(|ours| ours.id == id))
}

fn described(acl: &Acl) -> String {
    let pattern = if acl.pattern == Pattern::Prefixed { " as a prefix" } else { "" };
    let host = if acl.host == "*" { String::new() } else { format!(" from {}", acl.host) };
    format!("{}{pattern}{host}", acl_text(acl))
}

fn compare_defaults(comparison: &mut Comparison<'_>) {
    let Comparison { source, here, .. } = *comparison;
    if let Some(reason) = why_open(source.without_acl).filter(|_| here.without_acl == WithoutAcl::SuperUsers) {
        comparison.add(Kind::LockedOut, format!("the source {reason}"));
    }
    if let Some(reason) = why_open(here.without_acl).filter(|_| source.without_acl == WithoutAcl::SuperUsers) {
        comparison.add(Kind::OpenTarget, format!("this cluster {reason}"));
    }
}

fn why_open(without_acl: WithoutAcl) -> Option<&'static str> {
    match without_acl {
        WithoutAcl::NoAuthorizer => Some("has no authorizer"),
        WithoutAcl::Everyone => Some("has allow.everyone.if.no.acl.found=true"),
        WithoutAcl::PerhapsEveryone => Some("sets allow.everyone.if.no.acl.found, and does not show to what"),
        WithoutAcl::SuperUsers | WithoutAcl::Unknown => None,
    }
}
