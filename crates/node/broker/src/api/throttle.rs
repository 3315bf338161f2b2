//! Throttles a client over its quota. The response is sent immediately with the throttle time, and the connection is
//! then muted for that time (KIP-219).

use crate::api::context::RequestContext;
use crate::api::session::ClientSession;
use ottla_messages::api::{Api, Request};
use ottla_metadata::acl::Operation;
use ottla_metadata::quota::Limited;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

/// Quota state of one request.
#[derive(Default)]
pub(crate) struct Throttle {
    wait_ms: AtomicU64,
    is_exempt: AtomicBool,
}

impl Throttle {
    /// Records that a broker has sent the request for its own replica, so that no quota applies.
    pub(crate) fn exempt(&self) {
        self.is_exempt.store(true, Ordering::Relaxed);
    }

    pub(crate) fn is_exempt(&self) -> bool {
        self.is_exempt.load(Ordering::Relaxed)
    }

    /// Records a throttle time caused by bytes sent or received.
    pub(crate) fn add(&self, wait: Duration) {
        self.wait_ms.fetch_max(millis(wait), Ordering::Relaxed);
    }
}

/// Charges the connection's thread time, and mutes the connection if its client is over a quota. Returns the throttle
/// time in ms.
pub(crate) fn settle(
    cx: &RequestContext,
    session: &ClientSession,
    (client, operation): (&str, Operation),
    throttle: &Throttle,
) -> i32 {
    if session.is_this_node || !cx.access.quotas.exist() {
        return 0;
    }
    let worked = session.pause.take_worked();
    // A follower also sends requests that clients send. Muting its connection would stop replication.
    if operation != Operation::ClusterAction && !session.is_follower() && !throttle.is_exempt() {
        throttle.add(cx.access.quotas.charge(session, client, Limited::RequestTime, worked.as_secs_f64() * 100.0));
    }
    let wait_ms = throttle.wait_ms.load(Ordering::Relaxed);
    if wait_ms > 0 {
        session.pause.until(cx.host.clock.monotonic() + Duration::from_millis(wait_ms));
    }
    i32::try_from(wait_ms).unwrap_or(i32::MAX)
}

/// Writes the time into the response to `R`.
pub(crate) fn state<R: Request>(response: &mut <R::Api as Api>::Response<'_>, wait_ms: i32) {
    if wait_ms > 0 {
        R::Api::set_throttle_time(response, wait_ms);
    }
}

fn millis(wait: Duration) -> u64 {
    u64::try_from(wait.as_nanos().div_ceil(1_000_000)).unwrap_or(u64::MAX)
}
