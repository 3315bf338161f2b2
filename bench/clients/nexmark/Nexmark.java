import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.ObjectReader;
import com.fasterxml.jackson.databind.ObjectWriter;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Properties;
import java.util.Scanner;
import org.apache.avro.io.BinaryDecoder;
import org.apache.avro.io.BinaryEncoder;
import org.apache.avro.io.Decoder;
import org.apache.avro.io.DecoderFactory;
import org.apache.avro.io.Encoder;
import org.apache.avro.io.EncoderFactory;
import org.apache.kafka.common.serialization.Serde;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.kstream.WindowedSerdes;

/** The queries of the lanes `sql-figures` and `view-figures` with Kafka Streams. */
final class Nexmark {
    private static final long HIGH_PRICE = 5000;
    private static final Duration WINDOW = Duration.ofSeconds(10);
    private static final Duration GRACE = Duration.ofSeconds(1);
    /** A zero and the id of the schema. */
    private static final int PREFIX_BYTES = 5;

    interface AvroValue {
        void write(Encoder out) throws IOException;
    }

    interface Conversion<A, B> {
        B apply(A value) throws IOException;
    }

    record Bid(long bidder, long price, String channel, String url) implements AvroValue {
        public void write(Encoder out) throws IOException {
            out.writeLong(bidder);
            out.writeLong(price);
            out.writeString(channel);
            out.writeString(url);
        }
    }

    record Auction(String item, long seller, long category) implements AvroValue {
        public void write(Encoder out) throws IOException {
            out.writeString(item);
            out.writeLong(seller);
            out.writeLong(category);
        }
    }

    record BidTotal(long total) implements AvroValue {
        public void write(Encoder out) throws IOException {
            out.writeLong(total);
        }
    }

    record ItemBid(long bidder, long price, String item, long seller) implements AvroValue {
        public void write(Encoder out) throws IOException {
            out.writeLong(bidder);
            out.writeLong(price);
            out.writeString(item);
            out.writeLong(seller);
        }
    }

    /** Only results are read through the registry, so every Avro value carries the id of the result's schema. */
    record Format(String name, int schemaId) {
        <T extends AvroValue> Serde<T> of(Class<T> type, Conversion<Decoder, T> read) {
            return name.equals("json") ? json(type) : avro(schemaId, read);
        }
    }

    /** A line QUERY FORMAT ADDRESS ID STATE SCHEMA_ID COMMIT_MS starts a run, and the next line ends it. All runs share the compiled code. */
    public static void main(String[] none) {
        Scanner lines = new Scanner(System.in);
        while (lines.hasNextLine()) {
            String[] words = lines.nextLine().split("\t");
            Properties settings = new Properties();
            settings.put(StreamsConfig.BOOTSTRAP_SERVERS_CONFIG, words[2]);
            settings.put(StreamsConfig.APPLICATION_ID_CONFIG, words[3]);
            settings.put(StreamsConfig.STATE_DIR_CONFIG, words[4]);
            settings.put(StreamsConfig.PROCESSING_GUARANTEE_CONFIG, StreamsConfig.EXACTLY_ONCE_V2);
            settings.put(StreamsConfig.COMMIT_INTERVAL_MS_CONFIG, words[6]);
            settings.put(StreamsConfig.STATESTORE_CACHE_MAX_BYTES_CONFIG, 10 << 20);
            Topology topology = topology(words[0], new Format(words[1], Integer.parseInt(words[5])), words[3]);
            try (KafkaStreams streams = new KafkaStreams(topology, settings)) {
                streams.setUncaughtExceptionHandler(error -> {
                    error.printStackTrace();
                    Runtime.getRuntime().halt(1);
                    return null;
                });
                streams.start();
                lines.nextLine();
            }
            System.out.println("closed");
        }
    }

    private static Topology topology(String query, Format format, String result) {
        StreamsBuilder builder = new StreamsBuilder();
        Serde<Bid> bid = format.of(Bid.class, in -> new Bid(in.readLong(), in.readLong(), in.readString(), in.readString()));
        Serde<Auction> auction = format.of(Auction.class, in -> new Auction(in.readString(), in.readLong(), in.readLong()));
        KStream<Long, Bid> bids = builder.stream("bids_" + format.name(), Consumed.with(Serdes.Long(), bid));
        switch (query) {
            case "filter" -> bids.filter((key, value) -> value.price() > HIGH_PRICE).to(result, Produced.with(Serdes.Long(), bid));
            case "sum" -> bids.groupByKey()
                    .windowedBy(TimeWindows.ofSizeAndGrace(WINDOW, GRACE))
                    .aggregate(() -> 0L, (key, value, sum) -> sum + value.price(), Materialized.with(Serdes.Long(), Serdes.Long()))
                    .toStream()
                    .mapValues(sum -> new BidTotal(sum))
                    .to(result, Produced.with(WindowedSerdes.timeWindowedSerdeFrom(Long.class, WINDOW.toMillis()), format.of(BidTotal.class, null)));
            case "join" -> bids.join(builder.table("auctions_" + format.name(), Consumed.with(Serdes.Long(), auction)),
                            (left, right) -> new ItemBid(left.bidder(), left.price(), right.item(), right.seller()))
                    .to(result, Produced.with(Serdes.Long(), format.of(ItemBid.class, null)));
            case "auction" -> totals(bids, Serdes.Long(), format, result);
            case "channel" -> totals(bids.selectKey((key, value) -> value.channel()), Serdes.String(), format, result);
            case "bidder" -> totals(bids.selectKey((key, value) -> value.bidder()), Serdes.Long(), format, result);
            default -> throw new IllegalArgumentException(query);
        }
        return builder.build();
    }

    /** If the key has changed, only the price goes through the topic ID-prices-repartition. */
    private static <K> void totals(KStream<K, Bid> bids, Serde<K> key, Format format, String result) {
        bids.mapValues(Bid::price)
                .groupByKey(Grouped.with("prices", key, Serdes.Long()))
                .reduce(Long::sum)
                .toStream()
                .mapValues(sum -> new BidTotal(sum))
                .to(result, Produced.with(key, format.of(BidTotal.class, null)));
    }

    private static <T> Serde<T> json(Class<T> type) {
        ObjectMapper mapper = new ObjectMapper();
        ObjectReader reader = mapper.readerFor(type);
        ObjectWriter writer = mapper.writerFor(type);
        return serde(writer::writeValueAsBytes, reader::readValue);
    }

    /** Reads and writes the fields directly, without a registry. That is less work than Confluent's serializers do. */
    private static <T extends AvroValue> Serde<T> avro(int schemaId, Conversion<Decoder, T> read) {
        byte[] prefix = ByteBuffer.allocate(PREFIX_BYTES).putInt(1, schemaId).array();
        ByteArrayOutputStream buffer = new ByteArrayOutputStream();
        BinaryEncoder encoder = EncoderFactory.get().binaryEncoder(buffer, null);
        BinaryDecoder decoder = DecoderFactory.get().binaryDecoder(prefix, null);
        return serde(value -> {
            buffer.reset();
            encoder.writeFixed(prefix);
            value.write(encoder);
            encoder.flush();
            return buffer.toByteArray();
        }, bytes -> read.apply(DecoderFactory.get().binaryDecoder(bytes, PREFIX_BYTES, bytes.length - PREFIX_BYTES, decoder)));
    }

    private static <T> Serde<T> serde(Conversion<T, byte[]> write, Conversion<byte[], T> read) {
        return Serdes.serdeFrom((topic, value) -> convert(write, value), (topic, bytes) -> convert(read, bytes));
    }

    private static <A, B> B convert(Conversion<A, B> conversion, A value) {
        try {
            return value == null ? null : conversion.apply(value);
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }
}
