package ottla.host;

import com.fasterxml.jackson.core.type.TypeReference;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.NullNode;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.connect.runtime.WorkerConfig;
import org.apache.kafka.connect.storage.OffsetBackingStore;
import org.apache.kafka.connect.util.Callback;

/** The worker's own store of source offsets: its offsets topic, or the file of a standalone worker. */
final class Offsets implements OffsetBackingStore {
    private final Link link;
    /** Each write waits for the one before it, so that an older offset never replaces a newer one. */
    private CompletableFuture<?> lastWrite = CompletableFuture.completedFuture(null);

    Offsets(Link link) {
        this.link = link;
    }

    @Override
    public synchronized Future<Map<ByteBuffer, ByteBuffer>> get(Collection<ByteBuffer> keys) {
        List<ByteBuffer> ordered = new ArrayList<>(keys);
        List<JsonNode> question = ordered.stream().map(Offsets::parse).toList();
        return lastWrite.thenComposeAsync(written -> link.ask("read", question)).thenApply(offsets -> {
            Map<ByteBuffer, ByteBuffer> found = new HashMap<>();
            for (int at = 0; at < ordered.size(); at++) {
                JsonNode offset = offsets.get(at);
                found.put(ordered.get(at), offset.isNull() ? null : ByteBuffer.wrap(offset.toString().getBytes(StandardCharsets.UTF_8)));
            }
            return found;
        });
    }

    @Override
    public synchronized Future<Void> set(Map<ByteBuffer, ByteBuffer> offsets, Callback<Void> callback) {
        List<List<JsonNode>> pairs = new ArrayList<>();
        offsets.forEach((key, offset) -> pairs.add(List.of(parse(key), parse(offset))));
        CompletableFuture<Void> write = lastWrite.thenComposeAsync(written -> link.ask("write", pairs)).thenApply(answer -> null);
        lastWrite = write.exceptionally(error -> null);
        // The callback may wait for a task's lock, which must not hold up the thread that reads the socket.
        return callback == null ? write : write.whenCompleteAsync((nothing, error) -> callback.onCompletion(error, null));
    }

    @Override
    public Set<Map<String, Object>> connectorPartitions(String connector) {
        return Link.JSON.convertValue(link.ask("partitions", connector).join(), new TypeReference<>() {});
    }

    private static JsonNode parse(ByteBuffer bytes) {
        try {
            return bytes == null ? NullNode.getInstance() : Link.JSON.readTree(Utils.toArray(bytes));
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }

    @Override
    public void configure(WorkerConfig config) {}

    @Override
    public void start() {}

    @Override
    public void stop() {}
}
