import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Writes records with the schema ids 1, 9 and 1, and prints each result. It sends its metrics when it closes. */
public class Checked {
    public static void main(String[] arguments) throws InterruptedException {
        Map<String, Object> settings = Map.of("bootstrap.servers", arguments[0], "client.id", "shop");
        try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
            producer.clientInstanceId(Duration.ofMinutes(1));
            for (byte id : new byte[] {1, 9, 1}) {
                try {
                    System.out.println(producer.send(new ProducerRecord<>("orders", new byte[] {0, 0, 0, 0, id, 2})).get());
                } catch (ExecutionException refused) {
                    System.out.println(refused.getCause());
                }
            }
        }
    }
}
