import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import kafka.server.KafkaBroker;
import kafka.server.KafkaConfig;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.common.IsolationLevel;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.ListOffsetsRequestData.ListOffsetsPartition;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.ListOffsetsRequest;
import org.apache.kafka.common.requests.ListOffsetsResponse;
import org.apache.kafka.common.requests.MetadataRequest;
import org.apache.kafka.common.requests.MetadataResponse;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.storage.internals.log.LogConfig;
import org.apache.kafka.storage.internals.log.UnifiedLog;
import org.mockito.Mockito;
import org.mockito.invocation.InvocationOnMock;

/** Stands in for the objects of a Kafka broker that the tests inspect. Each value comes from a request to the process, or from its files. */
record Inspected(Processes cluster, int id) {
    static Object unsupported(InvocationOnMock call) {
        throw new UnsupportedOperationException(call.getMethod().toString());
    }

    KafkaBroker broker() {
        return Mockito.mock(KafkaBroker.class, call -> switch (call.getMethod().getName()) {
            case "isShutdown" -> !cluster.running.containsKey(id);
            case "config" -> KafkaConfig.fromProps(cluster.settings(id), false);
            case "logManager", "replicaManager" -> Mockito.mock(call.getMethod().getReturnType(), this::findLog);
            default -> unsupported(call);
        });
    }

    Object findLog(InvocationOnMock call) {
        return switch (call.getMethod().getName()) {
            case "getLog" -> log(call.getArgument(0));
            case "localLog" -> scala.Option.apply(log(call.getArgument(0)).orElse(null));
            default -> unsupported(call);
        };
    }

    Optional<UnifiedLog> log(TopicPartition partition) {
        if (!Files.isDirectory(cluster.data(id).resolve(partition.toString()))) {
            return Optional.empty();
        }
        return Optional.of(Mockito.mock(UnifiedLog.class, call -> switch (call.getMethod().getName()) {
            case "config" -> topicConfig(partition.topic());
            case "logStartOffset" -> logStart(partition);
            case "localLogStartOffset" -> firstSegment(partition);
            default -> unsupported(call);
        }));
    }

    LogConfig topicConfig(String topic) throws Exception {
        try (Admin admin = cluster.admin()) {
            var resource = new ConfigResource(ConfigResource.Type.TOPIC, topic);
            var entries = admin.describeConfigs(List.of(resource)).all().get().get(resource).entries();
            return new LogConfig(entries.stream().filter(entry -> entry.value() != null).collect(Collectors.toMap(ConfigEntry::name, ConfigEntry::value)));
        }
    }

    /** A follower responds too, because the request has the replica id of a debugger. */
    long logStart(TopicPartition partition) throws IOException {
        var wanted = new ListOffsetsPartition().setPartitionIndex(partition.partition()).setTimestamp(ListOffsetsRequest.EARLIEST_TIMESTAMP);
        var topics = ListOffsetsRequest.toListOffsetsTopics(Map.of(partition, wanted));
        var request = ListOffsetsRequest.Builder.forConsumer(false, IsolationLevel.READ_UNCOMMITTED).setTargetTimes(topics).build((short) 5);
        request.data().setReplicaId(ListOffsetsRequest.DEBUGGING_REPLICA_ID);
        return ((ListOffsetsResponse) exchange(request)).topics().get(0).partitions().get(0).offset();
    }

    /** An empty log has no segment file yet. */
    long firstSegment(TopicPartition partition) {
        var names = Arrays.stream(cluster.data(id).resolve(partition.toString()).toFile().list());
        return names.filter(name -> name.endsWith(".log")).mapToLong(name -> Long.parseLong(name.substring(0, 20))).min().orElse(0);
    }

    boolean knows(String topic) throws IOException {
        return ((MetadataResponse) exchange(new MetadataRequest.Builder(List.of(topic), false).build((short) 9))).errors().isEmpty();
    }

    AbstractResponse exchange(AbstractRequest request) throws IOException {
        var header = new RequestHeader(request.apiKey(), request.version(), "inspector", 1);
        ByteBuffer bytes = request.serializeWithHeader(header);
        try (Socket socket = new Socket("127.0.0.1", cluster.port(id))) {
            var out = new DataOutputStream(socket.getOutputStream());
            out.writeInt(bytes.remaining());
            out.write(bytes.array(), bytes.arrayOffset(), bytes.remaining());
            var in = new DataInputStream(socket.getInputStream());
            return AbstractResponse.parseResponse(ByteBuffer.wrap(in.readNBytes(in.readInt())), header);
        }
    }
}
