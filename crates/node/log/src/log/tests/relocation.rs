//! Moves to another log directory: the log goes on in the copy, and a crash at any operation loses nothing.

use super::world::{NOW, World, append_all, assert_filled, batch, fill, host, mark, name, of, small, transactional};
use crate::dir::checkpoint::LOG_START;
use crate::dir::names::DirKind;
use crate::log::{Appended, DeletePlan, Log, MoveError, Opening, Relocation, finish_moves};
use crate::{LogConfig, LogDir};
use ottla_sim::Crash;
use ottla_sim::disk::Fault;
use ottla_wire::batch::ControlKind;
use ottla_wire::ids::Offset;
use std::io;
use std::path::Path;
use std::sync::Arc;

const UNIQUE: &str = "0123456789abcdef0123456789abcdef";

fn dirs(world: &World) -> io::Result<[Arc<LogDir>; 2]> {
    let open = |path: &str| {
        let dir = LogDir::open(&host(&world.disk), Path::new(path), 64).map_err(io::Error::other)?;
        if world.config.journal {
            dir.start_journal(0)?;
        }
        Ok::<_, io::Error>(dir)
    };
    Ok([open("/d")?, open("/e")?])
}

fn create(world: &World, dir: &Arc<LogDir>) -> io::Result<Log> {
    Log::create(dir, &name(), None, Arc::new(world.config.clone()), NOW)
}

fn begin(log: &Log, to: &Arc<LogDir>) -> Result<Relocation, MoveError> {
    Relocation::begin(log.view(), to, UNIQUE)
}

/// Ends a move.
fn finish(log: &mut Log, relocation: &mut Relocation) -> Result<(), MoveError> {
    let watermark = log.view().end();
    let doomed = log.relocate(relocation, (watermark, UNIQUE), NOW)?.expect("nothing prevents the move");
    let _ = doomed.remove(&*relocation.to().host().disk);
    Ok(())
}

#[test]
fn a_log_goes_on_in_another_directory() {
    let world = World::new(small());
    let [from, to] = dirs(&world).unwrap();
    let mut log = create(&world, &from).unwrap();
    fill(&mut log, 60);
    append_all(&mut log, &[transactional(600, 1, of(5, 0))]);
    mark(&mut log, of(5, -1), ControlKind::Abort);
    let before = log.view().read(Offset(0), Offset(10), 1000, true).unwrap();
    let mut relocation = begin(&log, &to).unwrap();
    relocation.copy(10_000).unwrap();
    assert!(relocation.copied() >= 10_000 && relocation.left() > 0);
    assert!(relocation.end() > Offset(0) && relocation.end() < log.view().end());
    // What changes meanwhile: old segments go, the end is cut, records come.
    assert!(log.raise_start(Offset(250)));
    let _ = log.apply_retention(&DeletePlan { count: 1, reasons: Vec::new() }, NOW).unwrap();
    relocation.copy(20_000).unwrap();
    log.truncate_to(Offset(500), NOW).unwrap();
    fill(&mut log, 30);
    finish(&mut log, &mut relocation).unwrap();
    assert!(before.is_valid(), "a reader may go on with the original");
    assert_eq!(log.view().log_dir().path(), Path::new("/e"));
    assert_eq!((log.view().start(), log.recovery_point()), (Offset(250), Offset(800)));
    assert_filled(&log, 250, 800);
    fill(&mut log, 30);
    assert_filled(&log, 250, 1100);
    assert!(from.partitions().unwrap().0.is_empty());
    drop(log);
    world.disk.crash(Crash::Process);
    world.disk.restart();
    let [_, to] = dirs(&world).unwrap();
    let opening = Opening::of(&to, &name());
    assert_eq!((opening.log_start, to.high_watermark(&name())), (Offset(250), Some(Offset(800))));
    let log = Log::open(&to, (&name(), "t-0"), opening, Arc::new(world.config), NOW).unwrap();
    assert_filled(&log, 250, 1100);
}

#[test]
fn producers_and_aborted_transactions_move_along() {
    let world = World::new(small());
    let [from, to] = dirs(&world).unwrap();
    let mut log = create(&world, &from).unwrap();
    for at in 0..3 {
        append_all(&mut log, &[transactional(at, 2, of(5, 2 * at as i32))]);
        mark(&mut log, of(5, -1), ControlKind::Abort);
        log.roll(NOW).unwrap();
    }
    append_all(&mut log, &[transactional(9, 1, of(6, 0))]);
    log.watermark_moved(log.view().end());
    let of_view = |log: &Log| {
        (log.view().aborted_transactions(Offset(0), Offset(99)).unwrap(), log.view().stable(log.view().end()))
    };
    let (aborted, producers) = (of_view(&log), log.producers().collect::<Vec<_>>());
    assert_eq!((aborted.0.len(), aborted.1), (3, Offset(9)));
    let mut relocation = begin(&log, &to).unwrap();
    finish(&mut log, &mut relocation).unwrap();
    assert_eq!(of_view(&log), aborted);
    drop(log);
    world.disk.crash(Crash::Power);
    world.disk.restart();
    let [_, to] = dirs(&world).unwrap();
    let config = Arc::new(world.config);
    let mut log = Log::open(&to, (&name(), "t-0"), Opening::of(&to, &name()), config, NOW).unwrap();
    log.watermark_moved(log.view().end());
    assert_eq!(of_view(&log), aborted);
    assert_eq!(log.producers().collect::<Vec<_>>(), producers);
    let again = append_all(&mut log, &[transactional(9, 1, of(6, 0))]);
    assert!(matches!(again[0], Appended::Duplicate { .. }), "{again:?}");
}

/// Lowest and highest possible end of the log after a crash.
#[derive(Default, Debug)]
struct Promised {
    least: i64,
    most: i64,
}

fn append(log: &mut Log, batches: i64, promised: &mut Promised) -> io::Result<()> {
    for _ in 0..batches {
        let at = log.view().end().0;
        promised.most = at + 10;
        match append_all(log, &[batch(at, 10, 40, None)])[0] {
            Appended::Written { .. } => promised.least = promised.least.max(log.view().journalled_end().0),
            Appended::Duplicate { .. } | Appended::Refused(_) => return Err(io::ErrorKind::Other.into()),
        }
    }
    Ok(())
}

/// There and back, with appends all the time.
fn live(world: &World, promised: &mut Promised) -> io::Result<()> {
    let [one, other] = dirs(world)?;
    let mut log = create(world, &one)?;
    append(&mut log, 30, promised)?;
    for to in [&other, &one] {
        let mut relocation = begin(&log, to).map_err(io::Error::other)?;
        relocation.copy(9_000).map_err(io::Error::other)?;
        append(&mut log, 10, promised)?;
        let watermark = log.view().end();
        let doomed = log.relocate(&mut relocation, (watermark, UNIQUE), NOW).map_err(io::Error::other)?;
        append(&mut log, 10, promised)?;
        doomed.expect("nothing prevents the move").remove(&world.disk)?;
    }
    Ok(())
}

fn check(world: &World, at: u64, promised: &Promised) {
    let dirs = dirs(world).unwrap();
    finish_moves(&dirs, || UNIQUE.to_owned()).unwrap();
    let holds = |dir: &&Arc<LogDir>| dir.partitions().unwrap().0.iter().any(|found| found.kind == DirKind::Current);
    let holders: Vec<_> = dirs.iter().filter(holds).collect();
    let [dir] = holders[..] else {
        assert!(holders.is_empty() && promised.least == 0, "crash at {at}: in {} directories", holders.len());
        return;
    };
    let config = Arc::new(world.config.clone());
    let mut log = Log::open(dir, (&name(), "t-0"), Opening::of(dir, &name()), config, NOW).unwrap();
    let end = log.view().end().0;
    assert!((promised.least..=promised.most).contains(&end), "crash at {at}: ends at {end}, {promised:?}");
    assert_filled(&log, 0, end);
    append(&mut log, 2, &mut Promised::default()).unwrap();
}

#[test]
fn acknowledged_records_survive_a_crash_at_any_operation_of_a_move() {
    for how in [Crash::Power, Crash::Process] {
        let world = || World::new(LogConfig { journal: true, ..small() });
        let whole = world();
        live(&whole, &mut Promised::default()).unwrap();
        for at in 0..whole.disk.operations() {
            let (world, mut promised) = (world(), Promised::default());
            world.disk.crash_at(at, how);
            let _ = live(&world, &mut promised);
            if !world.disk.is_down() {
                world.disk.crash(how);
            }
            world.disk.restart();
            check(&world, at, &promised);
            world.disk.crash(Crash::Power);
            world.disk.restart();
            check(&world, at, &Promised { least: promised.least, most: promised.most + 20 });
        }
    }
}

#[test]
fn a_copy_that_cannot_be_written_leaves_the_log_where_it_is() {
    let world = World::new(small());
    let [from, to] = dirs(&world).unwrap();
    let mut log = create(&world, &from).unwrap();
    fill(&mut log, 40);
    let mut relocation = begin(&log, &to).unwrap();
    world.disk.fail_next(Fault::WriteError, "/e/", 1);
    assert!(matches!(relocation.copy(u64::MAX), Err(MoveError::To(_))));
    relocation.abandon().unwrap();
    fill(&mut log, 10);
    assert_filled(&log, 0, 500);
    assert!(to.partitions().unwrap().0.is_empty() && !from.is_offline());
}

#[test]
fn abandoned_move_keeps_the_checkpoints_of_a_new_log_of_its_name() {
    let world = World::new(small());
    let [from, to] = dirs(&world).unwrap();
    let mut log = create(&world, &from).unwrap();
    let relocation = begin(&log, &to).unwrap();
    drop(log.delete(UNIQUE, NOW).unwrap());
    let _successor = create(&world, &to).unwrap();
    to.write_checkpoint(LOG_START, &[(name(), Offset(5))].into()).unwrap();
    relocation.abandon().unwrap();
    assert_eq!(to.log_start(&name()), Some(Offset(5)));
}

#[test]
fn damaged_segment_is_still_kept_after_a_move_and_a_power_loss() {
    let world = super::damage::damaged(LogConfig::default(), 10, (16, b'X'));
    let open = |dir: &Arc<LogDir>| Log::open(dir, (&name(), "t-0"), Opening::of(dir, &name()), Arc::default(), NOW);
    let [from, to] = dirs(&world).unwrap();
    let mut log = open(&from).unwrap();
    fill(&mut log, 1);
    let mut relocation = begin(&log, &to).unwrap();
    finish(&mut log, &mut relocation).unwrap();
    super::recovery::again(&world, Crash::Power);
    assert_filled(&open(&dirs(&world).unwrap()[1]).unwrap(), 100, 110);
}
