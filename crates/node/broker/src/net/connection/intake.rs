//! What a connection pays for its buffers, and when it may read into them.

use super::Connection;
use crate::api::table::Traffic;
use crate::net::inbox::{FREE_BYTES, Front};
use crate::net::limits::Limits;
use crate::net::memory::{Account, Growth};
use std::task::{Context, Poll, ready};

/// A node's request up to this length waits for no memory, whatever consumers do with the budget that they share with it.
const NODE_REQUEST_MAX: usize = 1 << 20;

/// A connection's parts of the two budgets.
pub(super) struct Accounts {
    clients: Account,
    cluster: Account,
    /// The kind of the last request whose key has arrived. Its budget pays for the inbox.
    pub(super) traffic: Traffic,
}

impl Accounts {
    pub(super) fn new(limits: &Limits) -> Accounts {
        Accounts {
            clients: Account::new(&limits.client_memory),
            cluster: Account::new(&limits.cluster_memory),
            traffic: Traffic::Clients,
        }
    }

    pub(super) fn of_inbox(&mut self) -> &mut Account {
        match self.traffic {
            Traffic::Clients => &mut self.clients,
            Traffic::Cluster => &mut self.cluster,
        }
    }
}

impl Connection {
    /// Makes room in the inbox for the next read, once there is memory for it.
    pub(super) fn poll_room(&mut self, front: Front, task: &Context<'_>) -> Poll<()> {
        let mut length = 0;
        if let (Front::Part { length: announced }, Some(key)) = (front, self.inbox.key()) {
            length = announced;
            self.accounts.traffic = Traffic::of(key);
        }
        let is_exempt = self.accounts.traffic == Traffic::Cluster && length <= NODE_REQUEST_MAX && self.peer.is_node();
        let account = self.accounts.of_inbox();
        let is_ample = account.budget().is_ample(length);
        self.peer.pipeline.set_short_of_memory(!is_ample);
        if is_ample {
            self.inbox.room(front, self.server.buffers.local(), |bytes| self.socket.room_for(bytes));
        } else if let Some(capacity) = self.inbox.least_capacity(length) {
            let held = self.inbox.paid_bytes();
            let further = capacity.saturating_sub(FREE_BYTES + held);
            if further > 0 && !is_exempt {
                ready!(account.poll_grow(task, Growth { held, further, length }));
            }
            self.inbox.move_to(capacity);
        }
        Poll::Ready(())
    }

    /// Brings the accounts up to date. A request that has come and gone within one turn does not touch the budgets.
    pub(super) fn pay(&mut self) {
        let held_for = |traffic| {
            let flights = self.flights.iter().filter(|flight| flight.traffic == traffic);
            let inbox = if self.accounts.traffic == traffic { self.inbox.paid_bytes() } else { 0 };
            inbox + flights.map(|flight| flight.bytes).sum::<usize>()
        };
        let clients = held_for(Traffic::Clients) + self.unsent_bytes;
        let cluster = held_for(Traffic::Cluster);
        self.accounts.clients.set(clients);
        self.accounts.cluster.set(cluster);
    }
}
