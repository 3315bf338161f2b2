import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Takes three jobs from a queue. It accepts a job that is a number, and rejects any other. */
void main() {
    Map<String, Object> settings = Map.of("bootstrap.servers", "localhost:9092", "group.id", "workers",
            "share.acknowledgement.mode", "explicit");
    try (var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
        consumer.subscribe(List.of("jobs"));
        for (int done = 0; done < 3; ) {
            for (var record : consumer.poll(Duration.ofSeconds(1))) {
                boolean isNumber = record.value().matches("[0-9]+");
                consumer.acknowledge(record, isNumber ? AcknowledgeType.ACCEPT : AcknowledgeType.REJECT);
                IO.println((isNumber ? "accepted " : "rejected ") + record.value());
                done++;
            }
        }
        consumer.commitSync();
    }
}
