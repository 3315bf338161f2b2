import com.sun.management.OperatingSystemMXBean;
import java.lang.management.ManagementFactory;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** The load of `ottla-bench clients` by the Java client: a run is produce|consume ADDRESS TOPIC PARTITIONS COUNT SIZE CODEC */
class Client {
    static final int POOL = 1024;
    static long begun;
    static long used;

    static long cpu() {
        return ((OperatingSystemMXBean) ManagementFactory.getOperatingSystemMXBean()).getProcessCpuTime();
    }

    static void begin() {
        begun = System.nanoTime();
        used = cpu();
    }

    static void end() {
        System.out.println("figures " + (System.nanoTime() - begun) / 1e9 + " " + (cpu() - used) / 1e9);
    }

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
        String address = arguments[1], topic = arguments[2];
        int partitions = Integer.parseInt(arguments[3]), count = Integer.parseInt(arguments[4]);
        int size = Integer.parseInt(arguments[5]);
        if (arguments[0].equals("produce")) {
            produce(address, topic, count, size, arguments[6]);
        } else {
            consume(address, topic, partitions, count, size);
        }
    }

    static void produce(String address, String topic, int count, int size, String codec) throws Exception {
        byte[][] pool = new byte[POOL][size];
        long state = 1;
        for (byte[] value : pool) {
            for (int at = 0; at < size; at++) {
                state = state * 6364136223846793005L + 1442695040888963407L;
                value[at] = (byte) ('a' + (state >>> 33) % 16);
            }
        }
        Map<String, Object> settings = Map.of("bootstrap.servers", address, "compression.type", codec);
        var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
        send(producer, topic, pool, count / 10);
        begin();
        send(producer, topic, pool, count);
        end();
        producer.close();
    }

    static void send(KafkaProducer<byte[], byte[]> producer, String topic, byte[][] pool, int count) throws Exception {
        var failure = new AtomicReference<Exception>();
        for (int number = 0; number < count; number++) {
            producer.send(new ProducerRecord<>(topic, pool[number % POOL]), (written, error) -> {
                if (error != null) {
                    failure.set(error);
                }
            });
        }
        producer.flush();
        if (failure.get() != null) {
            throw failure.get();
        }
    }

    static void consume(String address, String topic, int partitions, int count, int size) {
        Map<String, Object> settings = Map.of("bootstrap.servers", address);
        var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
        List<TopicPartition> places = IntStream.range(0, partitions).mapToObj(index -> new TopicPartition(topic, index)).toList();
        consumer.assign(places);
        consumer.seekToBeginning(places);
        int warm = count / 10, read = 0;
        long bytes = 0;
        begin();
        while (read < warm + count) {
            for (var record : consumer.poll(Duration.ofSeconds(1))) {
                bytes += record.value().length;
                if (++read == warm) {
                    begin();
                }
            }
        }
        if (bytes != (long) read * size) {
            throw new IllegalStateException("records have another size");
        }
        end();
        consumer.close();
    }
}
