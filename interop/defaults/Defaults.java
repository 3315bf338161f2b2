import java.util.TreeMap;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.coordinator.group.GroupConfig;
import org.apache.kafka.server.common.Feature;
import org.apache.kafka.server.common.MetadataVersion;
import org.apache.kafka.server.metrics.ClientMetricsConfigs;
import org.apache.kafka.storage.internals.log.LogConfig;

/** Prints the defaults of a new Apache Kafka cluster: crates/node/metadata/tests/defaults/kafka-4.4.txt. */
public class Defaults {
    public static void main(String[] arguments) {
        for (MetadataVersion release : MetadataVersion.VERSIONS) {
            if (release.isProduction()) {
                printFeatures(release);
            }
        }
        printSettings("broker", KafkaConfig.configDef());
        printSettings("topic", LogConfig.configDefCopy());
        printSettings("group", GroupConfig.CONFIG_DEF);
        printSettings("client-metrics", ClientMetricsConfigs.configDef());
    }

    private static void printFeatures(MetadataVersion release) {
        for (Feature feature : Feature.PRODUCTION_FEATURES) {
            short level = feature.defaultLevel(release);
            if (level > 0) {
                System.out.println("feature " + release.version() + " " + feature.featureName() + "=" + level);
            }
        }
    }

    private static void printSettings(String kind, ConfigDef definition) {
        for (ConfigDef.ConfigKey key : new TreeMap<>(definition.configKeys()).values()) {
            boolean hasValue = key.hasDefault() && key.defaultValue != null;
            String value = hasValue ? "=" + ConfigDef.convertToString(key.defaultValue, key.type) : "";
            System.out.println(kind + " " + key.name + value);
        }
    }
}
