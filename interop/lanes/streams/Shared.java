import java.io.FileInputStream;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serde;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.KGroupedStream;
import org.apache.kafka.streams.kstream.KTable;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.kstream.WindowedSerdes;

/** The application of `crates/streams/tests/streams/takeover.rs` in Java. It prints its topology, and stops when its input ends. */
final class Shared {
    private static final Duration WINDOW = Duration.ofSeconds(10);

    public static void main(String[] arguments) throws Exception {
        Properties settings = new Properties();
        try (FileInputStream file = new FileInputStream(arguments[1])) {
            settings.load(file);
        }
        settings.put(StreamsConfig.APPLICATION_ID_CONFIG, arguments[0]);
        Topology topology = topology();
        System.out.println(topology.describe());
        KafkaStreams streams = new KafkaStreams(topology, settings);
        streams.start();
        while (System.in.read() != -1) {
            // Only the end of the input matters.
        }
        streams.close();
    }

    private static Topology topology() {
        Serde<String> text = Serdes.String();
        Serde<Long> number = Serdes.Long();
        StreamsBuilder builder = new StreamsBuilder();
        KTable<String, String> kinds = builder.table("kinds", Consumed.with(text, text), Materialized.as("kind-of-word"));
        KGroupedStream<String, String> words = builder.stream("sentences", Consumed.with(text, text))
                .flatMapValues(line -> List.of(line.split(" ")))
                .groupBy((key, word) -> word, Grouped.with(text, text));
        KTable<String, Long> counts = words.count(Materialized.as("counts"));
        counts.toStream().to("word-counts", Produced.with(text, number));
        counts.join(kinds, (count, kind) -> kind + " " + count).toStream().to("word-kinds", Produced.with(text, text));
        words.windowedBy(TimeWindows.ofSizeAndGrace(WINDOW, Duration.ofDays(1)))
                .count(Materialized.as("windows"))
                .toStream()
                .to("word-windows", Produced.with(WindowedSerdes.timeWindowedSerdeFrom(String.class, WINDOW.toMillis()), number));
        return builder.build();
    }
}
