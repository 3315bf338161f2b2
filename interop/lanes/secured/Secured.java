import java.io.FileReader;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.AuthenticationException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Apache Kafka's Java clients on a secured listener. Usage: {@code Secured served|refused SETTINGS TOPIC}; the settings are
 * those that {@code runner/security.py} and {@code runner/kerberos} write.
 */
public final class Secured {
    private static final int RECORDS = 100;
    private static final String MODULES = "org.apache.kafka.common.security.";

    public static void main(String[] arguments) throws Exception {
        Properties given = new Properties();
        try (FileReader reader = new FileReader(arguments[1])) {
            given.load(reader);
        }
        Map<String, Object> settings = settings(given);
        switch (arguments[0]) {
            case "served" -> served(settings, arguments[2], Integer.parseInt(given.getProperty("seconds", "0")));
            case "refused" -> refused(settings);
            default -> throw new IllegalArgumentException(arguments[0]);
        }
    }

    private static Map<String, Object> settings(Properties given) {
        Map<String, Object> settings = new java.util.HashMap<>();
        settings.put("bootstrap.servers", given.getProperty("address"));
        settings.put("security.protocol", given.getProperty("protocol"));
        settings.put("default.api.timeout.ms", "20000");
        settings.put("request.timeout.ms", "15000");
        String mechanism = given.getProperty("mechanism");
        if (given.getProperty("token") != null) {
            String token = "file://" + given.getProperty("token");
            System.setProperty("org.apache.kafka.sasl.oauthbearer.allowed.urls", token);
            settings.put("sasl.mechanism", mechanism);
            settings.put("sasl.jaas.config", MODULES + "oauthbearer.OAuthBearerLoginModule required;");
            settings.put("sasl.login.callback.handler.class", MODULES + "oauthbearer.OAuthBearerLoginCallbackHandler");
            settings.put("sasl.oauthbearer.token.endpoint.url", token);
        } else if (given.getProperty("kerberos") != null) {
            settings.put("sasl.kerberos.service.name", "kafka");
            settings.put("sasl.jaas.config", given.getProperty("kerberos"));
        } else if (mechanism != null) {
            String module = mechanism.equals("PLAIN") ? "plain.PlainLoginModule" : "scram.ScramLoginModule";
            settings.put("sasl.mechanism", mechanism);
            settings.put("sasl.jaas.config", String.format("%s%s required username=\"%s\" password=\"%s\";",
                MODULES, module, given.getProperty("user"), given.getProperty("password")));
        }
        if (given.getProperty("ca") != null) {
            settings.put("ssl.truststore.type", "PEM");
            settings.put("ssl.truststore.location", given.getProperty("ca"));
        }
        if (given.getProperty("store") != null) {
            settings.put("ssl.keystore.type", "PKCS12");
            settings.put("ssl.keystore.location", given.getProperty("store"));
            settings.put("ssl.keystore.password", given.getProperty("store.password"));
        }
        return settings;
    }

    /** Writes and reads back; with {@code seconds}, goes on for so long over the same connections. */
    private static void served(Map<String, Object> settings, String topic, int seconds) throws Exception {
        try (Admin admin = Admin.create(settings)) {
            admin.createTopics(List.of(new NewTopic(topic, 1, (short) 1))).all().get();
        }
        long end = System.currentTimeMillis() + 1000L * seconds;
        int written = 0;
        try (KafkaProducer<String, String> producer =
                new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
            KafkaConsumer<String, String> consumer =
                new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.assign(List.of(new TopicPartition(topic, 0)));
            consumer.seekToBeginning(consumer.assignment());
            int read = 0;
            do {
                for (int number = 0; number < RECORDS; number++, written++) {
                    producer.send(new ProducerRecord<>(topic, "key", Integer.toString(written)));
                }
                producer.flush();
                long late = System.currentTimeMillis() + 20_000;
                while (read < written && System.currentTimeMillis() < late) {
                    for (var record : consumer.poll(Duration.ofMillis(200))) {
                        if (!record.value().equals(Integer.toString(read++))) {
                            throw new AssertionError("record " + (read - 1) + " is " + record.value());
                        }
                    }
                }
                if (read != written) {
                    throw new AssertionError(read + " of " + written + " records");
                }
            } while (System.currentTimeMillis() < end);
        }
    }

    private static void refused(Map<String, Object> settings) throws Exception {
        try (Admin admin = Admin.create(settings)) {
            admin.listTopics().names().get();
        } catch (ExecutionException error) {
            if (error.getCause() instanceof AuthenticationException) {
                return;
            }
            throw error;
        }
        throw new AssertionError("the client is served");
    }
}
