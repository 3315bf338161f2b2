import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** Writes to two topics in one transaction. Consumers with read_committed see both records or neither. */
void main() {
    Map<String, Object> settings = Map.of("bootstrap.servers", "localhost:9092", "transactional.id", "billing");
    try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
        producer.initTransactions();
        producer.beginTransaction();
        producer.send(new ProducerRecord<>("invoices", "invoice 42"));
        producer.send(new ProducerRecord<>("payments", "payment 42"));
        producer.commitTransaction();
        IO.println("committed");
    }
}
