import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.util.Arrays;
import java.util.Base64;
import java.util.Scanner;
import org.apache.kafka.common.utils.Exit;

/** Runs Kafka's tools in one JVM. Each line of input is a class and its arguments; each line of output is the exit code and both streams. */
public class Typed {
    private static Integer code;

    public static void main(String[] ignored) throws Exception {
        PrintStream screen = System.out;
        Exit.setExitProcedure((exited, message) -> {
            code = code == null ? exited : code;
            // A tool may catch what is thrown here. A process that has exited would print nothing more.
            System.setOut(new PrintStream(new ByteArrayOutputStream()));
            System.setErr(System.out);
            throw new Error("exit");
        });
        Exit.setShutdownHookAdder((name, hook) -> { });
        for (Scanner input = new Scanner(System.in); input.hasNextLine();) {
            String[] words = input.nextLine().split(" ");
            ByteArrayOutputStream out = new ByteArrayOutputStream(), err = new ByteArrayOutputStream();
            System.setOut(new PrintStream(out, true));
            System.setErr(new PrintStream(err, true));
            code = null;
            try {
                Class.forName(words[0]).getMethod("main", String[].class).invoke(null, (Object) Arrays.copyOfRange(words, 1, words.length));
            } catch (InvocationTargetException error) {
                code = code == null ? 1 : code;
            }
            var base64 = Base64.getEncoder();
            screen.println((code == null ? 0 : code) + "," + base64.encodeToString(out.toByteArray()) + "," + base64.encodeToString(err.toByteArray()));
        }
    }
}
