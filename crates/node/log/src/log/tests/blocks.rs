//! The blocks that a log holds on the file system of this machine.

use super::world::{NOW, append_all, batch, host, name, records};
use crate::dir::LogDir;
use crate::{Log, LogConfig};
use ottla_host::Host;
use ottla_host::real::RealDisk;
use ottla_sim::SimDisk;
use std::os::unix::fs::MetadataExt;
use std::sync::Arc;

#[test]
fn a_file_is_as_long_as_its_batches_and_a_closed_one_keeps_few_further_blocks() {
    for preallocate in [false, true] {
        let folder = tempfile::tempdir().unwrap();
        let host = Host { disk: Arc::new(RealDisk::new()), ..host(&SimDisk::new(1)) };
        let dir = LogDir::open(&host, folder.path(), 64).unwrap();
        dir.recovered().unwrap();
        let config = LogConfig { segment_bytes: 32 << 20, preallocate, ..LogConfig::default() };
        let mut log = Log::create(&dir, &name(), None, Arc::new(config), NOW).unwrap();
        let found = || std::fs::metadata(folder.path().join("t-0/00000000000000000000.log")).unwrap();
        for at in 0..12 {
            append_all(&mut log, &[batch(at, 1, 500_000, None)]);
            assert_eq!(found().len(), log.view().size());
        }
        log.roll(NOW).unwrap();
        assert_eq!(found().len(), log.view().size());
        assert!(found().blocks() * 512 <= found().len() + (1 << 20), "{} blocks", found().blocks());
        assert_eq!(records(&log, 0, 1 << 20).len(), 12);
    }
}
