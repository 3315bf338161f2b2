import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;

/** Writes Java's results into the last column of crates/base/java/src/pattern/java.txt, whose path is the argument. */
public class Patterns {
    public static void main(String[] arguments) throws Exception {
        Path file = Path.of(arguments[0]);
        List<String> lines = new ArrayList<>();
        for (String line : Files.readAllLines(file)) {
            String[] words = line.split("\t");
            lines.add(line.startsWith("#") ? line : String.join("\t", words[0], words[1], words[2], results(words)));
        }
        Files.write(file, lines);
    }

    private static String results(String[] words) {
        try {
            var matcher = Pattern.compile(words[0]).matcher(words[1]);
            return matcher.matches() + " " + matcher.replaceFirst(words[2]) + " " + matcher.replaceAll(words[2]);
        } catch (RuntimeException error) {
            return "error";
        }
    }
}
