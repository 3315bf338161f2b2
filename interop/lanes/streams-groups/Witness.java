import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.StreamsGroupDescription;
import org.apache.kafka.clients.admin.StreamsGroupMemberAssignment.TaskIds;
import org.apache.kafka.clients.admin.StreamsGroupMemberDescription;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.LongDeserializer;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Feeds a word count without a pause, and checks that each word is counted once. It reads a command from each line of its input,
 * and prints one line for it that begins with `ok` or `FAIL`.
 */
final class Witness {
    private static final String GROUP = "word-count";
    private static final int PARTITIONS = 4;
    private static final int WORDS = 40;
    /** Lines before the application starts, so that its changelogs are longer than the acceptable lag. */
    private static final int FIRST_LINES = 4000;
    private static final Duration PATIENCE = Duration.ofSeconds(180);
    /** An offset that no instance commits. After compaction it precedes all records of the group. */
    private static final TopicPartition UNREAD = new TopicPartition("word-counts", 0);

    private final String address;
    private final Admin admin;
    private final AtomicLong fed = new AtomicLong();
    private final Map<String, Long> counts = new ConcurrentHashMap<>();
    private volatile String fault;

    private Witness(String address) {
        this.address = address;
        admin = Admin.create(Map.of("bootstrap.servers", address));
    }

    public static void main(String[] arguments) throws Exception {
        Witness witness = new Witness(arguments[0]);
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            try {
                System.out.println("ok " + witness.run(line.split(" ")));
            } catch (Exception | AssertionError error) {
                System.out.println("FAIL " + String.valueOf(error).replace('\n', ' '));
            }
        }
        System.exit(0);
    }

    private String run(String[] words) throws Exception {
        return switch (words[0]) {
            case "begin" -> begin();
            case "counted" -> counted();
            case "listed" -> listed(words[1], words[2]);
            case "settled" -> shown(settled(Integer.parseInt(words[1])));
            case "described" -> shown(until("a description", this::describe));
            case "handover" -> handover(words[1]);
            default -> throw new IllegalArgumentException(words[0]);
        };
    }

    private String begin() throws Exception {
        admin.createTopics(List.of(new NewTopic("lines", PARTITIONS, (short) 1), new NewTopic("word-counts", PARTITIONS, (short) 1))).all().get();
        admin.alterConsumerGroupOffsets(GROUP, Map.of(UNREAD, new OffsetAndMetadata(1))).all().get();
        background(this::feed);
        background(this::read);
        return "";
    }

    private void background(Callable<Void> work) {
        new Thread(() -> {
            try {
                work.call();
            } catch (Exception | AssertionError error) {
                fault = error.toString();
            }
        }).start();
    }

    private Void feed() throws InterruptedException {
        Map<String, Object> settings = Map.of("bootstrap.servers", address, "linger.ms", 50, "delivery.timeout.ms", 900_000, "max.block.ms", 900_000);
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        for (long line = 0; ; line++) {
            producer.send(new ProducerRecord<>("lines", (int) (line % PARTITIONS), null, "word-" + line % WORDS), (written, error) -> {
                fault = error == null ? fault : error.toString();
            });
            fed.set(line + 1);
            Thread.sleep(line < FIRST_LINES ? 0 : 20);
        }
    }

    /** The committed counts of a word must be 1, 2, 3 and so on. */
    private Void read() {
        Map<String, Object> settings = Map.of("bootstrap.servers", address, "isolation.level", "read_committed", "auto.offset.reset", "earliest");
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new LongDeserializer());
        consumer.assign(IntStream.range(0, PARTITIONS).mapToObj(index -> new TopicPartition("word-counts", index)).toList());
        while (true) {
            for (var record : consumer.poll(Duration.ofSeconds(1))) {
                long before = counts.getOrDefault(record.key(), 0L);
                if (record.value() != before + 1 || record.value() > fed.get() / WORDS + 1) {
                    throw new AssertionError(record.key() + ": " + record.value() + " follows " + before + " after " + fed + " lines");
                }
                counts.put(record.key(), record.value());
            }
        }
    }

    /** Waits until every word is counted more often than it has been fed so far, and checks the offset that nobody commits. */
    private String counted() throws Exception {
        long each = Math.max(fed.get(), FIRST_LINES) / WORDS + 2;
        until("counts of " + each, () -> counts.size() == WORDS && counts.values().stream().allMatch(count -> count >= each) ? counts : null);
        var offsets = until("offsets", () -> admin.listConsumerGroupOffsets(GROUP).partitionsToOffsetAndMetadata().get());
        if (offsets.get(UNREAD) == null) {
            throw new AssertionError("an offset is lost: " + offsets);
        }
        return "";
    }

    private String listed(String type, String state) throws Exception {
        return until("a " + type + " group that is " + state, () -> admin.listGroups().all().get().stream()
                .filter(group -> (group.type().orElseThrow() + " " + group.groupState().orElseThrow()).equals(type + " " + state))
                .map(group -> group.groupId()).findAny().orElse(null));
    }

    private StreamsGroupDescription describe() throws Exception {
        return admin.describeStreamsGroups(List.of(GROUP)).all().get().get(GROUP);
    }

    private static boolean isSettled(StreamsGroupDescription group, int processes) {
        return group.groupState() == GroupState.STABLE
                && group.members().stream().map(StreamsGroupMemberDescription::processId).distinct().count() == processes
                && group.members().stream().allMatch(member -> member.assignment().equals(member.targetAssignment()));
    }

    private StreamsGroupDescription settled(int processes) throws Exception {
        return until("a stable group of " + processes + " instances", () -> {
            StreamsGroupDescription group = describe();
            return isSettled(group, processes) ? group : null;
        });
    }

    /** Watches a second instance join. Tasks that stay must never leave `first`, and tasks with state must warm up before they move. */
    private String handover(String first) throws Exception {
        Set<String> warmed = new TreeSet<>();
        Set<String> always = tasks(member(describe(), first).assignment().activeTasks());
        Set<String> before = Set.copyOf(always);
        StreamsGroupDescription group = until("two instances that share the tasks", () -> {
            StreamsGroupDescription now = describe();
            Set<String> running = tasks(member(now, first).assignment().activeTasks());
            always.retainAll(running);
            now.members().forEach(one -> tasks(one.assignment().warmupTasks()).stream().filter(running::contains).forEach(warmed::add));
            return isSettled(now, 2) ? now : null;
        });
        Set<String> kept = tasks(member(group, first).assignment().activeTasks());
        Set<String> stateful = new TreeSet<>();
        group.subtopologies().stream().filter(one -> !one.stateChangelogTopics().isEmpty()).forEach(one -> before.stream()
                .filter(task -> task.startsWith(one.subtopologyId() + "_") && !kept.contains(task)).forEach(stateful::add));
        if (!always.equals(kept) || stateful.isEmpty() || !warmed.containsAll(stateful)) {
            throw new AssertionError("never paused " + always + ", kept " + kept + ", moved with state " + stateful + ", warmed up " + warmed);
        }
        return kept + " never paused, " + stateful + " warmed up first";
    }

    private static StreamsGroupMemberDescription member(StreamsGroupDescription group, String id) {
        return group.members().stream().filter(one -> one.memberId().equals(id)).findAny()
                .orElseThrow(() -> new AssertionError("member " + id + " has left: " + shown(group)));
    }

    private static Set<String> tasks(Collection<TaskIds> lists) {
        Set<String> tasks = new TreeSet<>();
        lists.forEach(list -> list.partitions().forEach(partition -> tasks.add(list.subtopologyId() + "_" + partition)));
        return tasks;
    }

    /** The group as one line that begins with the id of a member. */
    private static String shown(StreamsGroupDescription group) {
        Map<String, String> members = new TreeMap<>();
        group.members().forEach(one -> members.put(one.memberId(), one.memberId() + " of " + one.processId() + " in epoch " + one.memberEpoch()
                + " has " + tasks(one.assignment().activeTasks()) + " and gets " + tasks(one.targetAssignment().activeTasks())));
        return String.join(", ", members.values()) + "; " + group.groupState() + " in epoch " + group.groupEpoch()
                + " with " + group.subtopologies().size() + " subtopologies";
    }

    /** Calls until there is a result. A failed request is repeated, because the server may be starting. */
    private <T> T until(String what, Callable<T> call) throws Exception {
        long deadline = System.nanoTime() + PATIENCE.toNanos();
        String last = "";
        while (fault == null && System.nanoTime() < deadline) {
            try {
                T result = call.call();
                if (result != null) {
                    return result;
                }
            } catch (ExecutionException error) {
                last = error.toString();
            }
            Thread.sleep(50);
        }
        throw new AssertionError(fault != null ? fault : "waited in vain for " + what + "; counts are " + counts + " " + last);
    }
}
