package ottla.host;

import com.fasterxml.jackson.core.type.TypeReference;
import com.fasterxml.jackson.databind.JsonNode;
import java.util.HashMap;
import java.util.Map;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.connect.connector.policy.ConnectorClientConfigOverridePolicy;
import org.apache.kafka.connect.runtime.Worker;
import org.apache.kafka.connect.runtime.WorkerConfig;
import org.apache.kafka.connect.runtime.distributed.DistributedConfig;
import org.apache.kafka.connect.runtime.isolation.LoaderSwap;
import org.apache.kafka.connect.runtime.isolation.Plugins;
import org.apache.kafka.connect.runtime.rest.entities.ConfigInfos;
import org.apache.kafka.connect.runtime.rest.entities.ConnectorOffsets;
import org.apache.kafka.connect.runtime.rest.entities.Message;
import org.apache.kafka.connect.runtime.standalone.StandaloneConfig;
import org.apache.kafka.connect.runtime.standalone.StandaloneHerder;
import org.apache.kafka.connect.source.ConnectorTransactionBoundaries;
import org.apache.kafka.connect.source.ExactlyOnceSupport;
import org.apache.kafka.connect.source.SourceConnector;
import org.apache.kafka.connect.util.FutureCallback;

/** Apache's worker, with a herder that has no connectors and only validates. */
final class Embedded {
    private static final String SUPPORT = "exactly.once.support";
    private static final String BOUNDARY = "transaction.boundary";

    final Plugins plugins;
    final WorkerConfig config;
    final Worker worker;
    final StandaloneHerder herder;

    Embedded(Plugins plugins, Map<String, String> settings, Offsets offsets) {
        this.plugins = plugins;
        config = settings.containsKey("group.id") ? new DistributedConfig(settings) : new StandaloneConfig(settings);
        CommandLine.imitate(config instanceof DistributedConfig ? "ConnectDistributed" : "ConnectStandalone", settings);
        ConnectorClientConfigOverridePolicy policy = plugins.newPlugin(
            config.getString(WorkerConfig.CONNECTOR_CLIENT_POLICY_CLASS_CONFIG), config, ConnectorClientConfigOverridePolicy.class);
        worker = new Worker("ottla", Time.SYSTEM, plugins, config, offsets, policy);
        herder = new StandaloneHerder(worker, config.kafkaClusterId(), policy);
        worker.start();
    }

    Object settings(String plugin) {
        return herder.connectorPluginConfig(plugin);
    }

    Map<String, Object> validate(Map<String, String> connector) throws Exception {
        FutureCallback<ConfigInfos> infos = new FutureCallback<>();
        herder.validateConnectorConfig(connector, infos, false);
        return Map.of("infos", infos.get(), "errors", transactionErrors(connector));
    }

    /** Only Apache's distributed herder checks these two settings. */
    private Map<String, String> transactionErrors(Map<String, String> settings) {
        Map<String, String> errors = new HashMap<>();
        if (!(plugins.newConnector(settings.get("connector.class")) instanceof SourceConnector source)) {
            return errors;
        }
        String setting = SUPPORT;
        try (LoaderSwap swap = plugins.withClassLoader(source.getClass().getClassLoader())) {
            boolean isRequired = settings.getOrDefault(SUPPORT, "").trim().equalsIgnoreCase("required");
            if (isRequired && !config.exactlyOnceSourceEnabled()) {
                errors.put(SUPPORT, "This worker does not have exactly-once source support enabled. "
                    + "Java sources need exactly.once.source.support=enabled.");
            } else if (isRequired && source.exactlyOnceSupport(settings) != ExactlyOnceSupport.SUPPORTED) {
                errors.put(SUPPORT, "The connector does not support exactly-once semantics with the provided configuration.");
            }
            setting = BOUNDARY;
            if (settings.getOrDefault(BOUNDARY, "").trim().equalsIgnoreCase("connector")
                && source.canDefineTransactionBoundaries(settings) != ConnectorTransactionBoundaries.SUPPORTED) {
                errors.put(BOUNDARY, "The connector does not support connector-defined transaction boundaries with the given configuration.");
            }
        } catch (RuntimeException error) {
            errors.put(setting, "The connector has failed to check this setting: " + Link.summary(error));
        }
        return errors;
    }

    Object offsets(Map<String, String> connector) throws Exception {
        FutureCallback<ConnectorOffsets> offsets = new FutureCallback<>();
        worker.connectorOffsets(connector.get("name"), connector, offsets);
        return offsets.get();
    }

    /** Takes pairs of a partition and its offset, or null to reset all. */
    Object changeOffsets(Map<String, String> connector, JsonNode pairs) throws Exception {
        Map<Map<String, ?>, Map<String, ?>> offsets = pairs.isNull() ? null : new HashMap<>();
        TypeReference<Map<String, Object>> object = new TypeReference<>() {};
        for (JsonNode pair : pairs) {
            offsets.put(Link.JSON.convertValue(pair.get(0), object), Link.JSON.convertValue(pair.get(1), object));
        }
        FutureCallback<Message> message = new FutureCallback<>();
        worker.modifyConnectorOffsets(connector.get("name"), connector, offsets, message);
        return message.get();
    }
}
