package shop;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.boot.test.context.TestConfiguration;
import org.springframework.context.annotation.Bean;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.test.context.DynamicPropertyRegistrar;

@SpringBootTest(properties = "spring.kafka.consumer.auto-offset-reset=earliest")
class SpringOrdersTest {
    /** Takes the place of {@code @EmbeddedKafka}. The broker ends with the context, after its listeners. */
    @TestConfiguration
    static class Broker {
        @Bean
        Ottla ottla() throws IOException {
            return new Ottla();
        }

        @Bean
        DynamicPropertyRegistrar addresses(Ottla ottla) {
            return properties -> properties.add("spring.kafka.bootstrap-servers", () -> ottla.address("bootstrap_servers"));
        }
    }

    @SpringBootApplication
    static class Shop {
        final CompletableFuture<String> firstOrder = new CompletableFuture<>();

        @KafkaListener(topics = "orders", groupId = "shop")
        void receive(String order) {
            firstOrder.complete(order);
        }
    }

    @Test
    void listenerReceivesAnOrder(@Autowired KafkaTemplate<String, String> kafka, @Autowired Shop shop) throws Exception {
        kafka.send("orders", "tea");
        assertEquals("tea", shop.firstOrder.get(60, TimeUnit.SECONDS));
    }
}
