import static java.nio.charset.StandardCharsets.UTF_8;
import static org.pragmatica.lang.io.TimeSpan.timeSpan;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.atomic.AtomicInteger;
import org.pragmatica.aether.http.HttpRouteRegistry;
import org.pragmatica.aether.http.forward.HttpForwardMessage.*;
import org.pragmatica.aether.http.forward.HttpForwarder;
import org.pragmatica.aether.http.handler.*;
import org.pragmatica.aether.invoke.InvocationAdmission;
import org.pragmatica.aether.node.NodeCodecs;
import org.pragmatica.consensus.NodeId;
import org.pragmatica.consensus.net.ClusterNetwork;
import org.pragmatica.lang.*;
import org.pragmatica.serialization.FrameworkCodecs;
import org.pragmatica.serialization.SliceCodec;

/** Forwards requests with Aether's own classes, over a fake network. */
public final class Forwarding {
    private static final Set<NodeId> PEERS = Set.of(new NodeId("node-2"), new NodeId("node-3"));

    private final SliceCodec codec = NodeCodecs.nodeCodecs(FrameworkCodecs.frameworkCodecs());
    private HttpForwarder forwarder;

    void main() {
        for (String method : List.of("GET", "POST", "PATCH")) {
            for (String receiver : List.of("is_slow", "leaves", "declines", "drains")) {
                forward(method, receiver);
            }
        }
        System.exit(0);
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
            switch (sent.incrementAndGet() > 1 ? "responds" : receiver) {
                case "responds" -> respond(peer, id, true, codec.encode(HttpResponseData.httpResponseData(204)));
                case "declines" -> respond(peer, id, false, "Route not found locally".getBytes(UTF_8));
                case "drains" -> respond(peer, id, false, InvocationAdmission.Error.DRAINING.message().getBytes(UTF_8));
                case "leaves" -> forwarder.onNodeDeparture(peer);
                default -> {}
            }
            return Unit.unit();
        });
        var route = HttpRouteRegistry.RouteInfo.routeInfo(method, "/items/", PEERS);
        var routes = fake(HttpRouteRegistry.class, (_, _, _) -> Option.some(route));
        forwarder = HttpForwarder.httpForwarder(new NodeId("node-1"), routes, network, codec, codec, timeSpan(2).seconds());
        var request = HttpRequestContext.httpRequestContext("/items", method, Map.of(), Map.of(), new byte[0], "req");
        boolean isAnswered = forwarder.forward(request, route, "req").await().isSuccess();
        System.out.println("RESULT " + method + "_" + receiver + " sent " + sent + (isAnswered ? ", answered" : ", failed"));
    }

    private void respond(NodeId peer, String id, boolean isSuccess, byte[] payload) {
        forwarder.onHttpForwardResponse(new HttpForwardResponse(peer, id, "req", isSuccess, payload, Pipeline.APP));
    }

    private static <T> T fake(Class<T> type, InvocationHandler methods) {
        return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, methods));
    }
}
