package samples;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.Config;
import org.apache.kafka.common.config.ConfigData;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.config.provider.ConfigProvider;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.connect.connector.ConnectRecord;
import org.apache.kafka.connect.connector.ConnectorContext;
import org.apache.kafka.connect.connector.Task;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.errors.DataException;
import org.apache.kafka.connect.sink.SinkConnector;
import org.apache.kafka.connect.sink.SinkRecord;
import org.apache.kafka.connect.sink.SinkTask;
import org.apache.kafka.connect.source.SourceConnector;
import org.apache.kafka.connect.source.SourceRecord;
import org.apache.kafka.connect.source.SourceTask;
import org.apache.kafka.connect.transforms.Transformation;

/** Plug-ins that note each call in the file `calls` of the folder PROBE. Polls and puts without records depend on time, and are left out. */
public final class Probe {
    private static final String FOLDER = System.getenv("PROBE");
    private static final Map<String, Map<Object, Integer>> INSTANCES = new HashMap<>();

    /** A line has the class, the number of the instance, and the call. */
    static synchronized void note(Object plugin, String call) {
        String kind = plugin.getClass().getSimpleName();
        Map<Object, Integer> numbers = INSTANCES.computeIfAbsent(kind, any -> new HashMap<>());
        numbers.putIfAbsent(plugin, numbers.size() + 1);
        String loader = Thread.currentThread().getContextClassLoader() == Probe.class.getClassLoader() ? "" : " with another class loader";
        try {
            Files.writeString(Path.of(FOLDER, "calls"), kind + " " + numbers.get(plugin) + " " + call + loader + "\n", StandardOpenOption.APPEND);
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }

    static void failIfOrdered(String place) {
        if (Samples.read(FOLDER + "/fail").equals(place)) {
            throw new DataException("ordered to fail");
        }
    }

    static String describe(Map<String, String> config) {
        String login = config.get("user").equals(config.get("password")) ? "one login" : "two logins";
        return new TreeSet<>(config.keySet()) + " " + login;
    }

    public static class In extends SourceConnector {
        private volatile Map<String, String> config;

        public String version() { return "1"; }
        public ConfigDef config() { return new ConfigDef(); }
        public Class<? extends Task> taskClass() { return InTask.class; }
        public Config validate(Map<String, String> given) { note(this, "validate"); return super.validate(given); }
        public void initialize(ConnectorContext given) { note(this, "initialize"); super.initialize(given); }
        public List<Map<String, String>> taskConfigs(int max) { note(this, "taskConfigs " + max); return List.of(config); }
        public boolean alterOffsets(Map<String, String> given, Map<Map<String, ?>, Map<String, ?>> offsets) { note(this, "alterOffsets " + offsets); return true; }
        public void stop() { note(this, "stop"); }

        /** Like a connector with a watcher, it asks for tasks before it is ready. */
        public void start(Map<String, String> given) {
            context.requestTaskReconfiguration();
            Utils.sleep(500);
            config = given;
            note(this, "start " + describe(given));
        }
    }

    /** Writes the numbers below that in the file `end`. */
    public static class InTask extends SourceTask {
        private static final Map<String, String> PARTITION = Map.of("stream", "probe");
        private String topic;
        private long next;

        public String version() { return "1"; }
        public void commit() { note(this, "commit"); }
        public void commitRecord(SourceRecord record, RecordMetadata metadata) { note(this, "commitRecord " + record.value()); }
        public void stop() { note(this, "stop"); }

        public void start(Map<String, String> given) {
            Map<String, Object> offset = context.offsetStorageReader().offset(PARTITION);
            next = offset == null ? 0 : (Long) offset.get("next");
            topic = given.get("topic");
            note(this, "start at " + next + " " + describe(given));
        }

        public List<SourceRecord> poll() throws InterruptedException {
            Thread.sleep(50);
            if (next >= Long.parseLong("0" + Samples.read(FOLDER + "/end"))) {
                return null;
            }
            note(this, "poll " + next);
            return List.of(new SourceRecord(PARTITION, Map.of("next", next + 1), topic, Schema.STRING_SCHEMA, "" + next++));
        }
    }

    public static class Out extends SinkConnector {
        private Map<String, String> config;

        public String version() { return "1"; }
        public ConfigDef config() { return new ConfigDef(); }
        public Class<? extends Task> taskClass() { return OutTask.class; }
        public Config validate(Map<String, String> given) { note(this, "validate"); return super.validate(given); }
        public void initialize(ConnectorContext given) { note(this, "initialize"); super.initialize(given); }
        public void start(Map<String, String> given) { note(this, "start " + describe(given)); config = given; }
        public List<Map<String, String>> taskConfigs(int max) { note(this, "taskConfigs " + max); return List.of(config); }
        public void stop() { note(this, "stop"); }
    }

    public static class OutTask extends SinkTask {
        public String version() { return "1"; }
        public void start(Map<String, String> given) { note(this, "start " + describe(given)); }
        public void open(Collection<TopicPartition> partitions) { note(this, "open " + partitions.size()); }
        public void flush(Map<TopicPartition, OffsetAndMetadata> offsets) { note(this, "flush " + offsets.values().stream().map(OffsetAndMetadata::offset).toList()); }
        public void close(Collection<TopicPartition> partitions) { note(this, "close " + partitions.size()); }
        public void stop() { note(this, "stop"); }

        public void put(Collection<SinkRecord> records) {
            for (SinkRecord record : records) {
                note(this, "put " + record.value());
                failIfOrdered("put");
            }
        }
    }

    public static class Step<R extends ConnectRecord<R>> implements Transformation<R> {
        private boolean isConfigured;

        public ConfigDef config() { return new ConfigDef(); }
        public void configure(Map<String, ?> given) { note(this, "configure " + new TreeSet<>(given.keySet())); isConfigured = true; }
        public R apply(R record) { note(this, "apply " + record.value()); failIfOrdered("apply"); return record; }

        public void close() {
            if (isConfigured) {
                note(this, "close");
            }
        }
    }

    /** Its login depends on the file `login`, and on the keys of the call. */
    public static class Logins implements ConfigProvider {
        public void configure(Map<String, ?> given) {}
        public void close() {}
        public ConfigData get(String path) { return get(path, Set.of()); }

        public ConfigData get(String path, Set<String> keys) {
            String login = Samples.read(FOLDER + "/login") + new TreeSet<>(keys);
            return new ConfigData(Map.of("user", login, "password", login));
        }
    }
}
