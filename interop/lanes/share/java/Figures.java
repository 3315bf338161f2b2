import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.Scanner;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.producer.ProducerRecord;

/** Loads that Kafka's own tools lack: `Figures ADDRESS NAME latency SECONDS` or `single COUNT`. It prints `ready`, waits for a line, works, and prints a number. */
public class Figures {
    private static final int ROUND_TRIPS_A_SECOND = 400;

    public static void main(String[] arguments) throws Exception {
        int count = Integer.parseInt(arguments[3]);
        try (var queue = new Queue(arguments[0], arguments[1], 1)) {
            System.out.println(arguments[2].equals("latency") ? latency(queue, count) : single(queue, count));
        }
    }

    /** Returns the 99th percentile, in µs, of the time from sending a record to the confirmation of its acceptance. */
    private static long latency(Queue queue, int seconds) throws Exception {
        var producer = queue.producer("linger.ms=0");
        var member = queue.join("share.acknowledgement.mode=implicit");
        int count = seconds * ROUND_TRIPS_A_SECOND;
        long[] times = new long[count];
        // The rounds before number 0 warm this client up.
        for (int round = -count / 10; round < count; round++) {
            if (round == 0) {
                ready();
            }
            long begun = System.nanoTime();
            producer.send(new ProducerRecord<>(queue.name, "x".repeat(1024)));
            while (member.poll(Duration.ofSeconds(5)).isEmpty()) {
                Thread.onSpinWait();
            }
            Queue.equal(Queue.commit(member), "stored");
            times[Math.max(round, 0)] = (System.nanoTime() - begun) / 1000;
            LockSupport.parkNanos(begun + 1_000_000_000 / ROUND_TRIPS_A_SECOND - System.nanoTime());
        }
        Arrays.sort(times);
        return times[count * 99 / 100];
    }

    /** Accepts records in random order, each with a request of its own, and returns how many. */
    private static long single(Queue queue, int count) throws Exception {
        queue.set("share.record.lock.duration.ms=60000");
        queue.send(Collections.nCopies(count, "x").toArray(String[]::new));
        var member = queue.join("max.poll.records=2000");
        var records = Queue.poll(member);
        ready();
        for (int left = count; ; records = Queue.poll(member)) {
            List<Integer> order = new ArrayList<>(IntStream.range(0, records.size()).boxed().toList());
            Collections.shuffle(order, new Random(left));
            for (int index : order) {
                member.acknowledge(records.get(index), AcknowledgeType.ACCEPT);
                Queue.equal(Queue.commit(member), "stored");
            }
            left -= records.size();
            if (left == 0) {
                return count;
            }
        }
    }

    private static void ready() {
        System.out.println("ready");
        new Scanner(System.in).nextLine();
    }
}
