import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.*;

/**
 * Writes transactions to one tiered partition, and compares what consumers read with what was acknowledged. It takes
 * one command from each line of its input, and prints "done" or "failed" for each.
 */
public class Tiered {
    static final TopicPartition ORDERS = new TopicPartition("orders", 0);
    /** Timestamps are this time plus ten times the number of the record, in the order of sending. */
    static final long FIRST_TIME = System.currentTimeMillis() - 3_600_000;
    static final Duration PATIENCE = Duration.ofSeconds(150);

    final String address;
    final NavigableMap<Long, String> written = new ConcurrentSkipListMap<>();
    final NavigableMap<Long, String> committed = new ConcurrentSkipListMap<>();
    final Random random = new Random(7);
    int sent;
    int groups;
    volatile boolean stops;
    CompletableFuture<Void> load;

    Tiered(String address) {
        this.address = address;
    }

    public static void main(String[] arguments) throws Exception {
        Tiered tiered = new Tiered(arguments[0]);
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            try {
                System.out.println("done " + tiered.run(line.split(" ")));
            } catch (Throwable failure) {
                failure.printStackTrace();
                System.out.println("failed " + failure.toString().replace('\n', ' '));
            }
        }
        System.exit(0);
    }

    Object run(String[] words) throws Exception {
        switch (words[0]) {
            case "write" -> write(Integer.parseInt(words[1]), 0);
            case "begin" -> load = CompletableFuture.runAsync(() -> write(Integer.MAX_VALUE, 150));
            case "end" -> {
                stops = true;
                load.get(PATIENCE.toSeconds(), TimeUnit.SECONDS);
            }
            case "progress" -> {
                if (load.isDone()) load.get();
            }
            case "read" -> {
                read("read_uncommitted", written);
                read("read_committed", committed);
            }
            case "share" -> share();
            case "first-time" -> {
                return FIRST_TIME;
            }
            default -> throw new IllegalArgumentException(words[0]);
        }
        return written.size();
    }

    /** In each round one long and three short transactions span several segments, among idempotent records. */
    void write(int rounds, long pauseMs) {
        try (var plain = producer(null, "lz4"); var brief = producer("brief", "none"); var lasting = producer("lasting", "zstd")) {
            brief.initTransactions();
            lasting.initTransactions();
            for (int round = 0; round < rounds && !stops; round++) {
                lasting.beginTransaction();
                Map<Long, String> ofLasting = new HashMap<>();
                for (int step = 0; step < 3; step++) {
                    ofLasting.putAll(send(lasting));
                    brief.beginTransaction();
                    finish(brief, send(brief));
                    committed.putAll(send(plain));
                    Thread.sleep(pauseMs);
                }
                finish(lasting, ofLasting);
            }
        } catch (InterruptedException | ExecutionException failure) {
            throw new IllegalStateException(failure);
        }
    }

    void finish(Producer<String, String> producer, Map<Long, String> records) {
        if (random.nextBoolean()) {
            producer.commitTransaction();
            committed.putAll(records);
        } else {
            producer.abortTransaction();
        }
    }

    Map<Long, String> send(Producer<String, String> producer) throws InterruptedException, ExecutionException {
        Map<String, Future<RecordMetadata>> pending = new LinkedHashMap<>();
        for (int count = 0; count < 20; count++, sent++) {
            byte[] noise = new byte[6000];
            random.nextBytes(noise);
            String value = sent + " " + Base64.getEncoder().encodeToString(noise);
            pending.put(digest(value), producer.send(new ProducerRecord<>(ORDERS.topic(), 0, FIRST_TIME + 10L * sent, null, value)));
        }
        Map<Long, String> records = new HashMap<>();
        for (var entry : pending.entrySet()) records.put(entry.getValue().get().offset(), entry.getKey());
        written.putAll(records);
        return records;
    }

    static String digest(String value) {
        return value.substring(0, value.indexOf(' ')) + ":" + value.hashCode();
    }

    Producer<String, String> producer(String transactionalId, String codec) {
        Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", address, "compression.type", codec,
            "batch.size", 50_000, "max.block.ms", 150_000, "transaction.timeout.ms", 300_000, "delivery.timeout.ms", 200_000));
        if (transactionalId != null) settings.put("transactional.id", transactionalId);
        return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    }

    /** Reads from offset 0. A reset of the position is an error. */
    void read(String isolation, Map<Long, String> expected) {
        Map<String, Object> settings = Map.of("bootstrap.servers", address, "isolation.level", isolation,
            "auto.offset.reset", "none", "max.partition.fetch.bytes", 300_000);
        Map<Long, String> found = new TreeMap<>();
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.assign(List.of(ORDERS));
            consumer.seek(ORDERS, 0);
            long deadline = System.nanoTime() + PATIENCE.toNanos();
            while (consumer.position(ORDERS) <= written.lastKey() && System.nanoTime() < deadline) {
                for (var record : consumer.poll(Duration.ofMillis(200))) found.put(record.offset(), digest(record.value()));
            }
        }
        compare(isolation, expected, found);
    }

    /** A new share group reads all committed records. */
    void share() throws Exception {
        String group = "workers-" + groups++;
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", address))) {
            var changes = Map.of("share.auto.offset.reset", "earliest", "share.isolation.level", "read_committed").entrySet().stream()
                .map(entry -> new AlterConfigOp(new ConfigEntry(entry.getKey(), entry.getValue()), AlterConfigOp.OpType.SET)).toList();
            admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, group), changes)).all().get();
        }
        Map<String, Object> settings = Map.of("bootstrap.servers", address, "group.id", group);
        Map<Long, String> found = new TreeMap<>();
        try (var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(ORDERS.topic()));
            long deadline = System.nanoTime() + PATIENCE.toNanos();
            while (!found.containsKey(committed.lastKey()) && System.nanoTime() < deadline) {
                for (var record : consumer.poll(Duration.ofMillis(200))) found.put(record.offset(), digest(record.value()));
            }
        }
        compare("a share group", committed, found);
    }

    static void compare(String reader, Map<Long, String> expected, Map<Long, String> found) {
        SortedSet<Long> offsets = new TreeSet<>(expected.keySet());
        offsets.addAll(found.keySet());
        for (long offset : offsets) {
            if (!Objects.equals(expected.get(offset), found.get(offset))) {
                throw new AssertionError(reader + " has " + found.get(offset) + " at offset " + offset + ", not " + expected.get(offset));
            }
        }
    }
}
