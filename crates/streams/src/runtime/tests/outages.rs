//! Slow closures, and brokers that are unavailable for a while.

use super::Bench;
use crate::runtime::{State, Streams, StreamsError};
use crate::{StreamsBuilder, TimeWindows, Topology};
use ottla_client::data::DataFault;
use ottla_client::{NewRecord, Place, Start};
use ottla_testing::{ApiKey, ErrorCode};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{sleep, spawn};
use std::time::Duration;

const RECORD_TIME: Duration = Duration::from_millis(50);
/// Longest wait for the next result.
const PATIENCE: Duration = Duration::from_secs(90);

/// Counts the keys of `jobs` slowly. With a cache, the slow closure runs only at a commit.
fn slow_counts(is_cached: bool) -> Topology {
    let builder = StreamsBuilder::new();
    let counts = builder.stream::<i64, i64>("jobs").group_by_key().count().named("counts").cached(is_cached);
    counts.to_stream().peek(|_, _| sleep(RECORD_TIME)).to("done");
    builder.build().unwrap()
}

/// Shortens the time limits of requests from minutes to a second.
fn impatient(streams: Streams) -> Streams {
    let names = ["default.api.timeout.ms", "request.timeout.ms", "max.block.ms"];
    names.iter().fold(streams.set("delivery.timeout.ms", 1100), |streams, name| streams.set(name, 1000))
}

impl Bench {
    fn with_jobs(count: i64) -> Bench {
        let bench = Bench::new();
        bench.create("done", 1);
        bench.runtime.block_on(async {
            let producer = bench.client.producer().start().await.unwrap();
            for job in 0..count {
                drop(producer.enqueue(NewRecord::to("jobs").key(job).value(job)).await.unwrap());
            }
            producer.flush().await.unwrap();
        });
        bench
    }

    /// Waits for the committed results of so many jobs, and returns all results by job.
    fn results(&self, jobs: i64) -> Vec<(i64, i64)> {
        self.runtime.block_on(async {
            let reader = self.client.reader().topics(["done"]).start_at(Start::Earliest);
            let mut reader = reader.set("isolation.level", "read_committed").start().await.unwrap();
            let (mut results, mut missing) = (Vec::new(), jobs);
            while missing > 0 {
                let record = tokio::time::timeout(PATIENCE, reader.next()).await.expect("results are committed");
                let record = record.unwrap().unwrap();
                let job = record.key::<i64>().unwrap();
                missing -= i64::from(results.iter().all(|(known, _)| *known != job));
                results.push((job, record.value::<i64>().unwrap()));
            }
            results.sort_unstable();
            results
        })
    }

    fn stop_broker_for(&mut self, outage: Duration) {
        self.runtime.block_on(self.broker.stop());
        sleep(outage);
        self.runtime.block_on(self.broker.restart());
    }
}

fn each_once(jobs: i64) -> Vec<(i64, i64)> {
    (0..jobs).map(|job| (job, 1)).collect()
}

fn work_through_an_outage(jobs: i64, outage: Duration, settings: fn(Streams) -> Streams) {
    let mut bench = Bench::with_jobs(jobs);
    let streams = Streams::new("app", slow_counts(false)).bootstrap(bench.broker.address()).exactly_once();
    let running = settings(streams.set("state.dir", bench.state.path().display())).start().unwrap();
    bench.results(jobs / 10);
    bench.stop_broker_for(outage);
    assert_eq!(bench.results(jobs), each_once(jobs));
    assert!(matches!(running.state(), State::Running | State::Rebalancing));
}

#[test]
fn slow_records_count_once_across_an_outage() {
    // All records together take longer than the member may go without a poll.
    work_through_an_outage(80, Duration::from_secs(5), |streams| impatient(streams).set("max.poll.interval.ms", 3000));
}

#[test]
#[ignore = "takes minutes"]
fn two_thousand_slow_records_count_once_across_90_seconds_without_brokers() {
    work_through_an_outage(2000, Duration::from_secs(90), |streams| streams);
}

#[test]
fn a_slow_closure_behind_a_cache_is_committed_in_smaller_portions() {
    let bench = Bench::with_jobs(50);
    let streams = bench.application(slow_counts(true)).exactly_once().set("commit.interval.ms", 500);
    let _running = streams.set("max.poll.interval.ms", 1500).start().unwrap();
    assert_eq!(bench.results(50), each_once(50));
}

#[test]
fn at_least_once_loses_no_result_in_an_outage() {
    let mut bench = Bench::with_jobs(40);
    let _running = impatient(bench.application(slow_counts(false))).start().unwrap();
    bench.results(4);
    bench.stop_broker_for(Duration::from_secs(3));
    let mut results = bench.results(40);
    results.dedup_by_key(|(job, _)| *job);
    assert!(results.iter().map(|(job, _)| *job).eq(0..40), "{results:?}");
}

#[test]
fn an_outage_ends_the_instance_after_the_task_timeout() {
    let bench = Bench::with_jobs(1);
    bench.broker.answer(ApiKey::OffsetCommit, ErrorCode::COORDINATOR_NOT_AVAILABLE).always();
    let streams = bench.application(slow_counts(false)).set("main.consumer.default.api.timeout.ms", 500);
    let error = streams.set("task.timeout.ms", 500).start().unwrap().wait().unwrap_err();
    assert!(matches!(error, StreamsError::Commit(_)), "{error}");
}

#[test]
fn the_start_waits_for_brokers_unless_it_has_a_timeout() {
    let mut bench = Bench::new();
    bench.runtime.block_on(bench.broker.stop());
    let patient = bench.streams().set("admin.default.api.timeout.ms", 500);
    let starting = spawn(|| patient.start());
    let error = bench.streams().set("ottla.start.timeout.ms", 1500).start().map(drop).unwrap_err();
    assert!(matches!(error, StreamsError::Connect(_)), "{error}");
    bench.runtime.block_on(bench.broker.restart());
    let running = starting.join().unwrap().unwrap();
    bench.wait_for("first", 1);
    running.close().unwrap();
}

#[test]
fn row_keeps_its_time_if_its_registry_is_down_when_it_is_stamped() {
    let bench = Bench::new();
    bench.create("timed", 1);
    bench.runtime.block_on(async {
        let producer = bench.client.producer().start().await.unwrap();
        for time in [1_i64, 5000] {
            producer.send(NewRecord::to("timed").key("k").value(time)).await.unwrap();
        }
    });
    let is_down = AtomicBool::new(true);
    let builder = StreamsBuilder::new();
    let rows = builder.try_stream_with_time::<String, i64>("timed", move |record| {
        if *record.value > 1 && is_down.swap(false, Ordering::Relaxed) {
            return Err(Place::value(record.topic).error(DataFault::unavailable("it is down".to_owned())).into());
        }
        Ok(*record.value)
    });
    let counts = rows.group_by_key().windowed_by(TimeWindows::tumbling(Duration::from_secs(1))).count().emit_final();
    counts.updates().select_key(|window, _| window.key.clone()).to("word-counts");
    let _running = bench.application(builder.build().unwrap()).set("ottla.time.model", "watermarks").start().unwrap();
    bench.wait_for("k", 1);
}
