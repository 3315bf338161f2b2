import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Base64;
import java.util.Scanner;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.LockSupport;
import java.util.logging.Level;
import java.util.logging.Logger;

import org.apache.kafka.common.utils.Exit;

/**
 * Runs Apache Kafka's command-line tools one after the other in one JVM, because each start costs a second or two.
 * A line of input is a class and its arguments, separated by U+001F; the line of output is the exit code,
 * standard output and standard error, the last two in Base64.
 */
public final class Typed {
    private static final String SEPARATOR = "\u001f";
    private static final int PATIENCE_S = 60;
    private static final int TIMED_OUT = 124;
    /** A logger loses its level and its filter unless a field holds it. */
    private static final Logger EXITS = Logger.getLogger("java.lang.Runtime");

    public static void main(String[] arguments) throws Exception {
        PrintStream answers = System.out;
        PrintStream complaints = System.err;
        Scanner lines = new Scanner(System.in, StandardCharsets.UTF_8);
        while (lines.hasNextLine()) {
            String[] typed = lines.nextLine().split(SEPARATOR, -1);
            ByteArrayOutputStream out = new ByteArrayOutputStream();
            ByteArrayOutputStream err = new ByteArrayOutputStream();
            System.setOut(new PrintStream(out, true, StandardCharsets.UTF_8));
            System.setErr(new PrintStream(err, true, StandardCharsets.UTF_8));
            int code;
            try {
                code = run(typed[0], Arrays.copyOfRange(typed, 1, typed.length));
            } finally {
                System.setOut(answers);
                System.setErr(complaints);
            }
            answers.println(code + " " + encoded(out) + " " + encoded(err));
            answers.flush();
        }
    }

    /** Runs a tool in a thread of its own, which waits for ever where the process would have ended. */
    private static int run(String tool, String[] arguments) throws Exception {
        CompletableFuture<Integer> ended = new CompletableFuture<>();
        refuseExit(ended);
        Thread thread = new Thread(() -> {
            try {
                Class.forName(tool).getMethod("main", String[].class).invoke(null, (Object) arguments);
                ended.complete(0);
            } catch (InvocationTargetException error) {
                // What the JVM does with an exception that leaves main.
                System.err.print("Exception in thread \"main\" ");
                error.getCause().printStackTrace();
                ended.complete(1);
            } catch (ReflectiveOperationException error) {
                ended.completeExceptionally(error);
            }
        });
        thread.setDaemon(true);
        thread.start();
        try {
            return ended.get(PATIENCE_S, TimeUnit.SECONDS);
        } catch (TimeoutException error) {
            System.err.println("does not end within " + PATIENCE_S + " s");
            return TIMED_OUT;
        }
    }

    /**
     * A tool ends by Kafka's own Exit, or by the parser of its options, which calls System.exit.
     * The JVM logs that call on the caller's thread before it shuts down, so a log filter can hold the thread there.
     */
    private static void refuseExit(CompletableFuture<Integer> ended) {
        Exit.setExitProcedure((code, _) -> end(ended, code));
        Exit.setHaltProcedure((code, _) -> end(ended, code));
        EXITS.setLevel(Level.FINE);
        EXITS.setFilter(entry -> {
            // The message is "Runtime.exit(2)".
            end(ended, Integer.parseInt(entry.getThrown().getMessage().replaceAll("[^-0-9]", "")));
            return false;
        });
    }

    private static void end(CompletableFuture<Integer> ended, int code) {
        ended.complete(code);
        while (true) {
            LockSupport.park();
        }
    }

    private static String encoded(ByteArrayOutputStream bytes) {
        return "=" + Base64.getEncoder().encodeToString(bytes.toByteArray());
    }
}
