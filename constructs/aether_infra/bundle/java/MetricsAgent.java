import java.lang.reflect.Field;
import java.lang.reflect.Method;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicReference;

/**
 * Keeps the counters of each method out of the history of metrics, on Aether 1.0.0-alpha.
 *
 * <p>A node keeps 7,200 snapshots of every node's metrics. Each snapshot has six entries for every method of every version
 * that was ever called, so a few releases fill the heap. Aether has no setting for the history.
 *
 * <p>This agent changes no class. It reads private fields to find the collector, and calls one of its public setters.
 * It reports "loaded", and later "applied" or an error: see load-agent.sh.
 */
final class MetricsAgent extends Thread {
    private static final String AETHER = "org.pragmatica.aether.";
    private final String reportFile;

    private MetricsAgent(String reportFile) {
        this.reportFile = reportFile;
    }

    /** Does the work on another thread, because an exception from this method would stop the JVM. */
    static void start(String reportFile) {
        var agent = new MetricsAgent(reportFile);
        Agent.report(reportFile, "loaded");
        agent.setDaemon(true);
        agent.start();
    }

    @Override
    public void run() {
        try {
            Class<?> type = load(AETHER + "metrics.MetricsCollector");
            Class<?> provider = load(AETHER + "metrics.invocation.InvocationMetricsCollector");
            Method setter = type.getMethod("setInvocationMetricsProvider", provider);
            setter.invoke(findCollector(awaitInvoker(), type), new Object[] {null});
            Agent.report(reportFile, "applied");
        } catch (Throwable error) {
            Agent.report(reportFile, String.valueOf(error));
        }
    }

    /** Waits for the slice invoker, which Aether publishes once it has connected all components of the node. */
    private static Object awaitInvoker() throws Exception {
        Field field = load(AETHER + "slice.SliceRuntimeHolder").getField("INVOKER_REF");
        field.setAccessible(true);
        var invoker = (AtomicReference<?>) field.get(null);
        while (invoker.get() == null) {
            sleep(500);
        }
        return invoker.get();
    }

    /** Finds the collector among the receivers of metrics pings. A receiver is a method reference with its target in `arg$1`. */
    private static Object findCollector(Object invoker, Class<?> type) throws Exception {
        Object router = read(read(read(invoker, "network"), "router"), "delegate");
        var routes = (Map<?, ?>) read(router, "routingTable");
        for (Object receiver : (List<?>) routes.get(load("org.pragmatica.cluster.metrics.MetricsMessage$MetricsPing"))) {
            Object target = read(receiver, "arg$1");
            if (type.isInstance(target)) {
                return target;
            }
        }
        throw new IllegalStateException("no collector receives the pings");
    }

    /** Loads a class without initializing it, because the initialization could deadlock with the node's main thread. */
    private static Class<?> load(String name) throws ClassNotFoundException {
        return ClassLoader.getSystemClassLoader().loadClass(name);
    }

    private static Object read(Object owner, String name) throws ReflectiveOperationException {
        Field field = owner.getClass().getDeclaredField(name);
        field.setAccessible(true);
        return field.get(owner);
    }
}
