import java.time.Duration;
import java.util.BitSet;
import java.util.List;
import java.util.Scanner;
import org.apache.kafka.clients.consumer.ConsumerRecords;

/**
 * The members of the lane share-figures: `Figures TOPIC COUNT`. For each line `ADDRESS GROUP`, they accept the records of one partition.
 * The program then prints the seconds from the first delivery to the last confirmation. It exits if a record is wrong or comes twice.
 */
public class Figures {
    private static final int MEMBERS = 16;
    private static final Duration POLL = Duration.ofMillis(100);

    private final String topic;
    private final int count;
    private final BitSet accepted = new BitSet();
    private volatile boolean isFinished;
    private long firstDeliveryNs = Long.MAX_VALUE;
    private long lastConfirmationNs;

    private Figures(String topic, int count) {
        this.topic = topic;
        this.count = count;
    }

    public static void main(String[] arguments) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        for (var input = new Scanner(System.in); input.hasNext(); ) {
            System.out.println(new Figures(arguments[0], Integer.parseInt(arguments[1])).drain(input.next(), input.next()));
        }
    }

    private double drain(String address, String group) throws InterruptedException {
        Thread[] members = new Thread[MEMBERS];
        for (int number = 0; number < MEMBERS; number++) {
            members[number] = new Thread(() -> serve(address, group));
            members[number].start();
        }
        for (Thread member : members) {
            member.join();
        }
        return (lastConfirmationNs - firstDeliveryNs) / 1e9;
    }

    private void serve(String address, String group) {
        try (var consumer = Queue.consumer(address, group, "share.acknowledgement.mode=implicit")) {
            consumer.subscribe(List.of(topic));
            while (!isFinished) {
                var records = consumer.poll(POLL);
                if (!records.isEmpty()) {
                    long deliveryNs = System.nanoTime();
                    Queue.equal(Queue.commit(consumer), "stored");
                    note(records, deliveryNs);
                }
            }
        }
    }

    /** Each value begins with its offset. */
    private synchronized void note(ConsumerRecords<String, String> records, long deliveryNs) {
        for (var record : records) {
            int offset = (int) record.offset();
            if (accepted.get(offset) || !record.value().startsWith(offset + " ")) {
                throw new AssertionError("the record at offset " + offset + " came twice, or has another value");
            }
            accepted.set(offset);
        }
        firstDeliveryNs = Math.min(firstDeliveryNs, deliveryNs);
        lastConfirmationNs = System.nanoTime();
        isFinished = accepted.nextClearBit(0) == count;
    }
}
