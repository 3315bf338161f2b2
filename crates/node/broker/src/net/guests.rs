//! Connections that arrive after clients have used up their descriptors.
//!
//! Followers and operators often use the same listener as the application that leaks connections. So each newcomer is
//! served for a few seconds, and stays only if it turns out to be a follower.

use crate::net::connection::Connection;
use crate::net::end::End;
use ottla_host::Host;
use std::collections::VecDeque;
use std::pin::pin;
use std::time::Duration;
use tokio::sync::oneshot;

const VISIT_MAX: Duration = Duration::from_secs(5);

/// The guests of one listener, the oldest first. Dropping a sender ends its visit.
#[derive(Default)]
pub(super) struct Guests(VecDeque<oneshot::Sender<()>>);

/// The time of one guest.
pub(super) struct Visit(oneshot::Receiver<()>);

impl Guests {
    /// Begins a visit. The oldest one ends early if there are many, so that a flood cannot keep a follower out.
    pub(super) fn welcome(&mut self, host: &Host) -> Visit {
        self.0.retain(|guest| !guest.is_closed());
        if self.0.len() >= host.reserves.descriptors().links / 2 {
            self.0.pop_front();
        }
        let (guest, visit) = oneshot::channel();
        self.0.push_back(guest);
        Visit(visit)
    }
}

impl Visit {
    /// Serves the connection that `admission` yields until the visit ends, or for good if it is a node's.
    pub(super) async fn serve(
        self,
        host: &Host,
        admission: impl Future<Output = Result<Connection, End>>,
    ) -> Result<(), End> {
        let mut over = pin!(host.within(VISIT_MAX, self.0));
        let mut connection = tokio::select! {
            biased;
            admitted = admission => admitted?,
            _ = &mut over => return Err(End::Crowded),
        };
        let peer = connection.become_guest();
        tokio::select! {
            biased;
            () = &mut connection => return Ok(()),
            _ = over => {}
        }
        if !peer.is_node() {
            return Err(End::Crowded);
        }
        connection.await;
        Ok(())
    }
}
