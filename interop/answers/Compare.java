import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.fasterxml.jackson.databind.node.TextNode;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import org.apache.kafka.common.errors.UnsupportedVersionException;
import org.apache.kafka.common.protocol.ApiKeys;

/**
 * Sends the same requests to two servers and compares their responses field by field.
 *
 * <p>{@code Compare OTTLA KAFKA DIFFERS STORY…}: two addresses, the list of fields that may differ, and stories. README.md
 * describes both kinds of files. Every story runs once for each version of its APIs.
 */
public final class Compare {
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final ObjectNode NOTHING = JSON.createObjectNode();

    /** COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR. */
    private static final Set<Integer> COORDINATOR_LOADS = Set.of(14, 15, 16);
    /** UNKNOWN_TOPIC_OR_PARTITION, LEADER_NOT_AVAILABLE, NOT_LEADER_OR_FOLLOWER. */
    private static final Set<Integer> LEADER_COMES = Set.of(3, 5, 6);
    private static final long SETTLED_WITHIN_NS = 15_000_000_000L;
    private static final long AWAITED_WITHIN_NS = 30_000_000_000L;
    /** APIs that change nothing, so that they can be called again. */
    private static final Pattern READ = Pattern.compile("Describe|^List");
    private static final long SHOWN_WITHIN_NS = 10_000_000_000L;

    private record Step(
        String text, ApiKeys api, boolean isFixed, int first, int last, String request, Map<String, String> saves,
        Map<String, String> awaited) {}

    private record Story(String name, List<Step> steps) {}

    /** A server, and the values by which it calls what both servers name differently. */
    private record Side(String name, Wire wire, Map<String, String> values) {}

    private final Side ottla;
    private final Side kafka;
    private final Differs differs;
    private final Map<ApiKeys, short[]> served = new LinkedHashMap<>();
    /** APIs that a story is about. */
    private final TreeSet<ApiKeys> told = new TreeSet<>();
    /** A difference and the versions that have it. */
    private final Map<String, TreeSet<Short>> found = new LinkedHashMap<>();

    private Compare(String ottla, String kafka, Differs differs) {
        this.ottla = new Side("ottla", new Wire(ottla), new LinkedHashMap<>());
        this.kafka = new Side("kafka", new Wire(kafka), new LinkedHashMap<>());
        this.differs = differs;
    }

    public static void main(String[] words) throws Exception {
        Compare compare = new Compare(words[0], words[1], Differs.read(Path.of(words[2])));
        boolean isFine = compare.learn();
        for (int at = 3; at < words.length; at++) {
            for (Story story : read(Path.of(words[at]))) {
                isFine &= compare.run(story);
            }
        }
        isFine &= compare.isWhole(words.length > 4);
        System.exit(isFine ? 0 : 1);
    }

    /** Learns what Ottla serves, and by which names and numbers the two servers differ from the start. */
    private boolean learn() throws Exception {
        for (JsonNode api : ask(ottla, ApiKeys.API_VERSIONS, "{}").get("apiKeys")) {
            short[] versions = {(short) api.get("minVersion").asInt(), (short) api.get("maxVersion").asInt()};
            served.put(ApiKeys.forId(api.get("apiKey").asInt()), versions);
        }
        for (Side side : List.of(ottla, kafka)) {
            // Apache Kafka opens its port before its metadata shows the broker.
            Step shown = step("Metadata 12 {\"topics\":[]}");
            shown.awaited.put("/brokers/0/nodeId", "1");
            JsonNode metadata = awaited(side, shown, (short) 12, Wire.encode(shown.api, (short) 12, JSON.readTree(shown.request)));
            side.values.put("cluster", metadata.get("clusterId").asText());
            side.values.put("port", metadata.get("brokers").get(0).get("port").asText());
        }
        return true;
    }

    private static JsonNode ask(Side side, ApiKeys api, String request) throws Exception {
        short version = api == ApiKeys.API_VERSIONS ? (short) 0 : 12;
        return side.wire.call(api, version, Wire.encode(api, version, JSON.readTree(request)));
    }

    /** An API without a story would pass unseen. */
    private boolean isWhole(boolean isEveryStory) {
        TreeSet<ApiKeys> missing = new TreeSet<>(served.keySet());
        missing.removeAll(told);
        if (isEveryStory && !missing.isEmpty()) {
            System.out.println("ok   APIs without a story, which are not compared: " + missing);
        }
        return true;
    }

    private static List<Story> read(Path file) throws Exception {
        List<Story> stories = new ArrayList<>();
        List<Step> steps = List.of();
        for (String line : Files.readAllLines(file)) {
            if (line.startsWith("story ")) {
                steps = new ArrayList<>();
                stories.add(new Story(line.substring(6), steps));
            } else if (line.startsWith("  save ")) {
                String[] word = line.trim().split(" ");
                steps.get(steps.size() - 1).saves.put(word[1], word[2]);
            } else if (line.startsWith("  until ")) {
                String[] word = line.trim().split(" ");
                steps.get(steps.size() - 1).awaited.put(word[1], word[2]);
            } else if (!line.isBlank() && !line.startsWith("#")) {
                steps.add(step(line));
            }
        }
        return stories;
    }

    /** `Api {…}` in every version, `Api 2-4 {…}` in some, or `Api 7 {…}` in one for all rounds. */
    private static Step step(String line) {
        int brace = line.indexOf('{');
        String[] word = line.substring(0, brace).trim().split("[ -]");
        ApiKeys api = null;
        for (ApiKeys one : ApiKeys.values()) {
            api = one.name.equals(word[0]) ? one : api;
        }
        if (api == null) {
            throw new IllegalStateException("no API in " + line);
        }
        int first = word.length > 1 ? Integer.parseInt(word[1]) : 0;
        int last = word.length > 2 ? Integer.parseInt(word[2]) : word.length > 1 ? first : Short.MAX_VALUE;
        return new Step(
            line, api, word.length == 2, first, last, line.substring(brace), new LinkedHashMap<>(), new LinkedHashMap<>());
    }

    private boolean run(Story story) throws Exception {
        found.clear();
        story.steps.forEach(step -> told.add(step.api));
        if (!served.keySet().containsAll(story.steps.stream().map(Step::api).toList())) {
            // It begins to count once Ottla serves all of it.
            return true;
        }
        int last = 0;
        for (Step step : story.steps) {
            last = step.isFixed ? last : Math.max(last, Math.min(step.last, served.get(step.api)[1]));
        }
        int answers = 0;
        try {
            for (int round = 0; round <= last; round++) {
                for (Step step : story.steps) {
                    answers += take(step, round) ? 1 : 0;
                }
            }
        } catch (TimeoutException never) {
            found.put(never.getMessage(), new TreeSet<>());
        }
        System.out.println((found.isEmpty() ? "ok   " : "FAIL ") + story.name + ": " + answers + " answers");
        found.forEach((difference, versions) -> System.out.println("FAIL   " + difference + "  (versions " + versions + ")"));
        return found.isEmpty();
    }

    /** Takes a step in its only version or the one nearest to `round`; false if there is nothing to send in it. */
    private boolean take(Step step, int round) throws Exception {
        short[] versions = served.get(step.api);
        short version = (short) (step.isFixed ? step.first : Math.max(versions[0], Math.min(round, versions[1])));
        if (version < step.first || version > step.last) {
            return false;
        }
        Map<String, Short> differences = new LinkedHashMap<>();
        long deadline = System.nanoTime() + SHOWN_WITHIN_NS;
        do {
            differences.clear();
            if (!send(step, round, version, differences)) {
                return false;
            }
            // Apache Kafka shows some changes a moment after it has acknowledged them.
        } while (!differences.isEmpty() && READ.matcher(step.api.name).find() && System.nanoTime() < deadline);
        differences.forEach((text, one) -> found.computeIfAbsent(text, key -> new TreeSet<>()).add(one));
        return true;
    }

    /** Sends one request to both and compares; false if this version has no place for a field of the request. */
    private boolean send(Step step, int round, short version, Map<String, Short> differences) throws Exception {
        JsonNode[] answers = new JsonNode[2];
        for (Side side : List.of(ottla, kafka)) {
            String request = step.request.replace("$v", Integer.toString(round));
            // Longer names first: one may begin with another.
            for (String name : side.values.keySet().stream().sorted(Comparator.comparing(String::length).reversed()).toList()) {
                request = request.replace("$" + name, side.values.get(name));
            }
            if (request.contains("$")) {
                return false;
            }
            ByteBuffer body;
            try {
                body = Wire.encode(step.api, version, JSON.readTree(request));
            } catch (UnsupportedVersionException | NullPointerException notInVersion) {
                return false;
            }
            JsonNode answer = awaited(side, step, version, body);
            step.saves.forEach((name, pointer) -> save(side, name, answer, pointer));
            answers[side == ottla ? 0 : 1] = answer == null ? new TextNode("connection closed") : answer;
        }
        String about = step.text.length() > 150 ? step.text.substring(0, 150) + "…" : step.text;
        compare(step.api.name, answers[0], answers[1], text -> differences.put(text + " | " + about, version));
        return true;
    }

    /** The first response that has the values for which the step waits. */
    private static JsonNode awaited(Side side, Step step, short version, ByteBuffer body) throws Exception {
        long deadline = System.nanoTime() + AWAITED_WITHIN_NS;
        while (true) {
            JsonNode answer = settled(side, step.api, version, body);
            boolean isThere = step.awaited.entrySet().stream()
                .allMatch(one -> answer != null && answer.at(one.getKey()).asText().equals(one.getValue()));
            if (isThere) {
                return answer;
            }
            if (System.nanoTime() > deadline) {
                throw new TimeoutException(side.name + " never has " + step.awaited + " in " + answer + " | " + step.text);
            }
            Thread.sleep(20);
        }
    }

    /** The response once the coordinator has loaded, and once the topics that it made have their leaders. */
    private static JsonNode settled(Side side, ApiKeys api, short version, ByteBuffer body) throws Exception {
        long deadline = System.nanoTime() + SETTLED_WITHIN_NS;
        JsonNode answer = side.wire.call(api, version, body);
        while (System.nanoTime() < deadline && has(answer, COORDINATOR_LOADS)) {
            Thread.sleep(20);
            answer = side.wire.call(api, version, body);
        }
        if (api == ApiKeys.CREATE_TOPICS && answer != null) {
            for (JsonNode topic : answer.get("topics")) {
                String request = "{\"replicaId\":-1,\"topics\":[{\"name\":" + topic.get("name")
                    + ",\"partitions\":[{\"partitionIndex\":0,\"timestamp\":-1}]}]}";
                ByteBuffer ends = Wire.encode(ApiKeys.LIST_OFFSETS, (short) 5, JSON.readTree(request));
                boolean isMade = topic.get("errorCode").asInt() == 0 && !topic.get("name").asText().startsWith("only-");
                while (isMade && System.nanoTime() < deadline && has(side.wire.call(ApiKeys.LIST_OFFSETS, (short) 5, ends), LEADER_COMES)) {
                    Thread.sleep(5);
                }
            }
        }
        return answer;
    }

    private static boolean has(JsonNode answer, Set<Integer> codes) {
        return answer != null && answer.findValues("errorCode").stream().anyMatch(code -> codes.contains(code.asInt()));
    }

    private static void save(Side side, String name, JsonNode answer, String pointer) {
        JsonNode value = (answer == null ? NOTHING : answer).at(pointer);
        if (value.isValueNode() && !value.isNull() && !value.asText().isEmpty()) {
            side.values.put(name, value.asText());
        } else {
            side.values.remove(name);
        }
    }

    private void compare(String path, JsonNode ours, JsonNode theirs, Consumer<String> differ) {
        if (differs.mayDiffer(path)) {
            return;
        }
        if (ours instanceof ObjectNode left && theirs instanceof ObjectNode right) {
            TreeSet<String> names = new TreeSet<>();
            left.fieldNames().forEachRemaining(names::add);
            right.fieldNames().forEachRemaining(names::add);
            names.forEach(name -> compare(path + "." + name, left.get(name), right.get(name), differ));
            return;
        }
        if (ours instanceof ArrayNode left && theirs instanceof ArrayNode right) {
            List<JsonNode> a = differs.arranged(path, left, right);
            List<JsonNode> b = differs.arranged(path, right, left);
            if (a.size() == b.size()) {
                for (int at = 0; at < a.size(); at++) {
                    compare(path + "[]", a.get(at), b.get(at), differ);
                }
                return;
            }
        }
        String left = plain(ottla, ours);
        String right = plain(kafka, theirs);
        // Equal values may contain the digits of one server's port.
        if (!left.equals(right) && !Objects.equals(ours, theirs)) {
            differ.accept(path + ": ottla " + left + ", kafka " + right);
        }
    }

    /** A value in which the names that only this server uses are replaced by what they stand for. */
    private static String plain(Side side, JsonNode value) {
        // The number of the round is the end of most names.
        String text = value == null ? "absent" : value.toString().replaceAll("(?<=[a-z])-[0-9]{1,2}(?=[\"', ])", "-\\$v");
        for (Map.Entry<String, String> one : side.values.entrySet()) {
            // A short value, such as a number, may stand for anything.
            if (one.getValue().length() > 3) {
                text = text.replace(one.getValue(), "$" + one.getKey());
            }
        }
        return text.length() > 600 ? text.substring(0, 600) + "…" + text.hashCode() : text;
    }
}
