package shop;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;

/** An empty Kafka cluster, which ends with {@link #close} or with this JVM. Copy this class into your tests. */
public final class Ottla implements AutoCloseable {
    private static final ObjectMapper JSON = new ObjectMapper();
    private final Process process;
    private final JsonNode addresses;

    /** Takes options such as {@code --nodes=3}, and returns when the cluster serves. */
    public Ottla(String... options) throws IOException {
        var command = new ArrayList<>(List.of("ottla", "--temporary"));
        command.addAll(List.of(options));
        process = new ProcessBuilder(command).redirectError(ProcessBuilder.Redirect.INHERIT).start();
        addresses = read();
    }

    /** Returns an address such as {@code bootstrap_servers} or {@code schema_registry_url}. */
    public String address(String name) {
        return addresses.required(name).stringValue();
    }

    /** Plans a fault or restarts a node, and returns the reply. */
    public synchronized JsonNode send(Map<String, ?> command) throws IOException {
        process.outputWriter().append(JSON.writeValueAsString(command)).append('\n').flush();
        return read();
    }

    private JsonNode read() throws IOException {
        String line = process.inputReader().readLine();
        if (line == null) throw new IOException("ottla has ended; standard error has the reason");
        JsonNode reply = JSON.readTree(line);
        if (reply.has("error")) throw new IOException(reply.get("error").asString());
        return reply;
    }

    @Override
    public void close() throws IOException {
        process.getOutputStream().close();
        process.onExit().join();
    }
}
