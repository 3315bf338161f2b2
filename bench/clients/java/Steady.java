import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Scanner;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * The load of `ottla-bench defaults` by the Java client with its default settings. It reads three lines for each run:
 * `join ADDRESS TOPIC PARTITIONS GROUPS`, `run RECORDS_A_SECOND COUNT SIZE`, and `leave`.
 */
class Steady {
    private final String topic;
    private final KafkaProducer<byte[], byte[]> producer;
    private final List<KafkaConsumer<byte[], byte[]>> consumers;

    public static void main(String[] none) {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        try (var lines = new Scanner(System.in)) {
            while (lines.hasNextLine()) {
                String[] join = lines.nextLine().split("\t");
                var steady = new Steady(join[1], join[2], Integer.parseInt(join[3]), Integer.parseInt(join[4]));
                System.out.println("figures joined");
                String[] run = lines.nextLine().split("\t");
                steady.run(Double.parseDouble(run[1]), Integer.parseInt(run[2]), Integer.parseInt(run[3]));
                lines.nextLine();
                steady.producer.close();
                steady.consumers.forEach(KafkaConsumer::close);
                System.out.println("figures left");
            }
        } catch (InterruptedException error) {
            throw new IllegalStateException(error);
        }
    }

    /** Returns when the member of each group has all partitions, and knows their ends. */
    Steady(String address, String topic, int partitions, int groups) {
        this.topic = topic;
        producer = new KafkaProducer<>(Map.of("bootstrap.servers", address), new ByteArraySerializer(), new ByteArraySerializer());
        producer.partitionsFor(topic);
        consumers = IntStream.range(0, groups).mapToObj(group -> {
            Map<String, Object> settings = Map.of("bootstrap.servers", address, "group.id", topic + "-" + group);
            var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
            consumer.subscribe(List.of(topic));
            while (consumer.assignment().size() < partitions) {
                consumer.poll(Duration.ofMillis(20));
            }
            for (TopicPartition partition : consumer.assignment()) {
                consumer.position(partition);
            }
            return consumer;
        }).toList();
    }

    /** Latencies count from the moment at which a record is due. Each value begins with its number. */
    void run(double rate, int count, int size) throws InterruptedException {
        long[] acknowledged = new long[count];
        long[] received = new long[count];
        long begun = System.nanoTime();
        List<Thread> readers = consumers.stream().map(consumer -> new Thread(() -> read(consumer, received))).toList();
        readers.forEach(Thread::start);
        byte[] value = new byte[size];
        new Random(1).nextBytes(value);
        for (int number = 0; number < count; number++) {
            while (System.nanoTime() - begun < number * 1e9 / rate) {
                LockSupport.parkNanos(500_000);
            }
            int own = number;
            ByteBuffer.wrap(value).putInt(number);
            producer.send(new ProducerRecord<>(topic, Integer.toString(number).getBytes(), value), (written, error) -> {
                if (error != null) {
                    error.printStackTrace();
                    Runtime.getRuntime().halt(1);
                }
                acknowledged[own] = System.nanoTime();
            });
        }
        producer.flush();
        for (Thread reader : readers) {
            reader.join();
        }
        double seconds = (System.nanoTime() - begun) / 1e9;
        System.out.println("figures " + seconds + quantiles(acknowledged, begun, rate) + quantiles(received, begun, rate));
    }

    /** With several groups, the time of the last one counts. */
    static void read(KafkaConsumer<byte[], byte[]> consumer, long[] received) {
        for (int read = 0; read < received.length; ) {
            var records = consumer.poll(Duration.ofSeconds(1));
            long now = System.nanoTime();
            records.forEach(record -> received[ByteBuffer.wrap(record.value()).getInt()] = now);
            read += records.count();
        }
    }

    /** Returns the p50 and the p99 in milliseconds, without the first tenth of the records. */
    static String quantiles(long[] times, long begun, double rate) {
        double[] latencies = new double[times.length - times.length / 10];
        Arrays.setAll(latencies, at -> (times[at + times.length / 10] - begun) / 1e6 - (at + times.length / 10) * 1e3 / rate);
        Arrays.sort(latencies);
        return " " + latencies[latencies.length / 2] + " " + latencies[(int) (latencies.length * 0.99)];
    }
}
