import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.Serde;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.CloseOptions;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.kstream.Consumed;

/** Starts a producer, a consumer or an instance of Kafka Streams for each line of input. runner/mirrors/restarts.py has the protocol. */
public class Applications {
    private static final Serde<String> TEXT = Serdes.String();
    private static final Map<String, KafkaStreams> INSTANCES = new ConcurrentHashMap<>();

    public static void main(String[] arguments) {
        System.out.println("ready");
        for (var input = new Scanner(System.in); input.hasNextLine(); ) {
            var words = input.nextLine().split(" ");
            new Thread(() -> run(words[0], words[1], words[2])).start();
        }
    }

    private static void run(String verb, String address, String topic) {
        try {
            switch (verb) {
                case "produce" -> produce(address, topic);
                case "consume" -> consume(address, topic);
                case "count" -> count(address, topic);
                case "close" -> INSTANCES.get(address + topic)
                    .close(CloseOptions.groupMembershipOperation(CloseOptions.GroupMembershipOperation.LEAVE_GROUP));
                default -> throw new IllegalArgumentException(verb);
            }
            System.out.println(topic + " " + verb + " done");
        } catch (Exception error) {
            System.out.println(topic + " " + verb + " failed " + error);
        }
    }

    private static void produce(String address, String topic) throws Exception {
        try (var producer = new KafkaProducer<>(Map.of("bootstrap.servers", address), TEXT.serializer(), TEXT.serializer())) {
            for (var value : List.of("0", "1", "2")) {
                producer.send(new ProducerRecord<>(topic, value)).get();
            }
        }
    }

    private static void consume(String address, String topic) {
        var consumer = new KafkaConsumer<>(Map.of("bootstrap.servers", address, "group.id", topic), TEXT.deserializer(), TEXT.deserializer());
        consumer.subscribe(List.of(topic));
        while (true) {
            consumer.poll(Duration.ofSeconds(1)).forEach(record -> System.out.println(topic + " consume " + record.offset()));
        }
    }

    private static void count(String address, String topic) {
        var builder = new StreamsBuilder();
        builder.stream(topic, Consumed.with(TEXT, TEXT)).groupByKey().count().toStream()
            .foreach((key, count) -> System.out.println(topic + " count " + count));
        var settings = Map.of("application.id", topic, "bootstrap.servers", address, "state.dir", "state-" + address + "-" + topic,
            "processing.guarantee", "exactly_once_v2");
        var streams = new KafkaStreams(builder.build(), new StreamsConfig(settings));
        INSTANCES.put(address + topic, streams);
        streams.start();
    }
}
