//! Adds the current leaders to responses, so that clients need no metadata request (KIP-951).

use crate::api::cluster::nodes::{self, Address};
use crate::api::context::RequestContext;
use crate::api::session::ClientSession;
use ottla_wire::Uuid;
use std::collections::BTreeMap;

/// A leader that a response names.
pub(crate) struct Node {
    pub(crate) id: i32,
    pub(crate) host: String,
    pub(crate) port: i32,
    pub(crate) rack: Option<String>,
}

/// The leaders in a response, with their addresses for the requesting client.
pub(crate) struct Leaders<'c> {
    cx: &'c RequestContext,
    peer: &'c ClientSession,
    named: BTreeMap<i32, Node>,
}

impl<'c> Leaders<'c> {
    pub(crate) fn new(cx: &'c RequestContext, peer: &'c ClientSession) -> Leaders<'c> {
        Leaders { cx, peer, named: BTreeMap::new() }
    }

    /// Returns the id and epoch of a partition's leader; the topic is named by its id or, if that is zero, by its name.
    pub(crate) fn of(&mut self, topic: &str, topic_id: Uuid, index: i32) -> Option<(i32, i32)> {
        let (leader, epoch) = self.cx.cluster.leader_of(topic, topic_id, index)?;
        if !self.named.contains_key(&leader.0)
            && let Some(broker) = self.cx.cluster.image().broker(leader)
            && let Some(Address { host, port }) = nodes::address(self.cx, self.peer, broker)
        {
            let node = Node { id: leader.0, host, port: i32::from(port), rack: broker.rack.clone() };
            self.named.insert(leader.0, node);
        }
        Some((leader.0, epoch.0))
    }

    /// Returns the leaders' addresses.
    pub(crate) fn nodes(self) -> impl Iterator<Item = Node> {
        self.named.into_values()
    }
}
