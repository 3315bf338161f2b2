import java.lang.ProcessBuilder.Redirect;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.TreeMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.DescribeClusterOptions;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.test.ClusterInstance;
import org.apache.kafka.common.test.api.ClusterConfig;
import org.apache.kafka.test.TestUtils;
import org.mockito.Mockito;

/** Brokers numbered from 0 and one controller, each a process of Ottla. The controller is apart, because tests stop brokers alone. */
class Processes implements AutoCloseable {
    static final int CONTROLLER = 3000;
    static final long PATIENCE_MS = 60_000;

    final String binary;
    final Path folder;
    final ClusterConfig config;
    /** The controller's is the last. */
    final List<Integer> ports;
    final Map<Integer, Process> running = new TreeMap<>();

    Processes(String binary, Path folder, ClusterConfig config, List<Integer> ports) {
        this.binary = binary;
        this.folder = folder;
        this.config = config;
        this.ports = ports;
    }

    List<Integer> brokers() {
        return IntStream.range(0, config.numBrokers()).boxed().toList();
    }

    int port(int id) {
        return ports.get(Math.min(id, ports.size() - 1));
    }

    String address(int id) {
        return "127.0.0.1:" + port(id);
    }

    Path data(int id) {
        return folder.resolve("data-" + id);
    }

    Admin admin() {
        return Admin.create(Map.of("bootstrap.servers", bootstrap()));
    }

    String bootstrap() {
        return brokers().stream().map(this::address).collect(Collectors.joining(","));
    }

    Properties settings(int id) {
        Properties settings = new Properties();
        settings.putAll(config.serverProperties());
        // Ottla runs no Java plug-in, so its own store and metadata topic replace those that do nothing.
        if (settings.values().removeIf(value -> value.toString().contains(".NoOpRemote"))) {
            settings.put("rsm.config.storage.root", folder.resolve("store").toString());
            settings.put("rlmm.config.remote.log.metadata.topic.replication.factor", "" + config.numBrokers());
        }
        settings.putAll(Map.of("node.id", "" + id, "process.roles", id == CONTROLLER ? "controller" : "broker",
                "listeners", (id == CONTROLLER ? "CONTROLLER://" : "EXTERNAL://") + address(id),
                "listener.security.protocol.map", "CONTROLLER:PLAINTEXT,EXTERNAL:PLAINTEXT", "controller.listener.names", "CONTROLLER",
                "inter.broker.listener.name", "EXTERNAL", "controller.quorum.voters", CONTROLLER + "@" + address(CONTROLLER),
                "log.dirs", data(id).toString(), "ottla.http.listener", ""));
        return settings;
    }

    void start() throws Exception {
        Files.createDirectories(folder.resolve("store"));
        String clusterId = Uuid.randomUuid().toString();
        List<Integer> nodes = new ArrayList<>(brokers());
        nodes.add(0, CONTROLLER);
        for (int id : nodes) {
            try (var file = Files.newBufferedWriter(folder.resolve(id + ".properties"))) {
                settings(id).store(file, null);
            }
            List<String> format = new ArrayList<>(List.of("storage", "format", "--cluster-id", clusterId));
            config.features().forEach((feature, level) -> format.addAll(List.of("--feature", feature.featureName() + "=" + level)));
            if (launch(id, format).waitFor() != 0) {
                throw new IllegalStateException(Files.readString(folder.resolve(id + ".log")));
            }
            running.put(id, launch(id, List.of("server")));
        }
        untilServing();
    }

    Process launch(int id, List<String> words) throws Exception {
        List<String> command = new ArrayList<>(words);
        command.add(0, binary);
        command.addAll(List.of("--config", folder.resolve(id + ".properties").toString()));
        return new ProcessBuilder(command).redirectErrorStream(true).redirectOutput(Redirect.appendTo(folder.resolve(id + ".log").toFile())).start();
    }

    void untilServing() throws InterruptedException {
        try (Admin admin = admin()) {
            TestUtils.waitForCondition(() -> {
                try {
                    return admin.describeCluster(new DescribeClusterOptions().timeoutMs(2000)).nodes().get().size() == running.size() - 1;
                } catch (ExecutionException notYet) {
                    return false;
                }
            }, PATIENCE_MS, "the brokers do not start; see " + folder);
        }
    }

    Void startBroker(int id) throws Exception {
        running.put(id, launch(id, List.of("server")));
        untilServing();
        return null;
    }

    Void stopBroker(int id) throws InterruptedException {
        running.get(id).destroy();
        if (!running.get(id).waitFor(PATIENCE_MS, TimeUnit.MILLISECONDS)) {
            throw new AssertionError("broker " + id + " does not stop");
        }
        running.remove(id);
        return null;
    }

    /** Waits until every running broker has the topic. */
    Void untilCreated(String topic) throws InterruptedException {
        for (int id : brokers()) {
            TestUtils.waitForCondition(() -> !running.containsKey(id) || new Inspected(this, id).knows(topic), PATIENCE_MS, topic + " is missing");
        }
        return null;
    }

    /** Returns the cluster as the tests take it. The default methods of the interface stay Apache's. */
    ClusterInstance instance() {
        return Mockito.mock(ClusterInstance.class, call -> switch (call.getMethod().getName()) {
            case "config" -> config;
            case "bootstrapServers" -> bootstrap();
            case "setClientSslConfig" -> call.getArgument(0);
            case "brokers" -> brokers().stream().collect(Collectors.toMap(id -> id, id -> new Inspected(this, id).broker()));
            case "startBroker" -> startBroker(call.getArgument(0));
            case "shutdownBroker" -> stopBroker(call.getArgument(0));
            case "waitTopicCreation" -> untilCreated(call.getArgument(0));
            default -> call.getMethod().isDefault() ? call.callRealMethod() : Inspected.unsupported(call);
        });
    }

    @Override
    public void close() throws InterruptedException {
        for (Process process : running.values()) {
            process.destroyForcibly().waitFor();
        }
    }
}
