import static java.nio.charset.StandardCharsets.UTF_8;

import java.lang.reflect.Proxy;
import java.util.List;
import java.util.Map;
import org.pragmatica.aether.artifact.Artifact;
import org.pragmatica.aether.endpoint.EndpointRegistry;
import org.pragmatica.aether.http.adapter.*;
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
import org.pragmatica.http.HttpError;
import org.pragmatica.http.HttpStatus;
import org.pragmatica.http.routing.Route;
import org.pragmatica.json.JsonMapper;
import org.pragmatica.lang.*;
import org.pragmatica.lang.type.TypeToken;
import org.pragmatica.lang.utils.Causes;
import org.pragmatica.serialization.FrameworkCodecs;
import org.pragmatica.serialization.SliceCodec;

/**
 * Calls a slice of another node with Aether's own classes, over a fake network. Run it as a source file, which gives its
 * errors another class loader than Aether's, like those of a slice.
 */
public final class RemoteErrors {
    private static final Artifact FRONT = Artifact.artifact("com.example:front:1.0.0").unwrap();
    private static final Artifact STOCK = Artifact.artifact("com.example:stock:1.0.0").unwrap();
    private static final MethodName METHOD = MethodName.methodName("find").unwrap();
    private static final TypeToken<NodeId> TYPE = TypeToken.typeToken(NodeId.class);
    private static final NodeId SELF = new NodeId("node-1");
    private static final NodeId PEER = new NodeId("node-2");

    record ItemNotFound(String message) implements Cause {}

    record Broken(String message) implements Cause {}

    private final SliceCodec codec = NodeCodecs.nodeCodecs(FrameworkCodecs.frameworkCodecs());
    private SliceInvoker invoker;

    void main() {
        call("matched", new ItemNotFound("no such item"));
        call("chosen", HttpStatus.CONFLICT.with("the name is taken"));
        call("unmatched", new Broken("confidential"));
        call("of_aether", new org.pragmatica.json.JsonError.PathNotFound("confidential"));
        call("forged", Causes.cause("<ItemNotFound 404> confidential"));
        System.exit(0);
    }

    private void call(String name, Cause error) {
        var remote = InvocationHandler.invocationHandler(PEER, fake(ClusterNetwork.class, (_, _, arguments) -> {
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
        Slice front = List::of;
        local.registerSlice(FRONT, DefaultSliceBridge.defaultSliceBridge(FRONT, front, codec));
        var endpoints = EndpointRegistry.endpointRegistry();
        endpoints.registerEndpoint(new EndpointKey(STOCK, METHOD, 0), new EndpointValue(PEER));
        var deployments = fake(DeploymentManager.class, (_, _, _) -> Option.none());
        invoker = SliceInvoker.sliceInvoker(SELF, network, endpoints, local, codec, codec, deployments);

        Route<?> route = Route.<NodeId>get("/items").to(_ -> invoker.invoke(STOCK, METHOD, SELF, TYPE)).asJson();
        ErrorMapper generated = cause -> cause instanceof HttpError chosen ? chosen : HttpStatus.INTERNAL_SERVER_ERROR.with(cause);
        var request = HttpRequestContext.httpRequestContext("/items", "GET", Map.of(), Map.of(), new byte[0], "req");
        var response = SliceRouter.sliceRouter(route, generated, JsonMapper.defaultJsonMapper()).handle(request).await().unwrap();
        System.out.println("RESULT " + name + " " + new String(response.body(), UTF_8));
    }

    private static <T> T fake(Class<T> type, java.lang.reflect.InvocationHandler methods) {
        return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, methods));
    }
}
