import java.lang.reflect.Field;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.util.List;
import java.util.concurrent.atomic.AtomicReference;

/**
 * Lets a single node of Aether 1.0.0-alpha commit writes without any peer. Only workers and `dev` start this agent.
 *
 * <p>Such a node has a quorum of one. But it counts votes only when a message arrives, and announces the quorum only
 * when a peer connects. This agent closes the cluster port, hands the node its own votes, and announces the quorum.
 *
 * <p>The agent reports "loaded", and later "applied" or an error: see isolate-node.sh.
 */
final class StandaloneAgent extends Thread implements InvocationHandler {
    private static final String CONSENSUS = "org.pragmatica.consensus.";
    private static final List<String> OWN_MESSAGES = List.of("Propose", "VoteRound1", "SyncRequest", "SyncResponse");
    private final String reportFile;
    private Object router;
    private Method route;

    private StandaloneAgent(String reportFile) {
        this.reportFile = reportFile;
    }

    /** Does the work on another thread, because an exception from this method would stop the JVM. */
    static void start(String reportFile) {
        var agent = new StandaloneAgent(reportFile);
        Agent.report(reportFile, "loaded");
        agent.setDaemon(true);
        agent.start();
    }

    @Override
    public void run() {
        try {
            Object node = read(read(awaitInvoker(), "deploymentManager"), "clusterNode");
            if (!call(call(node, "topologyManager"), "clusterSize").equals(1)) {
                // A custom command has passed the core nodes as peers. A worker must not vote with them.
                System.err.println("Error: a standalone worker must take its peers from CLUSTER_PEERS");
                Runtime.getRuntime().halt(1);
            }
            closeClusterPort(call(node, "network"));
            connectToItself(node);
            Agent.report(reportFile, "applied");
        } catch (Throwable error) {
            Agent.report(reportFile, String.valueOf(error));
        }
    }

    /** Acts as the consensus engine's network, and routes the node's messages back to it. A message is the last argument. */
    @Override
    public Object invoke(Object proxy, Method method, Object[] arguments) throws ReflectiveOperationException {
        if (method.getName().equals("connectedNodeCount")) {
            return 0;
        }
        Object message = arguments[arguments.length - 1];
        if (OWN_MESSAGES.contains(message.getClass().getSimpleName())) {
            route.invoke(router, message);
        }
        return null;
    }

    /** Waits for the slice invoker, which Aether publishes once it has connected all components of the node. */
    private static Object awaitInvoker() throws Exception {
        Field field = find(load("org.pragmatica.aether.slice.SliceRuntimeHolder"), "INVOKER_REF");
        var invoker = (AtomicReference<?>) field.get(null);
        while (invoker.get() == null) {
            sleep(100);
        }
        return invoker.get();
    }

    private static void closeClusterPort(Object network) throws Exception {
        while (read(network, "server") == null || call(call(read(network, "server"), "boundPort"), "isEmpty").equals(true)) {
            sleep(100);
        }
        call(call(read(network, "server"), "stop"), "await");
    }

    private void connectToItself(Object node) throws ReflectiveOperationException {
        router = read(call(node, "network"), "router");
        route = load("org.pragmatica.messaging.MessageRouter").getMethod("route", load("org.pragmatica.messaging.Message"));
        Object engine = read(node, "consensus");
        Field network = find(engine.getClass(), "network");
        Class<?>[] types = {network.getType()};
        network.set(engine, Proxy.newProxyInstance(ClassLoader.getSystemClassLoader(), types, this));

        Object self = call(node, "self");
        Method established = load(CONSENSUS + "topology.QuorumStateNotification").getMethod("established");
        Method added = load(CONSENSUS + "topology.TopologyChangeNotification")
            .getMethod("nodeAdded", load(CONSENSUS + "NodeId"), List.class);
        route.invoke(router, established.invoke(null));
        route.invoke(router, added.invoke(null, self, List.of(self)));
    }

    /** Loads a class without initializing it, because the initialization could deadlock with the node's main thread. */
    private static Class<?> load(String name) throws ClassNotFoundException {
        return ClassLoader.getSystemClassLoader().loadClass(name);
    }

    private static Field find(Class<?> type, String name) throws NoSuchFieldException {
        Field field = type.getDeclaredField(name);
        field.setAccessible(true);
        return field;
    }

    private static Object read(Object owner, String name) throws ReflectiveOperationException {
        return find(owner.getClass(), name).get(owner);
    }

    private static Object call(Object owner, String name) throws ReflectiveOperationException {
        Method method = owner.getClass().getMethod(name);
        method.setAccessible(true);
        return method.invoke(owner);
    }
}
