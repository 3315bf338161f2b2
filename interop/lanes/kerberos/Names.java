import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Arrays;
import org.apache.kafka.common.security.kerberos.KerberosName;
import org.apache.kafka.common.security.kerberos.KerberosShortNamer;

/** Reads lines of rules and a principal with a tab between them, and prints each with the user name that Apache Kafka makes. */
public final class Names {
    public static void main(String[] arguments) {
        new BufferedReader(new InputStreamReader(System.in)).lines().map(line -> line.split("\t"))
            .forEach(cells -> System.out.println(cells[0] + "\t" + cells[1] + "\t" + user(cells[0], cells[1])));
    }

    private static String user(String rules, String principal) {
        KerberosShortNamer namer;
        try {
            namer = KerberosShortNamer.fromUnparsedRules("EXAMPLE.COM", Arrays.asList(rules.split("\\s*,\\s*")));
        } catch (IllegalArgumentException error) {
            return "(invalid)";
        }
        try {
            return namer.shortName(KerberosName.parse(principal));
        } catch (Exception error) {
            return "(refused)";
        }
    }
}
