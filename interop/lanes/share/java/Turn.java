import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * {@code Turn ADDRESS GROUP:TOPIC…}: in each group a member takes the available records of a topic with one partition.
 *
 * <p>By its offset modulo 3, a record is accepted, released or rejected. Once the broker has confirmed that, the member prints
 * {@code GROUP OFFSET:DELIVERIES…}. The members do not leave, so their groups are not empty when the server is killed.
 */
public final class Turn {
    private static final AcknowledgeType[] DECISIONS = {AcknowledgeType.ACCEPT, AcknowledgeType.RELEASE, AcknowledgeType.REJECT};
    private static final Duration WITHIN = Duration.ofSeconds(100);

    public static void main(String[] words) {
        try {
            List<Callable<String>> members = new ArrayList<>();
            for (int at = 1; at < words.length; at++) {
                String[] names = words[at].split(":");
                members.add(() -> take(words[0], names[0], names[1]));
            }
            for (Future<String> line : Executors.newCachedThreadPool().invokeAll(members)) {
                System.out.println(line.get());
            }
            System.out.flush();
            Runtime.getRuntime().halt(0);
        } catch (Exception failure) {
            failure.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
    }

    private static String take(String address, String group, String topic) {
        Properties settings = new Properties();
        settings.putAll(Map.of("bootstrap.servers", address, "group.id", group, "share.acknowledgement.mode", "explicit"));
        KafkaShareConsumer<String, String> consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topic));
        ConsumerRecords<String, String> records = consumer.poll(WITHIN);
        StringBuilder line = new StringBuilder(group);
        for (ConsumerRecord<String, String> record : records) {
            consumer.acknowledge(record, DECISIONS[(int) (record.offset() % DECISIONS.length)]);
            line.append(' ').append(record.offset()).append(':').append(record.deliveryCount().orElseThrow());
        }
        consumer.commitSync(WITHIN).values().forEach(failure -> failure.ifPresent(error -> {
            throw error;
        }));
        return line.toString();
    }
}
