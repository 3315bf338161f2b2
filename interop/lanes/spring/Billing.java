import java.util.Map;
import java.util.concurrent.CountDownLatch;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.kafka.annotation.BackOff;
import org.springframework.kafka.annotation.EnableKafka;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.annotation.RetryableTopic;
import org.springframework.kafka.config.ConcurrentKafkaListenerContainerFactory;
import org.springframework.kafka.core.DefaultKafkaConsumerFactory;
import org.springframework.kafka.core.DefaultKafkaProducerFactory;
import org.springframework.kafka.core.KafkaAdmin;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.listener.DefaultAfterRollbackProcessor;
import org.springframework.kafka.transaction.KafkaTransactionManager;
import org.springframework.scheduling.TaskScheduler;
import org.springframework.scheduling.concurrent.ThreadPoolTaskScheduler;
import org.springframework.util.backoff.FixedBackOff;

/** A Spring application with a listener in transactions, and one with retry topics. Spring cannot combine both in one listener. */
@Configuration
@EnableKafka
public class Billing {
    private static final CountDownLatch FAILED = new CountDownLatch(1);
    private static String brokers;

    public static void main(String[] arguments) throws InterruptedException {
        brokers = arguments[0];
        try (var application = new AnnotationConfigApplicationContext(Billing.class, Listeners.class)) {
            FAILED.await();
        }
        System.exit(1);
    }

    public static class Listeners {
        private final KafkaTemplate<String, String> invoices;

        public Listeners(KafkaTransactionManager<String, String> transactions) {
            invoices = new KafkaTemplate<>(transactions.getProducerFactory());
        }

        /** Copies `orders` to `invoices` exactly once. A record that begins with `slow` takes half a second. With `-Dbroken=true`, any record ends the application. */
        @KafkaListener(topics = "orders", groupId = "billing", containerFactory = "inTransactions")
        public void bill(String order) throws InterruptedException {
            if (Boolean.getBoolean("broken")) {
                FAILED.countDown();
                throw new IllegalStateException("this release cannot read orders");
            }
            Thread.sleep(order.startsWith("slow") ? 500 : 0);
            invoices.send("invoices", order);
        }

        /** Refuses each payment. The retry topic has one partition, so two of its three members are idle. */
        @RetryableTopic(attempts = "3", backOff = @BackOff(delay = 200), numPartitions = "1", replicationFactor = "1", kafkaTemplate = "retries")
        @KafkaListener(topics = "payments", groupId = "cashier", concurrency = "3")
        public void charge(ConsumerRecord<String, String> payment) {
            System.out.println("attempt in " + payment.topic());
            throw new IllegalStateException("the bank is down");
        }
    }

    @Bean
    KafkaAdmin admin() {
        return new KafkaAdmin(Map.of("bootstrap.servers", brokers));
    }

    @Bean
    TaskScheduler scheduler() {
        return new ThreadPoolTaskScheduler();
    }

    @Bean
    KafkaTemplate<String, String> retries() {
        return new KafkaTemplate<>(producers());
    }

    @Bean
    KafkaTransactionManager<String, String> transactions() {
        DefaultKafkaProducerFactory<String, String> producers = producers();
        producers.setTransactionIdPrefix("billing-");
        return new KafkaTransactionManager<>(producers);
    }

    @Bean
    ConcurrentKafkaListenerContainerFactory<String, String> kafkaListenerContainerFactory() {
        return containers();
    }

    @Bean
    ConcurrentKafkaListenerContainerFactory<String, String> inTransactions(KafkaTransactionManager<String, String> transactions) {
        ConcurrentKafkaListenerContainerFactory<String, String> containers = containers();
        containers.getContainerProperties().setKafkaAwareTransactionManager(transactions);
        // By default, Spring skips a record after ten failures.
        containers.setAfterRollbackProcessor(new DefaultAfterRollbackProcessor<>(new FixedBackOff(500, FixedBackOff.UNLIMITED_ATTEMPTS)));
        return containers;
    }

    private static DefaultKafkaProducerFactory<String, String> producers() {
        return new DefaultKafkaProducerFactory<>(Map.of("bootstrap.servers", brokers), new StringSerializer(), new StringSerializer());
    }

    private static ConcurrentKafkaListenerContainerFactory<String, String> containers() {
        Map<String, Object> settings = Map.of(
            "bootstrap.servers", brokers, "auto.offset.reset", "earliest", "isolation.level", "read_committed", "max.poll.records", 10);
        ConcurrentKafkaListenerContainerFactory<String, String> containers = new ConcurrentKafkaListenerContainerFactory<>();
        containers.setConsumerFactory(new DefaultKafkaConsumerFactory<>(settings, new StringDeserializer(), new StringDeserializer()));
        return containers;
    }
}
