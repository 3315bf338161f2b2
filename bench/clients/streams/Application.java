import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.ObjectReader;
import com.fasterxml.jackson.databind.ObjectWriter;
import com.sun.management.OperatingSystemMXBean;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Properties;
import java.util.Scanner;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.common.serialization.Serde;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.CloseOptions;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.kstream.Branched;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.GlobalKTable;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Joined;
import org.apache.kafka.streams.kstream.KTable;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;

/** The programs of `ottla-bench streams` with Kafka Streams: a run is PROGRAM ADDRESS ID STATE COMMIT_INTERVAL_MS WARM TOTAL */
final class Application {
    private static final int KEY_LETTERS = 8;
    private static final ObjectMapper MAPPER = new ObjectMapper();

    private static final AtomicLong SEEN = new AtomicLong();
    private static CompletableFuture<Ended> ending;
    private static long warm;
    private static long total;
    private static volatile long begun;
    private static volatile long used;

    /** The moment of the last record, and the bytes of memory at it. */
    record Ended(long at, long resident) {}

    record Order(String customer, String product, long pieces) {}

    record Customer(String name, String country) {}

    record Product(String title, long cents) {}

    record Line(String customer, String text, long cents) {}

    record Invoice(String to, String country, String text, long cents) {}

    /** Each line of the input has the arguments of a run, so that all runs share the compiled code. */
    public static void main(String[] none) {
        try (var lines = new Scanner(System.in)) {
            while (lines.hasNextLine()) {
                run(lines.nextLine().split("\t"));
            }
        } catch (Exception error) {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
    }

    private static void run(String[] arguments) throws Exception {
        SEEN.set(0);
        ending = new CompletableFuture<>();
        String program = arguments[0], id = arguments[2];
        warm = Long.parseLong(arguments[5]);
        total = Long.parseLong(arguments[6]);
        Properties settings = new Properties();
        settings.put(StreamsConfig.BOOTSTRAP_SERVERS_CONFIG, arguments[1]);
        settings.put(StreamsConfig.APPLICATION_ID_CONFIG, id);
        settings.put(StreamsConfig.STATE_DIR_CONFIG, arguments[3]);
        settings.put(StreamsConfig.COMMIT_INTERVAL_MS_CONFIG, arguments[4]);
        if (program.equals("invoices")) {
            settings.put(StreamsConfig.PROCESSING_GUARANTEE_CONFIG, StreamsConfig.EXACTLY_ONCE_V2);
        }
        StreamsBuilder builder = new StreamsBuilder();
        switch (program) {
            case "filter" -> filter(builder, id);
            case "words" -> words(builder, id);
            case "keys" -> keys(builder, id);
            case "invoices" -> invoices(builder, id);
            default -> throw new IllegalArgumentException(program);
        }
        if (warm == 0) {
            begin();
        }
        KafkaStreams streams = new KafkaStreams(builder.build(), settings);
        streams.setUncaughtExceptionHandler(error -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
            return null;
        });
        streams.start();
        Ended ended = ending.get();
        streams.close(CloseOptions.groupMembershipOperation(CloseOptions.GroupMembershipOperation.LEAVE_GROUP));
        System.out.println("figures " + (ended.at() - begun) / 1e9 + " " + (cpu() - used) / 1e9 + " " + ended.resident());
    }

    private static void filter(StreamsBuilder builder, String id) {
        builder.stream("texts", Consumed.with(Serdes.ByteArray(), Serdes.String()))
                .filter((key, text) -> {
                    count();
                    return !text.startsWith("a");
                })
                .map((key, text) -> KeyValue.pair(text.substring(0, KEY_LETTERS), text.substring(KEY_LETTERS)))
                .to(id + "-out", Produced.with(Serdes.String(), Serdes.String()));
    }

    private static void words(StreamsBuilder builder, String id) {
        builder.stream("lines", Consumed.with(Serdes.ByteArray(), Serdes.String()))
                .flatMapValues(line -> List.of(line.toLowerCase().split(" ")))
                .groupBy((key, word) -> word, Grouped.with(Serdes.String(), Serdes.String()))
                .aggregate(() -> 0L, (word, same, sum) -> {
                    count();
                    return sum + 1;
                }, Materialized.with(Serdes.String(), Serdes.Long()))
                .toStream()
                .to(id + "-out", Produced.with(Serdes.String(), Serdes.Long()));
    }

    private static void keys(StreamsBuilder builder, String id) {
        builder.stream("amounts", Consumed.with(Serdes.String(), Serdes.Long()))
                .groupByKey()
                .aggregate(() -> 0L, (key, amount, sum) -> {
                    count();
                    return sum + amount;
                }, Materialized.with(Serdes.String(), Serdes.Long()))
                .toStream()
                .to(id + "-out", Produced.with(Serdes.String(), Serdes.Long()));
    }

    private static void invoices(StreamsBuilder builder, String id) {
        KTable<String, Customer> customers = builder.table("customers", Consumed.with(Serdes.String(), json(Customer.class)));
        GlobalKTable<String, Product> products =
                builder.globalTable("products", Consumed.with(Serdes.String(), json(Product.class)));
        Produced<String, Invoice> written = Produced.with(Serdes.String(), json(Invoice.class));
        builder.stream("orders", Consumed.with(Serdes.String(), json(Order.class)))
                .join(products, (key, order) -> order.product(), (order, product) -> new Line(
                        order.customer(), order.pieces() + " x " + product.title(), order.pieces() * product.cents()))
                .selectKey((key, line) -> line.customer())
                .join(customers, (line, customer) -> {
                    count();
                    return new Invoice(customer.name(), customer.country(), line.text(), line.cents());
                }, Joined.with(Serdes.String(), json(Line.class), json(Customer.class)))
                .split()
                .branch((key, invoice) -> invoice.country().equals("CH"),
                        Branched.withConsumer(home -> home.to(id + "-out", written)))
                .defaultBranch(Branched.withConsumer(abroad -> abroad.to(id + "-abroad", written)));
    }

    private static <T> Serde<T> json(Class<T> type) {
        ObjectReader reader = MAPPER.readerFor(type);
        ObjectWriter writer = MAPPER.writerFor(type);
        return Serdes.serdeFrom((topic, value) -> {
            try {
                return value == null ? null : writer.writeValueAsBytes(value);
            } catch (IOException error) {
                throw new UncheckedIOException(error);
            }
        }, (topic, bytes) -> {
            try {
                return bytes == null ? null : reader.readValue(bytes);
            } catch (IOException error) {
                throw new UncheckedIOException(error);
            }
        });
    }

    /** Counts a record in the last step of a program. */
    private static void count() {
        long seen = SEEN.incrementAndGet();
        if (seen == warm) {
            begin();
        }
        if (seen == total) {
            ending.complete(new Ended(System.nanoTime(), resident()));
        }
    }

    private static void begin() {
        begun = System.nanoTime();
        used = cpu();
    }

    private static long cpu() {
        return ((OperatingSystemMXBean) ManagementFactory.getOperatingSystemMXBean()).getProcessCpuTime();
    }

    /** Returns the resident memory of this process in bytes. */
    private static long resident() {
        try {
            for (String line : Files.readAllLines(Path.of("/proc/self/status"))) {
                if (line.startsWith("VmRSS:")) {
                    return Long.parseLong(line.replaceAll("\\D", "")) << 10;
                }
            }
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
        throw new IllegalStateException("/proc/self/status names no VmRSS");
    }
}
