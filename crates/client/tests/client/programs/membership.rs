//! Groups that share out other work than partitions.

use crate::programs::world::{client, within};
use ottla_client::group::{Change, Share, Standing, Subscriber, Timeouts, Topics};
use ottla_client::{Assignor, Client};
use ottla_host::BoxFuture;
use ottla_testing::Broker;
use ottla_testing::ports::ReservedPorts;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

const TIMEOUTS: Timeouts = Timeouts {
    session: Duration::from_secs(6),
    heartbeat: Duration::from_millis(100),
    rebalance: Duration::from_secs(30),
};

/// Elects the member with the smallest name.
struct Election {
    protocol_type: &'static str,
    name: &'static str,
    leader: Mutex<Vec<u8>>,
}

fn candidate(protocol_type: &'static str, name: &'static str) -> Arc<Election> {
    Arc::new(Election { protocol_type, name, leader: Mutex::default() })
}

impl Assignor for Election {
    fn name(&self) -> &str {
        "v0"
    }

    fn protocol_type(&self) -> &str {
        self.protocol_type
    }

    fn is_raw(&self) -> bool {
        true
    }

    fn is_cooperative(&self) -> bool {
        false
    }

    fn user_data(&self, _: &Standing<'_>) -> Option<Vec<u8>> {
        Some(self.name.into())
    }

    fn assign<'a>(
        &'a self,
        members: &'a [Subscriber],
        _: &'a Topics,
    ) -> BoxFuture<'a, Result<BTreeMap<String, Share>, String>> {
        let user_data = members.iter().map(|member| member.user_data.clone()).min().unwrap();
        let share = Share { user_data, ..Share::default() };
        Box::pin(std::future::ready(Ok(members.iter().map(|member| (member.member.clone(), share.clone())).collect())))
    }

    fn assigned(&self, share: &Share, _: i32) {
        self.leader.lock().unwrap().clone_from(&share.user_data);
    }
}

#[tokio::test]
async fn raw_assignment_is_revoked_before_the_next_and_other_types_are_refused() {
    let (client, _broker) = client().await.unwrap();
    let own = candidate("sr", "b");
    let first = client.join("election", TIMEOUTS, own.clone());
    assert!(matches!(within(first.next()).await, Ok(Change::Assigned(_))));
    let _second = client.join("election", TIMEOUTS, candidate("sr", "a"));
    assert!(matches!(within(first.next()).await, Ok(Change::Revoked(_))));
    assert_eq!(*own.leader.lock().unwrap(), b"b");
    assert!(matches!(within(first.next()).await, Ok(Change::Assigned(_))));
    assert_eq!(*own.leader.lock().unwrap(), b"a");
    let refused = within(client.join("election", TIMEOUTS, candidate("connect", "c")).next()).await.unwrap_err();
    assert!(refused.to_string().contains("INCONSISTENT_GROUP_PROTOCOL"), "{refused}");
}

#[tokio::test]
async fn member_loses_its_work_after_a_session_without_its_coordinator() {
    let reserved = ReservedPorts::new(1);
    let listeners = format!("PLAINTEXT://{},CONTROLLER://127.0.0.1:0", reserved.address(0));
    let broker = Broker::with(&[("listeners", &listeners)]).await;
    let member = Client::connect(broker.address()).await.unwrap().join("alone", TIMEOUTS, candidate("sr", "a"));
    assert!(matches!(within(member.next()).await, Ok(Change::Assigned(_))));
    drop(broker);
    assert_eq!(within(member.next()).await.unwrap(), Change::Lost);
}
