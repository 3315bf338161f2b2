package ottla.host;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.io.InputStream;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;

/** Runs Java plug-ins for an Ottla worker, which starts this program and sends it calls. */
public final class Host {
    private final Link link = new Link();
    private final ExecutorService threads = Executors.newCachedThreadPool();
    private final Map<Long, Job> jobs = new ConcurrentHashMap<>();
    private final Map<Long, Stage> stages = new ConcurrentHashMap<>();
    private volatile Catalogue catalogue;
    private Embedded embedded;

    public static void main(String[] arguments) {
        // Standard input is the socket to the worker, and plug-ins must not read from it.
        System.setIn(InputStream.nullInputStream());
        try {
            new Host().serve();
        } catch (Throwable error) {
            error.printStackTrace();
        }
        // Shutdown hooks could let tasks go on, although another worker may have them by now.
        Runtime.getRuntime().halt(1);
    }

    private void serve() throws IOException {
        Executors.newSingleThreadScheduledExecutor().scheduleWithFixedDelay(this::report, 1, 1, TimeUnit.SECONDS);
        for (Link.Call call = link.next(); call != null; call = link.next()) {
            long id = call.line().get("id").asLong();
            Callable<Object> work = accept(call);
            threads.execute(() -> run(id, work));
        }
    }

    /** Registers jobs and stages in the order of the calls, and returns the work, which runs beside other calls. */
    private Callable<Object> accept(Link.Call call) {
        JsonNode line = call.line();
        long number = line.path("number").asLong();
        switch (line.get("call").asText()) {
            case "open":
                link.haltAfterSilence(line.get("session_ms").asLong());
                return () -> (catalogue = new Catalogue(Link.texts(line.get("settings")))).list();
            case "levels":
                return () -> Logs.setLevels(line.get("levels"));
            case "resolve":
                return () -> catalogue.resolve(Link.texts(line.get("providers")), line.get("references"));
            case "settings":
                return () -> embedded(line).settings(line.get("class").asText());
            case "validate":
                return () -> embedded(line).validate(Link.texts(line.get("config")));
            case "offsets":
                return () -> embedded(line).offsets(Link.texts(line.get("config")));
            case "change_offsets":
                return () -> embedded(line).changeOffsets(Link.texts(line.get("config")), line.get("offsets"));
            case "check":
                return () -> new Stage().check(catalogue, line);
            case "start": {
                Job job = new Job(link, threads, number, line);
                jobs.put(number, job);
                return () -> job.start(embedded(line));
            }
            case "stop": {
                Job job = jobs.remove(number);
                return () -> job == null || job.stop();
            }
            case "stage": {
                Stage stage = new Stage();
                stages.put(number, stage);
                return () -> stage.open(catalogue, line);
            }
            case "apply": {
                Stage stage = stages.get(number);
                return () -> stage.apply(line.get("verb").asText(), call.bytes());
            }
            case "close": {
                Stage stage = stages.remove(number);
                return () -> stage == null ? null : stage.close();
            }
            default:
                throw new IllegalArgumentException("unknown call " + line.get("call"));
        }
    }

    private void run(long id, Callable<Object> work) {
        try {
            if (catalogue != null) {
                catalogue.plugins.compareAndSwapWithDelegatingLoader();
            }
            link.reply(id, work.call());
        } catch (Throwable error) {
            link.refuse(id, error);
        }
    }

    /** Apache's worker needs the brokers, so it starts only for the first call that uses it. */
    private synchronized Embedded embedded(JsonNode line) {
        if (embedded == null) {
            embedded = new Embedded(catalogue.plugins, Link.texts(line.get("worker")), new Offsets(link));
        }
        return embedded;
    }

    private void report() {
        try {
            Job.report(jobs.values());
        } catch (RuntimeException error) {
            error.printStackTrace();
        }
    }
}
