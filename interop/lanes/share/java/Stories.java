import static org.apache.kafka.clients.consumer.AcknowledgeType.ACCEPT;
import static org.apache.kafka.clients.consumer.AcknowledgeType.REJECT;
import static org.apache.kafka.clients.consumer.AcknowledgeType.RELEASE;
import static org.apache.kafka.clients.consumer.AcknowledgeType.RENEW;

import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.NewPartitions;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.admin.RecordsToDelete;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;

/**
 * Rules of share groups as Kafka's unmodified client sees them: `Stories ADDRESS SERVER [ONLY]`. Stories named `test…` check the rule
 * of the case with that name in Kafka's ShareConsumer*Test. Those named `refuses…` are bad input; `ottla…` need Ottla.
 */
public class Stories {
    private static final int AT_ONCE = 4;
    private static final String LETTERS_ALLOWED = "errors.deadletterqueue.group.enable=true";
    private final Queue queue;

    Stories(Queue queue) {
        this.queue = queue;
    }

    public static void main(String[] arguments) throws Exception {
        String kinds = arguments[1].equals("ottla") ? "(test|refuses|ottla).*" : "(test|refuses).*";
        var pool = Executors.newFixedThreadPool(AT_ONCE);
        List<Future<String>> results = new ArrayList<>();
        for (Method story : Arrays.stream(Stories.class.getDeclaredMethods()).sorted(Comparator.comparing(Method::getName)).toList()) {
            if (story.getName().matches(kinds) && (arguments.length < 3 || story.getName().contains(arguments[2]))) {
                results.add(pool.submit(() -> tell(arguments[0], story)));
            }
        }
        for (var result : results) {
            System.out.println(result.get());
        }
        System.exit(0);
    }

    private static String tell(String address, Method story) throws Exception {
        try (var queue = new Queue(address, story.getName(), 1)) {
            story.invoke(new Stories(queue));
            return "ok   " + story.getName();
        } catch (InvocationTargetException error) {
            error.getCause().printStackTrace();
            return "FAIL " + story.getName() + ": " + error.getCause();
        }
    }

    void testExplicitAcknowledgeReleasePollAccept() throws Exception {
        queue.send("a", "b");
        var member = queue.join();
        Queue.equal(Queue.take(member, 2, value -> value.equals("a") ? RELEASE : ACCEPT), "a#1 b#1");
        Queue.equal(Queue.accept(member, 1), "a#2");
        queue.lags(0);
    }

    void testImplicitAcknowledgeCommitSync() throws Exception {
        queue.send("a", "b");
        var member = queue.join("share.acknowledgement.mode=implicit");
        Queue.equal(Queue.poll(member).size(), 2);
        Queue.equal(Queue.commit(member), "stored");
        queue.lags(0);
    }

    void testExplicitAcknowledgeReleaseClose() throws Exception {
        queue.send("a", "b");
        var first = queue.join();
        first.acknowledge(Queue.poll(first).get(0), ACCEPT);
        first.close();
        Queue.equal(Queue.accept(queue.join(), 1), "b#2");
    }

    void testHeaders() throws Exception {
        var sent = new ProducerRecord<String, String>(queue.name, 0, 1234L, null, "a");
        sent.headers().add("h", new byte[] {1}).add("h", null);
        queue.send(sent);
        var record = Queue.poll(queue.join()).get(0);
        Queue.equal(List.of(record.headers(), record.timestamp()), List.of(sent.headers(), 1234L));
    }

    void testPollRecordsGreaterThanMaxBytes() throws Exception {
        queue.send("x".repeat(10_000));
        Queue.equal(Queue.poll(queue.join("fetch.max.bytes=1")).get(0).value().length(), 10_000);
    }

    void testPollInBatchOptimizedMode() throws Exception {
        queue.send(numbers(10));
        Queue.equal(Queue.poll(queue.join("max.poll.records=3")).size(), 10);
    }

    void testPollInRecordLimitMode() throws Exception {
        queue.send(numbers(10));
        String[] settings = {"max.poll.records=3", "share.acquire.mode=record_limit"};
        var member = queue.join(settings);
        Queue.equal(Queue.accept(member, 1), "0#1 1#1 2#1");
        Queue.equal(Queue.accept(member, 1), "3#1 4#1 5#1");
    }

    void testAcquisitionLockTimeoutOnConsumer() throws Exception {
        queue.set("share.record.lock.duration.ms=3000");
        var holder = queue.join();
        long sent = System.currentTimeMillis();
        queue.send("a");
        Queue.poll(holder);
        long held = System.currentTimeMillis();
        var record = Queue.poll(queue.join()).get(0);
        Queue.atLeast(record.deliveryCount().orElseThrow(), 2, "the delivery count");
        Queue.atLeast(System.currentTimeMillis() - sent, 3000, "the time until the second delivery");
        Queue.atLeast(25_000, System.currentTimeMillis() - held, "the bound of that time, below the default lock,");
    }

    void testAcknowledgementCommitCallbackInvalidRecordStateException() throws Exception {
        queue.set("share.record.lock.duration.ms=1000");
        queue.send("a");
        var late = queue.join();
        var record = Queue.poll(late).get(0);
        queue.set("share.record.lock.duration.ms=30000");
        var holder = queue.join();
        var again = Queue.poll(holder).get(0);
        late.acknowledge(record, REJECT);
        Queue.equal(Queue.commit(late), "InvalidRecordStateException");
        queue.lags(1);
        holder.acknowledge(again, ACCEPT);
        Queue.equal(Queue.commit(holder), "stored");
        queue.lags(0);
    }

    void testRenewAcknowledgementOnCommitSync() throws Exception {
        queue.set("share.record.lock.duration.ms=8000");
        queue.send("a");
        var member = queue.join();
        var record = Queue.poll(member).get(0);
        for (long end = System.currentTimeMillis() + 10_000; System.currentTimeMillis() < end; Thread.sleep(500)) {
            member.acknowledge(record, RENEW);
            Queue.equal(Queue.commit(member), "stored");
            record = Queue.poll(member).get(0);
        }
        member.acknowledge(record, ACCEPT);
        Queue.equal(Queue.commit(member) + record.deliveryCount().orElseThrow(), "stored1");
    }

    void testRenewAcknowledgementDisabled() throws Exception {
        queue.set("share.renew.acknowledge.enable=false");
        queue.send("a");
        var member = queue.join();
        member.acknowledge(Queue.poll(member).get(0), RENEW);
        Queue.equal(Queue.commit(member), "InvalidRecordStateException");
    }

    void testBehaviorOnDeliveryCountBoundary() throws Exception {
        queue.set("share.delivery.count.limit=3");
        queue.send("a");
        var member = queue.join();
        Queue.equal(Queue.take(member, 3, value -> RELEASE), "a#1 a#2 a#3");
        queue.send("b");
        Queue.equal(Queue.accept(member, 1), "b#1");
        queue.lags(0);
    }

    void testDynamicDeliveryCountLimitDecreaseArchivesRecords() throws Exception {
        queue.send("a");
        var member = queue.join();
        Queue.equal(Queue.take(member, 2, value -> RELEASE), "a#1 a#2");
        var record = Queue.poll(member).get(0);
        queue.set("share.delivery.count.limit=2");
        member.acknowledge(record, RELEASE);
        Queue.equal(Queue.commit(member), "stored");
        queue.lags(0);
    }

    void testFetchWithThrottledDelivery() throws Exception {
        queue.send(numbers(16));
        var member = queue.join();
        int largestLastAttempt = 0;
        for (int deliveries = 0; deliveries < 5 * 16;) {
            var records = Queue.poll(member);
            if (records.stream().anyMatch(record -> record.deliveryCount().orElseThrow() == 5)) {
                largestLastAttempt = Math.max(largestLastAttempt, records.size());
            }
            records.forEach(record -> member.acknowledge(record, RELEASE));
            Queue.equal(Queue.commit(member), "stored");
            deliveries += records.size();
        }
        Queue.equal(largestLastAttempt, 1);
        queue.lags(0);
    }

    void testShareAutoOffsetResetDefaultValue() throws Exception {
        queue.set("share.auto.offset.reset=latest");
        queue.send("old");
        Queue.equal(firstOfLatest(queue.join()), "new");
    }

    void testShareAutoOffsetResetByDuration() throws Exception {
        queue.set("share.auto.offset.reset=by_duration:PT1H");
        queue.send(new ProducerRecord<>(queue.name, 0, System.currentTimeMillis() - 7_200_000, "k", "old"));
        queue.send("new");
        Queue.equal(Queue.accept(queue.join(), 1), "new#1");
    }

    void testLsoMovementByRecordsDeletion() throws Exception {
        queue.send("a");
        // In the default mode, the client may fetch the next records before they are deleted.
        var member = queue.join("share.acquire.mode=record_limit", "max.poll.records=1");
        var held = Queue.poll(member).get(0);
        queue.send("b", "c");
        queue.send("d");
        queue.admin.deleteRecords(Map.of(queue.first, RecordsToDelete.beforeOffset(3))).all().get();
        member.acknowledge(held, ACCEPT);
        Queue.equal(Queue.accept(member, 1), "d#1");
        queue.lags(0);
    }

    void testControlRecordsSkipped() throws Exception {
        transactions();
        var member = queue.join();
        Queue.equal(Queue.accept(member, 3), "committed#1 aborted#1 plain#1");
        queue.send("last");
        Queue.equal(Queue.accept(member, 1), "last#1");
        queue.lags(0);
    }

    void testReadCommittedIsolationLevel() throws Exception {
        queue.set("share.isolation.level=read_committed");
        transactions();
        var member = queue.join();
        Queue.equal(Queue.accept(member, 2), "committed#1 plain#1");
        queue.send("last");
        Queue.equal(Queue.accept(member, 1), "last#1");
        queue.lags(0);
    }

    void testAddedPartitionsOfKnownTopicStartAtOffsetZero() throws Exception {
        queue.set("share.auto.offset.reset=latest");
        var first = queue.join();
        firstOfLatest(first);
        first.close();
        queue.admin.createPartitions(Map.of(queue.name, NewPartitions.increaseTo(2))).all().get();
        queue.send(new ProducerRecord<>(queue.name, 1, "k", "added"));
        var second = queue.join("share.acknowledgement.mode=implicit");
        Queue.until("the record of the new partition", () -> Queue.poll(second).stream().anyMatch(record -> record.partition() == 1));
    }

    void testSubscriptionAndPollFollowedByTopicDeletion() throws Exception {
        String other = queue.name + "-other";
        queue.create(other, 1);
        var member = queue.join();
        member.subscribe(List.of(queue.name, other));
        queue.send(new ProducerRecord<>(other, "doomed"));
        Queue.equal(Queue.accept(member, 1), "doomed#1");
        queue.admin.deleteTopics(List.of(other)).all().get();
        queue.send("a");
        Queue.equal(Queue.accept(member, 1), "a#1");
    }

    void testSharePartitionLagWithReleaseAcknowledgement() throws Exception {
        queue.send("a", "b", "c");
        Queue.take(queue.join(), 3, value -> value.equals("a") ? RELEASE : value.equals("b") ? REJECT : ACCEPT);
        queue.lags(1);
    }

    void testSharePartitionLagAfterAlterShareGroupOffsets() throws Exception {
        acceptAndLeave("a", "b");
        queue.admin.alterShareGroupOffsets(queue.name, Map.of(queue.first, 1L)).all().get();
        queue.lags(1);
        Queue.equal(Queue.accept(queue.join(), 1), "b#1");
    }

    void testSharePartitionLagAfterDeleteShareGroupOffsets() throws Exception {
        acceptAndLeave("a", "b");
        queue.admin.deleteShareGroupOffsets(queue.name, Set.of(queue.name)).all().get();
        Queue.equal(queue.lag(), -1L);
        Queue.equal(Queue.accept(queue.join(), 2), "a#1 b#1");
    }

    void testMixedAcknowledgementTypesWrittenToDlq() throws Exception {
        queue.withDeadLetters(LETTERS_ALLOWED);
        queue.set("share.delivery.count.limit=2");
        queue.send("accept", "reject", "release");
        Queue.take(queue.join(), 4, value -> value.equals("accept") ? ACCEPT : value.equals("reject") ? REJECT : RELEASE);
        Queue.equal(queue.letters(2), List.of("1#1 null null", "2#2 null null"));
        queue.lags(0);
    }

    void testRejectedRecordsWrittenToDlqWithCopyRecordEnabled() throws Exception {
        queue.withDeadLetters(LETTERS_ALLOWED);
        queue.set("errors.deadletterqueue.copy.record.enable=true");
        queue.send("a", "b");
        Queue.take(queue.join(), 2, value -> REJECT);
        Queue.equal(queue.letters(2), List.of("0#1 key-a a", "1#1 key-b b"));
    }

    void testDlqNotTriggeredWhenGatedOff() throws Exception {
        queue.withDeadLetters();
        queue.send("a");
        Queue.take(queue.join(), 1, value -> REJECT);
        queue.lags(0);
        var letters = new TopicPartition("dlq." + queue.name, 0);
        Queue.equal(queue.admin.listOffsets(Map.of(letters, OffsetSpec.latest())).all().get().get(letters).offset(), 0L);
    }

    void refusesSettingsOutsideOfTheBrokersBounds() throws Exception {
        String invalid = "InvalidConfigurationException: ";
        Queue.equal(refusedSetting("share.delivery.count.limit=11"), invalid + "share.delivery.count.limit must be in the range 2 to 10 inclusive.");
        Queue.equal(refusedSetting("share.record.lock.duration.ms=60001"),
            invalid + "share.record.lock.duration.ms must be in the range 1000 to 60000 inclusive.");
        Queue.equal(refusedSetting("errors.deadletterqueue.topic.name=__x"),
            invalid + "errors.deadletterqueue.topic.name: DLQ topic name must not start with '__'");
        Queue.equal(refusedSetting("share.nothing=1"), invalid + "Unknown group config name: share.nothing");
    }

    void refusesAShareConsumerInAConsumerGroup() throws Exception {
        var committed = Map.of(queue.first, new OffsetAndMetadata(7));
        queue.send("a");
        queue.admin.alterConsumerGroupOffsets(queue.name, committed).all().get();
        Queue.equal(Queue.refusal(() -> Queue.poll(queue.join())), "GroupIdNotFoundException: Group " + queue.name + " is not a share group.");
        Queue.equal(queue.admin.listConsumerGroupOffsets(queue.name).partitionsToOffsetAndMetadata().get(), committed);
    }

    void refusesAConsumerInAShareGroup() throws Exception {
        acceptAndLeave("a");
        var reader = queue.reader("group.id=" + queue.name, "group.protocol=consumer", "enable.auto.commit=false");
        reader.subscribe(List.of(queue.name));
        Queue.equal(Queue.refusal(() -> reader.poll(Duration.ofSeconds(60))).split(":")[0], "GroupIdNotFoundException");
        queue.lags(0);
    }

    void refusesToChangeAGroupWithMembers() throws Exception {
        queue.send("a");
        Queue.accept(queue.join(), 1);
        var changes = List.of(queue.admin.alterShareGroupOffsets(queue.name, Map.of(queue.first, 0L)).all(),
            queue.admin.deleteShareGroupOffsets(queue.name, Set.of(queue.name)).all(), queue.admin.deleteShareGroups(List.of(queue.name)).all());
        for (var change : changes) {
            Queue.equal(Queue.refusal(change::get).split(":")[0], "GroupNotEmptyException");
        }
        queue.lags(0);
    }

    void ottlaRetriesKeepTheirDistance() throws Exception {
        queue.set("ottla.share.retry.backoff.ms=400", "ottla.share.retry.backoff.max.ms=1000");
        queue.send("a");
        var member = queue.join();
        var record = Queue.poll(member).get(0);
        for (long distance : new long[] {400, 800, 1000, 1000}) {
            long released = System.currentTimeMillis();
            member.acknowledge(record, RELEASE);
            record = Queue.poll(member).get(0);
            Queue.atLeast(System.currentTimeMillis() - released, distance, "the wait for delivery " + record.deliveryCount());
        }
    }

    void ottlaDelayedRecordsAreNeverEarlyAndHoldUpNoOthers() throws Exception {
        queue.set("ottla.share.delay.ms=1000");
        var member = queue.join();
        queue.send("first");
        Queue.accept(member, 1);
        long now = System.currentTimeMillis();
        for (long ahead : new long[] {3_000_000, 2000, 0, 1000, -5000}) {
            queue.send(new ProducerRecord<>(queue.name, 0, now + ahead, "k", "in " + ahead));
        }
        for (int left = 4; left > 0;) {
            for (var record : Queue.poll(member)) {
                Queue.atLeast(System.currentTimeMillis(), record.timestamp() + 1000, "the time of the delivery of " + record.value());
                member.acknowledge(record, ACCEPT);
                left--;
            }
        }
        Queue.equal(Queue.commit(member), "stored");
        queue.lags(1);
    }

    void ottlaARetryHoldsUpItsKeyAndNoOther() throws Exception {
        queue.set("ottla.share.ordering=key", "ottla.share.retry.backoff.ms=60000");
        for (String value : List.of("a1", "a2", "b1", "b2", "b3")) {
            queue.send(new ProducerRecord<>(queue.name, value.substring(0, 1), value));
        }
        var member = queue.join();
        Queue.equal(Queue.take(member, 4, value -> value.equals("a1") ? RELEASE : ACCEPT), "a1#1 b1#1 b2#1 b3#1");
        Queue.equal(member.poll(Duration.ofSeconds(1)).count(), 0);
        queue.lags(2);
    }

    private static String[] numbers(int count) {
        return IntStream.range(0, count).mapToObj(Integer::toString).toArray(String[]::new);
    }

    /** Sends records until a member that starts at the end gets one, and returns its value. */
    private String firstOfLatest(KafkaShareConsumer<String, String> member) throws Exception {
        List<String> values = new ArrayList<>();
        Queue.until("a record", () -> {
            queue.send("new");
            member.poll(Duration.ofMillis(200)).forEach(record -> {
                values.add(record.value());
                member.acknowledge(record, ACCEPT);
            });
            return !values.isEmpty();
        });
        Queue.equal(Queue.commit(member), "stored");
        return values.get(0);
    }

    private void acceptAndLeave(String... values) throws Exception {
        queue.send(values);
        var member = queue.join();
        Queue.accept(member, values.length);
        member.close();
        Queue.until("an empty group", () -> queue.admin.describeShareGroups(List.of(queue.name)).all().get().get(queue.name).members().isEmpty());
    }

    /** Writes five offsets: a committed record, an aborted one, their markers, and a plain record. */
    private void transactions() throws Exception {
        var producer = queue.producer("transactional.id=" + queue.name);
        producer.initTransactions();
        producer.beginTransaction();
        producer.send(new ProducerRecord<>(queue.name, "committed"));
        producer.commitTransaction();
        producer.beginTransaction();
        producer.send(new ProducerRecord<>(queue.name, "aborted")).get();
        producer.abortTransaction();
        Queue.until("both markers", () -> queue.admin.listOffsets(Map.of(queue.first, OffsetSpec.latest())).all().get().get(queue.first).offset() == 4);
        queue.send("plain");
    }

    private String refusedSetting(String pair) {
        return Queue.refusal(() -> {
            queue.set(pair);
            return pair;
        });
    }
}
