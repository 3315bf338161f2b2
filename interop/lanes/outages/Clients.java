import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StoreQueryParameters;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.GlobalKTable;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.QueryableStoreTypes;
import org.apache.kafka.streams.state.Stores;

/**
 * The Java clients of the lane {@code outages}: {@code Clients ADDRESS LABEL PORT LIMIT_SECONDS PARTITIONS COMMITTED}.
 * {@code GET /KIND/NAME/TOKEN} starts the client of that name if it is new, and lets it do one step. A failed step has the status 500.
 */
public final class Clients {
    private interface Step {
        void run(String token) throws Exception;
    }

    private final Map<String, Step> started = new ConcurrentHashMap<>();
    private final String address;
    /** The names of the topics begin with this text. */
    private final String label;
    private final Duration limit;
    private final int partitions;
    private final long committed;
    private final TopicPartition orders;

    private Clients(String[] arguments) {
        address = arguments[0];
        label = arguments[1];
        limit = Duration.ofSeconds(Long.parseLong(arguments[3]));
        partitions = Integer.parseInt(arguments[4]);
        committed = Long.parseLong(arguments[5]);
        orders = new TopicPartition(label + "-orders", 0);
    }

    public static void main(String[] arguments) throws IOException {
        HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", Integer.parseInt(arguments[2])), 0);
        server.createContext("/", new Clients(arguments)::respond);
        server.setExecutor(Executors.newCachedThreadPool());
        server.start();
    }

    private void respond(HttpExchange exchange) throws IOException {
        String[] words = exchange.getRequestURI().getPath().split("/");
        int status = 200;
        String text = "";
        try {
            // A start may block, so it must not hold a lock of the map. No two requests have the same name at once.
            if (!started.containsKey(words[2])) {
                started.put(words[2], start(words[1], words[2]));
            }
            started.get(words[2]).run(words[3]);
        } catch (Exception error) {
            status = 500;
            text = error.toString().replaceAll("[^\\w .:=-]", " ");
        }
        byte[] json = ('"' + text + '"').getBytes();
        exchange.sendResponseHeaders(status, json.length);
        exchange.getResponseBody().write(json);
        exchange.close();
    }

    private Step start(String kind, String name) {
        return switch (kind) {
            case "acks-0", "acks-1", "acks-all" -> {
                var producer = producer(name, Map.of("acks", kind.substring("acks-".length())));
                yield token -> sendBurst(producer, token);
            }
            case "transaction" -> transactions(name);
            case "assign" -> {
                var consumer = consumer(name);
                consumer.assign(List.of(orders));
                yield token -> readCommittedOffset(consumer);
            }
            case "subscribe" -> {
                var consumer = consumer(name);
                consumer.subscribe(List.of(orders.topic()));
                yield token -> readCommittedOffset(consumer);
            }
            case "table" -> globalTable(name);
            case "join" -> join(name);
            case "lag" -> lag(name);
            default -> throw new IllegalArgumentException(kind);
        };
    }

    private void sendBurst(KafkaProducer<String, String> producer, String token) throws Exception {
        List<Future<?>> sent = new ArrayList<>();
        for (int count = 0; count < partitions; count++) {
            sent.add(producer.send(new ProducerRecord<>(label + "-replicated", token)));
        }
        for (Future<?> record : sent) {
            record.get();
        }
    }

    private Step transactions(String name) {
        var producer = producer(name, Map.of("transactional.id", name));
        producer.initTransactions();
        AtomicBoolean isOpen = new AtomicBoolean();
        return token -> {
            if (isOpen.getAndSet(true)) {
                producer.abortTransaction();
            }
            producer.beginTransaction();
            sendBurst(producer, token);
            producer.commitTransaction();
            isOpen.set(false);
        };
    }

    private void readCommittedOffset(KafkaConsumer<String, String> consumer) {
        var records = consumer.poll(limit).records(orders);
        expect(!records.isEmpty(), "no record");
        expect(records.get(0).offset() == committed, "the first record has the offset " + records.get(0).offset());
        consumer.seek(orders, committed);
    }

    /** An application that only restores a global table, and needs no group. */
    private Step globalTable(String name) {
        StreamsBuilder builder = new StreamsBuilder();
        addTable(builder);
        KafkaStreams streams = streams(name, builder);
        return token -> {
            var rows = streams.store(StoreQueryParameters.fromNameAndType("rows", QueryableStoreTypes.keyValueStore()));
            expect(rows.approximateNumEntries() == partitions, "the table has " + rows.approximateNumEntries() + " rows");
        };
    }

    /** An application that joins each record of the topic with its name to the global table. */
    private Step join(String name) {
        BlockingQueue<String> joined = new LinkedBlockingQueue<>();
        StreamsBuilder builder = new StreamsBuilder();
        builder.<String, String>stream(name)
            .join(addTable(builder), (key, token) -> key, (token, row) -> token)
            .foreach((key, token) -> joined.add(token));
        streams(name, builder);
        var producer = producer(name, Map.of("acks", "1"));
        return token -> {
            producer.send(new ProducerRecord<>(name, "0", token)).get();
            expect(joined.poll(limit.toSeconds(), TimeUnit.SECONDS) != null, "no joined record");
        };
    }

    private Step lag(String name) {
        // The client sends its lookups to a random broker. If that one is paused, it would wait up to 60 s at either server.
        // The call therefore fails early, and the lane repeats it.
        Admin admin = Admin.create(settings(name, Map.of("request.timeout.ms", "3000", "default.api.timeout.ms", "3000")));
        var latest = IntStream.range(0, partitions).boxed()
            .collect(Collectors.toMap(number -> new TopicPartition(label + "-table", number), number -> OffsetSpec.latest()));
        return token -> {
            var offsets = admin.listConsumerGroupOffsets(name).partitionsToOffsetAndMetadata().get();
            expect(offsets.get(orders).offset() == committed, "the offsets are " + offsets);
            var ends = admin.listOffsets(latest).all().get();
            expect(ends.values().stream().allMatch(end -> end.offset() == 1), "the ends are " + ends);
        };
    }

    private GlobalKTable<String, String> addTable(StreamsBuilder builder) {
        return builder.globalTable(label + "-table", Materialized.<String, String>as(Stores.inMemoryKeyValueStore("rows")));
    }

    private KafkaStreams streams(String name, StreamsBuilder builder) {
        // A commit that waits would stop the application at a random moment, so none falls into the outage.
        // The restore of a global table waits for one empty fetch in each partition.
        KafkaStreams streams = new KafkaStreams(builder.build(), settings(name, Map.of("application.id", name,
            "default.key.serde", Serdes.StringSerde.class, "default.value.serde", Serdes.StringSerde.class, "commit.interval.ms", "600000",
            "global.consumer.fetch.max.wait.ms", "100")));
        streams.start();
        return streams;
    }

    private KafkaProducer<String, String> producer(String name, Map<String, Object> more) {
        return new KafkaProducer<>(settings(name, more), new StringSerializer(), new StringSerializer());
    }

    private KafkaConsumer<String, String> consumer(String name) {
        Properties settings = settings(name, Map.of("group.id", name, "enable.auto.commit", "false", "auto.offset.reset", "earliest"));
        return new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    }

    private Properties settings(String name, Map<String, Object> more) {
        Properties settings = new Properties();
        settings.putAll(Map.of("bootstrap.servers", address, "client.id", name));
        settings.putAll(more);
        return settings;
    }

    private static void expect(boolean holds, String otherwise) {
        if (!holds) {
            throw new IllegalStateException(otherwise);
        }
    }
}
