package ottla.host;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.ByteArrayOutputStream;
import java.io.OutputStream;
import java.io.PrintStream;
import java.util.Arrays;
import java.util.stream.Collectors;

/** Sets log levels. Kafka 4 logs with Log4j 2 and Kafka 3 with Log4j 1, so both are reached by reflection. */
final class Logs {
    /** The worker leaves out a line of this length. */
    private static final int LINE_BYTES_MAX = 64 << 10;
    private static final int FRAMES_MAX = 20;

    private Logs() {}

    /** Returns a stream that logs each line at INFO. The worker takes a line without a level for a part of the one before. */
    static PrintStream printedLines() {
        ByteArrayOutputStream line = new ByteArrayOutputStream();
        return new PrintStream(new OutputStream() {
            @Override
            public void write(int letter) {
                if (letter == '\n') {
                    System.err.println("INFO " + line);
                    line.reset();
                } else if (line.size() < LINE_BYTES_MAX) {
                    line.write(letter);
                }
            }
        });
    }

    /** Returns the top of a thread's stack, each frame on a new line. */
    static String frames(Thread thread) {
        return Arrays.stream(thread.getStackTrace()).limit(FRAMES_MAX).map(frame -> "\n\tat " + frame).collect(Collectors.joining());
    }

    /** Takes pairs of a logger and its level, the oldest first. */
    static synchronized Object setLevels(JsonNode levels) throws ReflectiveOperationException {
        for (JsonNode pair : levels) {
            String logger = pair.get(0).asText().equals("root") ? "" : pair.get(0).asText();
            try {
                setInLog4j2(logger, pair.get(1).asText());
            } catch (ClassNotFoundException absent) {
                setInLog4j1(logger, pair.get(1).asText());
            }
        }
        return null;
    }

    private static void setInLog4j2(String logger, String name) throws ReflectiveOperationException {
        Class<?> level = Class.forName("org.apache.logging.log4j.Level");
        Class.forName("org.apache.logging.log4j.core.config.Configurator").getMethod("setAllLevels", String.class, level)
            .invoke(null, logger, level.getMethod("toLevel", String.class).invoke(null, name));
    }

    private static void setInLog4j1(String logger, String name) throws ReflectiveOperationException {
        Class<?> level = Class.forName("org.apache.log4j.Level");
        Class<?> loggers = Class.forName("org.apache.log4j.Logger");
        Object found = logger.isEmpty()
            ? loggers.getMethod("getRootLogger").invoke(null)
            : loggers.getMethod("getLogger", String.class).invoke(null, logger);
        loggers.getMethod("setLevel", level).invoke(found, level.getMethod("toLevel", String.class).invoke(null, name));
    }
}
