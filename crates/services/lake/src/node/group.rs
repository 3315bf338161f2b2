//! The group `ottla-lake`. It only tells each member who the others are, and each computes the same owners from that.
//! Two owners of one table are safe, so nothing waits for a rebalance.

use super::Member;
use ottla_client::Client;
use ottla_client::group::{self, Assignor, MemberError, Share, Standing, Subscriber, Timeouts, Topics};
use ottla_host::{BoxFuture, CollectTree, Host};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use twox_hash::XxHash3_64;

/// The tables of a process that has died move after its session.
const TIMEOUTS: Timeouts = Timeouts {
    session: Duration::from_secs(10),
    heartbeat: Duration::from_secs(1),
    rebalance: Duration::from_secs(300),
};
const REJOIN_PAUSE: Duration = Duration::from_secs(2);

/// The names of the members, each with the id of the lake that it sees.
pub(super) type Roster = BTreeMap<String, String>;

/// What this process knows of its group.
#[derive(Clone, PartialEq, Default)]
pub(super) enum Membership {
    #[default]
    Joining,
    Joined(Roster),
    Refused(String),
}

struct RosterAssignor {
    own: Roster,
    membership: watch::Sender<Membership>,
}

impl Assignor for RosterAssignor {
    fn name(&self) -> &str {
        "roster"
    }

    fn protocol_type(&self) -> &str {
        "ottla-lake"
    }

    fn is_cooperative(&self) -> bool {
        false
    }

    fn user_data(&self, _: &Standing<'_>) -> Option<Vec<u8>> {
        serde_json::to_vec(&self.own).ok()
    }

    fn assign<'a>(
        &'a self,
        members: &'a [Subscriber],
        _: &'a Topics,
    ) -> BoxFuture<'a, Result<BTreeMap<String, Share>, String>> {
        let all: Roster = members
            .iter()
            .flat_map(|member| serde_json::from_slice::<Roster>(&member.user_data).unwrap_or_default())
            .collect_tree();
        let share = Share { user_data: serde_json::to_vec(&all).unwrap_or_default(), ..Share::default() };
        Box::pin(std::future::ready(Ok(members
            .iter()
            .map(|member| (member.member.clone(), share.clone()))
            .collect_tree())))
    }

    fn assigned(&self, share: &Share, _: i32) {
        self.membership.send_replace(Membership::Joined(serde_json::from_slice(&share.user_data).unwrap_or_default()));
    }
}

/// Stays in the group until nobody watches `membership`. A restarted process takes its former place at once.
pub(super) async fn attend(
    host: Host,
    client: Client,
    member: Member,
    marker: String,
    membership: watch::Sender<Membership>,
) {
    let Member { name, group, .. } = member;
    let assignor = Arc::new(RosterAssignor { own: [(name.clone(), marker)].into(), membership: membership.clone() });
    while !membership.is_closed() {
        let joined = client.join_as(&group, &name, TIMEOUTS, assignor.clone());
        let failure = tokio::select! {
            biased;
            () = membership.closed() => return joined.leave().await,
            failure = follow(&joined, &assignor) => failure,
        };
        membership.send_replace(Membership::Refused(format!(
            "this process cannot join the group {group}, on which it needs the right Read: {failure}"
        )));
        host.within(REJOIN_PAUSE, membership.closed()).await;
    }
}

/// Returns why the membership has ended.
async fn follow(joined: &group::Membership, assignor: &RosterAssignor) -> MemberError {
    loop {
        if let Err(error) = joined.next().await {
            return error;
        }
        // A restarted member gets its former assignment, which has the lake that it has seen then.
        let lacks = |roster: &Roster| assignor.own.iter().any(|(name, marker)| roster.get(name) != Some(marker));
        if matches!(&*assignor.membership.borrow(), Membership::Joined(roster) if lacks(roster)) {
            joined.rejoin("this member sees another lake now");
        }
    }
}

/// Returns the member that runs a writer of a topic. Few tables move when the members change.
pub(super) fn owner<'r>(roster: &'r Roster, topic: &str, writer: i32) -> Option<&'r str> {
    let mut names: Vec<&str> = roster.keys().map(String::as_str).collect();
    names.sort_by_cached_key(|name| XxHash3_64::oneshot(format!("{topic} {name}").as_bytes()));
    names.into_iter().cycle().nth(writer.unsigned_abs() as usize)
}
