import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;

/** A member of a share group. interop/runner/share/members.py describes its arguments and lines. */
public class Member {
    private static volatile boolean isStopped;

    public static void main(String[] arguments) throws Exception {
        Thread main = Thread.currentThread();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            isStopped = true;
            try {
                main.join(30_000);
            } catch (InterruptedException ignored) {
                // The process ends anyway.
            }
        }));
        try (var consumer = Queue.consumer(arguments[0], arguments[1], "max.poll.records=50")) {
            consumer.subscribe(List.of(arguments[2]));
            while (!isStopped) {
                serve(consumer, arguments[3].split(","), Long.parseLong(arguments[4]));
            }
        }
    }

    private static void serve(KafkaShareConsumer<String, String> consumer, String[] pattern, long workMs) throws Exception {
        var records = consumer.poll(Duration.ofMillis(200));
        if (records.isEmpty()) {
            return;
        }
        records.forEach(record -> say("got", record, record.key()));
        Thread.sleep(workMs);
        records.forEach(record -> consumer.acknowledge(record, AcknowledgeType.valueOf(decision(pattern, record).toUpperCase(Locale.ROOT))));
        Set<Integer> confirmed = new HashSet<>();
        consumer.commitSync(Duration.ofSeconds(10)).forEach((place, error) -> {
            if (error.isEmpty()) {
                confirmed.add(place.partition());
            }
        });
        for (var record : records) {
            if (confirmed.contains(record.partition())) {
                say("confirmed", record, decision(pattern, record));
            }
        }
    }

    private static String decision(String[] pattern, ConsumerRecord<String, String> record) {
        String entry = pattern[(int) (record.offset() % pattern.length)];
        if (!entry.equals("retry")) {
            return entry;
        }
        return record.deliveryCount().orElseThrow() == 1 ? "release" : "accept";
    }

    private static void say(String verb, ConsumerRecord<String, String> record, String last) {
        System.out.println(verb + " " + record.partition() + " " + record.offset() + " " + System.currentTimeMillis() + " " + last);
    }
}
