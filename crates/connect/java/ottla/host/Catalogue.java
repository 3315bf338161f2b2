package ottla.host;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.io.InputStream;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.common.config.ConfigTransformer;
import org.apache.kafka.common.config.ConfigTransformerResult;
import org.apache.kafka.common.config.provider.ConfigProvider;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.connect.runtime.isolation.LoaderSwap;
import org.apache.kafka.connect.runtime.isolation.PluginClassLoader;
import org.apache.kafka.connect.runtime.isolation.PluginDesc;
import org.apache.kafka.connect.runtime.isolation.Plugins;
import org.slf4j.LoggerFactory;

/** The plug-ins of plugin.path and of the class path. */
final class Catalogue {
    /** The releases of Apache Kafka whose internal classes fit this program, as 100 * major + minor. */
    private static final int OLDEST = 309;
    private static final int NEWEST = 404;

    final Plugins plugins;
    private final Map<String, ConfigProvider> providers = new HashMap<>();

    private record SecretPath(String provider, String path) {}

    Catalogue(Map<String, String> settings) throws IOException {
        checkRelease(kafkaVersion());
        Runtime.Version java = Runtime.version();
        if (java.feature() == 17 && java.update() < 3 || java.feature() == 18 && java.update() < 1) {
            LoggerFactory.getLogger(Catalogue.class).warn("Java {} accepts forged ECDSA signatures (CVE-2022-21449). Update it.", java);
        }
        plugins = new Plugins(settings);
    }

    private static String kafkaVersion() throws IOException {
        Properties release = new Properties();
        try (InputStream file = Catalogue.class.getResourceAsStream("/kafka/kafka-version.properties")) {
            if (file != null) {
                release.load(file);
            }
        }
        return release.getProperty("version", "unknown").trim();
    }

    private static void checkRelease(String version) {
        String[] parts = version.split("\\D+");
        int release = parts.length < 2 ? 0 : 100 * Integer.parseInt(parts[0]) + Integer.parseInt(parts[1]);
        // Confluent's 7.9 is Apache's 3.9.
        release -= version.endsWith("-ccs") || version.endsWith("-ce") ? 400 : 0;
        if (release < OLDEST || release > NEWEST) {
            throw new IllegalStateException("Apache Kafka's jars have the version " + version
                + ", but 3.9 to 4.4 is needed. Name other jars in java.worker.classpath");
        }
    }

    List<Map<String, String>> list() {
        List<Map<String, String>> all = new ArrayList<>();
        add(all, "sink", plugins.sinkConnectors());
        add(all, "source", plugins.sourceConnectors());
        add(all, "transformation", plugins.transformations());
        add(all, "predicate", plugins.predicates());
        add(all, "converter", plugins.converters());
        add(all, "header_converter", plugins.headerConverters());
        return all.stream().distinct().toList();
    }

    private static void add(List<Map<String, String>> all, String type, Collection<? extends PluginDesc<?>> found) {
        found.forEach(plugin -> all.add(Map.of("class", plugin.className(), "type", type, "version", String.valueOf(plugin.version()))));
    }

    /** As in Kafka, the folder of the connector's class is searched first. The connector may be null. */
    Object instantiate(String name, String connector) throws ReflectiveOperationException {
        ClassLoader own = connector == null ? null : plugins.delegatingLoader().loadClass(connector).getClassLoader();
        Class<?> type = (own instanceof PluginClassLoader ? own : plugins.delegatingLoader()).loadClass(name);
        try (LoaderSwap swap = plugins.withClassLoader(type.getClassLoader())) {
            return Utils.newInstance(type);
        }
    }

    /** From Kafka 4.1, a configured plug-in may count on a call of `withPluginMetrics` (KIP-877). */
    static void giveMetrics(Object plugin) throws ReflectiveOperationException {
        Class<?> wrapper;
        try {
            wrapper = Class.forName("org.apache.kafka.common.internals.Plugin");
        } catch (ClassNotFoundException olderRelease) {
            return;
        }
        wrapper.getMethod("wrapInstance", Object.class, Metrics.class, String.class).invoke(null, plugin, new Metrics(), "plugin");
    }

    /** Returns the text of each reference that its provider knows, the errors of providers, and when the texts expire. */
    Map<String, Object> resolve(Map<String, String> settings, JsonNode references) {
        Map<String, String> texts = new HashMap<>();
        Map<String, String> errors = new HashMap<>();
        List<Long> lifetimes = new ArrayList<>();
        byPath(references).forEach((path, group) -> {
            try {
                ConfigTransformerResult result = resolve(settings, path.provider(), group);
                texts.putAll(result.data());
                group.forEach(texts::remove);
                lifetimes.addAll(result.ttls().values());
            } catch (Exception | LinkageError error) {
                group.keySet().forEach(reference -> errors.put(reference, Link.summary(error)));
            }
        });
        return Map.of("texts", texts, "errors", errors, "lifetimes_ms", lifetimes);
    }

    /** A provider gets one call for all keys of a path, because it may issue another login at each call. */
    private static Map<SecretPath, Map<String, String>> byPath(JsonNode references) {
        Map<SecretPath, Map<String, String>> groups = new HashMap<>();
        for (JsonNode node : references) {
            String reference = node.asText();
            String[] parts = reference.substring("${".length()).split(":", 3);
            SecretPath path = new SecretPath(parts[0], parts.length == 3 ? parts[1] : "");
            groups.computeIfAbsent(path, any -> new HashMap<>()).put(reference, reference);
        }
        return groups;
    }

    private ConfigTransformerResult resolve(Map<String, String> settings, String name, Map<String, String> group)
            throws ReflectiveOperationException {
        ConfigProvider provider = provider(name, settings);
        try (LoaderSwap swap = plugins.withClassLoader(provider.getClass().getClassLoader())) {
            return new ConfigTransformer(Map.of(name, provider)).transform(group);
        }
    }

    private synchronized ConfigProvider provider(String name, Map<String, String> settings) throws ReflectiveOperationException {
        if (!providers.containsKey(name)) {
            String prefix = "config.providers." + name;
            ConfigProvider provider = (ConfigProvider) instantiate(settings.get(prefix + ".class").trim(), null);
            try (LoaderSwap swap = plugins.withClassLoader(provider.getClass().getClassLoader())) {
                provider.configure(Utils.entriesWithPrefix(settings, prefix + ".param."));
                giveMetrics(provider);
            }
            providers.put(name, provider);
        }
        return providers.get(name);
    }
}
