package ottla.host;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.io.InputStream;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.common.config.ConfigException;
import org.slf4j.LoggerFactory;
import sun.misc.Signal;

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
        System.setOut(Logs.printedLines());
        try {
            ignoreStopSignals();
            new Host().serve();
        } catch (Throwable error) {
            error.printStackTrace();
        }
        // Shutdown hooks could let tasks go on, although another worker may have them by now.
        Runtime.getRuntime().halt(1);
    }

    /** systemd signals all processes of a service at once. The worker then stops each task, which needs this JVM to commit. */
    private static void ignoreStopSignals() {
        for (String name : List.of("TERM", "INT", "HUP")) {
            try {
                Signal.handle(new Signal(name), signal -> System.err.println("INFO The JVM ignores " + signal + ", and ends with its worker"));
            } catch (IllegalArgumentException reserved) {
                System.err.println("WARN SIG" + name + " ends the JVM before its tasks commit. Remove the option -Xrs");
            }
        }
    }

    private void serve() throws IOException {
        Executors.newSingleThreadScheduledExecutor().scheduleWithFixedDelay(this::report, 1, 1, TimeUnit.SECONDS);
        Runtime.getRuntime().addShutdownHook(new Thread(this::explainExit));
        for (Link.Call call = link.next(); call != null; call = link.next()) {
            long id = call.line().get("id").asLong();
            String name = call.line().get("call").asText();
            Callable<Object> work = accept(call);
            threads.execute(() -> run(id, name, work));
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
            case "target": {
                Job job = jobs.get(number);
                return () -> job.setTarget(line.get("is_paused").asBoolean());
            }
            case "stop": {
                Job job = jobs.remove(number);
                return () -> job == null || job.stop(line.get("patience_ms").asLong());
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

    private void run(long id, String name, Callable<Object> work) {
        try {
            if (catalogue != null) {
                catalogue.plugins.compareAndSwapWithDelegatingLoader();
            }
            link.reply(id, work.call());
        } catch (Throwable error) {
            link.refuse(id, error);
            LoggerFactory.getLogger(Host.class).warn("The call `{}` has failed", name, error);
        }
    }

    /** Apache's worker needs the brokers, so it starts only for the first call that uses it. */
    private synchronized Embedded embedded(JsonNode line) {
        if (embedded == null) {
            try {
                embedded = new Embedded(catalogue.plugins, Link.texts(line.get("worker")), new Offsets(link));
            } catch (ConfigException wrong) {
                throw new IllegalStateException("Java connectors cannot run until the worker's properties file is corrected", wrong);
            }
        }
        return embedded;
    }

    /** Names the thread that has called System.exit, so that an operator finds the plug-in. */
    private void explainExit() {
        Thread.getAllStackTraces().forEach((thread, frames) -> {
            if (Arrays.stream(frames).anyMatch(frame -> frame.getClassName().equals("java.lang.Runtime") && frame.getMethodName().equals("exit"))) {
                String text = "The thread " + thread.getName() + " has called System.exit" + Logs.frames(thread);
                System.err.println("ERROR " + text);
                jobs.values().forEach(job -> job.confessIfOwn(thread, text));
            }
        });
    }

    private void report() {
        try {
            Job.report(jobs.values());
            jobs.values().forEach(Job::reportWait);
        } catch (RuntimeException error) {
            error.printStackTrace();
        }
    }
}
