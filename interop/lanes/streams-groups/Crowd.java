import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.ResponseHeaderData;
import org.apache.kafka.common.message.StreamsGroupHeartbeatRequestData;
import org.apache.kafka.common.message.StreamsGroupHeartbeatRequestData.Subtopology;
import org.apache.kafka.common.message.StreamsGroupHeartbeatRequestData.TaskIds;
import org.apache.kafka.common.message.StreamsGroupHeartbeatRequestData.Topology;
import org.apache.kafka.common.message.StreamsGroupHeartbeatResponseData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.protocol.MessageUtil;
import org.apache.kafka.common.requests.RequestHeader;

/**
 * Measures how long members of a streams group take until each has its share of the tasks.
 *
 * <p>{@code Crowd ADDRESS MEMBERS RUNS} prints the seconds of each run: all members join a new group, then all but one join a running
 * group. There are ten tasks for each member. Members behave as Java's do: they keep the heartbeat interval, and report new tasks at once.
 */
final class Crowd {
    private static final int SUBTOPOLOGIES = 10;
    private static final long HALF_INTERVAL_MS = 2500;
    private static final short VERSION = 0;
    private static final long PATIENCE_NS = 120_000_000_000L;

    public static void main(String[] arguments) throws Exception {
        String address = arguments[0];
        int size = Integer.parseInt(arguments[1]);
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", address))) {
            admin.createTopics(List.of(new NewTopic("crowd", size, (short) 1))).all().get();
            // This creates the topic of the coordinators and waits for them.
            admin.listConsumerGroupOffsets("crowd").all().get();
        }
        for (int run = 0; run < Integer.parseInt(arguments[2]); run++) {
            System.out.println(measure(address, "new-" + run, 0, size) + " " + measure(address, "running-" + run, 1, size));
        }
    }

    private static double measure(String address, String group, int running, int size) throws Exception {
        List<Member> members = new ArrayList<>();
        grow(members, address, group, running, size);
        // The others join halfway between two heartbeats of the running member. Otherwise milliseconds decide about a whole interval.
        Thread.sleep(running * HALF_INTERVAL_MS);
        long start = System.nanoTime();
        grow(members, address, group, size, size);
        double seconds = (System.nanoTime() - start) / 1e9;
        members.forEach(Thread::interrupt);
        return seconds;
    }

    /** Adds members until there are `count`, and waits until they have equally many tasks in one epoch. */
    private static void grow(List<Member> members, String address, String group, int count, int partitions) throws Exception {
        while (members.size() < count) {
            Member member = new Member(address, group, "process-" + members.size() / 4);
            members.add(member);
            member.start();
        }
        long deadline = System.nanoTime() + PATIENCE_NS;
        while (!members.stream().allMatch(one -> one.tasks == SUBTOPOLOGIES * partitions / count && one.epoch == members.get(0).epoch)) {
            if (System.nanoTime() > deadline) {
                throw new AssertionError(group + " is not stable: " + members.stream().map(one -> one.tasks).toList());
            }
            Thread.sleep(5);
        }
    }

    private static final class Member extends Thread {
        private final String id = Uuid.randomUuid().toString();
        private final Socket socket;
        private final String group;
        private final String process;
        private volatile int epoch;
        private volatile int tasks;

        Member(String address, String group, String process) throws IOException {
            socket = new Socket(address.split(":")[0], Integer.parseInt(address.split(":")[1]));
            socket.setTcpNoDelay(true);
            this.group = group;
            this.process = process;
            setDaemon(true);
        }

        @Override
        public void run() {
            try (socket) {
                StreamsGroupHeartbeatRequestData request = joining();
                while (true) {
                    request = next(request, call(request));
                }
            } catch (InterruptedException | IOException end) {
                // The measurement is over, or notices that this member has no tasks.
            }
        }

        private StreamsGroupHeartbeatRequestData next(StreamsGroupHeartbeatRequestData sent, StreamsGroupHeartbeatResponseData response)
                throws InterruptedException {
            if (response.errorCode() != 0) {
                if (!List.of(Errors.COORDINATOR_LOAD_IN_PROGRESS, Errors.NOT_COORDINATOR).contains(Errors.forCode(response.errorCode()))) {
                    throw new AssertionError(response);
                }
                Thread.sleep(100);
                return sent;
            }
            epoch = response.memberEpoch();
            if (response.activeTasks() == null) {
                Thread.sleep(response.heartbeatIntervalMs());
                return heartbeat();
            }
            tasks = response.activeTasks().stream().mapToInt(list -> list.partitions().size()).sum();
            return owning(response.activeTasks().stream()
                    .map(list -> new TaskIds().setSubtopologyId(list.subtopologyId()).setPartitions(list.partitions())).toList());
        }

        private StreamsGroupHeartbeatRequestData heartbeat() {
            return new StreamsGroupHeartbeatRequestData().setGroupId(group).setMemberId(id).setMemberEpoch(epoch);
        }

        private StreamsGroupHeartbeatRequestData owning(List<TaskIds> active) {
            return heartbeat().setActiveTasks(active).setStandbyTasks(List.of()).setWarmupTasks(List.of());
        }

        private StreamsGroupHeartbeatRequestData joining() {
            List<Subtopology> all = IntStream.range(0, SUBTOPOLOGIES)
                    .mapToObj(index -> new Subtopology().setSubtopologyId("" + index).setSourceTopics(List.of("crowd"))).toList();
            return owning(List.of()).setRebalanceTimeoutMs(300_000).setProcessId(process).setTopology(new Topology().setSubtopologies(all));
        }

        private StreamsGroupHeartbeatResponseData call(StreamsGroupHeartbeatRequestData request) throws IOException {
            RequestHeader header = new RequestHeader(ApiKeys.STREAMS_GROUP_HEARTBEAT, VERSION, "crowd", 0);
            ByteBuffer head = MessageUtil.toByteBufferAccessor(header.data(), header.headerVersion()).buffer();
            ByteBuffer body = MessageUtil.toByteBufferAccessor(request, VERSION).buffer();
            ByteBuffer frame = ByteBuffer.allocate(4 + head.remaining() + body.remaining());
            new DataOutputStream(socket.getOutputStream()).write(frame.putInt(frame.capacity() - 4).put(head).put(body).array());
            DataInputStream in = new DataInputStream(socket.getInputStream());
            ByteBufferAccessor bytes = new ByteBufferAccessor(ByteBuffer.wrap(in.readNBytes(in.readInt())));
            new ResponseHeaderData(bytes, ApiKeys.STREAMS_GROUP_HEARTBEAT.responseHeaderVersion(VERSION));
            return new StreamsGroupHeartbeatResponseData(bytes, VERSION);
        }
    }
}
