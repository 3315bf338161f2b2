package samples;

import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.clients.producer.ProducerInterceptor;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.config.ConfigData;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.config.ConfigDef.Importance;
import org.apache.kafka.common.config.ConfigDef.Type;
import org.apache.kafka.common.config.provider.ConfigProvider;
import org.apache.kafka.common.header.Headers;
import org.apache.kafka.connect.connector.ConnectRecord;
import org.apache.kafka.connect.connector.Task;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.data.SchemaAndValue;
import org.apache.kafka.connect.errors.DataException;
import org.apache.kafka.connect.errors.RetriableException;
import org.apache.kafka.connect.sink.SinkRecord;
import org.apache.kafka.connect.source.SourceConnector;
import org.apache.kafka.connect.source.SourceRecord;
import org.apache.kafka.connect.source.SourceTask;
import org.apache.kafka.connect.storage.Converter;
import org.apache.kafka.connect.transforms.Transformation;
import org.apache.kafka.connect.transforms.predicates.Predicate;

/** One small plug-in of each kind, none of which Ottla has built in. */
public final class Samples {
    static String read(String file) {
        try {
            return Files.readString(Path.of(file)).trim();
        } catch (java.io.IOException absent) {
            return "";
        }
    }

    /** Throws a checked exception that no signature declares, as Kotlin and Scala do. */
    @SuppressWarnings("unchecked")
    static <E extends Exception> void raise(Exception checked) throws E {
        throw (E) checked;
    }

    /** Writes `prefix` with each number below `end`. The word in the file `orders` makes it fail. */
    public static class Numbers extends SourceConnector {
        private Map<String, String> config;
        private int plans;

        public String version() { return "7"; }
        public void start(Map<String, String> given) { config = given; }
        public void stop() {}
        public Class<? extends Task> taskClass() { return NumbersTask.class; }

        /** Like most connectors, it does not repeat its whole config. With `late`, each instance fails twice at first. */
        public List<Map<String, String>> taskConfigs(int max) {
            if (config.containsKey("late") && ++plans <= 2) {
                throw new IllegalStateException("the tables are not known yet");
            }
            return List.of(Map.of("topic", config.get("topic"), "end", config.get("end"), "prefix", config.getOrDefault("prefix", ""),
                "orders", config.getOrDefault("orders", "")));
        }

        public ConfigDef config() {
            return new ConfigDef().define("topic", Type.STRING, Importance.HIGH, "The topic.").define("end", Type.LONG, Importance.HIGH, "The end.")
                .define("prefix", Type.STRING, "", Importance.LOW, "Begins each value.").define("orders", Type.STRING, "", Importance.LOW, null);
        }
    }

    public static class NumbersTask extends SourceTask {
        private static final Map<String, String> PARTITION = Map.of("stream", "numbers");
        private Map<String, String> config;
        private long next;

        public String version() { return "7"; }
        public void stop() {}

        public void start(Map<String, String> given) {
            config = given;
            while (read(config.get("orders")).equals("dawdle")) {
                java.util.concurrent.locks.LockSupport.parkNanos(100_000_000);
            }
            Map<String, Object> offset = context.offsetStorageReader().offset(PARTITION);
            next = offset == null ? 0 : (Long) offset.get("next");
            System.out.println("{\"id\":1} a plug-in prints " + config.get("prefix"));
            org.slf4j.LoggerFactory.getLogger("samples.Numbers").debug("a detail of the start");
        }

        public List<SourceRecord> poll() throws InterruptedException {
            List<long[]> hoard = new ArrayList<>();
            switch (read(config.get("orders"))) {
                case "throw" -> throw new IllegalStateException("ordered to fail with " + config.get("prefix"));
                case "exit" -> System.exit(7);
                case "hang" -> {
                    System.out.println("the task hangs");
                    new java.util.concurrent.Semaphore(0).acquireUninterruptibly();
                }
                case "hoard" -> {
                    while (true) {
                        hoard.add(new long[1 << 22]);
                    }
                }
                default -> Thread.sleep(20);
            }
            List<SourceRecord> records = new ArrayList<>();
            while (records.size() < 10 && next < Long.parseLong(config.get("end"))) {
                records.add(new SourceRecord(PARTITION, Map.of("next", next + 1), config.get("topic"), Schema.STRING_SCHEMA, config.get("prefix") + next++));
            }
            return records;
        }
    }

    /** Appends `suffix` to a text, and refuses the text `bad` and a sink's record that is not of the topic `origin`,
     * or whose type of timestamp is not `clock`. While the file `outage` has text, it fails for all. */
    public static class Suffix<R extends ConnectRecord<R>> implements Transformation<R> {
        private Map<String, ?> config;

        public void configure(Map<String, ?> given) { config = given; }
        public void close() {}
        public ConfigDef config() { return new ConfigDef().define("suffix", Type.STRING, Importance.HIGH, "Ends each value."); }

        public R apply(R record) {
            if (!read(String.valueOf(config.get("outage"))).isEmpty()) {
                throw new RetriableException("the service is away");
            }
            if (record instanceof SinkRecord consumed && !consumed.originalTopic().equals(config.get("origin"))) {
                throw new DataException("the record comes from " + consumed.originalTopic());
            }
            if (record instanceof SinkRecord consumed && config.containsKey("clock") && !consumed.timestampType().name.equals(config.get("clock"))) {
                throw new DataException("the record has " + consumed.timestampType());
            }
            if (record.value().equals("bad")) {
                raise(new java.io.IOException("this text is bad"));
            }
            return record.newRecord(record.topic(), record.kafkaPartition(), record.keySchema(), record.key(), record.valueSchema(),
                record.value() + (String) config.get("suffix"), record.timestamp());
        }
    }

    public static class IsShort<R extends ConnectRecord<R>> implements Predicate<R> {
        public void configure(Map<String, ?> given) {}
        public void close() {}
        public ConfigDef config() { return new ConfigDef(); }
        public boolean test(R record) { return record.value().toString().length() < 2; }
    }

    /** Writes a text backwards, and notes that in a header, without which it does not read. */
    public static class Backwards implements Converter {
        public void configure(Map<String, ?> given, boolean isKey) {}
        public byte[] fromConnectData(String topic, Schema schema, Object value) { throw new UnsupportedOperationException(); }
        public SchemaAndValue toConnectData(String topic, byte[] bytes) { throw new UnsupportedOperationException(); }

        public byte[] fromConnectData(String topic, Headers headers, Schema schema, Object value) {
            headers.add("direction", "backwards".getBytes(StandardCharsets.UTF_8));
            return new StringBuilder(value.toString()).reverse().toString().getBytes(StandardCharsets.UTF_8);
        }

        public SchemaAndValue toConnectData(String topic, Headers headers, byte[] bytes) {
            if (headers.lastHeader("direction") == null) {
                throw new DataException("the record has no direction");
            }
            return new SchemaAndValue(Schema.STRING_SCHEMA, new StringBuilder(new String(bytes, StandardCharsets.UTF_8)).reverse().toString());
        }
    }

    /** A client setting that only Java's clients can follow. */
    public static class Interceptor implements ProducerInterceptor<byte[], byte[]> {
        public void configure(Map<String, ?> given) {}
        public void close() {}
        public ProducerRecord<byte[], byte[]> onSend(ProducerRecord<byte[], byte[]> record) { return record; }
        public void onAcknowledgement(RecordMetadata metadata, Exception error) {}
    }

    /** The key `text` has the content of the file at the path. The key `brief` has it too, but expires after two seconds. */
    public static class Safe implements ConfigProvider {
        public void configure(Map<String, ?> given) {}
        public void close() {}
        public ConfigData get(String path) { return get(path, Set.of()); }

        public ConfigData get(String path, Set<String> keys) {
            return new ConfigData(Map.of("text", read(path), "brief", read(path)), keys.contains("brief") ? Long.valueOf(2000) : null);
        }
    }
}
