import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.Properties;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.common.utils.Utils;

/** Kafka's client with the settings of a file. It connects to each address of its input until the next one arrives. */
public class Visitor {
    public static void main(String[] arguments) throws Exception {
        Properties settings = Utils.loadProps(arguments[0]);
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        String address = input.readLine();
        while (address != null) {
            settings.put("bootstrap.servers", address);
            Admin admin = Admin.create(settings);
            admin.describeCluster();
            address = input.readLine();
            admin.close(Duration.ZERO);
        }
    }
}
