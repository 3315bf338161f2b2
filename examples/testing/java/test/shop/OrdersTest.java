package shop;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.Test;

class OrdersTest {
    @Test
    void orderIsWrittenOnceAlthoughItsAnswerIsLost() throws Exception {
        var text = new StringSerializer();
        try (var ottla = new Ottla();
                var producer = new KafkaProducer<>(Map.of("bootstrap.servers", ottla.address("bootstrap_servers")), text, text)) {
            var fault = ottla.send(Map.of("command", "lose_answer", "api", "Produce")).get("fault");
            assertEquals(0, producer.send(new ProducerRecord<>("orders", "tea")).get().offset());
            assertEquals(1, ottla.send(Map.of("command", "met", "fault", fault)).get("met").asInt());
        }
    }
}
