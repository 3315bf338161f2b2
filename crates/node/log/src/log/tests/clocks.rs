//! What a log deletes by a clock that has jumped. The watched clock of these tests stands at `NOW`.

use super::compaction::{compact, compacted, flush, limits};
use super::world::{NOW, append_all, host, name};
use crate::log::Log;
use crate::{LogConfig, LogDir};
use ottla_host::WallClock;
use ottla_sim::SimDisk;
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::ids::Offset;
use std::path::Path;
use std::sync::Arc;

const MONTH_MS: i64 = 30 * 86_400_000;
const JUMPED: WallClock = WallClock(NOW.0 + MONTH_MS);

fn watched_log(disk: &SimDisk, config: LogConfig) -> Log {
    let dir = LogDir::open(&host(disk).with_watched_clock(), Path::new("/d"), 64).unwrap();
    Log::create(&dir, &name(), None, Arc::new(config), NOW).unwrap()
}

fn write_segment(log: &mut Log, timestamp: i64, key: u8, value: Option<&[u8]>) {
    let mut builder = BatchBuilder::new(Offset(0));
    builder.append(&NewRecord { timestamp, key: Some(&[key]), value, headers: &[] }).unwrap();
    append_all(log, &[builder.finish()]);
    log.roll(NOW).unwrap();
    flush(log).unwrap();
}

#[test]
fn tombstone_outlives_jumps_in_both_directions() {
    let mut log = watched_log(&SimDisk::new(1), compacted());
    let mut left_after = |key, value, now| {
        write_segment(&mut log, NOW.0, key, value);
        compact(&mut log, limits(10), now).unwrap().unwrap().records_left
    };
    assert_eq!(left_after(0, None, WallClock(NOW.0 - MONTH_MS)), 1);
    assert_eq!(left_after(1, Some(b"v"), NOW), 2);
    assert_eq!(left_after(1, Some(b"v"), JUMPED), 2);
    assert_eq!(left_after(1, Some(b"v"), WallClock(NOW.0 + 2_000)), 1);
}

#[test]
fn retention_deletes_only_what_has_expired_without_the_jump() {
    let disk = SimDisk::new(1);
    let mut log = watched_log(&disk, LogConfig { retention_ms: 1_000, ..LogConfig::default() });
    write_segment(&mut log, NOW.0 - 2_000, 0, None);
    write_segment(&mut log, NOW.0, 0, None);
    assert!(log.pass_expired(Offset(2), JUMPED).unwrap());
    assert_eq!(log.view().start(), Offset(1));
}
