import java.io.FileInputStream;
import java.nio.ByteBuffer;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.CloseOptions;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;

/** Sums the amounts of each invoice into `shop.sums`. Its argument is a file of settings, and SIGTERM closes it. */
final class Sums {
    /** The magic byte, the schema id, and the branches of the unions `before` and `after`. */
    private static final int ROW_START = 7;

    public static void main(String[] arguments) throws Exception {
        Properties settings = new Properties();
        try (FileInputStream file = new FileInputStream(arguments[0])) {
            settings.load(file);
        }
        StreamsBuilder builder = new StreamsBuilder();
        builder.stream("shop.public.orders", Consumed.with(Serdes.ByteArray(), Serdes.ByteArray()))
                .map((key, change) -> invoiceAndAmount(change))
                .groupByKey(Grouped.with(Serdes.String(), Serdes.Long()))
                .reduce(Long::sum, Materialized.as("sums"))
                .toStream()
                .mapValues(sum -> sum.toString())
                .to("shop.sums", Produced.with(Serdes.String(), Serdes.String()));
        KafkaStreams streams = new KafkaStreams(builder.build(), settings);
        streams.setStateListener((state, former) -> {
            if (state == KafkaStreams.State.ERROR) {
                Runtime.getRuntime().halt(1);
            }
        });
        CloseOptions leaving = CloseOptions.groupMembershipOperation(CloseOptions.GroupMembershipOperation.LEAVE_GROUP);
        Runtime.getRuntime().addShutdownHook(new Thread(() -> streams.close(leaving)));
        streams.start();
        Thread.currentThread().join();
    }

    /** Reads the first two columns of an inserted row, which are the same in every version of its Avro schema. */
    private static KeyValue<String, Long> invoiceAndAmount(byte[] change) {
        ByteBuffer row = ByteBuffer.wrap(change).position(ROW_START);
        return KeyValue.pair(Long.toString(readLong(row)), readLong(row));
    }

    private static long readLong(ByteBuffer row) {
        long zigzag = 0;
        for (int shift = 0; ; shift += 7) {
            byte next = row.get();
            zigzag |= (long) (next & 0x7f) << shift;
            if (next >= 0) {
                return (zigzag >>> 1) ^ -(zigzag & 1);
            }
        }
    }
}
