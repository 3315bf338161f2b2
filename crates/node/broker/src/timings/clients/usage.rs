//! What each principal has written to and read from each topic. Client ids play no part, so inventing them hides nothing.

use super::presence::{Report, Volume};
use ottla_metadata::acl::Principal;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

const ENTRIES_MAX: usize = 50_000;

/// The writes and reads of some time.
#[derive(Default)]
pub(crate) struct Usage {
    pub(crate) entries: BTreeMap<TopicUser, Volume>,
    /// How many counts found no room among the entries.
    pub(crate) dropped: u64,
}

/// A principal that uses a topic from one address.
#[derive(PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct TopicUser {
    pub(crate) principal: Principal,
    pub(crate) topic: Arc<str>,
    pub(crate) address: IpAddr,
}

impl Usage {
    pub(super) fn add(&mut self, report: &Report) {
        for (topic, volume) in &report.topics {
            let user =
                TopicUser { principal: report.name.principal.clone(), topic: topic.clone(), address: report.address };
            if self.entries.len() < ENTRIES_MAX || self.entries.contains_key(&user) {
                *self.entries.entry(user).or_default() += *volume;
            } else {
                self.dropped += 1;
            }
        }
    }
}
