package ottla.host;

import java.io.File;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Objects;
import java.util.Properties;
import org.slf4j.LoggerFactory;

/** Gives the JVM the command line of Apache's worker. Iceberg's sink finds the worker's properties file there. */
final class CommandLine {
    /** The settings have passwords, so their file has no name, and exists only as long as it is open. */
    private static OutputStream file;

    private CommandLine() {}

    static void imitate(String program, Map<String, String> settings) {
        try {
            File descriptor = openNamelessFile();
            Properties properties = new Properties();
            properties.putAll(settings);
            properties.store(file, null);
            System.setProperty("sun.java.command", "org.apache.kafka.connect.cli." + program + " " + descriptor);
        } catch (IOException error) {
            LoggerFactory.getLogger(CommandLine.class).warn("Plug-ins cannot read the worker's properties file: {}", error.toString());
        }
    }

    private static File openNamelessFile() throws IOException {
        Path path = Files.createTempFile("ottla-worker-", ".properties").toRealPath();
        try {
            file = Files.newOutputStream(path);
            for (File descriptor : Objects.requireNonNullElse(new File("/proc/self/fd").listFiles(), new File[0])) {
                if (descriptor.getCanonicalFile().equals(path.toFile())) {
                    return descriptor;
                }
            }
            throw new IOException("/proc/self/fd does not list the open files");
        } finally {
            Files.delete(path);
        }
    }
}
