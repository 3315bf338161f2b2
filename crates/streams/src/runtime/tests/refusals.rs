//! What an application says when it cannot start or go on: which topic, record or directory it is, and what to do.

use super::{Bench, word_counts};
use crate::runtime::{Streams, StreamsError};
use crate::{StreamsBuilder, Topology};
use ottla_client::admin::Topic;

impl Bench {
    /// Returns why an application does not start.
    fn refusal(&self, topology: Topology) -> String {
        let error = self.application(topology).start().map(drop).unwrap_err();
        error.to_string()
    }

    pub(super) fn application(&self, topology: Topology) -> Streams {
        let streams = Streams::new("app", topology).bootstrap(self.broker.address());
        streams.set("commit.interval.ms", 50).set("state.dir", self.state.path().join("one").display())
    }

    pub(super) fn create(&self, topic: &str, partitions: i32) {
        let topic = Topic::named(topic).partitions(partitions).replicas(1);
        self.runtime.block_on(self.client.admin().create(topic)).unwrap();
    }
}

/// A count whose store has this name, or a generated one.
fn counts(name: Option<&str>) -> Topology {
    let builder = StreamsBuilder::new();
    let counts = builder.stream::<(), String>("lines").group_by(|_, line| line.clone()).count();
    let counts = if let Some(name) = name { counts.named(name) } else { counts };
    counts.to("word-counts");
    builder.build().unwrap()
}

#[test]
fn input_topics_that_do_not_fit_are_named() {
    let bench = Bench::new();
    let joined = |other: &str| {
        let builder = StreamsBuilder::new();
        let table = builder.table::<String, String>(other);
        builder.stream::<String, String>("lines").join_table(&table, |_, line, _| line.clone()).to("word-counts");
        builder.build().unwrap()
    };
    assert_eq!(bench.refusal(joined("people")), "topic people does not exist: create it before the application starts");
    bench.create("people", 2);
    assert_eq!(
        bench.refusal(joined("people")),
        "people has 2 partitions and lines has 3, but they are joined: give them equal numbers, or put .repartition() before the join"
    );
}

#[test]
fn a_topic_of_the_application_with_other_partitions_is_named() {
    let bench = Bench::new();
    bench.create("app-counts-changelog", 5);
    assert_eq!(
        bench.refusal(word_counts()),
        "topic app-counts-changelog has 5 partitions, but the application needs 3, because an input topic has another number of partitions than before. Give the input topic 5 partitions again, or stop all instances and process everything anew after ottla streams-application-reset"
    );
}

#[test]
fn a_store_that_has_lost_its_state_to_another_name_is_refused() {
    let bench = Bench::new();
    // Another application has a name that begins alike.
    let other = Streams::new("app-2", counts(None)).bootstrap(bench.broker.address());
    let other = other.set("state.dir", bench.state.path().join("other").display()).start().unwrap();
    bench.wait_for("first", 1);
    other.close().unwrap();
    let running = bench.application(counts(Some("counts"))).start().unwrap();
    bench.say("a");
    bench.wait_for("a", 1);
    running.close().unwrap();
    assert_eq!(
        bench.refusal(counts(Some("totals"))),
        "the topology has a new store totals, and no longer the store counts, whose state is in topic app-counts-changelog. If they are the same, name it: .named(\"counts\"). If they are not, set topology.changed=accept, and totals begins empty"
    );
    let accepting = bench.application(counts(Some("totals"))).set("topology.changed", "accept");
    accepting.start().unwrap().close().unwrap();
    // From then on, both have their state.
    bench.application(counts(Some("totals"))).start().unwrap().close().unwrap();
}

#[test]
fn a_state_directory_has_one_instance() {
    let bench = Bench::new();
    let running = bench.application(word_counts()).start().unwrap();
    let path = bench.state.path().join("one/app");
    assert_eq!(
        bench.refusal(word_counts()),
        format!(
            "state directory {} is used by another process: give each instance on a machine a state.dir of its own",
            path.display()
        )
    );
    running.close().unwrap();
}

#[test]
fn a_record_that_cannot_be_read_is_named_when_it_ends_the_application() {
    let bench = Bench::new();
    let builder = StreamsBuilder::new();
    builder.stream::<(), i64>("lines").to("word-counts");
    let error = bench.application(builder.build().unwrap()).start().unwrap().wait().unwrap_err();
    assert!(matches!(error, StreamsError::Process(_)), "{error}");
    let text = ["lines-0", "lines-1", "lines-2"].iter().fold(error.to_string(), |text, at| text.replace(at, "lines-N"));
    assert_eq!(
        text,
        "operator KSTREAM-SOURCE-0000000000 failed on the record at lines-N, offset 0: the value of a record of topic lines has 5 bytes, but i64 takes 8: the topic holds another type. To go on without such records, name a topic for them with dead_letters, or decide with on_error"
    );
}

#[test]
fn brokers_without_transactions_cannot_do_exactly_once() {
    assert_eq!(
        StreamsError::NoTransactions.to_string(),
        "processing.guarantee=exactly_once_v2 needs transactions as Kafka has them since 2.5, which these brokers lack: update the brokers, or set processing.guarantee=at_least_once"
    );
}
