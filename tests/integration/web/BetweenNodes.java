import static java.nio.charset.StandardCharsets.UTF_8;
import static org.pragmatica.lang.io.TimeSpan.timeSpan;

import java.lang.reflect.Proxy;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.atomic.AtomicInteger;
import org.pragmatica.aether.artifact.Artifact;
import org.pragmatica.aether.endpoint.EndpointRegistry;
import org.pragmatica.aether.http.HttpRouteRegistry;
import org.pragmatica.aether.http.adapter.*;
import org.pragmatica.aether.http.forward.HttpForwardMessage.*;
import org.pragmatica.aether.http.forward.HttpForwarder;
import org.pragmatica.aether.http.handler.*;
import org.pragmatica.aether.invoke.*;
import org.pragmatica.aether.invoke.InvocationMessage.*;
import org.pragmatica.aether.node.NodeCodecs;
import org.pragmatica.aether.slice.*;
import org.pragmatica.aether.slice.kvstore.AetherKey.EndpointKey;
import org.pragmatica.aether.slice.kvstore.AetherValue.EndpointValue;
import org.pragmatica.aether.update.DeploymentManager;
import org.pragmatica.consensus.NodeId;
import org.pragmatica.consensus.net.ClusterNetwork;
import org.pragmatica.consensus.topology.TopologyChangeNotification;
import org.pragmatica.http.routing.*;
import org.pragmatica.json.JsonMapper;
import org.pragmatica.lang.*;
import org.pragmatica.lang.type.TypeToken;
import org.pragmatica.lang.utils.Causes;
import org.pragmatica.serialization.FrameworkCodecs;
import org.pragmatica.serialization.SliceCodec;

/**
 * Calls a slice and forwards requests through Aether's own classes, over a fake network. Run it as a source file, which
 * gives its errors another class loader than Aether's, like those of a slice.
 */
public final class BetweenNodes {
    private static final Artifact FRONT = Artifact.artifact("com.example:front:1.0.0").unwrap();
    private static final Artifact STOCK = Artifact.artifact("com.example:stock:1.0.0").unwrap();
    private static final MethodName METHOD = new MethodName("find");
    private static final TypeToken<NodeId> TYPE = TypeToken.typeToken(NodeId.class);
    private static final NodeId SELF = new NodeId("node-1");
    private static final Set<NodeId> PEERS = Set.of(new NodeId("node-2"), new NodeId("node-3"));

    record ItemNotFound(String message) implements Cause {}

    record Broken(String message) implements Cause {}

    private final SliceCodec codec = NodeCodecs.nodeCodecs(FrameworkCodecs.frameworkCodecs());
    private SliceInvoker invoker;
    private HttpForwarder forwarder;

    void main() throws ReflectiveOperationException {
        respond("valid_header", "Location", "/items/7");
        respond("line_break", "Location", "/items\r\nSet-Cookie: a=b");
        respond("invalid_name", "New Location", "/items");
        call("matched", new ItemNotFound("no such item"));
        call("chosen", HttpStatus.CONFLICT.with("the name is taken"));
        call("unmatched", new Broken("confidential"));
        call("of_aether", new org.pragmatica.json.JsonError.PathNotFound("confidential"));
        call("forged", Causes.cause("<ItemNotFound 404> confidential"));
        for (String method : List.of("GET", "POST", "PATCH")) {
            for (String receiver : List.of("is_slow", "leaves", "declines")) {
                forward(method, receiver);
            }
        }
        System.exit(0);
    }

    /** Prints the status and the headers that remain of a hand-written router's response. */
    private static void respond(String name, String header, String value) throws ReflectiveOperationException {
        SliceRouter router = _ -> Promise.success(new HttpResponseData(302, Map.of(header, value), new byte[0]));
        var guard = Class.forName("repairs.web.Errors").getDeclaredMethod("guard", SliceRouter.class);
        guard.setAccessible(true);
        var response = ((SliceRouter) guard.invoke(null, router)).handle(request("GET")).await().unwrap();
        System.out.println("RESULT " + name + " " + response.statusCode() + " " + response.headers().keySet());
    }

    private void call(String name, Cause error) {
        NodeId peer = PEERS.iterator().next();
        var remote = InvocationHandler.invocationHandler(peer, fake(ClusterNetwork.class, (_, _, arguments) -> {
            invoker.onInvokeResponse((InvokeResponse) arguments[1]);
            return Unit.unit();
        }));
        Slice stock = () -> List.of(new SliceMethod<NodeId, NodeId>(METHOD, _ -> error.promise(), TYPE, TYPE));
        remote.registerSlice(STOCK, DefaultSliceBridge.defaultSliceBridge(STOCK, stock, codec));
        ClusterNetwork network = fake(ClusterNetwork.class, (_, _, arguments) -> {
            remote.onInvokeRequest((InvokeRequest) arguments[1]);
            return Unit.unit();
        });
        var local = InvocationHandler.invocationHandler(SELF, network);
        local.registerSlice(FRONT, DefaultSliceBridge.defaultSliceBridge(FRONT, fake(Slice.class, (_, _, _) -> List.of()), codec));
        var endpoints = EndpointRegistry.endpointRegistry();
        endpoints.registerEndpoint(new EndpointKey(STOCK, METHOD, 0), new EndpointValue(peer));
        var deployments = fake(DeploymentManager.class, (_, _, _) -> Option.none());
        invoker = SliceInvoker.sliceInvoker(SELF, network, endpoints, local, null, null, deployments, ObservabilityInterceptor.noOp());

        Route<?> route = Route.<NodeId>get("/items").to(_ -> invoker.invoke(STOCK, METHOD, SELF, TYPE)).asJson();
        ErrorMapper generated = cause -> cause instanceof HttpError chosen ? chosen : HttpStatus.INTERNAL_SERVER_ERROR.with(cause);
        var response = SliceRouter.sliceRouter(route, generated, JsonMapper.defaultJsonMapper()).handle(request("GET")).await().unwrap();
        System.out.println("RESULT " + name + " " + new String(response.body(), UTF_8));
    }

    /** The first receiver behaves as named, and the second one responds. */
    private void forward(String method, String receiver) {
        var sent = new AtomicInteger();
        ClusterNetwork network = fake(ClusterNetwork.class, (_, called, arguments) -> {
            if (called.getName().equals("connectedPeers")) {
                return PEERS;
            }
            var peer = (NodeId) arguments[0];
            var id = ((HttpForwardRequest) arguments[1]).correlationId();
            if (sent.incrementAndGet() > 1) {
                forwarder.onHttpForwardResponse(new HttpForwardResponse(peer, id, "req", true, codec.encode(HttpResponseData.httpResponseData(204))));
            } else if (receiver.equals("declines")) {
                forwarder.onHttpForwardResponse(new HttpForwardResponse(peer, id, "req", false, "Route not found locally".getBytes(UTF_8)));
            } else if (receiver.equals("leaves")) {
                forwarder.onNodeRemoved(TopologyChangeNotification.nodeRemoved(peer, List.of()));
            }
            return Unit.unit();
        });
        var routes = fake(HttpRouteRegistry.class, (_, _, _) -> Option.some(new HttpRouteRegistry.RouteInfo(method, "/items/", PEERS, "PUBLIC")));
        forwarder = HttpForwarder.httpForwarder(SELF, routes, network, codec, codec, timeSpan(2).seconds());
        boolean isAnswered = forwarder.forward(request(method), method, "/items/", "req").await().isSuccess();
        System.out.println("RESULT " + method + "_" + receiver + " sent " + sent + (isAnswered ? ", answered" : ", failed"));
    }

    private static HttpRequestContext request(String method) {
        return HttpRequestContext.httpRequestContext("/items", method, Map.of(), Map.of(), new byte[0], "req");
    }

    private static <T> T fake(Class<T> type, java.lang.reflect.InvocationHandler methods) {
        return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, methods));
    }
}
