//! The group `ottla-lake`. It only tells each member who the others are, and each computes the same owners from that.
//! Two owners of one table are safe, so nothing waits for a rebalance.

use super::Member;
use ottla_client::group::{Assignor, Share, Standing, Subscriber, Topics};
use ottla_client::{Client, Closing, Consumer};
use ottla_host::{BoxFuture, CollectTree, Host};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use twox_hash::XxHash3_64;

/// The tables of a process that has died move after this time.
const SESSION_MS: u64 = 10_000;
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
        let builder = client
            .consumer(&group)
            .topics([""; 0])
            .assignor(assignor.clone())
            .manual_commit()
            .set("group.instance.id", &name);
        let watched = membership.clone();
        let builder = builder.set("session.timeout.ms", SESSION_MS).set("heartbeat.interval.ms", SESSION_MS / 10);
        let failure = match builder.until(async move { watched.closed().await }).start().await {
            Ok(mut consumer) => {
                consumer.at_close(Closing::Leave);
                let failure = follow(&mut consumer, &assignor).await;
                // The member has no offsets, and the coordinator removes it if it cannot leave.
                let _ = consumer.close().await;
                failure
            }
            Err(error) => Some(error.to_string()),
        };
        let Some(failure) = failure else { return };
        membership.send_replace(Membership::Refused(format!(
            "this process cannot join the group {group}, on which it needs the right Read: {failure}"
        )));
        host.within(REJOIN_PAUSE, membership.closed()).await;
    }
}

/// Returns why the membership has ended, or None if it is not wanted any more.
async fn follow(consumer: &mut Consumer, assignor: &RosterAssignor) -> Option<String> {
    while !assignor.membership.is_closed() {
        if let Err(error) = consumer.next_event_within(REJOIN_PAUSE).await {
            return Some(error.to_string());
        }
        // A restarted member gets its former assignment, which has the lake that it has seen then.
        let lacks = |roster: &Roster| assignor.own.iter().any(|(name, marker)| roster.get(name) != Some(marker));
        if matches!(&*assignor.membership.borrow(), Membership::Joined(roster) if lacks(roster)) {
            consumer.rejoin("this member sees another lake now");
        }
    }
    None
}

/// Returns the member that runs a writer of a topic. Few tables move when the members change.
pub(super) fn owner<'r>(roster: &'r Roster, topic: &str, writer: i32) -> Option<&'r str> {
    let mut names: Vec<&str> = roster.keys().map(String::as_str).collect();
    names.sort_by_cached_key(|name| XxHash3_64::oneshot(format!("{topic} {name}").as_bytes()));
    names.into_iter().cycle().nth(writer.unsigned_abs() as usize)
}
