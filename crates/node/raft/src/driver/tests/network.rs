//! Carries requests between drivers of one simulation: late, twice, in one direction only, or not at all.

use crate::driver::{Call, Destination, Peers, Quorum};
use crate::state::event::Request;
use ottla_host::Host;
use ottla_wire::ids::BrokerId;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// How the network behaves now.
#[derive(Default)]
pub(super) struct Ways {
    /// Quorums of the nodes that are up.
    pub(super) up: BTreeMap<BrokerId, Quorum>,
    /// No message gets from the one to the other.
    pub(super) cut: BTreeSet<(BrokerId, BrokerId)>,
    /// Of a thousand messages so many are lost, and as many arrive twice.
    pub(super) lost: u64,
    /// The slowest message takes so long.
    pub(super) slowest_ms: u64,
    /// Of a thousand requests to a dead process so many are refused by its machine.
    pub(super) refused: u64,
}

/// The network as one node sees it.
#[derive(Clone)]
pub(super) struct Wire {
    pub(super) me: BrokerId,
    pub(super) host: Host,
    pub(super) ways: Arc<Mutex<Ways>>,
}

impl Peers for Wire {
    fn send(&self, to: Destination, request: Request, call: Call) {
        let wire = self.clone();
        // Bootstrap servers have a node's id for their host.
        let id = match to.endpoints.first() {
            Some(endpoint) if to.id.0 < 0 => BrokerId(endpoint.host.parse().unwrap()),
            Some(_) | None => to.id,
        };
        self.host.tasks.spawn("wire", Box::pin(async move { wire.carry(id, request, call).await }));
    }
}

impl Wire {
    async fn carry(&self, to: BrokerId, request: Request, call: Call) {
        if !self.passes(self.me, to).await {
            return self.lose(call).await;
        }
        let Some(quorum) = self.ways.lock().unwrap().up.get(&to).cloned() else {
            if self.chance(self.ways.lock().unwrap().refused) {
                call.refused();
            }
            return;
        };
        if self.chance(self.ways.lock().unwrap().lost) {
            let (late, quorum, request) = (self.clone(), quorum.clone(), request.clone());
            let again = async move {
                late.sleep(late.host.chance.below("repeated", 3_000)).await;
                // Nobody waits for this answer.
                let _ = quorum.request(request).await;
            };
            self.host.tasks.spawn("repeated message", Box::pin(again));
        }
        let Ok(reply) = quorum.request(request).await else { return };
        if self.passes(to, self.me).await { call.answered(reply) } else { self.lose(call).await }
    }

    /// Takes the time of a message; whether it arrives.
    async fn passes(&self, from: BrokerId, to: BrokerId) -> bool {
        let (slowest, lost) = {
            let ways = self.ways.lock().unwrap();
            (ways.slowest_ms, ways.lost)
        };
        self.sleep(self.host.chance.below("way", slowest + 1)).await;
        !self.ways.lock().unwrap().cut.contains(&(from, to)) && !self.chance(lost)
    }

    /// A lost message either breaks the connection or leaves the caller waiting.
    async fn lose(&self, call: Call) {
        if self.chance(500) {
            self.sleep(5_000).await;
        }
        drop(call);
    }

    fn chance(&self, per_mille: u64) -> bool {
        self.host.chance.below("network", 1_000) < per_mille
    }

    async fn sleep(&self, ms: u64) {
        self.host.tasks.sleep_until(self.host.clock.monotonic() + Duration::from_millis(ms)).await;
    }
}
