//! Copies the offsets while a whole round waits for something slow, such as a large registry in another region.

use super::groups;
use super::round::{Findings, Round};
use crate::inventory;
use crate::status::INTERVAL;
use futures_util::future::{Either, select};
use ottla_host::BoxFuture;

/// Returns the result of `slow`, and copies the offsets at their usual interval until then.
pub(super) async fn beside<T>(round: &mut Round<'_>, mut slow: BoxFuture<'_, T>) -> T {
    loop {
        let host = &round.site.host;
        let pause = round.offsets_due.since(host.clock.monotonic());
        if let Some(done) = host.within(pause, &mut slow).await {
            return done;
        }
        // A copy runs to its end, so that the journal has each offset that was committed.
        if let Either::Left((done, copying)) = select(&mut slow, Box::pin(copy_offsets(round))).await {
            copying.await;
            return done;
        }
    }
}

/// Its troubles are dropped, because the next round meets and reports them.
async fn copy_offsets(round: &mut Round<'_>) {
    let clock = round.site.host.clock.clone();
    let begun = clock.monotonic();
    if let Ok(positions) = inventory::positions(&round.there, round.scope).await {
        for (name, group) in &positions.groups {
            let known = round.source.groups.get(name);
            if !group.offsets.keys().all(|place| known.is_some_and(|known| known.offsets.contains_key(place))) {
                round.grown_groups.insert(name.clone());
            }
        }
        let compared = std::mem::replace(&mut round.source, positions);
        Box::pin(groups::copy(round, &mut Findings::default())).await;
        round.source = compared;
        drop(round.journal.flush().await);
    }
    round.offsets_due = (begun + INTERVAL).max(clock.monotonic() + INTERVAL / 5);
}
