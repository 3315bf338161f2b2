import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.record.TimestampType;
import org.apache.kafka.connect.connector.ConnectRecord;
import org.apache.kafka.connect.data.SchemaAndValue;
import org.apache.kafka.connect.header.Header;
import org.apache.kafka.connect.json.JsonConverter;
import org.apache.kafka.connect.sink.SinkRecord;
import org.apache.kafka.connect.source.SourceRecord;
import org.apache.kafka.connect.storage.SimpleHeaderConverter;
import org.apache.kafka.connect.transforms.Transformation;

/**
 * Writes the results of Java's transforms into crates/connect/src/transform/cases.txt or a file like it, whose path is the argument.
 * It needs connect-json, connect-transforms and Debezium's transforms on the classpath, and -Duser.timezone=UTC.
 */
public class Transforms {
    private static final String TOPIC = "db.shop.orders";
    private static final long TIME = 1735563849007L;
    private static final JsonConverter JSON = new JsonConverter(false);
    private static final SimpleHeaderConverter HEADERS = new SimpleHeaderConverter();

    public static void main(String[] arguments) throws Exception {
        JSON.configure(Map.of("replace.null.with.default", "false"), false);
        Path file = Path.of(arguments[0]);
        List<String> lines = new ArrayList<>();
        String value = null;
        String key = null;
        for (String line : Files.readAllLines(file)) {
            if (!line.startsWith("< ")) lines.add(line);
            if (line.startsWith("= ")) value = line.substring(2);
            if (line.startsWith("= ")) key = null;
            if (line.startsWith("k ")) key = line.substring(2);
            if (line.startsWith("> ")) lines.add("< " + result(line.substring(2).split(" \\| "), key, value));
        }
        Files.write(file, lines);
    }

    @SuppressWarnings({"unchecked", "rawtypes"})
    private static String result(String[] words, String key, String value) throws ReflectiveOperationException {
        String name = words[0].contains(".") ? words[0] : "org.apache.kafka.connect.transforms." + words[0];
        var transform = (Transformation) Class.forName(name).getConstructor().newInstance();
        Map<String, String> settings = new HashMap<>();
        for (int at = 1; at < words.length; at++) settings.put(words[at].split("=")[0], words[at].split("=", 2)[1]);
        try {
            transform.configure(settings);
            SchemaAndValue data = JSON.toConnectData("", value.getBytes(StandardCharsets.UTF_8));
            SchemaAndValue id = JSON.toConnectData("", key == null ? null : key.getBytes(StandardCharsets.UTF_8));
            // EventRouter removes the partition, which a SinkRecord must have.
            ConnectRecord<?> record = name.endsWith("EventRouter")
                ? new SourceRecord(null, null, TOPIC, 3, id.schema(), id.value(), data.schema(), data.value(), TIME)
                : new SinkRecord(TOPIC, 3, id.schema(), id.value(), data.schema(), data.value(), 17, TIME, TimestampType.CREATE_TIME);
            record.headers().add("h", HEADERS.toConnectHeader("", "h", "[\"id\",\"note\"]".getBytes()));
            record = transform.apply(record);
            return record == null ? "dropped" : show(record);
        } catch (RuntimeException error) {
            return "error";
        }
    }

    private static String show(ConnectRecord<?> record) {
        String text = record.topic() + " " + record.kafkaPartition() + " " + record.timestamp();
        for (Header header : record.headers()) {
            text += " " + header.key() + "=" + text(HEADERS.fromConnectHeader("", "", header.schema(), header.value()));
        }
        return text + " | " + text(JSON.fromConnectData("", record.keySchema(), record.key()))
            + " | " + text(JSON.fromConnectData("", record.valueSchema(), record.value()));
    }

    private static String text(byte[] bytes) {
        return bytes == null ? "null" : new String(bytes, StandardCharsets.UTF_8);
    }
}
