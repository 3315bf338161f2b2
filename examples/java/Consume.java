import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Reads three records as a member of a group. The next run continues after them. */
void main() {
    Map<String, Object> settings = Map.of("bootstrap.servers", "localhost:9092", "group.id", "readers",
            "auto.offset.reset", "earliest", "max.poll.records", 1);
    // Closing the consumer commits the offsets.
    try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
        consumer.subscribe(List.of("greetings"));
        for (int read = 0; read < 3; ) {
            for (var record : consumer.poll(Duration.ofSeconds(1))) {
                IO.println("read " + record.key() + ": " + record.value());
                read++;
            }
        }
    }
}
