//! A leader that pauses before a planned change.

use super::following::{OTHER, assignment, fetch_all, replica};
use super::{ME, batch, submit};
use crate::partition::{Partition, RequiredAcks, Ticket, Unavailable};
use ottla_log::Origin;
use ottla_sim::Sim;
use ottla_wire::ids::Offset;
use std::sync::Arc;
use std::time::Duration;

/// Returns a paused leader with two records, and the ticket of a third one that waits.
async fn paused(sim: &Sim) -> (Arc<Partition>, Ticket) {
    let host = sim.node("a").host();
    let leader = replica(&host, ME, false, &Arc::default()).await;
    leader.assign(&assignment(ME, 1, &[ME, OTHER])).await;
    submit(&leader, 2).await;
    assert!(leader.pause(host.clock.monotonic() + Duration::from_secs(8)).await);
    let mut ticket = leader.submit(batch(), Origin::Client, RequiredAcks::Leader).await;
    leader.write_queued();
    assert!(ticket.try_recv().is_err());
    (leader, ticket)
}

#[test]
fn follower_catches_up_and_waiting_batches_are_refused_when_it_leads() {
    Sim::run(7, async |sim: Sim| {
        let (leader, mut ticket) = paused(&sim).await;
        let follower = replica(&sim.node("b").host(), OTHER, false, &Arc::default()).await;
        follower.assign(&assignment(ME, 1, &[ME, OTHER])).await;
        assert_eq!(leader.successor_behind().await, Some(OTHER));
        fetch_all(&leader, &follower).await;
        assert_eq!(leader.successor_behind().await, None);
        leader.assign(&assignment(OTHER, 2, &[ME, OTHER])).await;
        assert_eq!(ticket.try_recv(), Ok(Err(Unavailable::NotLeader.into())));
    });
}

#[test]
fn waiting_batches_are_written_if_no_change_comes() {
    Sim::run(7, async |sim: Sim| {
        let (_leader, mut ticket) = paused(&sim).await;
        sim.sleep(Duration::from_secs(9)).await;
        assert_eq!(ticket.try_recv().unwrap().unwrap().base_offset, Offset(2));
    });
}

#[test]
fn waiting_batches_are_refused_when_the_topic_is_deleted() {
    Sim::run(7, async |sim: Sim| {
        let (leader, mut ticket) = paused(&sim).await;
        leader.delete();
        assert_eq!(ticket.try_recv(), Ok(Err(Unavailable::Deleted.into())));
    });
}
