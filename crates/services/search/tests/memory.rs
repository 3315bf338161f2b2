//! What a merge and its client allocate stays within the merge's memory, also with the fetches ahead.
#![expect(clippy::unwrap_used, reason = "a test fails by unwrap")]
#![expect(unsafe_code, reason = "a global allocator that counts can only be declared so")]

use ottla_client::{Client, NewRecord, Topic, Wait};
use ottla_search::Cursor;
use ottla_search::ordered::{Merge, Step};
use ottla_testing::Broker;
use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::ops::ControlFlow;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

const PARTITIONS: i32 = 120;
const ROUNDS: i32 = 4;
/// The sizes of the records, by partition.
const SIZES: [usize; 6] = [20, 700_000, 300, 40_000, 5_000, 300_000];

static LIVE_BYTES: AtomicUsize = AtomicUsize::new(0);
static PEAK_BYTES: AtomicUsize = AtomicUsize::new(0);

thread_local! {
    static IS_READER: Cell<bool> = const { Cell::new(false) };
}

/// Notes in a byte behind each block whether the reader has allocated it, because the broker runs in this process too.
struct ReaderAllocator;

fn with_mark(layout: Layout) -> Layout {
    Layout::from_size_align(layout.size() + 1, layout.align()).unwrap_or(layout)
}

// SAFETY: each block comes from the system's allocator with one more byte, and counting allocates nothing.
unsafe impl GlobalAlloc for ReaderAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        if IS_READER.get() {
            PEAK_BYTES.fetch_max(LIVE_BYTES.fetch_add(layout.size(), Relaxed) + layout.size(), Relaxed);
        }
        // SAFETY: the layout is not empty, and the mark is the last byte of the block.
        unsafe {
            let block = System.alloc(with_mark(layout));
            if !block.is_null() {
                block.add(layout.size()).write(IS_READER.get().into());
            }
            block
        }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        // SAFETY: `alloc` has made the block with this layout, and has written its mark.
        unsafe {
            LIVE_BYTES.fetch_sub(usize::from(block.add(layout.size()).read()) * layout.size(), Relaxed);
            System.dealloc(block, with_mark(layout));
        }
    }
}

#[global_allocator]
static ALLOCATOR: ReaderAllocator = ReaderAllocator;

/// Writes one batch to each partition in each round.
async fn fill(client: &Client, topic: &str, codec: &str) {
    client.admin().create(Topic::named(topic).partitions(PARTITIONS)).await.unwrap();
    let producer = client.producer().set("compression.type", codec).start().await.unwrap();
    let bytes = vec![b'x'; 1 << 20];
    let record = |(partition, size): (i32, &usize)| NewRecord::to(topic).partition(partition).value(&bytes[..*size]);
    for _ in 0..ROUNDS {
        producer.send_all(&Vec::from_iter((0..PARTITIONS).zip(SIZES.iter().cycle()).map(record))).await.unwrap();
    }
}

/// Reads a topic with a client that has a thread of its own. Returns the most bytes that both threads have had at one time.
fn peak_bytes(address: &str, topic: &str) -> usize {
    let client = Client::connect(address).wait().unwrap();
    let (sender, marked) = std::sync::mpsc::channel();
    let mark = async move { sender.send(IS_READER.replace(true)).unwrap() };
    let _task = client.host().tasks.spawn("mark", Box::pin(mark));
    marked.recv().unwrap();
    IS_READER.set(true);
    let before = LIVE_BYTES.load(Relaxed);
    PEAK_BYTES.store(before, Relaxed);
    let all = Cursor((0..PARTITIONS).map(|partition| (partition, 0..ROUNDS.into())).collect());
    let mut records = 0;
    let read = Merge::new(&client, &[(topic, &all)], false).run(&mut |step| {
        records += i32::from(matches!(step, Step::Record(_)));
        ControlFlow::<()>::Continue(())
    });
    assert!(read.unwrap().is_continue());
    assert_eq!(records, PARTITIONS * ROUNDS);
    PEAK_BYTES.load(Relaxed) - before
}

#[tokio::test]
async fn skewed_partitions_are_merged_within_a_fixed_memory() {
    let broker = Broker::start().await;
    let client = Client::connect(broker.address()).await.unwrap();
    // Decompressed batches can fill the 24 MiB by themselves, and a fetch with its response comes on top.
    for (codec, mib_max) in [("none", 24), ("lz4", 30)] {
        fill(&client, codec, codec).await;
        let address = broker.address().to_owned();
        let (sender, peak) = tokio::sync::oneshot::channel();
        std::thread::spawn(move || sender.send(peak_bytes(&address, codec)));

        let peak = peak.await.unwrap();

        assert!((8 << 20..mib_max << 20).contains(&peak), "the topic {codec} has taken {peak} bytes");
    }
}
