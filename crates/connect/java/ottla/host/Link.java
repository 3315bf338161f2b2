package ottla.host;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedInputStream;
import java.io.ByteArrayOutputStream;
import java.io.FileDescriptor;
import java.io.FileInputStream;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;

/** The socket to the worker. A message is a line of JSON, followed by as many raw bytes as its field "bytes" gives. */
final class Link {
    static final ObjectMapper JSON = new ObjectMapper();
    /** The exit code by which the worker learns that it was silent. A line in the log could block on its full pipe. */
    private static final int SILENT_WORKER = 75;
    private static final long TICK_MS = 250;
    private static final int TRACE_LENGTH_MAX = 64 << 10;

    private final InputStream input = new BufferedInputStream(new FileInputStream(FileDescriptor.in), 1 << 16);
    private final OutputStream output = new FileOutputStream(FileDescriptor.in);
    private final Map<Long, CompletableFuture<JsonNode>> questions = new ConcurrentHashMap<>();
    private final AtomicLong lastQuestion = new AtomicLong();
    /** Counted in ticks, so that a pause of this process is not taken for the worker's silence. */
    private final AtomicLong silentMs = new AtomicLong();

    record Call(JsonNode line, byte[] bytes) {}

    /** Returns the next call, or null if the worker has ended. Empty lines are its heartbeats. */
    Call next() throws IOException {
        ByteArrayOutputStream text = new ByteArrayOutputStream();
        for (int next = input.read(); next >= 0; next = input.read()) {
            if (next != '\n') {
                text.write(next);
                continue;
            }
            silentMs.set(0);
            JsonNode line = text.size() == 0 ? null : JSON.readTree(text.toByteArray());
            text.reset();
            if (line != null && line.has("call")) {
                byte[] bytes = new byte[line.path("bytes").asInt()];
                return input.readNBytes(bytes, 0, bytes.length) == bytes.length ? new Call(line, bytes) : null;
            } else if (line != null) {
                answer(line);
            }
        }
        return null;
    }

    private void answer(JsonNode line) {
        CompletableFuture<JsonNode> question = questions.remove(line.get("answer").asLong());
        if (line.has("error")) {
            question.completeExceptionally(new IllegalStateException(line.get("error").asText()));
        } else {
            question.complete(line.get("result"));
        }
    }

    /** The group gives the tasks of a silent worker to others. A standalone worker has no session, and passes 0. */
    void haltAfterSilence(long sessionMs) {
        Runnable check = () -> {
            if (silentMs.addAndGet(TICK_MS) > sessionMs) {
                Runtime.getRuntime().halt(SILENT_WORKER);
            }
        };
        if (sessionMs > 0) {
            Executors.newSingleThreadScheduledExecutor().scheduleWithFixedDelay(check, TICK_MS, TICK_MS, TimeUnit.MILLISECONDS);
        }
    }

    void reply(long id, Object result) {
        if (result instanceof byte[] bytes) {
            send(Map.of("id", id, "bytes", bytes.length), bytes);
        } else {
            send(result == null ? Map.of("id", id) : Map.of("id", id, "result", result), new byte[0]);
        }
    }

    void refuse(long id, Throwable error) {
        send(Map.of("id", id, "error", summary(error instanceof ExecutionException ? error.getCause() : error)), new byte[0]);
    }

    /** Sends news of a connector or task. */
    void tell(long number, String subject, Object news) {
        send(Map.of("number", number, "news", Map.of(subject, news)), new byte[0]);
    }

    /** Calls the worker. */
    CompletableFuture<JsonNode> ask(String subject, Object question) {
        long id = lastQuestion.incrementAndGet();
        CompletableFuture<JsonNode> answer = new CompletableFuture<>();
        questions.put(id, answer);
        send(Map.of("id", id, "question", Map.of(subject, question)), new byte[0]);
        return answer;
    }

    private void send(Map<String, Object> message, byte[] bytes) {
        byte[] line = (JSON.valueToTree(message) + "\n").getBytes(java.nio.charset.StandardCharsets.UTF_8);
        synchronized (output) {
            try {
                output.write(line);
                output.write(bytes);
            } catch (IOException workerHasEnded) {
                Runtime.getRuntime().halt(1);
            }
        }
    }

    static Map<String, String> texts(JsonNode object) {
        Map<String, String> texts = new HashMap<>();
        object.fieldNames().forEachRemaining(name -> texts.put(name, object.get(name).asText()));
        return texts;
    }

    /** Returns the messages of an error and of its causes. */
    static String summary(Throwable error) {
        StringBuilder text = new StringBuilder();
        for (int depth = 0; error != null && depth < 10; error = error.getCause(), depth++) {
            boolean needsClass = error.getMessage() == null || error instanceof Error || error instanceof ClassNotFoundException;
            String message = needsClass ? error.toString() : error.getMessage();
            if (text.indexOf(message) < 0) {
                text.append(text.length() == 0 ? "" : ": ").append(message);
            }
        }
        return cut(text.toString());
    }

    static String trace(Throwable error) {
        StringWriter text = new StringWriter();
        error.printStackTrace(new PrintWriter(text));
        return cut(text.toString());
    }

    private static String cut(String text) {
        return text.substring(0, Math.min(text.length(), TRACE_LENGTH_MAX));
    }
}
