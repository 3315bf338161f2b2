import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.function.Function;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.ListShareGroupOffsetsSpec;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** A topic and a share group of the same name, and the steps that stories about them are made of. */
final class Queue implements AutoCloseable {
    private static final Duration PATIENCE = Duration.ofSeconds(60);
    private static final Duration POLL = Duration.ofMillis(100);

    final String address;
    final String name;
    final Admin admin;
    final TopicPartition first;
    private final List<AutoCloseable> clients = new ArrayList<>();
    private final KafkaProducer<String, String> producer;

    Queue(String address, String name, int partitions) throws Exception {
        this.address = address;
        this.name = name;
        first = new TopicPartition(name, 0);
        admin = keep(Admin.create(settings("bootstrap.servers=" + address)));
        producer = producer("linger.ms=60000");
        create(name, partitions);
        set("share.auto.offset.reset=earliest");
    }

    static Map<String, Object> settings(String... pairs) {
        Map<String, Object> settings = new HashMap<>();
        for (String pair : pairs) {
            settings.put(pair.split("=", 2)[0], pair.split("=", 2)[1]);
        }
        return settings;
    }

    static KafkaShareConsumer<String, String> consumer(String address, String group, String... pairs) {
        var settings = settings("bootstrap.servers=" + address, "group.id=" + group, "share.acknowledgement.mode=explicit");
        settings.putAll(settings(pairs));
        return new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    }

    KafkaProducer<String, String> producer(String... pairs) {
        var settings = settings(pairs);
        settings.put("bootstrap.servers", address);
        return keep(new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer()));
    }

    /** Returns a consumer of the ordinary kind. */
    KafkaConsumer<String, String> reader(String... pairs) {
        var settings = settings(pairs);
        settings.putAll(settings("bootstrap.servers=" + address, "auto.offset.reset=earliest"));
        return keep(new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer()));
    }

    KafkaShareConsumer<String, String> join(String... pairs) {
        var consumer = keep(consumer(address, name, pairs));
        consumer.subscribe(List.of(name));
        return consumer;
    }

    void create(String topic, int partitions, String... pairs) throws Exception {
        Map<String, String> configs = new HashMap<>();
        settings(pairs).forEach((key, value) -> configs.put(key, (String) value));
        admin.createTopics(List.of(new NewTopic(topic, partitions, (short) 1).configs(configs))).all().get();
    }

    /** Changes settings of the group, and waits until the broker shows them. */
    void set(String... pairs) throws Exception {
        var group = new ConfigResource(ConfigResource.Type.GROUP, name);
        for (var pair : settings(pairs).entrySet()) {
            var change = new AlterConfigOp(new ConfigEntry(pair.getKey(), (String) pair.getValue()), AlterConfigOp.OpType.SET);
            admin.incrementalAlterConfigs(Map.of(group, List.of(change))).all().get();
            until(pair.toString(), () -> {
                var shown = admin.describeConfigs(List.of(group)).all().get().get(group).get(pair.getKey());
                return shown != null && pair.getValue().equals(shown.value());
            });
        }
    }

    /** Gives the group a dead letter topic. */
    void withDeadLetters(String... pairs) throws Exception {
        create("dlq." + name, 1, pairs);
        set("errors.deadletterqueue.topic.name=dlq." + name);
    }

    /** Writes values as one batch to the first partition. */
    void send(String... values) {
        for (String value : values) {
            producer.send(new ProducerRecord<>(name, 0, "key-" + value, value));
        }
        producer.flush();
    }

    void send(ProducerRecord<String, String> record) {
        producer.send(record);
        producer.flush();
    }

    /** Polls until records come, and leaves them undecided. */
    static List<ConsumerRecord<String, String>> poll(KafkaShareConsumer<String, String> consumer) throws Exception {
        List<ConsumerRecord<String, String>> records = new ArrayList<>();
        until("a record", () -> {
            consumer.poll(POLL).forEach(records::add);
            return !records.isEmpty();
        });
        return records;
    }

    /** Decides records until `count` have come, and returns each as `value#deliveries`. */
    static String take(KafkaShareConsumer<String, String> consumer, int count, Function<String, AcknowledgeType> decide) throws Exception {
        List<String> seen = new ArrayList<>();
        while (seen.size() < count) {
            for (var record : poll(consumer)) {
                seen.add(record.value() + "#" + record.deliveryCount().orElseThrow());
                consumer.acknowledge(record, decide.apply(record.value()));
            }
            equal(commit(consumer), "stored");
        }
        return String.join(" ", seen);
    }

    static String accept(KafkaShareConsumer<String, String> consumer, int count) throws Exception {
        return take(consumer, count, value -> AcknowledgeType.ACCEPT);
    }

    /** Returns `stored`, or the class of the first error. */
    static String commit(KafkaShareConsumer<String, String> consumer) {
        var errors = consumer.commitSync(PATIENCE).values().stream().flatMap(error -> error.stream());
        return errors.map(KafkaException::getClass).map(Class::getSimpleName).findFirst().orElse("stored");
    }

    /** Waits until the group has so many unfinished records in the first partition. Kafka's stored start is one write behind, its lag is not. */
    void lags(long lag) throws Exception {
        until("a lag of " + lag, () -> lag() == lag);
    }

    /** Returns -1 if the group has no state of the first partition. */
    long lag() throws Exception {
        var offsets = admin.listShareGroupOffsets(Map.of(name, new ListShareGroupOffsetsSpec())).all().get().get(name);
        return offsets.get(first) == null ? -1 : offsets.get(first).lag().orElse(-1L);
    }

    /** Returns the first `count` dead letters, each as `offset#deliveries key value`. */
    List<String> letters(int count) throws Exception {
        var reader = reader();
        reader.assign(List.of(new TopicPartition("dlq." + name, 0)));
        List<String> letters = new ArrayList<>();
        until(count + " dead letters", () -> {
            for (var letter : reader.poll(POLL)) {
                Function<String, String> header = key -> new String(letter.headers().lastHeader("__dlq.errors." + key).value());
                equal(header.apply("group") + header.apply("topic") + header.apply("partition"), name + name + 0);
                letters.add(header.apply("offset") + "#" + header.apply("delivery.count") + " " + letter.key() + " " + letter.value());
            }
            return letters.size() >= count;
        });
        return letters.stream().sorted().toList();
    }

    static void until(String what, Callable<Boolean> holds) throws Exception {
        long deadline = System.nanoTime() + PATIENCE.toNanos();
        while (!holds.call()) {
            if (System.nanoTime() > deadline) {
                throw new AssertionError("waited in vain for " + what);
            }
            Thread.sleep(20);
        }
    }

    /** Returns the class and text of the error that a step ends with. */
    static String refusal(Callable<?> step) {
        try {
            return "no error, but " + step.call();
        } catch (Exception error) {
            Throwable cause = error instanceof ExecutionException ? error.getCause() : error;
            return cause.getClass().getSimpleName() + ": " + cause.getMessage();
        }
    }

    static void equal(Object found, Object wanted) {
        if (!Objects.equals(found, wanted)) {
            throw new AssertionError("found " + found + " instead of " + wanted);
        }
    }

    static void atLeast(long found, long least, String what) {
        if (found < least) {
            throw new AssertionError(what + " is " + found + ", less than " + least);
        }
    }

    private <T extends AutoCloseable> T keep(T client) {
        clients.add(client);
        return client;
    }

    @Override
    public void close() throws Exception {
        for (var client : clients) {
            client.close();
        }
    }
}
