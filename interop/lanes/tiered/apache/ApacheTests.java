import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.apache.kafka.common.test.ClusterInstance;
import org.apache.kafka.common.test.api.ClusterConfig;
import org.apache.kafka.common.test.api.ClusterTemplate;
import org.apache.kafka.common.test.api.ClusterTest;
import org.apache.kafka.common.test.api.ClusterTestDefaults;
import org.apache.kafka.common.test.api.ClusterTests;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.TestInfo;
import org.mockito.Mockito;

/**
 * Runs Apache Kafka's published tests of tiered storage, each on a new cluster of Ottla processes.
 * Arguments: the binary, a folder, a part of the names of the tests, and four free ports.
 */
public class ApacheTests {
    static final List<String> CLASSES = List.of("org.apache.kafka.admin.RemoteTopicCrudTest",
            "org.apache.kafka.tiered.storage.integration.TransactionsWithTieredStoreTest");
    static final Map<String, String> NOT_APPLICABLE = Map.of(
            "testTopicDeletion", "it counts the calls of its own Java plug-in inside the broker",
            "testRecoveryFromEpochOverflow", "it writes a producer epoch into an object of the transaction coordinator");

    public static void main(String[] arguments) throws Exception {
        List<Integer> ports = Arrays.stream(arguments).skip(3).map(Integer::valueOf).toList();
        for (String name : CLASSES) {
            Method[] methods = Class.forName(name).getDeclaredMethods();
            Arrays.sort(methods, Comparator.comparing(Method::getName));
            for (Method test : methods) {
                String title = test.getDeclaringClass().getSimpleName() + "." + test.getName();
                List<ClusterConfig> configs = title.contains(arguments[2]) ? configs(test) : List.of();
                for (int number = 0; number < configs.size(); number++) {
                    String run = configs.size() == 1 ? title : title + "-" + (number + 1);
                    System.out.println(verdict(run, test, new Processes(arguments[0], Path.of(arguments[1], run), configs.get(number), ports)));
                }
            }
        }
        System.exit(0);
    }

    static String verdict(String title, Method test, Processes cluster) throws Exception {
        if (NOT_APPLICABLE.containsKey(test.getName())) {
            return "n/a  " + title + ": " + NOT_APPLICABLE.get(test.getName());
        }
        try (cluster) {
            cluster.start();
            invoke(test, cluster.instance());
            return "ok   " + title;
        } catch (InvocationTargetException failure) {
            failure.getCause().printStackTrace();
            return "FAIL " + title + ": " + failure.getCause();
        }
    }

    /** Passes the cluster to the method or else to the constructor, as Apache's extension of JUnit does. */
    static void invoke(Method test, ClusterInstance cluster) throws Exception {
        var constructor = test.getDeclaringClass().getDeclaredConstructors()[0];
        constructor.setAccessible(true);
        test.setAccessible(true);
        Object suite = constructor.getParameterCount() == 0 ? constructor.newInstance() : constructor.newInstance(cluster);
        for (Method before : test.getDeclaringClass().getDeclaredMethods()) {
            if (before.isAnnotationPresent(BeforeEach.class)) {
                before.setAccessible(true);
                before.invoke(suite, Mockito.mock(TestInfo.class, call -> Optional.of(test)));
            }
        }
        test.invoke(suite, test.getParameterCount() == 0 ? new Object[0] : new Object[] {cluster});
    }

    /** Returns the clusters that the annotations of a method ask for; none if it is no test. */
    @SuppressWarnings("unchecked")
    static List<ClusterConfig> configs(Method test) throws Exception {
        if (test.isAnnotationPresent(ClusterTemplate.class)) {
            Method template = test.getDeclaringClass().getDeclaredMethod(test.getAnnotation(ClusterTemplate.class).value());
            template.setAccessible(true);
            return (List<ClusterConfig>) template.invoke(null);
        }
        ClusterTests several = test.getAnnotation(ClusterTests.class);
        List<ClusterConfig> configs = new ArrayList<>();
        for (ClusterTest one : several == null ? test.getAnnotationsByType(ClusterTest.class) : several.value()) {
            ClusterTestDefaults defaults = test.getDeclaringClass().getAnnotation(ClusterTestDefaults.class);
            Map<String, String> settings = new HashMap<>();
            for (var layer : List.of(defaults.serverProperties(), one.serverProperties())) {
                Arrays.stream(layer).forEach(property -> settings.put(property.key(), property.value()));
            }
            configs.add(ClusterConfig.defaultBuilder().setBrokers(defaults.brokers()).setServerProperties(settings).build());
        }
        return configs;
    }
}
