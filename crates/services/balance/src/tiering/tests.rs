use super::{Ledger, Log, RemoteSegment, Rules, Standing, seconds_until_full, time_at};
use ottla_host::WallClock;
use ottla_messages::records::storage::{RemoteLogSegmentMetadataRecord, RemoteLogSegmentMetadataUpdateRecord};
use ottla_wire::{ApiVersion, Encoder, Uuid};

const NOW: WallClock = WallClock(1_000_000);

/// Returns the rules of a topic with segments of 1000 bytes.
fn rules(settings: &str) -> Rules {
    let text = format!("{settings} remote.storage.enable=true segment.bytes=1000");
    Rules::of(|name| text.split(' ').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='))).unwrap()
}

fn log(copied_end: i64, end: i64, bytes: i64) -> Log {
    Log { local_start: 0, copied_end, stable: end, end, bytes: Some(bytes) }
}

/// Returns a copy of 1000 bytes that has finished so many seconds ago.
fn copy(start: i64, end: i64, seconds: i64) -> RemoteSegment {
    let at = WallClock(NOW.0 - seconds * 1000);
    RemoteSegment { start, end, bytes: 1000, max_timestamp: end * 10, is_finished: true, at }
}

fn judged(log: Log, settings: &str, segments: Option<&[RemoteSegment]>) -> (Option<i64>, bool) {
    let standing = Standing::of(Some(log), rules(settings), segments, NOW);
    (standing.backlog, standing.lags)
}

#[test]
fn active_segment_is_no_backlog_even_if_its_records_are_small() {
    let copies = [copy(0, 1, 900), copy(1, 2, 900), copy(2, 3, 900)];
    assert_eq!(judged(log(3, 100, 3999), "", Some(&copies)), (Some(0), false));
    assert_eq!(judged(log(0, 100, 999), "", None), (Some(0), false));
}

#[test]
fn backlog_lags_if_it_exceeds_a_segment_and_the_recent_copies() {
    assert_eq!(judged(log(10, 25, 2500), "", Some(&[copy(0, 10, 900)])), (Some(500), false));
    let copies = |seconds| [copy(0, 10, seconds), copy(10, 20, seconds)];
    assert_eq!(judged(log(20, 45, 4500), "", Some(&copies(900))), (Some(1500), true));
    assert_eq!(judged(log(20, 45, 4500), "", Some(&copies(10))), (Some(1500), false));
    assert_eq!(judged(log(20, 90, 9000), "", Some(&copies(10))), (Some(6000), true));
}

#[test]
fn configured_lag_and_open_transaction_are_no_backlog() {
    let backlog = |settings| judged(log(0, 50, 5000), settings, Some(&[])).0;
    assert_eq!(backlog("remote.copy.lag.ms=0 remote.copy.lag.bytes=3000"), Some(4000));
    assert_eq!(backlog("remote.copy.lag.ms=9 remote.copy.lag.bytes=3000"), Some(1000));
    assert_eq!(
        backlog("remote.copy.lag.ms=9 remote.copy.lag.bytes=-1 local.retention.bytes=-2 retention.bytes=-1"),
        Some(0)
    );
    assert_eq!(backlog("remote.copy.lag.ms=9 remote.copy.lag.bytes=-1 local.retention.bytes=2000"), Some(2000));
    assert_eq!(backlog("remote.log.copy.disable=true"), Some(0));
    assert_eq!(judged(Log { stable: 5, ..log(0, 50, 5000) }, "", Some(&[])), (Some(0), false));
}

#[test]
fn unfinished_copy_is_backlog_and_lags_after_five_minutes() {
    let started = |seconds| RemoteSegment { is_finished: false, ..copy(0, 10, seconds) };
    assert_eq!(judged(log(0, 11, 1001), "", Some(&[started(10)])), (Some(1000), false));
    assert_eq!(judged(log(0, 11, 1001), "", Some(&[started(300)])), (Some(1000), true));
    assert_eq!(judged(log(0, 11, 1001), "", Some(&[started(300), copy(0, 10, 5)])), (Some(0), false));
}

#[test]
fn what_is_not_known_is_not_zero() {
    assert_eq!(Standing::of(None, rules(""), None, NOW), Standing::default());
    assert_eq!(judged(log(10, 50, 5000), "", None), (None, false));
    assert_eq!(judged(log(10, 50, 5000), "", Some(&[])), (None, false));
    assert_eq!(judged(Log { bytes: None, ..log(0, 50, 0) }, "", Some(&[])), (None, false));
    assert_eq!(judged(Log { local_start: 10, ..log(10, 50, 4000) }, "", None), (Some(3000), true));
}

#[test]
fn overlapping_copies_count_once() {
    assert_eq!(judged(log(15, 40, 4000), "", Some(&[copy(0, 10, 900), copy(5, 15, 900)])), (Some(1500), true));
}

#[test]
fn time_of_a_remote_offset_lies_between_those_of_segments() {
    let copies = [copy(0, 10, 0), copy(10, 20, 0)];
    assert_eq!([0, 14, 19, 20].map(|offset| time_at(&copies, offset)), [Some(100), Some(150), Some(200), None]);
}

#[test]
fn disk_that_does_not_grow_is_never_full() {
    assert_eq!([50.0, 0.0].map(|rate| seconds_until_full(1000, rate)), [Some(20), None]);
}

#[test]
fn ledger_follows_the_states_and_ignores_a_late_finish() {
    let mut ledger = Ledger::default();
    let mut states_after = |state: i8| {
        let mut out = Encoder::new();
        out.raw(&[1, u8::from(state > 0), 0]);
        if state == 0 {
            RemoteLogSegmentMetadataRecord::default().encode(&mut out, ApiVersion(0)).unwrap();
        } else {
            let update = RemoteLogSegmentMetadataUpdateRecord { remote_log_segment_state: state, ..Default::default() };
            update.encode(&mut out, ApiVersion(0)).unwrap();
        }
        ledger.apply(&out.into_parts().0).unwrap();
        ledger.segments(Uuid::default(), 0).iter().map(|segment| segment.is_finished).collect::<Vec<_>>()
    };
    assert_eq!([0, 1, 2, 1].map(&mut states_after), [vec![false], vec![true], vec![], vec![]]);
    assert!(ledger.apply(&[1, 0, 0, 7]).is_err());
}
