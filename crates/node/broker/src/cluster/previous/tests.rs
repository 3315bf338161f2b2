//! A broker with two log directories runs in epoch 7, ends in some way, and starts again.

use super::Previous;
use ottla_log::LogDir;
use ottla_log::dir::checkpoint::{HIGH_WATERMARK, read_offsets};
use ottla_sim::{Crash, Node, Sim};
use ottla_wire::Uuid;
use std::io;
use std::path::Path;
use std::sync::Arc;

const PATHS: [&str; 2] = ["/a", "/b"];
const IDS: [Uuid; 2] = [Uuid([1; 16]), Uuid([2; 16])];

fn open(node: &Node) -> Vec<Arc<LogDir>> {
    PATHS.iter().map(|path| LogDir::open(&node.host(), Path::new(path), 8).unwrap()).collect()
}

fn restart(node: &Node, crash: Crash) -> Vec<Arc<LogDir>> {
    node.crash(crash);
    node.restart();
    open(node)
}

/// Runs `story` on a machine whose broker has registered.
fn registered(story: fn(&Node, Vec<Arc<LogDir>>)) {
    Sim::run(1, async move |sim: Sim| {
        let node = sim.node("a");
        let dirs = open(&node);
        for dir in &dirs {
            dir.recovered().unwrap();
            dir.note_broker_epoch(7, &IDS);
        }
        story(&node, dirs);
    });
}

fn after(node: &Node, crash: Crash) -> Previous {
    Previous::examine(&restart(node, crash), &IDS, 2)
}

#[test]
fn killed_broker_presents_its_epoch_until_it_has_a_new_one() {
    registered(|node, _| assert_eq!([Crash::Process; 2].map(|crash| after(node, crash)), [Previous::Killed(7); 2]));
}

#[test]
fn epoch_of_a_clean_stop_outlives_a_reboot_and_a_killed_start() {
    registered(|node, dirs| {
        dirs.iter().for_each(|dir| dir.mark_clean(8).unwrap());
        assert_eq!(after(node, Crash::Power), Previous::Stopped(8));
        assert_eq!(after(node, Crash::Process), Previous::Killed(8));
    });
}

#[test]
fn power_loss_and_new_mount_end_the_epoch_for_good() {
    registered(|node, _| assert_eq!(after(node, Crash::Remount), Previous::Incomplete));
    registered(|node, _| {
        let dirs = restart(node, Crash::Power);
        assert_eq!(Previous::examine(&dirs, &IDS, 2), Previous::Incomplete);
        dirs.iter().for_each(|dir| dir.recovered().unwrap());
        assert_eq!(after(node, Crash::Process), Previous::Incomplete);
    });
}

#[test]
fn failed_directory_ends_the_epoch() {
    registered(|node, dirs| {
        dirs[1].fail("write", &io::Error::other("a bad block"));
        dirs[1].note_broker_epoch(7, &IDS);
        assert_eq!(after(node, Crash::Process), Previous::Incomplete);
    });
}

#[test]
fn failed_sync_ends_the_epoch_even_if_its_file_is_left() {
    registered(|node, _| {
        let disk = node.host().disk;
        let path = Path::new("/b/.ottla-boot");
        let note = String::from_utf8(disk.read(path, 1_000).unwrap().unwrap()).unwrap();
        disk.replace(path, note.replace("false", "true").as_bytes(), false).unwrap();
        assert_eq!(after(node, Crash::Process), Previous::Incomplete);
    });
}

#[test]
fn unusable_unlisted_or_emptied_directory_ends_the_epoch() {
    registered(|node, _| assert_eq!(Previous::examine(&restart(node, Crash::Process), &IDS, 3), Previous::Incomplete));
    registered(|node, _| {
        assert_eq!(Previous::examine(&restart(node, Crash::Process)[..1], &IDS[..1], 1), Previous::Incomplete);
    });
    registered(|node, _| {
        node.host().disk.remove_dir_all(Path::new("/b")).unwrap();
        assert_eq!(after(node, Crash::Process), Previous::Incomplete);
    });
}

#[test]
fn removed_partition_ends_the_epoch_but_a_deleted_topic_does_not() {
    registered(|node, dirs| {
        let deleted = format!("/a/t-0.{}-delete", "0".repeat(32));
        let disk = node.host().disk;
        dirs[0].write_checkpoint(HIGH_WATERMARK, &read_offsets("0\n1\nt 0 5\n").unwrap()).unwrap();
        disk.create_dir_all(deleted.as_ref()).unwrap();
        assert_eq!(after(node, Crash::Process), Previous::Killed(7));
        node.host().disk.remove_dir_all(deleted.as_ref()).unwrap();
        assert_eq!(after(node, Crash::Process), Previous::Incomplete);
    });
}
