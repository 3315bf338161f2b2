package ottla.host;

import com.fasterxml.jackson.databind.JsonNode;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.util.Arrays;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.connect.errors.ConnectException;
import org.apache.kafka.connect.runtime.CloseableConnectorContext;
import org.apache.kafka.connect.runtime.ConnectorConfig;
import org.apache.kafka.connect.runtime.ConnectorStatus;
import org.apache.kafka.connect.runtime.SinkConnectorConfig;
import org.apache.kafka.connect.runtime.SourceConnectorConfig;
import org.apache.kafka.connect.runtime.TargetState;
import org.apache.kafka.connect.runtime.TaskStatus;
import org.apache.kafka.connect.runtime.TopicStatus;
import org.apache.kafka.connect.runtime.Worker;
import org.apache.kafka.connect.storage.ClusterConfigState;
import org.apache.kafka.connect.storage.StatusBackingStore;
import org.apache.kafka.connect.util.ConnectorTaskId;
import org.slf4j.LoggerFactory;

/** One run of a connector or task in Apache's worker. Its listeners are proxies, because their methods differ between releases. */
final class Job {
    /** A start that takes longer than this is reported. */
    private static final long PATIENCE_NS = 15_000_000_000L;
    /** Kafka's pauses before taskConfigs() is called again. */
    private static final long FIRST_PLAN_PAUSE_MS = 250;
    private static final long PLAN_PAUSE_MAX_MS = 60_000;
    /** The newest job of each name. Apache's worker knows jobs only by name, so a late stop would else hit the successor. */
    private static final Map<String, Job> NEWEST = new ConcurrentHashMap<>();

    private final Link link;
    private final Executor threads;
    private final long number;
    private final JsonNode order;
    private final Map<String, String> config;
    private final String name;
    /** Null for a connector. */
    private final ConnectorTaskId task;
    private final CompletableFuture<Void> stopping = new CompletableFuture<>();
    /** Complete when Apache's worker no longer has this job or an earlier one of its name. */
    private final CompletableFuture<Void> removed = new CompletableFuture<>();
    private final CompletableFuture<Void> predecessorRemoved;
    private final Object planning = new Object();
    /** The calls of taskConfigs() so far, and the pause after the last one, or 0 if it has succeeded. Both belong to `planning`. */
    private long plans;
    private long planPauseMs;
    /** Null until the job has started. */
    private volatile Embedded embedded;
    /** Whether the plug-in's start() has returned, and no pause has followed. */
    private volatile boolean isRunning;
    /** Null until Apache's worker has the job. */
    private volatile TargetState target;
    private volatile boolean isContextClosed;
    private volatile Object pluginMetrics;
    private volatile Map<String, Long> reported = Map.of();
    /** The call into the plug-in that the worker waits for, or null. */
    private final AtomicReference<Wait> wait = new AtomicReference<>();
    private Wait reportedWait;

    /** The thread is the one that has begun the call. A start goes on in the job's own thread. */
    private record Wait(String call, Thread thread, long sinceNs) {}

    Job(Link link, Executor threads, long number, JsonNode order) {
        this.link = link;
        this.threads = threads;
        this.number = number;
        this.order = order;
        config = Link.texts(order.get("config"));
        name = config.get("name");
        task = order.has("task") ? new ConnectorTaskId(name, order.get("task").asInt()) : null;
        Job predecessor = NEWEST.put(threadName(), this);
        predecessorRemoved = predecessor == null ? CompletableFuture.completedFuture(null) : predecessor.removed;
    }

    synchronized Object start(Embedded in) {
        wait.set(new Wait("the end of an earlier start()", Thread.currentThread(), System.nanoTime()));
        predecessorRemoved.join();
        if (stopping.isDone()) {
            return null;
        }
        embedded = in;
        wait.set(new Wait("start()", Thread.currentThread(), System.nanoTime()));
        if (task != null) {
            startTask(in.worker, Link.texts(order.get("task_config")));
        } else {
            in.worker.startConnector(name, config, context(), listener(ConnectorStatus.Listener.class), TargetState.STARTED, Job::ignoreOutcome);
        }
        target = TargetState.STARTED;
        return null;
    }

    /** Apache's worker changes all jobs of the connector at once. A second call would make a paused sink commit again. */
    Object setTarget(boolean isPaused) {
        TargetState wanted = isPaused ? TargetState.PAUSED : TargetState.STARTED;
        synchronized (NEWEST) {
            if (target != wanted) {
                NEWEST.values().stream().filter(job -> job.name.equals(name) && job.target != null).forEach(job -> job.target = wanted);
                embedded.worker.setTargetState(name, wanted, Job::ignoreOutcome);
            }
        }
        return null;
    }

    /** The listener gets each state and each failure. An error here may only mean that a later change has come first. */
    private static void ignoreOutcome(Throwable error, TargetState state) {}

    private void startTask(Worker worker, Map<String, String> own) {
        ClusterConfigState state = new ClusterConfigState(0, null, Map.of(name, task.task() + 1), Map.of(name, config),
            Map.of(name, TargetState.STARTED), Map.of(task, own), Map.of(), Map.of(), Map.of(), Set.of(), Set.of());
        TaskStatus.Listener listener = listener(TaskStatus.Listener.class);
        if (order.get("kind").asText().equals("sink")) {
            worker.startSinkTask(task, state, config, own, listener, TargetState.STARTED);
        } else if (embedded.config.exactlyOnceSourceEnabled()) {
            worker.startExactlyOnceSourceTask(task, state, config, own, listener, TargetState.STARTED, this::fence, this::fence);
        } else {
            worker.startSourceTask(task, state, config, own, listener, TargetState.STARTED);
        }
    }

    /** Returns once the producers of earlier tasks are fenced and this task is known to be current. */
    private void fence() {
        CompletableFuture.anyOf(link.ask("fence", number), stopping).join();
        if (stopping.isDone()) {
            throw new IllegalStateException("the task was stopped while it started");
        }
    }

    /** Sends the configs of the connector's tasks. A request during its start is void, because a plan follows each start. */
    private void plan() {
        synchronized (planning) {
            if (!isRunning || stopping.isDone()) {
                return;
            }
            plans++;
            wait.set(new Wait("taskConfigs()", Thread.currentThread(), System.nanoTime()));
            try {
                embedded.plugins.compareAndSwapWithDelegatingLoader();
                ConnectorConfig parsed = embedded.worker.isSinkConnector(name)
                    ? new SinkConnectorConfig(embedded.plugins, config)
                    : new SourceConnectorConfig(embedded.plugins, config, embedded.config.topicCreationEnable());
                link.tell(number, "tasks", embedded.worker.connectorTaskConfigs(name, parsed));
                if (planPauseMs > 0) {
                    planPauseMs = 0;
                    link.tell(number, "waits", "");
                }
            } catch (Exception error) {
                planLater(error);
            } catch (Throwable error) {
                fail(error);
            }
            wait.set(null);
        }
    }

    /** As in Kafka, the same instance is asked again, because it may still be looking for its work. */
    private void planLater(Exception error) {
        // Apache's worker has failed the connector for it. Older releases lack the class.
        if (error.getClass().getSimpleName().equals("TooManyTasksException")) {
            fail(error);
            return;
        }
        planPauseMs = Math.min(Math.max(2 * planPauseMs, FIRST_PLAN_PAUSE_MS), PLAN_PAUSE_MAX_MS);
        link.tell(number, "waits", "taskConfigs() of the Java plug-in has failed, and is called again: " + Link.trace(error));
        long failedPlan = plans;
        CompletableFuture.delayedExecutor(planPauseMs, TimeUnit.MILLISECONDS, threads).execute(() -> {
            synchronized (planning) {
                // A plan that has been made meanwhile has its own repetition.
                if (plans == failedPlan) {
                    plan();
                }
            }
        });
    }

    private void fail(Throwable error) {
        link.tell(number, hasUnwrittenRecords(error) ? "halted" : "failed", Link.trace(error));
    }

    /**
     * Returns whether a source has failed between two polled records. Apache's worker commits the offset of the earlier one,
     * and the later one may have the same. A transaction is aborted instead, so only a refused record counts there.
     */
    private boolean hasUnwrittenRecords(Throwable error) {
        Set<String> methods = embedded.config.exactlyOnceSourceEnabled()
            ? Set.of("execAndHandleError")
            : Set.of("sendRecords", "maybeThrowProducerSendException");
        return order.path("kind").asText().equals("source") && Arrays.stream(error.getStackTrace())
            .anyMatch(frame -> frame.getClassName().startsWith(Worker.class.getPackageName()) && methods.contains(frame.getMethodName()));
    }

    private void setRunning(boolean isNowRunning) {
        isRunning = isNowRunning;
        wait.updateAndGet(now -> now != null && now.call().equals("start()") ? null : now);
        link.tell(number, "running", isNowRunning);
        if (task == null) {
            threads.execute(this::plan);
        }
    }

    /** The herder learns each state too, because Apache's JMX metrics read it there. */
    private <T> T listener(Class<T> type) {
        return proxy(type, (self, method, arguments) -> {
            switch (method.getName()) {
                case "onStartup", "onResume" -> setRunning(true);
                case "onPause" -> setRunning(false);
                case "onFailure" -> fail((Throwable) arguments[1]);
                default -> { }
            }
            return method.invoke(embedded.herder, arguments);
        });
    }

    private CloseableConnectorContext context() {
        return proxy(CloseableConnectorContext.class, (self, method, arguments) -> {
            switch (method.getName()) {
                case "requestTaskReconfiguration" -> {
                    checkContext();
                    threads.execute(this::plan);
                }
                case "raiseError" -> {
                    checkContext();
                    fail((Throwable) arguments[0]);
                }
                case "close" -> {
                    isContextClosed = true;
                    Utils.maybeCloseQuietly(pluginMetrics, "the metrics of " + name);
                }
                case "pluginMetrics" -> {
                    if (pluginMetrics == null) {
                        Object metrics = embedded.worker.metrics();
                        pluginMetrics = metrics.getClass().getMethod("connectorPluginMetrics", String.class).invoke(metrics, name);
                    }
                    return pluginMetrics;
                }
                default -> {
                    return method.invoke(this, arguments);
                }
            }
            return null;
        });
    }

    /** As in Kafka, the exception ends a thread that a stopped connector has left behind. */
    private void checkContext() {
        if (isContextClosed) {
            throw new ConnectException("This instance of the connector '" + name + "' has already been shut down.");
        }
    }

    private static <T> T proxy(Class<T> type, InvocationHandler handler) {
        return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, handler));
    }

    /** Returns whether the job has ended in time. As in Kafka, a late one is cancelled and abandoned, and the other jobs go on. */
    boolean stop(long patienceMs) {
        stopping.complete(null);
        CompletableFuture<Boolean> removal = predecessorRemoved.thenApplyAsync(nothing -> remove(), threads);
        removal.whenComplete((hasEnded, error) -> {
            NEWEST.remove(threadName(), this);
            removed.complete(null);
        });
        return removal.copy().completeOnTimeout(false, patienceMs, TimeUnit.MILLISECONDS).join();
    }

    private synchronized boolean remove() {
        if (embedded == null) {
            return true;
        }
        report(List.of(this));
        if (task == null) {
            embedded.worker.stopAndAwaitConnector(name);
        } else {
            embedded.worker.stopAndAwaitTask(task);
        }
        Optional<Thread> late = thread();
        late.ifPresent(thread -> {
            LoggerFactory.getLogger(Job.class).warn("{} is still at work{}", thread.getName(), Logs.frames(thread));
            thread.setName("abandoned-" + threadName());
        });
        return late.isEmpty();
    }

    /** Apache's worker gives this name to the thread of a job until the job has ended. */
    private String threadName() {
        return task == null ? "connector-thread-" + name : "task-thread-" + task;
    }

    private Optional<Thread> thread() {
        return Thread.getAllStackTraces().keySet().stream().filter(live -> live.getName().equals(threadName())).findAny();
    }

    /** Tells the worker that this job ends the JVM, if the thread is its own. */
    void confessIfOwn(Thread exiting, String trace) {
        Wait now = wait.get();
        if (exiting.getName().equals(threadName()) || now != null && now.thread() == exiting && now.call().equals("taskConfigs()")) {
            link.tell(number, "exits", trace);
        }
    }

    /** Sends the place where a long start is stuck, and an empty text once it has gone on. */
    void reportWait() {
        Wait now = wait.get();
        Wait overdue = now != null && System.nanoTime() - now.sinceNs() > PATIENCE_NS ? now : null;
        if (overdue == reportedWait) {
            return;
        }
        reportedWait = overdue;
        if (overdue == null) {
            link.tell(number, "waits", "");
            return;
        }
        Thread thread = overdue.call().equals("start()") ? thread().orElse(overdue.thread()) : overdue.thread();
        link.tell(number, "waits", "still waiting for " + overdue.call() + " of the Java plug-in" + Logs.frames(thread));
    }

    /** Sends the topics that tasks have used since the last report, and their counts if these have changed. */
    static void report(Collection<Job> jobs) {
        Map<ConnectorTaskId, Job> tasks = new HashMap<>();
        jobs.stream().filter(job -> job.task != null && job.embedded != null).forEach(job -> tasks.put(job.task, job));
        if (tasks.isEmpty()) {
            return;
        }
        Map<ConnectorTaskId, Map<String, Long>> counts = counts(tasks.values().iterator().next().embedded.worker);
        tasks.forEach((id, job) -> job.report(counts.getOrDefault(id, job.reported)));
    }

    private static Map<ConnectorTaskId, Map<String, Long>> counts(Worker worker) {
        Map<ConnectorTaskId, Map<String, Long>> counts = new HashMap<>();
        worker.metrics().metrics().metrics().forEach((name, metric) -> {
            boolean isOfTask = name.group().endsWith("-task-metrics") || name.group().equals("task-error-metrics");
            boolean isCount = name.name().contains("total") || name.name().endsWith("-count") || name.name().endsWith("-requests");
            if (isOfTask && isCount && name.tags().containsKey("task") && metric.metricValue() instanceof Number value) {
                ConnectorTaskId id = new ConnectorTaskId(name.tags().get("connector"), Integer.parseInt(name.tags().get("task")));
                counts.computeIfAbsent(id, any -> new HashMap<>()).put(name.name(), value.longValue());
            }
        });
        return counts;
    }

    private void report(Map<String, Long> counts) {
        if (!counts.equals(reported)) {
            link.tell(number, "counts", reported = counts);
        }
        StatusBackingStore statuses = embedded.herder.statusBackingStore();
        for (TopicStatus used : List.copyOf(statuses.getAllTopics(name))) {
            // The task notes the topic anew with its next record, so it returns after an operator's reset.
            statuses.deleteTopic(name, used.topic());
            link.tell(number, "topic", used.topic());
        }
    }
}
