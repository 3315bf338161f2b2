//! Compares two inventories in both directions. It knows nothing of how one cluster was copied to the other.

mod access;
mod difference;
mod groups;
mod schemas;
mod services;
#[cfg(test)]
mod tests;
mod topics;

pub use difference::{Difference, notes, obstacles};
pub use services::BrokerServices;

use crate::inventory::{Inventory, PROBE, Part, Unseen};
use crate::kind::Kind;
use crate::settings::Rules;
use difference::Comparison;

/// Returns all differences between a source and the cluster here, by kind. A part that either side could not read is one too.
#[must_use]
pub fn compare(source: &Inventory, here: &Inventory, rules: &Rules) -> Vec<Difference> {
    let mut comparison = Comparison { source, here, rules, found: Vec::new() };
    source.unseen.iter().for_each(|unseen| add_unseen(&mut comparison, "the source's", unseen));
    here.unseen.iter().for_each(|unseen| add_unseen(&mut comparison, "this cluster's", unseen));
    topics::compare(&mut comparison);
    groups::compare(&mut comparison);
    access::compare(&mut comparison);
    schemas::compare(&mut comparison);
    comparison.found.sort();
    comparison.found.dedup();
    comparison.found
}

fn add_unseen(comparison: &mut Comparison<'_>, side: &str, unseen: &Unseen) {
    let kind = match unseen.part {
        _ if unseen.cause.is_none() => Kind::Unknown,
        Part::Topics => Kind::HiddenTopics,
        Part::Groups if comparison.rules.groups.admits(PROBE) => Kind::HiddenGroups,
        Part::Ends => Kind::UnknownEnd,
        Part::TopicSettings | Part::Offsets | Part::GroupSettings => Kind::Unread,
        Part::Acls | Part::Quotas => Kind::UnreadAccess,
        Part::Schemas => Kind::UnreadSchemas,
        Part::Groups | Part::Transactions | Part::Users | Part::BrokerSettings => Kind::Unknown,
    };
    let is_of_topic = [Part::Topics, Part::TopicSettings, Part::Ends, Part::Transactions].contains(&unseen.part);
    let topic = unseen.name.clone().filter(|_| is_of_topic);
    comparison.found.push(Difference { kind, item: format!("{side} {unseen}"), topic });
}
