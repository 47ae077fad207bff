import static org.pragmatica.lang.io.TimeSpan.timeSpan;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.net.URL;
import java.nio.file.Path;
import java.util.List;
import org.pragmatica.aether.artifact.Artifact;
import org.pragmatica.aether.deployment.node.NodeDeploymentManager.NodeDeploymentState.ActiveNodeDeploymentState;
import org.pragmatica.aether.endpoint.*;
import org.pragmatica.aether.invoke.*;
import org.pragmatica.aether.invoke.InvocationMessage.*;
import org.pragmatica.aether.node.NodeCodecs;
import org.pragmatica.aether.resource.TopicConfig;
import org.pragmatica.aether.slice.*;
import org.pragmatica.aether.slice.kvstore.*;
import org.pragmatica.aether.slice.kvstore.AetherKey.*;
import org.pragmatica.aether.slice.kvstore.AetherValue.*;
import org.pragmatica.aether.slice.repository.*;
import org.pragmatica.aether.update.DeploymentManager;
import org.pragmatica.cluster.state.kvstore.KVCommand;
import org.pragmatica.cluster.state.kvstore.KVStore;
import org.pragmatica.cluster.state.kvstore.KVStoreNotification.*;
import org.pragmatica.config.ConfigService;
import org.pragmatica.consensus.NodeId;
import org.pragmatica.consensus.net.ClusterNetwork;
import org.pragmatica.lang.Option;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.Result;
import org.pragmatica.lang.Unit;
import org.pragmatica.messaging.MessageRouter;
import org.pragmatica.serialization.FrameworkCodecs;
import org.pragmatica.serialization.SliceCodec;

/** Publishes through Aether's own classes to a subscriber on another node, whose responses it fakes. */
public final class PublishRemotely {
    private static final Artifact ORDERS = Artifact.artifact("com.example:orders:1.0.0").unwrap();
    private static final Artifact MAILER = Artifact.artifact("com.example:mailer:1.0.0").unwrap();
    private static final MethodName METHOD = new MethodName("handle");
    private static final NodeId SELF = new NodeId("node-1");
    private static final NodeId PEER = new NodeId("node-2");

    private final EndpointRegistry endpoints = EndpointRegistry.endpointRegistry();
    private final TopicSubscriptionRegistry subscriptions = TopicSubscriptionRegistry.topicSubscriptionRegistry();
    private final SliceCodec codec = NodeCodecs.nodeCodecs(FrameworkCodecs.frameworkCodecs());
    private SliceInvoker invoker;
    private Publisher<NodeId> publisher;
    private volatile String response;
    private volatile int sent;

    @SuppressWarnings("unchecked")
    void main(String[] options) throws Exception {
        ClusterNetwork network = fake(ClusterNetwork.class, (_, _, arguments) -> respond((InvokeRequest) arguments[1]));
        var handler = org.pragmatica.aether.invoke.InvocationHandler.invocationHandler(SELF, network);
        var deployments = fake(DeploymentManager.class, (_, _, _) -> Option.none());
        invoker = SliceInvoker.sliceInvoker(
            SELF, network, endpoints, handler, null, null, 10_000, 60_000, deployments, ObservabilityInterceptor.noOp());
        startPublisher(handler, Path.of(options[0]).toUri().toURL());
        var context = ProvisioningContext.provisioningContext()
            .withExtension(TopicSubscriptionRegistry.class, subscriptions)
            .withExtension(SliceInvoker.class, invoker);
        publisher = new PublisherFactory().provision(new TopicConfig("placed"), context).await().unwrap();

        var key = TopicSubscriptionKey.topicSubscriptionKey("placed", MAILER, METHOD);
        var endpoint = new EndpointKey(MAILER, METHOD, 2);
        subscriptions.onSubscriptionPut(new ValuePut<>(new KVCommand.Put<>(key, new TopicSubscriptionValue(PEER)), Option.none()));
        endpoints.registerEndpoint(endpoint, new EndpointValue(PEER));
        publish("received", "");
        publish("subscriber_fails", "out of stock");
        publish("instance_is_gone", "Slice not found: " + MAILER);
        publish("node_is_silent", null);
        subscriptions.onSubscriptionRemove(new ValueRemove<>(new KVCommand.Remove<>(key), Option.none()));
        publish("third_node_has_unloaded", "");
        endpoints.unregisterEndpoint(endpoint);
        publish("all_nodes_have_unloaded", "");
        System.exit(0);
    }

    /** The record lists both slices, but this node only has the JAR of the subscriber. */
    private void startPublisher(org.pragmatica.aether.invoke.InvocationHandler handler, URL subscriber) throws Exception {
        ConfigService.setInstance(fake(ConfigService.class, (_, _, _) -> Result.success(new TopicConfig("placed"))));
        var store = new KVStore<AetherKey, AetherValue>(MessageRouter.mutable(), null, null);
        String row = ";current com.example:club:1.0.0 %s 3 0 - -";
        String record = "1" + row.formatted(ORDERS) + row.formatted(MAILER);
        store.process(new KVCommand.Put<>(ConfigKey.forKey("aether-infra.desired"), ConfigValue.configValue("aether-infra.desired", record)));
        Repository repository = artifact -> Promise.success(new Location(artifact, subscriber));
        var slices = SliceStore.sliceStore(null, List.of(repository), null, null, null);
        var node = new ActiveNodeDeploymentState(SELF, slices, null, codec, null, store, handler, null, null, null, null, null, null);
        var register = ActiveNodeDeploymentState.class.getDeclaredMethod("registerSliceBridge", Artifact.class, Slice.class);
        register.setAccessible(true);
        register.invoke(node, ORDERS, (Slice) List::of);
    }

    /** @param error empty for a success, and null for no response */
    private void publish(String name, String error) {
        response = error;
        sent = 0;
        // An event needs a codec, and a class from the slice's class loader. NodeId has both.
        boolean isConfirmed = publisher.publish(SELF).await(timeSpan(120).seconds()).isSuccess();
        System.out.println("RESULT " + name + " sent " + sent + (isConfirmed ? ", confirmed" : ", failed"));
    }

    private Unit respond(InvokeRequest request) {
        sent++;
        if (response != null) {
            byte[] payload = response.isEmpty() ? codec.encode(PEER) : response.getBytes();
            invoker.onInvokeResponse(InvokeResponse.invokeResponse(PEER, request.correlationId(), request.requestId(), response.isEmpty(), payload));
        }
        return Unit.unit();
    }

    private static <T> T fake(Class<T> type, InvocationHandler methods) {
        return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, methods));
    }
}
