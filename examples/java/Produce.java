import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** Writes three records, and waits for the acknowledgement of each. */
void main() throws Exception {
    Map<String, Object> settings = Map.of("bootstrap.servers", "localhost:9092");
    try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
        for (String[] pair : new String[][] {{"en", "Hello"}, {"fr", "Bonjour"}, {"es", "Hola"}}) {
            producer.send(new ProducerRecord<>("greetings", pair[0], pair[1])).get();
            IO.println("wrote " + pair[0] + ": " + pair[1]);
        }
    }
}
