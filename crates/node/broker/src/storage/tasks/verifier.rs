//! Looks for damaged segments: in all closed ones once in `ottla.log.verify.interval.ms`, and at once where a reader fails or stalls.

use super::facts::by_dir;
use crate::storage::Storage;
use crate::storage::threads::on_thread;
use ottla_log::log::VerifySource;
use ottla_log::verify::{Verification, VerifyStep, closed_bases};
use ottla_replica::Partition;
use ottla_wire::ids::Offset;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

/// Pause between two looks at the setting.
const PAUSE: Duration = Duration::from_secs(2);
/// Looks at all segments in one interval.
const ROUNDS: i64 = 2_000;
/// Bytes that are verified beyond the fetch of a stalled reader, which may have failed in the next ones.
const STALL_BYTES: u64 = 4 << 20;
/// Most stalls that are examined in one round. A real one comes again.
const STALLS_MAX: usize = 8;
/// Least bytes that a read counts against the rate.
const READ_BYTES_MIN: u64 = 64 << 10;

/// Verifies closed segments until the task is aborted. Each has a fixed time within the interval, so a restart needs no stored state.
pub(super) async fn work(storage: Arc<Storage>) {
    let host = storage.host();
    if storage.until_open().await.is_err() {
        return;
    }
    let mut verified_until = host.clock.wall().0;
    let partitions = || by_dir(&storage).into_iter().flat_map(|dir| dir.partitions).collect::<Vec<_>>();
    host.sleep(PAUSE).await;
    for partition in partitions() {
        for base in partition.when_free(|log| log.take_marked()).await {
            partition.view().report_damage(base);
        }
    }
    loop {
        host.sleep(PAUSE).await;
        let now = host.clock.wall().0;
        if (0..interval_ms(&storage) / ROUNDS).contains(&(now - verified_until)) {
            continue;
        }
        let period = std::mem::replace(&mut verified_until, now)..now;
        if interval_ms(&storage) > 0 {
            for partition in partitions() {
                verify_due(&storage, &partition, &period).await;
            }
        }
    }
}

fn interval_ms(storage: &Storage) -> i64 {
    storage.settings().number("ottla.log.verify.interval.ms")
}

async fn verify_due(storage: &Storage, partition: &Arc<Partition>, period: &Range<i64>) {
    for base in closed_bases(partition.view()) {
        let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one((storage.config.node_id, partition.id(), base));
        if is_due(hash, interval_ms(storage), period) {
            verify(storage, partition, base, VerifySource::Device, &mut { u64::MAX }).await;
        }
    }
}

/// Returns whether the time that `hash` selects in each interval lies in the period.
fn is_due(hash: u64, interval_ms: i64, period: &Range<i64>) -> bool {
    interval_ms > 0 && ((hash >> 2).cast_signed() - period.start).rem_euclid(interval_ms) < period.end - period.start
}

/// Verifies the batches at which readers stall, and the segments that other work has found unreadable.
pub(super) async fn verify_suspects(storage: &Storage) {
    let mut stalls = Vec::new();
    for partition in storage.context.take_read_partitions() {
        stalls.extend(partition.take_stalls().map(|stall| (partition.clone(), stall)));
    }
    let first = storage.host().clock.wall().0.unsigned_abs() as usize % stalls.len().max(1);
    stalls.rotate_left(first);
    for (partition, stall) in stalls.into_iter().take(STALLS_MAX) {
        let mut from = stall.from;
        let mut budget = STALL_BYTES + u64::from(stall.bytes);
        while let Some(next) = verify(storage, &partition, from, VerifySource::PageCache, &mut budget).await {
            from = next;
        }
    }
    for (partition, from) in storage.context.take_suspects() {
        verify(storage, &partition, from, VerifySource::PageCache, &mut { u64::MAX }).await;
    }
}

/// Verifies one segment from `from` on, and takes the bytes from `budget`. Returns the offset after a segment that is intact.
async fn verify(
    storage: &Storage,
    partition: &Arc<Partition>,
    from: Offset,
    source: VerifySource,
    budget: &mut u64,
) -> Option<Offset> {
    let dir = partition.view().log_dir();
    let verified = tokio::select! {
        biased;
        () = dir.until_hung() => return None,
        verified = try_verify(storage, partition, from, source, budget) => verified,
    };
    let name = partition.view().name();
    verified
        .inspect_err(
            |error| tracing::warn!(partition = %name, %from, %error, "a segment could not be verified; check the disk"),
        )
        .ok()?
}

async fn try_verify(
    storage: &Storage,
    partition: &Arc<Partition>,
    from: Offset,
    source: VerifySource,
    budget: &mut u64,
) -> io::Result<Option<Offset>> {
    let host = storage.host();
    let thread = format!("{} verifier", partition.view().log_dir().lane());
    let own = partition.clone();
    let begin = move || own.on_thread(|log| log.begin_verifying(from, source));
    let Some(mut verification) = on_thread(host, &thread, begin).await? else { return Ok(None) };
    while *budget > 0 {
        let step;
        (step, verification) = on_thread(host, &thread, move || (verification.step(), verification)).await;
        let bytes = match step? {
            VerifyStep::Intact(bytes) => bytes.max(READ_BYTES_MIN),
            VerifyStep::Done(end) => {
                let own = partition.clone();
                on_thread(host, &thread, move || rebuild_derived(&own, verification)).await?;
                return Ok(Some(end).filter(|end| *end > from));
            }
            VerifyStep::Damaged(damage) => {
                // A truncation that has changed the bytes has ended once the writer is free.
                if partition.when_free(|log| damage.is_in(log.view())).await {
                    storage.damages.add(partition, damage.clone());
                    let own = partition.clone();
                    on_thread(host, &thread, move || own.on_thread(|log| log.mark_damaged(&damage))).await?;
                }
                break;
            }
        };
        *budget = budget.saturating_sub(bytes);
        let rate = storage.settings().number("ottla.log.verify.bytes.per.second").max(1);
        host.sleep(Duration::from_secs_f64(bytes as f64 / rate as f64)).await;
    }
    Ok(None)
}

fn rebuild_derived(partition: &Partition, verification: Verification) -> io::Result<()> {
    match verification.check_derived() {
        Ok(Some(files)) => partition.on_thread(|log| log.store_derived(&files)),
        // Retention or compaction has removed a segment meanwhile.
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        checked => checked.map(drop),
    }
}

#[cfg(test)]
mod tests {
    use super::is_due;

    #[test]
    fn segment_is_due_once_in_each_interval() {
        for hash in [0, 77, u64::MAX] {
            let count = |interval_ms| (100..130).filter(|at| is_due(hash, interval_ms, &(at * 7..at * 7 + 7))).count();
            assert_eq!([70, 3, 0, -1].map(count), [3, 30, 0, 0]);
        }
    }
}
