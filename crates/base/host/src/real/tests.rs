//! The real host keeps what the seams promise.

use super::{RealDisk, Runtime};
use crate::disk::{Disk, Open, read_exact_at, write_all_at};
use crate::net::Stream;
use bytes::BytesMut;
use std::future::poll_fn;
use std::io::{self, IoSlice, IoSliceMut};
use std::os::unix::fs::MetadataExt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, UNIX_EPOCH};

#[test]
fn written_parts_are_read_back_and_lie_where_they_were_put() {
    let dir = tempfile::tempdir().unwrap();
    let disk = RealDisk::new();
    let file = disk.open(&dir.path().join("a"), Open::CreateNew).unwrap();
    file.reserve(1 << 20).unwrap();
    assert_eq!(file.len().unwrap(), 0);
    assert_eq!(file.write_at(&[IoSlice::new(b"one "), IoSlice::new(b"two")], 0).unwrap(), 7);
    let mut bytes = [0; 7];
    read_exact_at(&*file, &mut bytes, 0).unwrap();
    assert_eq!(&bytes, b"one two");
    assert!(file.is_cached(0, 7));
    file.start_writeback(0, 7).unwrap();
    file.read_ahead(0, 7).unwrap();
    file.sync().unwrap();
    assert!(disk.open(&dir.path().join("a"), Open::CreateNew).is_err());
}

#[test]
fn no_page_is_under_writeback_after_the_wait_for_it() {
    const LEN: u64 = 16 << 20;
    let dir = tempfile::tempdir().unwrap();
    let file = RealDisk::new().open(&dir.path().join("a"), Open::CreateNew).unwrap();
    write_all_at(&*file, &vec![7; 16 << 20], 0).unwrap();
    file.start_writeback(0, LEN).unwrap();
    file.wait_for_writeback(0, LEN);
    match super::platform::pages_under_writeback(file.descriptor().unwrap(), 0, LEN) {
        Ok(pages) => assert_eq!(pages, 0),
        // An old kernel or a seccomp filter refuses the call. The wait has then ended at once.
        Err(error) => assert!(matches!(error.raw_os_error(), Some(libc::ENOSYS | libc::EPERM)), "{error}"),
    }
}

#[test]
fn parts_are_filled_in_order_up_to_the_end_of_the_file() {
    let dir = tempfile::tempdir().unwrap();
    let file = RealDisk::new().open(&dir.path().join("a"), Open::CreateNew).unwrap();
    write_all_at(&*file, b"one two", 0).unwrap();
    let mut rooms = [[b'-'; 4]; 2];
    assert_eq!(file.read_parts_at(&mut rooms.each_mut().map(|room| IoSliceMut::new(room)), 1).unwrap(), 6);
    assert_eq!(rooms.as_flattened(), b"ne two--");
}

#[test]
fn unused_blocks_are_freed_and_length_bytes_and_time_of_change_stay() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("a");
    let file = RealDisk::new().open(&path, Open::CreateNew).unwrap();
    write_all_at(&*file, b"one", 0).unwrap();
    file.reserve(8 << 20).unwrap();
    assert_eq!(file.len().unwrap(), 3);
    let changed = UNIX_EPOCH + Duration::from_secs(1_000_000);
    std::fs::File::open(&path).unwrap().set_modified(changed).unwrap();
    file.free_unused().unwrap();
    let found = std::fs::metadata(&path).unwrap();
    assert!(found.blocks() * 512 <= 1 << 20, "{} blocks", found.blocks());
    assert_eq!(found.modified().unwrap(), changed);
    assert_eq!(std::fs::read(&path).unwrap(), b"one");
}

#[test]
fn only_a_file_with_bytes_is_changed_to_clear_it() {
    let dir = tempfile::tempdir().unwrap();
    let disk = RealDisk::new();
    let file = disk.open(&dir.path().join("a"), Open::CreateNew).unwrap();
    let reader = disk.open(&dir.path().join("a"), Open::Read).unwrap();
    reader.clear().unwrap();
    write_all_at(&*file, b"one", 0).unwrap();
    reader.clear().unwrap_err();
    file.clear().unwrap();
    assert!(file.is_empty().unwrap());
}

#[repr(align(4096))]
struct Page([u8; 4096]);

#[test]
fn a_durable_file_takes_aligned_pages() {
    let dir = tempfile::tempdir_in(env!("CARGO_MANIFEST_DIR")).unwrap();
    let file = RealDisk::new().open(&dir.path().join("journal"), Open::Durable).unwrap();
    let page = Box::new(Page([7; 4096]));
    assert_eq!(file.write_at(&[IoSlice::new(&page.0)], 4096).unwrap(), 4096);
    assert_eq!(file.len().unwrap(), 8192);
}

/// Until its `exec`, a child process has copies of all descriptors, and so holds the locks of other tests.
static LOCKS: parking_lot::Mutex<()> = parking_lot::Mutex::new(());

#[test]
fn a_directory_is_locked_once_even_within_the_process() {
    let _alone = LOCKS.lock();
    let dir = tempfile::tempdir().unwrap();
    let lock = RealDisk::new().lock_dir(dir.path()).unwrap();
    let second = RealDisk::new().lock_dir(dir.path()).unwrap_err();
    assert_eq!(second.kind(), io::ErrorKind::WouldBlock);
    drop(lock);
    RealDisk::new().lock_dir(dir.path()).unwrap();
}

#[test]
fn a_record_lock_of_another_process_excludes_ours() {
    let _alone = LOCKS.lock();
    let dir = tempfile::tempdir().unwrap();
    let script = "import fcntl,sys;f=open(sys.argv[1],'w');fcntl.lockf(f,fcntl.LOCK_EX|fcntl.LOCK_NB);print('ok',flush=True);sys.stdin.read()";
    let path = dir.path().join(".lock");
    let started = std::process::Command::new("python3")
        .args(["-c", script])
        .arg(&path)
        .stdin(std::process::Stdio::piped())
        .stdout(std::process::Stdio::piped())
        .spawn();
    // Without python3 there is no second locker to try against.
    let Ok(mut other) = started else { return };
    let mut line = String::new();
    io::BufRead::read_line(&mut io::BufReader::new(other.stdout.as_mut().unwrap()), &mut line).unwrap();
    assert_eq!(RealDisk::new().lock_dir(dir.path()).unwrap_err().kind(), io::ErrorKind::WouldBlock);
    drop(other.stdin.take());
    other.wait().unwrap();
    RealDisk::new().lock_dir(dir.path()).unwrap();
}

#[test]
fn replace_leaves_the_new_bytes_and_no_other_file() {
    let dir = tempfile::tempdir().unwrap();
    let disk = RealDisk::new();
    let path = dir.path().join("checkpoint");
    disk.replace(&path, b"a long first content", true).unwrap();
    disk.replace(&path, b"short", true).unwrap();
    assert_eq!(disk.read(&path, 100).unwrap().unwrap(), b"short");
    assert_eq!(disk.list(dir.path()).unwrap().len(), 1);
    assert_eq!(disk.read(&path, 2).unwrap_err().kind(), io::ErrorKind::InvalidData);
}

#[test]
fn many_files_are_synced_at_once() {
    let dir = tempfile::tempdir().unwrap();
    let runtime = Runtime::start(1).unwrap();
    let disk = runtime.host().disk;
    let open = |index: usize| disk.open(&dir.path().join(index.to_string()), Open::Create).unwrap();
    let files: Vec<_> = (0..20).map(open).collect();
    let (failed, failures) = std::sync::mpsc::channel();
    runtime.block_on(disk.sync_all(files, Arc::new(move |error| failed.send(error.kind()).unwrap())));
    assert_eq!(Vec::from_iter(failures), []);
    assert!(disk.space(dir.path()).unwrap().free > 0);
}

#[test]
#[cfg(target_os = "linux")]
fn failed_sync_is_reported_although_nobody_waits_for_it() {
    let disk = RealDisk::new();
    let without_sync = disk.open("/dev/null".as_ref(), Open::Write).unwrap();
    let (failed, failures) = std::sync::mpsc::channel();
    drop(disk.sync_all(vec![without_sync], Arc::new(move |error| failed.send(error.kind()).unwrap())));
    assert_eq!(Vec::from_iter(failures), [io::ErrorKind::InvalidInput]);
}

#[test]
#[cfg(all(target_os = "linux", not(feature = "posix")))]
fn a_mount_keeps_its_id_and_each_directory_has_its_own() {
    let dir = tempfile::tempdir().unwrap();
    let (disk, inner) = (RealDisk::new(), dir.path().join("inner"));
    disk.create_dir_all(&inner).unwrap();
    assert!(!disk.boot_id().is_empty());
    let id = disk.mount_id(dir.path());
    assert_eq!(disk.mount_id(dir.path()), id);
    assert_ne!(disk.mount_id(&inner), id, "a copy of a directory is another one");
    assert_eq!(disk.mount_id(&dir.path().join("missing")), "");
}

#[test]
fn work_of_a_lane_runs_in_order_even_when_nobody_waits() {
    let runtime = Runtime::start(1).unwrap();
    let tasks = runtime.host().tasks;
    let seen = Arc::new(AtomicU64::new(0));
    for turn in 0..100 {
        let seen = Arc::clone(&seen);
        drop(tasks.offload("lane", Box::new(move || assert_eq!(seen.fetch_add(1, Ordering::SeqCst), turn))));
    }
    runtime.block_on(tasks.offload("lane", Box::new(|| ())));
    assert_eq!(seen.load(Ordering::SeqCst), 100);
}

#[test]
fn a_sleep_ends_at_its_deadline_and_an_aborted_task_ends() {
    let runtime = Runtime::start(1).unwrap();
    let host = runtime.host();
    let deadline = host.clock.monotonic() + Duration::from_millis(5);
    runtime.block_on(host.tasks.sleep_until(deadline));
    assert!(host.clock.monotonic() >= deadline);
    let task = host.tasks.spawn("for ever", Box::pin(std::future::pending()));
    task.abort();
    while !task.is_finished() {
        std::thread::yield_now();
    }
}

async fn read_to(stream: &mut dyn Stream, len: usize) -> BytesMut {
    let mut buffer = BytesMut::new();
    while buffer.len() < len {
        assert_ne!(poll_fn(|cx| stream.poll_read(cx, &mut buffer)).await.unwrap(), 0);
    }
    buffer
}

#[test]
fn bytes_and_file_regions_arrive_in_order() {
    let dir = tempfile::tempdir().unwrap();
    let runtime = Runtime::start(2).unwrap();
    let host = runtime.host();
    let file = host.disk.open(&dir.path().join("segment"), Open::Create).unwrap();
    write_all_at(&*file, b"0123456789", 0).unwrap();
    runtime.block_on(async {
        let mut listener = host.net.listen("127.0.0.1:0".parse().unwrap(), 16).unwrap();
        let port = listener.local_addr().unwrap().port();
        let mut client = host.net.connect("localhost", port).await.unwrap();
        let mut server = poll_fn(|cx| listener.poll_accept(cx)).await.unwrap();
        assert_eq!(server.peer_addr().unwrap(), client.local_addr().unwrap());
        let parts = [IoSlice::new(b"he"), IoSlice::new(b"llo ")];
        assert_eq!(poll_fn(|cx| server.poll_write(cx, &parts)).await.unwrap(), 6);
        assert_eq!(poll_fn(|cx| server.poll_send_file(cx, &*file, 3, 4)).await.unwrap(), 4);
        assert_eq!(poll_fn(|cx| server.poll_send_file(cx, &*file, 10, 4)).await.unwrap(), 0);
        assert_eq!(&read_to(&mut *client, 10).await[..], b"hello 3456");
        poll_fn(|cx| server.poll_close(cx)).await.unwrap();
        let mut rest = BytesMut::new();
        assert_eq!(poll_fn(|cx| client.poll_read(cx, &mut rest)).await.unwrap(), 0);
    });
}

#[test]
fn unspecified_address_takes_both_families_and_names_are_resolved() {
    let runtime = Runtime::start(2).unwrap();
    let host = runtime.host();
    runtime.block_on(async {
        let Ok(mut listener) = host.net.listen("[::]:0".parse().unwrap(), 16) else {
            return; // A machine without IPv6 has nothing to show here.
        };
        let port = listener.local_addr().unwrap().port();
        for address in ["127.0.0.1", "::1"] {
            let client = host.net.connect(address, port).await.unwrap();
            let server = poll_fn(|cx| listener.poll_accept(cx)).await.unwrap();
            assert_eq!(server.peer_addr().unwrap(), client.local_addr().unwrap());
            assert_eq!(server.local_addr().unwrap().ip().to_string(), address);
        }
        assert!(host.net.resolve("localhost", 7).await.unwrap().iter().all(|found| found.ip().is_loopback()));
        assert_eq!(host.net.resolve("::1", 7).await.unwrap(), ["[::1]:7".parse().unwrap()]);
    });
}

#[test]
fn ipv4_wildcard_takes_both_families_unless_ipv6_cannot_be_had() {
    let runtime = Runtime::start(2).unwrap();
    let host = runtime.host();
    runtime.block_on(async {
        let has_ipv6 = host.net.bind("[::1]:0".parse().unwrap()).is_ok();
        let mut listener = host.net.listen("0.0.0.0:0".parse().unwrap(), 16).unwrap();
        let address = listener.local_addr().unwrap();
        assert_eq!(address.ip().to_string(), "0.0.0.0");
        for ip in ["127.0.0.1"].into_iter().chain(has_ipv6.then_some("::1")) {
            let _client = host.net.connect(ip, address.port()).await.unwrap();
            let server = poll_fn(|cx| listener.poll_accept(cx)).await.unwrap();
            assert_eq!(server.peer_addr().unwrap().ip().to_string(), ip);
        }
        assert_eq!(host.net.bind(address).err().unwrap().kind(), io::ErrorKind::AddrInUse);
        drop(listener);
        let other =
            has_ipv6.then(|| host.net.listen(format!("[::1]:{}", address.port()).parse().unwrap(), 16).unwrap());
        let _only_ipv4 = host.net.listen(address, 16).unwrap();
        host.net.connect("127.0.0.1", address.port()).await.unwrap();
        drop(other);
    });
}

#[test]
fn bound_port_refuses_connections_and_other_sockets_until_it_listens() {
    let runtime = Runtime::start(2).unwrap();
    let host = runtime.host();
    runtime.block_on(async {
        let bound = host.net.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let address = bound.local_addr().unwrap();
        let refused = host.net.connect("127.0.0.1", address.port()).await.err().unwrap();
        assert_eq!(refused.kind(), io::ErrorKind::ConnectionRefused);
        assert_eq!(host.net.bind(address).err().unwrap().kind(), io::ErrorKind::AddrInUse);
        let _listener = bound.listen(16).unwrap();
        host.net.connect("127.0.0.1", address.port()).await.unwrap();
    });
}

#[test]
fn port_is_bound_again_while_former_connections_linger() {
    let runtime = Runtime::start(2).unwrap();
    let host = runtime.host();
    runtime.block_on(async {
        let mut listener = host.net.listen("127.0.0.1:0".parse().unwrap(), 16).unwrap();
        let address = listener.local_addr().unwrap();
        let _client = host.net.connect("127.0.0.1", address.port()).await.unwrap();
        let _lingering = poll_fn(|cx| listener.poll_accept(cx)).await.unwrap();
        drop(listener);
        let bound = host.net.bind(address).unwrap();
        assert_eq!(host.net.bind(address).err().unwrap().kind(), io::ErrorKind::AddrInUse);
        bound.listen(16).unwrap();
    });
}

#[test]
fn accepted_connections_are_probed_by_the_kernel() {
    const KEEPALIVE_TIMER: &str = "02:";
    let runtime = Runtime::start(2).unwrap();
    let host = runtime.host();
    runtime.block_on(async {
        let mut listener = host.net.listen("127.0.0.1:0".parse().unwrap(), 16).unwrap();
        let port = listener.local_addr().unwrap().port();
        let client = host.net.connect("127.0.0.1", port).await.unwrap();
        let _server = poll_fn(|cx| listener.poll_accept(cx)).await.unwrap();
        let peer = client.local_addr().unwrap().port();
        // Columns: number, local and remote address, state, queues, timer.
        // The list is no snapshot: one reading can repeat or miss a row while other sockets come and go.
        let sockets = ["/proc/net/tcp"; 2].map(|list| std::fs::read_to_string(list).unwrap()).concat();
        let rows = sockets.lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
        let own =
            rows.filter(|row| row[1].ends_with(&format!(":{port:04X}")) && row[2].ends_with(&format!(":{peer:04X}")));
        let timers: Vec<_> = own.map(|row| row[5].to_owned()).collect();
        assert!(!timers.is_empty() && timers.iter().all(|timer| timer.starts_with(KEEPALIVE_TIMER)), "{timers:?}");
    });
}

#[test]
fn the_process_tells_about_itself() {
    let registry = crate::metric::Registry::new();
    registry.register(Box::new(super::ProcessMetrics));
    let text = registry.text(crate::Monotonic(0));
    let value = |name: &str| -> f64 {
        let line = text.lines().find(|line| line.starts_with(&format!("{name} "))).unwrap();
        line.rsplit(' ').next().unwrap().parse().unwrap()
    };
    assert!(value("process_resident_memory_bytes") > 100_000.0);
    assert!(value("process_open_fds") >= 3.0 && value("process_max_fds") >= value("process_open_fds"));
    assert!(value("process_start_time_seconds") > 1.7e9);
    assert!(value("process_threads") >= 1.0);
}

#[test]
fn wrong_number_of_threads_is_an_error_that_names_the_variable() {
    let threads = |value: &str| super::runtime::default_threads(value.as_ref());
    assert_eq!(threads(" 8 ").unwrap(), 8);
    assert_eq!(threads("").unwrap(), std::thread::available_parallelism().unwrap().get());
    for wrong in ["0", "-1", "abc", "1000000"] {
        assert!(threads(wrong).unwrap_err().to_string().starts_with("TOKIO_WORKER_THREADS is"), "{wrong}");
    }
}

#[test]
fn read_without_waiting_misses_evicted_pages_in_the_middle_until_they_are_loaded() {
    const MIB: u64 = 1 << 20;
    let dir = tempfile::tempdir().unwrap();
    let file = RealDisk::new().open(&dir.path().join("a"), Open::CreateNew).unwrap();
    (0..6).for_each(|part| write_all_at(&*file, &vec![7; MIB as usize], part * MIB).unwrap());
    file.sync().unwrap();
    super::platform::drop_pages(file.descriptor().unwrap(), 2 * MIB, (2 * MIB).try_into().unwrap());
    let read = |at| crate::cold::without_waiting(|| file.read_at(&mut [0], at).ok());
    if read(3 * MIB).is_some() {
        return eprintln!("not tested: the temporary directory's file system reports no miss of the page cache");
    }
    assert!(!file.is_cached(0, 6 * MIB));
    file.read_ahead(0, 6 * MIB).unwrap();
    assert!(file.is_cached(0, 6 * MIB));
    assert_eq!(read(3 * MIB), Some(Some(1)));
}
