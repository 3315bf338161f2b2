//! The election of the one node that writes. It has the messages and the rule of Confluent's, so that both kinds of nodes mix.

use super::settings::NodeSettings;
use crate::record::to_json;
use ottla_client::group::{Change, MemberError, Membership, Share, Standing, Subscriber, Timeouts, Topics};
use ottla_client::{Assignor, Client};
use ottla_host::{BoxFuture, CollectTree};
use ottla_net::http::Origin;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tokio::sync::watch;

const MESSAGE_VERSION: i32 = 1;
const NO_ERROR: i16 = 0;
const DUPLICATE_URLS: i16 = 1;

/// The metadata of a member.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Identity {
    host: String,
    port: u16,
    master_eligibility: bool,
    scheme: String,
    version: i32,
    /// Whether it has led so far, in a sticky election.
    leader: bool,
}

/// The assignment, which is the same for all members.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Assignment {
    error: i16,
    #[serde(skip_serializing_if = "Option::is_none")]
    master: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    master_identity: Option<Identity>,
    version: i32,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Leader {
    Unknown,
    This,
    /// The URL of another node.
    Other(String),
}

pub(super) struct Election {
    pub(super) leader: watch::Sender<Leader>,
    membership: Membership,
    voter: Arc<Voter>,
}

struct Voter {
    identity: Identity,
    is_sticky: bool,
    /// The result of the last election. Lock order: a leaf.
    elected: Mutex<Leader>,
}

impl Identity {
    pub(super) fn new(origin: Origin, master_eligibility: bool) -> Identity {
        let scheme = origin.scheme().to_owned();
        Identity {
            host: origin.host,
            port: origin.port,
            master_eligibility,
            scheme,
            version: MESSAGE_VERSION,
            leader: false,
        }
    }

    fn url(&self) -> String {
        let host = self.host.trim_matches(['[', ']']).to_owned();
        Origin { is_encrypted: self.scheme == "https", host, port: self.port }.to_string()
    }
}

impl Election {
    pub(super) fn join(client: &Client, node: &NodeSettings, identity: Identity) -> Election {
        let voter = Arc::new(Voter { identity, is_sticky: node.is_sticky, elected: Mutex::new(Leader::Unknown) });
        let timeouts = Timeouts { session: node.session, heartbeat: node.heartbeat, rebalance: node.rebalance };
        let membership = client.join(&node.group, timeouts, voter.clone());
        Election { leader: watch::Sender::new(Leader::Unknown), membership, voter }
    }

    /// Waits until an election begins or ends. One that has begun waits for the next call.
    pub(super) async fn next(&self) -> Result<(), MemberError> {
        let change = self.membership.next().await;
        self.leader.send_replace(match change {
            Ok(Change::Assigned(_)) => self.voter.elected.lock().clone(),
            Ok(Change::Revoked(_) | Change::Lost) | Err(_) => Leader::Unknown,
        });
        change.map(drop)
    }

    pub(super) fn leads(&self) -> bool {
        *self.leader.borrow() == Leader::This
    }

    pub(super) async fn leave(&self) {
        self.membership.leave().await;
        self.leader.send_replace(Leader::Unknown);
    }
}

impl Voter {
    /// Elects the eligible member with the smallest URL. A sticky election keeps the leader if exactly one claims that role.
    fn elect(&self, members: &[Subscriber]) -> Assignment {
        let read = |member: &Subscriber| Some((member.member.clone(), serde_json::from_slice(&member.user_data).ok()?));
        let nodes: Vec<(String, Identity)> = members.iter().filter_map(read).collect();
        let urls: BTreeSet<String> = nodes.iter().map(|(_, node)| node.url()).collect_tree();
        let eligible = nodes.iter().filter(|(_, node)| node.master_eligibility);
        let claimants: Vec<_> = eligible.clone().filter(|(_, node)| self.is_sticky && node.leader).collect();
        let winner = if let [only] = claimants[..] { Some(only) } else { eligible.min_by_key(|(_, node)| node.url()) };
        let (master, master_identity) = winner.cloned().unzip();
        let error = if urls.len() == nodes.len() { NO_ERROR } else { DUPLICATE_URLS };
        Assignment { error, master, master_identity, version: MESSAGE_VERSION }
    }
}

impl Assignor for Voter {
    fn name(&self) -> &str {
        "v0"
    }

    fn protocol_type(&self) -> &str {
        "sr"
    }

    fn is_raw(&self) -> bool {
        true
    }

    fn is_cooperative(&self) -> bool {
        false
    }

    fn user_data(&self, _: &Standing<'_>) -> Option<Vec<u8>> {
        Some(to_json(&Identity {
            leader: self.is_sticky && *self.elected.lock() == Leader::This,
            ..self.identity.clone()
        }))
    }

    fn assign<'a>(
        &'a self,
        members: &'a [Subscriber],
        _: &'a Topics,
    ) -> BoxFuture<'a, Result<BTreeMap<String, Share>, String>> {
        let share = Share { user_data: to_json(&self.elect(members)), ..Share::default() };
        Box::pin(std::future::ready(Ok(members
            .iter()
            .map(|member| (member.member.clone(), share.clone()))
            .collect_tree())))
    }

    fn assigned(&self, share: &Share, generation: i32) {
        let assignment: Assignment = serde_json::from_slice(&share.user_data).unwrap_or_default();
        *self.elected.lock() = match (assignment.error, assignment.master_identity.map(|leader| leader.url())) {
            (NO_ERROR, Some(url)) => {
                tracing::info!(generation, "the leader of the schema registry is {url}");
                if url == self.identity.url() { Leader::This } else { Leader::Other(url) }
            }
            (NO_ERROR, None) => {
                tracing::warn!("the schema registry refuses writes: start a node with leader.eligibility=true");
                Leader::Unknown
            }
            _ => {
                tracing::error!(
                    "the schema registry refuses writes, because two nodes have the same URL. If a node was just killed and \
                     restarted, that ends with its former session; otherwise give each node its own host.name"
                );
                Leader::Unknown
            }
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the assignment that node `a` makes for members (host, eligible, leader), and the leader that it reads from it.
    fn elect(nodes: &[(&str, bool, bool)]) -> (String, Leader) {
        let member = |&(host, eligible, leader): &(&str, bool, bool)| {
            let text = format!(
                r#"{{"version":1,"host":"{host}","port":1,"master_eligibility":{eligible},"scheme":"http","leader":{leader}}}"#
            );
            Subscriber { member: format!("sr-{host}"), user_data: text.into(), ..Subscriber::default() }
        };
        let identity = Identity::new(Origin::parse("http://a:1").unwrap(), true);
        let voter = Voter { identity, is_sticky: true, elected: Mutex::new(Leader::Unknown) };
        let share = Share {
            user_data: to_json(&voter.elect(&nodes.iter().map(member).collect::<Vec<_>>())),
            ..Share::default()
        };
        voter.assigned(&share, 1);
        (String::from_utf8(share.user_data).unwrap(), voter.elected.into_inner())
    }

    #[test]
    fn smallest_eligible_url_leads() {
        let expected = r#"{"error":0,"master":"sr-b","master_identity":{"host":"b","port":1,"master_eligibility":true,"scheme":"http","version":1,"leader":false},"version":1}"#;
        assert_eq!(elect(&[("c", true, false), ("b", true, false), ("a", false, false)]).0, expected);
    }

    #[test]
    fn sticky_leader_stays_unless_two_claim_the_role() {
        assert_eq!(elect(&[("a", true, false), ("b", true, true)]).1, Leader::Other("http://b:1".into()));
        assert_eq!(elect(&[("a", true, false), ("b", true, true), ("c", true, true)]).1, Leader::This);
    }

    #[test]
    fn no_node_leads_if_urls_repeat_or_none_is_eligible() {
        assert_eq!(elect(&[("a", true, false), ("a", true, false)]).1, Leader::Unknown);
        assert_eq!(elect(&[("a", false, false)]).1, Leader::Unknown);
    }
}
