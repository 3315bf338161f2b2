import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import org.opensearch.Version;
import org.opensearch.common.settings.Settings;
import org.opensearch.env.Environment;
import org.opensearch.node.Node;
import org.opensearch.plugins.PluginInfo;
import org.opensearch.transport.Netty4ModulePlugin;

/** One node of OpenSearch on loopback. Its arguments are a directory, the HTTP port and the transport port. */
public final class SearchNode extends Node {
    private static final PluginInfo NETTY = new PluginInfo(
        "netty", "HTTP and transport", "1", Version.CURRENT, "25", Netty4ModulePlugin.class.getName(), List.of(), false);

    private SearchNode(Environment environment) {
        super(environment, List.of(NETTY), true);
    }

    public static void main(String[] arguments) throws Exception {
        Settings settings = Settings.builder()
            .put("path.home", arguments[0])
            .put("node.name", "search")
            .put("network.host", "127.0.0.1")
            .put("http.port", arguments[1])
            .put("transport.port", arguments[2])
            .put("discovery.type", "single-node")
            .put("cluster.routing.allocation.disk.threshold_enabled", false)
            .build();
        new SearchNode(new Environment(settings, Path.of(arguments[0]))).start();
        new CountDownLatch(1).await();
    }
}
