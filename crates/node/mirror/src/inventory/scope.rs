//! Which parts of a cluster an inventory covers.

use crate::settings::Rules;

/// The name of a topic and a group that do not exist. Lists leave out what a login may not describe, but a question for
/// this name is refused.
pub(crate) const PROBE: &str = "ottla-probe-of-rights";

/// Which parts of a cluster an inventory covers.
#[derive(Clone, Copy)]
pub struct Scope<'a> {
    /// The filters of groups, ACLs and quotas.
    pub rules: &'a Rules,
    /// Selects the topics. The internal topics of coordinators are never included.
    pub topics: &'a (dyn Fn(&str) -> bool + Sync),
    /// Topics whose records are positions, such as Connect's `offset.storage.topic`. Their ends are read before all others.
    pub position_topics: &'a [String],
}
