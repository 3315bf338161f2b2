//! Plays workloads for eight days, with restarts of the coordinator, and judges the verdicts on their group.
//!
//! A harmless workload never gets a warning. A broken one gets it in time and keeps it, and all three callers agree.

mod world;

use crate::facts::GroupKind;
use crate::findings::Severity;
use world::{STEP, World};

const MINUTE: i64 = 60;
const HOUR: i64 = 3600;
const DAY: i64 = 24 * HOUR;
/// The time at which an established workload breaks.
const LATE: i64 = 8 * DAY - HOUR;
const ALL: usize = usize::MAX;

/// Plays a workload, and returns the times at which the callers were asked, each with whether they warned.
fn play(until: i64, mut step: impl FnMut(&mut World)) -> Vec<(i64, bool)> {
    let mut world = World::default();
    let mut verdicts = Vec::new();
    for now in (0..until).step_by(STEP as usize) {
        world.now = now;
        step(&mut world);
        // Between the first hours and the last ones, the coordinator samples as seldom as in a large cluster.
        let is_close = now < 5 * HOUR || now >= until - 2 * HOUR;
        if !is_close && now % 30 != 0 {
            continue;
        }
        world.sample();
        // The odd intervals meet every phase of a workload.
        let is_read = world.feeds.iter().any(|feed| feed.is_subscribed);
        let interval = match world.longest_wait() >= MINUTE {
            true if is_close => 35,
            true if is_read => 210,
            _ => 1230,
        };
        if now % interval == 0 {
            let warnings = world.ask().map(|all| {
                Vec::from_iter(all.iter().filter(|it| it.severity <= Severity::Warning).map(|it| it.kind.name()))
            });
            assert!(warnings.iter().all(|it| *it == warnings[0]), "the callers differ at {now} s: {warnings:?}");
            verdicts.push((now, !warnings[0].is_empty()));
        }
    }
    verdicts
}

#[track_caller]
fn never_warns(step: impl FnMut(&mut World)) {
    assert_eq!(play(8 * DAY, step).iter().find(|(_, warns)| *warns), None);
}

#[track_caller]
fn warns(broken_at: i64, within: i64, step: impl FnMut(&mut World)) {
    let verdicts = play(broken_at + HOUR, step);
    assert!(verdicts.iter().any(|(now, _)| *now >= broken_at + within));
    let is_wrong = |(now, warns): &&(i64, bool)| if *warns { *now < broken_at } else { *now >= broken_at + within };
    assert_eq!(verdicts.iter().find(is_wrong), None, "broken at {broken_at} s");
}

/// Returns a number below `limit` that looks random, and is the same for one `round`.
fn jitter(round: i64, limit: i64) -> i64 {
    (round.wrapping_mul(0x1e37_79b9_7f4a_7c15) >> 33).rem_euclid(limit / STEP) * STEP
}

fn produce(world: &mut World) {
    world.feeds[0].write(world.now, world.now);
}

/// Lets a reader of the first topic be there or not. It commits all records if `commits`.
fn read(world: &mut World, is_there: bool, commits: bool) {
    world.feeds[0].is_subscribed = is_there && !world.is_manual;
    if is_there && commits {
        world.feeds[0].commit(ALL);
    }
}

/// A service that reads each record at once until `end`.
fn serve(world: &mut World, end: i64) {
    produce(world);
    read(world, world.now < end, true);
}

/// Kubernetes restarts a container after 10 s, and doubles that pause up to 5 min. Returns the seconds since the last start.
fn since_restart(mut elapsed: i64) -> i64 {
    let mut pause = 10;
    while elapsed >= pause + STEP {
        elapsed -= pause + STEP;
        pause = (pause * 2).min(5 * MINUTE);
    }
    elapsed
}

#[test]
fn deployment_is_harmless() {
    never_warns(|world| {
        produce(world);
        let round = world.now / (5 * HOUR);
        let is_paused = world.now % (5 * HOUR) < jitter(round, 6 * MINUTE);
        // A rolling deployment keeps members, and one that recreates its pods does not.
        read(world, !is_paused || round % 2 == 0, !is_paused);
    });
}

#[test]
fn batch_job_every_few_minutes_is_harmless() {
    for (interval, run) in [(2 * MINUTE, 0), (7 * MINUTE, 20), (15 * MINUTE, MINUTE)] {
        never_warns(|world| {
            produce(world);
            let elapsed = world.now % interval - jitter(world.now / interval, 45);
            read(world, (0..run).contains(&elapsed), false);
            if elapsed == run {
                world.feeds[0].commit(ALL);
                world.feeds[0].was_left = true;
            }
        });
    }
}

#[test]
fn nightly_job_is_harmless() {
    for run in [5 * MINUTE, 2 * HOUR] {
        never_warns(|world| {
            produce(world);
            let elapsed = world.now % DAY - jitter(world.now / DAY, HOUR);
            read(world, (0..run).contains(&elapsed), false);
            if world.feeds[0].is_subscribed && elapsed % MINUTE == 30 {
                world.feeds[0].commit((12 * DAY / run * 11 / 10) as usize);
            }
        });
    }
}

#[test]
fn commits_every_five_minutes_are_harmless_with_and_without_members() {
    for is_manual in [false, true] {
        never_warns(|world| {
            world.is_manual = is_manual;
            produce(world);
            read(world, true, world.now % 300 == 240 + jitter(world.now / 300, MINUTE));
        });
    }
}

#[test]
fn rare_committer_that_is_restarted_three_times_is_harmless() {
    never_warns(|world| {
        produce(world);
        // No run commits at its end.
        let is_down = [61, 62, 63].contains(&(world.now % (5 * HOUR) / MINUTE)) && world.now % MINUTE < 20;
        read(world, !is_down, world.now % (5 * MINUTE) == 0);
    });
}

#[test]
fn sink_with_an_open_file_is_harmless_also_with_its_own_group_under_a_pattern() {
    never_warns(|world| {
        world.is_connector = true;
        produce(world);
        read(world, true, world.now % HOUR == HOUR - STEP);
    });
}

#[test]
fn replay_of_old_events_is_harmless_also_with_a_stated_delay_and_near_retention() {
    for delay_max in [None, Some(2 * MINUTE)] {
        never_warns(|world| {
            world.delay_max = delay_max;
            world.feeds[0].retention = Some(7 * DAY);
            // The topic is silent between the replays.
            if world.now % DAY < HOUR {
                world.feeds[0].write(world.now, world.now - 7 * DAY + HOUR);
            }
            read(world, true, world.now % MINUTE == 0);
        });
    }
}

#[test]
fn backfill_that_catches_up_is_harmless() {
    never_warns(|world| {
        let burst = if world.now % (3 * DAY) == 0 { 5000 } else { 1 };
        (0..burst).for_each(|_| world.feeds[0].write(world.now, world.now - DAY));
        read(world, true, false);
        world.feeds[0].commit(4);
    });
}

#[test]
fn test_group_is_harmless_also_when_retention_reaches_it() {
    // The session of a killed member lasts 45 s.
    for (run, session) in [(STEP, 0), (20 * MINUTE, 45)] {
        never_warns(|world| {
            world.feeds[0].retention = Some(DAY);
            produce(world);
            let elapsed = if world.now < 4 * HOUR { world.now % HOUR } else { DAY };
            read(world, elapsed < run + session, elapsed < run);
        });
    }
}

#[test]
fn markers_and_aborted_transactions_in_a_silent_topic_are_harmless() {
    never_warns(|world| {
        match world.now % (6 * HOUR) {
            0 => produce(world),
            STEP => world.feeds[0].end += 1,
            HOUR => world.feeds[0].end += 7,
            _ => {}
        }
        read(world, true, world.now % (5 * MINUTE) == 4 * MINUTE);
    });
}

#[test]
fn crash_loop_warns_whether_its_consumer_closes_or_exits() {
    for (broken_at, session) in [(MINUTE, 0), (MINUTE, 45), (LATE, 0), (LATE, 45)] {
        warns(broken_at, 10 * MINUTE, |world| {
            serve(world, broken_at);
            if world.now >= broken_at {
                let elapsed = since_restart(world.now - broken_at);
                world.feeds[0].is_subscribed = elapsed < session;
                world.feeds[0].was_left = elapsed == 0 && session == 0;
            }
        });
    }
}

#[test]
fn consumer_that_retries_a_record_for_ever_warns_also_before_its_first_commit() {
    for broken_at in [0, LATE] {
        warns(broken_at, 10 * MINUTE, |world| {
            produce(world);
            read(world, true, world.now < broken_at);
        });
    }
}

#[test]
fn one_long_incident_does_not_delay_the_next_warning() {
    let verdicts = play(2 * DAY, |world| {
        produce(world);
        read(world, true, !(DAY..DAY + 3 * HOUR).contains(&world.now) && world.now < 2 * DAY - 10 * MINUTE);
    });
    assert!(verdicts.last().is_some_and(|(_, warns)| *warns));
}

#[test]
fn earlier_crash_loops_do_not_delay_the_next_warning() {
    let verdicts = play(4 * HOUR + 10 * MINUTE, |world| {
        let elapsed = world.now % HOUR;
        let is_looping = world.now >= HOUR && elapsed < 30 * MINUTE;
        produce(world);
        read(world, !is_looping, true);
        world.feeds[0].was_left = is_looping && since_restart(elapsed) == 0;
    });
    assert!(verdicts.last().is_some_and(|(_, warns)| *warns));
}

#[test]
fn steady_service_manual_reader_or_queue_that_has_ended_warns() {
    for (kind, is_manual) in [(GroupKind::Classic, false), (GroupKind::Classic, true), (GroupKind::Share, false)] {
        for broken_at in [4 * HOUR, LATE] {
            warns(broken_at, 10 * MINUTE, |world| {
                world.kind = kind;
                world.is_manual = is_manual;
                serve(world, broken_at);
            });
        }
    }
}

#[test]
fn dead_listener_of_a_live_group_warns_within_its_stated_delay_or_ten_minutes() {
    for (broken_at, delay_max) in [(MINUTE, Some(MINUTE)), (LATE, None)] {
        warns(broken_at, delay_max.map_or(10 * MINUTE, |delay| delay + 2 * STEP), |world| {
            world.delay_max = delay_max;
            serve(world, broken_at);
            world.feeds[1].write(world.now, world.now);
            world.feeds[1].is_subscribed = true;
            world.feeds[1].commit(ALL);
        });
    }
}

#[test]
fn slow_reader_warns_when_it_exceeds_its_stated_delay() {
    // It reads half of the records, so the delay is 10 min after 20 min.
    warns(HOUR + 20 * MINUTE, 3 * MINUTE, |world| {
        world.delay_max = Some(10 * MINUTE);
        produce(world);
        read(world, true, world.now < HOUR);
        world.feeds[0].commit(usize::from(world.now % 10 == 0));
    });
}

#[test]
fn timestamps_in_the_future_do_not_postpone_a_stated_delay() {
    warns(HOUR, 3 * MINUTE, |world| {
        world.delay_max = Some(2 * MINUTE);
        world.feeds[0].write(world.now, world.now + DAY);
        read(world, true, world.now < HOUR);
    });
}

#[test]
fn group_that_ends_soon_after_an_upgrade_warns_before_retention_reaches_it() {
    warns(45 * MINUTE, 10 * MINUTE, |world| {
        world.is_upgraded = true;
        world.feeds[0].retention = Some(HOUR);
        serve(world, MINUTE);
    });
}

#[test]
fn first_minutes_of_a_stopped_group_are_a_notice() {
    let mut world = World::default();
    for now in (0..5 * MINUTE).step_by(STEP as usize) {
        world.now = now;
        serve(&mut world, MINUTE);
        world.sample();
    }
    assert_eq!(world.ask().map(|all| Vec::from_iter(all.iter().map(|it| it.severity))), [[Severity::Notice]; 3]);
}
