//! What the thread of a query allocates stays within the query's budget, for each kind of statement.
#![expect(unsafe_code, reason = "a global allocator that counts can only be declared so")]

use ottla_client::{Client, NewRecord, Topic};
use ottla_net::http::{Method, StatusCode};
use ottla_sql::{
    ConnectApi, QueryGate, QueryTimeout, ResultColumn, ResultSink, SqlEndpoints, SqlSession, Value, parse,
};
use ottla_testing::Broker;
use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::future::pending;
use std::ops::ControlFlow;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

const BUDGET_BYTES: usize = 2 << 20;
/// For the plan, the readers of records, and the row at hand.
const FIXED_BYTES: usize = 512 << 10;
const RECORDS: usize = 30_000;

/// Each of these needs more than the budget for the records of the test.
const STATEMENTS: &[&str] = &[
    "SELECT id FROM t ORDER BY name",
    "SELECT * FROM t ORDER BY id LIMIT 100000",
    "SELECT CAST(id AS DECIMAL(30, 9)) AS d FROM t ORDER BY 1",
    "SELECT DISTINCT id FROM t",
    "SELECT id, COUNT(*), AVG(id), MAX(name) FROM t GROUP BY id",
    "SELECT id FROM t GROUP BY ROLLUP (id, name)",
    "SELECT COUNT(DISTINCT id) FROM t",
    "SELECT ARRAY_LENGTH(ARRAY_AGG(tags)), MEDIAN(id) FROM t",
    "SELECT STRING_AGG(name, '' ORDER BY id) FROM t",
    "SELECT COUNT(*) FROM t a JOIN t b ON a.id = b.id",
    "SELECT COUNT(b.tags) FROM t a FULL JOIN t b ON a.id = b.id AND a.name = b.name",
    "SELECT SUM(id) OVER (ORDER BY id ROWS 1000 PRECEDING), RANK() OVER (ORDER BY name) FROM t",
    "SELECT id FROM t UNION SELECT -id FROM t",
    "SELECT COUNT(*) FROM t WHERE id IN (SELECT id FROM t)",
    "SELECT COUNT(*) FROM t a WHERE id IN (SELECT id FROM t b WHERE a.name = b.name)",
    "SELECT (SELECT MAX(id) FROM t b WHERE a.name = b.name AND a.id <= b.id) FROM t a",
    "SELECT name FROM t AS OF NOW",
    "SELECT n FROM t, UNNEST(GENERATE_SERIES(1, 1000)) n ORDER BY n",
    "SELECT id, COUNT(*) FROM t WINDOW TUMBLING (SIZE 1 HOUR) GROUP BY id",
    "SELECT id, COUNT(*) FROM t WINDOW SESSION (1 HOUR) GROUP BY id",
    "SELECT id, COUNT(*) FROM t GROUP BY id EMIT CHANGES",
    "SELECT MEDIAN(id) OVER (ORDER BY id ROWS 1000 PRECEDING) FROM t",
    "SELECT SPLIT(REPEAT('a', 300000 + id), '') FROM t",
    "SELECT * FROM t, GENERATE_SERIES(TIMESTAMP '2026-01-01', TIMESTAMP '2026-01-10', INTERVAL '1 second')",
];

static LIVE_BYTES: AtomicUsize = AtomicUsize::new(0);
static PEAK_BYTES: AtomicUsize = AtomicUsize::new(0);

thread_local! {
    static IS_QUERY: Cell<bool> = const { Cell::new(false) };
}

/// Notes in a byte behind each block whether the query has allocated it, because another thread may free it.
struct CountingAllocator;

fn with_mark(layout: Layout) -> Layout {
    Layout::from_size_align(layout.size() + 1, layout.align()).unwrap_or(layout)
}

// SAFETY: each block comes from the system's allocator with one more byte, and counting allocates nothing.
unsafe impl GlobalAlloc for CountingAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        if IS_QUERY.get() {
            PEAK_BYTES.fetch_max(LIVE_BYTES.fetch_add(layout.size(), Relaxed) + layout.size(), Relaxed);
        }
        // SAFETY: the layout is not empty, and the mark is the last byte of the block.
        unsafe {
            let block = System.alloc(with_mark(layout));
            if !block.is_null() {
                block.add(layout.size()).write(IS_QUERY.get().into());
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
static ALLOCATOR: CountingAllocator = CountingAllocator;

/// Has no workers, and drops all rows.
struct Nowhere;

impl ConnectApi for Nowhere {
    fn send(
        &self,
        _: Method,
        _: &str,
        _: Option<&serde_json::Value>,
    ) -> Result<(StatusCode, serde_json::Value), String> {
        Err("there are no workers".to_owned())
    }
}

impl ResultSink for Nowhere {
    fn columns(&mut self, _: Vec<ResultColumn>, _: bool) {}

    fn row(&mut self, _: &[Value]) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    fn deletion(&mut self, _: &[Value]) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    fn pause(&mut self, is_waiting: bool) -> ControlFlow<()> {
        if is_waiting { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    }

    fn done(&mut self, _: &str) {}

    fn warn(&mut self, _: &str) {}
}

/// Returns the most bytes that a statement has had at one time, and its error.
async fn measured(gate: &QueryGate, client: &Client, statement: &str) -> (usize, Option<String>) {
    let (client, connect) = (client.clone(), Box::new(Nowhere));
    let session = SqlSession::new(SqlEndpoints {
        client,
        registry: None,
        registry_url: None,
        connect,
        masks: None,
        protection: None,
    });
    let script = format!("SET 'select.memory.max.bytes'='{BUDGET_BYTES}'; {statement}");
    let work = move |mut session: SqlSession, _| {
        let before = LIVE_BYTES.load(Relaxed);
        PEAK_BYTES.store(before, Relaxed);
        IS_QUERY.set(true);
        let outcome = parse(&script).and_then(|all| all.iter().try_for_each(|it| session.execute(it, &mut Nowhere)));
        (PEAK_BYTES.load(Relaxed) - before, outcome.err().map(|error| error.to_string()))
    };
    gate.run(session, QueryTimeout { time_max: Duration::from_secs(3600), advice: "" }, pending(), work)
        .await
        .expect("the gate is idle")
}

#[tokio::test]
async fn no_statement_allocates_more_than_its_budget() {
    let broker = Broker::start().await;
    let client = Client::connect(broker.address()).await.unwrap();
    client.admin().create(Topic::named("t")).await.unwrap();
    let producer = client.producer().start().await.unwrap();
    for id in 0..RECORDS {
        let value = format!(r#"{{"id":{id},"name":"n{id}","tags":[1]}}"#);
        drop(producer.enqueue(NewRecord::to("t").key(&id.to_string()).value(&value)).await.unwrap());
    }
    producer.flush().await.unwrap();

    let gate = QueryGate::new("query", 1, Duration::ZERO);
    // The first statement also opens the connections.
    assert_eq!(measured(&gate, &client, "SELECT COUNT(*) FROM t").await.1, None);

    for statement in STATEMENTS {
        let (peak, error) = measured(&gate, &client, statement).await;

        assert!(error.as_ref().is_some_and(|it| it.contains("bytes of memory")), "{statement}: {error:?}");
        assert!((BUDGET_BYTES / 3..BUDGET_BYTES + FIXED_BYTES).contains(&peak), "{statement} has taken {peak} bytes");
    }
    let (peak, error) = measured(&gate, &client, "SELECT GENERATE_SERIES(1, 1000000)").await;
    assert!(error.is_some() && peak < FIXED_BYTES, "a series has taken {peak} bytes");
}
