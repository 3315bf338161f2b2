import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Scanner;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Semaphore;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.errors.WakeupException;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * The loads of `ottla-bench defaults` by the Java client. It reads three lines for each run:
 * `join ADDRESS TOPIC PARTITIONS GROUPS [NAME=VALUE]…`, `run RECORDS_A_SECOND COUNT SIZE` or `flood SECONDS SIZE`, and `leave`.
 * A name is `producers`, `transaction` (the records of each), or a setting behind `producer.` or `consumer.`.
 */
class Steady {
    private static final byte[] ORDERS = orders();
    /** A prime, so that the samples fall on all places of a batch. */
    private static final int SAMPLED_EVERY = 61;

    private final String topic;
    private final Map<String, String> options = new HashMap<>();
    private final List<KafkaProducer<byte[], byte[]>> producers = new ArrayList<>();
    private final Map<KafkaConsumer<byte[], byte[]>, Thread> readers = new HashMap<>();
    /** It has a permit for each record that a group has read. */
    private final Semaphore read = new Semaphore(0);
    /** With several groups, the time of the last one counts. */
    private volatile long[] received;

    public static void main(String[] none) throws InterruptedException {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> halt(error));
        try (var lines = new Scanner(System.in)) {
            while (lines.hasNextLine()) {
                String[] join = lines.nextLine().split("\t");
                var steady = new Steady(join[1], join[2], List.of(join).subList(5, join.length));
                steady.join(Integer.parseInt(join[3]), Integer.parseInt(join[4]));
                System.out.println("figures joined");
                String[] run = lines.nextLine().split("\t");
                if (run[0].equals("flood")) {
                    steady.flood(Double.parseDouble(run[1]), Integer.parseInt(run[2]));
                } else {
                    steady.run(Double.parseDouble(run[1]), Integer.parseInt(run[2]), Integer.parseInt(run[3]));
                }
                lines.nextLine();
                steady.leave();
                System.out.println("figures left");
            }
        }
    }

    static void halt(Throwable error) {
        error.printStackTrace();
        Runtime.getRuntime().halt(1);
    }

    /** Returns JSON that compresses as usual events do. Each value is a part of it. */
    static byte[] orders() {
        var random = new Random(1);
        var text = new StringBuilder();
        while (text.length() < 8 << 20) {
            text.append("{\"id\":\"").append(Long.toHexString(random.nextLong())).append("\",\"customer\":").append(random.nextInt(5_000_000));
            text.append(",\"state\":\"").append(random.nextBoolean() ? "paid" : "shipped").append("\",\"cents\":").append(random.nextInt(20_000)).append("}");
        }
        return text.toString().getBytes();
    }

    Steady(String address, String topic, List<String> pairs) {
        this.topic = topic;
        options.putAll(Map.of("producer.bootstrap.servers", address, "consumer.bootstrap.servers", address, "producers", "1"));
        pairs.stream().map(pair -> pair.split("=", 2)).forEach(pair -> options.put(pair[0], pair[1]));
        if (options.containsKey("transaction")) {
            options.put("producer.transactional.id", topic);
        }
    }

    /** JMX is left out, because it makes the start of a hundred clients slow. */
    Map<String, Object> settings(String prefix) {
        Map<String, Object> settings = new HashMap<>(Map.of("metric.reporters", ""));
        options.keySet().stream().filter(name -> name.startsWith(prefix)).forEach(name -> settings.put(name.substring(prefix.length()), options.get(name)));
        return settings;
    }

    /** Returns when the producers are connected to the leaders, and the member of each group knows the ends of all partitions. */
    void join(int partitions, int groups) throws InterruptedException {
        for (int count = Integer.parseInt(options.get("producers")); count > 0; count--) {
            producers.add(new KafkaProducer<>(settings("producer."), new ByteArraySerializer(), new ByteArraySerializer()));
        }
        for (var producer : producers) {
            if (options.containsKey("transaction")) {
                producer.initTransactions();
            } else {
                producer.partitionsFor(topic).forEach(it -> producer.send(new ProducerRecord<>(topic, it.partition(), null, null)));
            }
        }
        producers.forEach(KafkaProducer::flush);
        var joined = new CountDownLatch(groups);
        for (int group = 0; group < groups; group++) {
            options.put("consumer.group.id", topic + "-" + group);
            var consumer = new KafkaConsumer<>(settings("consumer."), new ByteArrayDeserializer(), new ByteArrayDeserializer());
            readers.put(consumer, new Thread(() -> read(consumer, partitions, joined)));
        }
        readers.values().forEach(Thread::start);
        joined.await();
    }

    void read(KafkaConsumer<byte[], byte[]> consumer, int partitions, CountDownLatch joined) {
        consumer.subscribe(List.of(topic));
        while (consumer.assignment().size() < partitions) {
            consumer.poll(Duration.ofMillis(100));
        }
        consumer.assignment().forEach(consumer::position);
        joined.countDown();
        try {
            while (true) {
                var records = consumer.poll(Duration.ofSeconds(1));
                long now = System.nanoTime();
                records.forEach(record -> received[ByteBuffer.wrap(record.value()).getInt()] = now);
                read.release(records.count());
            }
        } catch (WakeupException end) {
            consumer.close();
        }
    }

    void leave() throws InterruptedException {
        readers.keySet().forEach(KafkaConsumer::wakeup);
        producers.forEach(KafkaProducer::close);
        for (Thread reader : readers.values()) {
            reader.join();
        }
    }

    /** Latencies count from the moment at which a record is due. */
    void run(double rate, int count, int size) throws InterruptedException {
        long[] acknowledged = new long[count];
        received = new long[count];
        int transaction = Integer.parseInt(options.getOrDefault("transaction", "0"));
        long begun = System.nanoTime();
        for (int number = 0; number < count; number++) {
            while (System.nanoTime() - begun < number * 1e9 / rate) {
                LockSupport.parkNanos(500_000);
            }
            if (transaction > 0 && number % transaction == 0) {
                producers.get(0).beginTransaction();
            }
            int place = number;
            send(number, place, size, () -> acknowledged[place] = System.nanoTime());
            if (transaction > 0 && ((number + 1) % transaction == 0 || number + 1 == count)) {
                producers.get(0).commitTransaction();
            }
        }
        producers.forEach(KafkaProducer::flush);
        read.acquire(count * readers.size());
        double seconds = (System.nanoTime() - begun) / 1e9;
        System.out.println("figures " + seconds + (count == 0 ? "" : quantiles(acknowledged, begun, rate) + quantiles(received, begun, rate)));
    }

    /** Sends as fast as the nodes acknowledge. Prints the records, the seconds, and the p50 and p99 from sending to acknowledgement. */
    void flood(double seconds, int size) throws InterruptedException {
        received = new long[1];
        var samples = new ConcurrentLinkedQueue<Double>();
        long begun = System.nanoTime();
        int count = 0;
        for (long now = begun; now - begun < seconds * 1e9; now = System.nanoTime()) {
            long sent = now;
            send(count, 0, size, count % SAMPLED_EVERY == 0 ? () -> samples.add((System.nanoTime() - sent) / 1e6) : () -> { });
            count++;
        }
        producers.forEach(KafkaProducer::flush);
        read.acquire(count * readers.size());
        double passed = (System.nanoTime() - begun) / 1e9;
        System.out.println("figures " + count + " " + passed + quantiles(samples.stream().mapToDouble(it -> it).toArray()));
    }

    /** Each value begins with its place in `received`. */
    void send(int number, int place, int size, Runnable acknowledge) {
        int start = (int) ((long) number * size % (ORDERS.length - size));
        byte[] value = ByteBuffer.wrap(Arrays.copyOfRange(ORDERS, start, start + size)).putInt(place).array();
        producers.get(number % producers.size()).send(new ProducerRecord<>(topic, Integer.toString(number).getBytes(), value), (written, error) -> {
            if (error != null) {
                halt(error);
            }
            acknowledge.run();
        });
    }

    /** Returns the p50 and the p99 in milliseconds, without the first tenth of the records. */
    static String quantiles(long[] times, long begun, double rate) {
        double[] latencies = new double[times.length - times.length / 10];
        Arrays.setAll(latencies, at -> (times[at + times.length / 10] - begun) / 1e6 - (at + times.length / 10) * 1e3 / rate);
        return quantiles(latencies);
    }

    static String quantiles(double[] latencies) {
        Arrays.sort(latencies);
        return " " + latencies[latencies.length / 2] + " " + latencies[(int) (latencies.length * 0.99)];
    }
}
