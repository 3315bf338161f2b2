import java.util.Arrays;
import java.util.Scanner;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.table.api.TableEnvironment;
import org.apache.flink.table.api.TableResult;

/** Runs the queries of the lanes `sql-figures` and `view-figures` with Flink SQL, in a cluster inside this JVM. */
final class FlinkStatements {
    /**
     * A line has settings like `a=1;b=2` and some statements, with tabs between them. The last statement starts a job. It prints
     * `started` when that is planned and submitted, and `finished` when its results are committed. All runs share the compiled code.
     */
    public static void main(String[] none) {
        Scanner lines = new Scanner(System.in);
        try {
            while (lines.hasNextLine()) {
                String[] words = lines.nextLine().split("\t");
                TableEnvironment tables = TableEnvironment.create(settings(words[0]));
                TableResult job = null;
                for (String statement : Arrays.copyOfRange(words, 1, words.length)) {
                    job = tables.executeSql(statement);
                }
                System.out.println("started");
                job.await();
                System.out.println("finished");
            }
        } catch (Exception error) {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
    }

    /** The state is on the heap, which is Flink's default and its fastest choice. */
    private static Configuration settings(String further) {
        Configuration settings = new Configuration();
        settings.setString("parallelism.default", "1");
        settings.setString("pipeline.object-reuse", "true");
        settings.setString("restart-strategy.type", "none");
        settings.setString("execution.checkpointing.mode", "EXACTLY_ONCE");
        settings.setString("table.local-time-zone", "UTC");
        settings.setString("rest.bind-address", "127.0.0.1");
        settings.setString("jobmanager.bind-host", "127.0.0.1");
        settings.setString("taskmanager.bind-host", "127.0.0.1");
        for (String pair : further.split(";")) {
            String[] parts = pair.split("=", 2);
            settings.setString(parts[0], parts[1]);
        }
        return settings;
    }
}
