package repairs;

import org.pragmatica.aether.artifact.Artifact;
import org.pragmatica.aether.endpoint.EndpointRegistry;
import org.pragmatica.aether.endpoint.EndpointRegistry.Endpoint;
import org.pragmatica.aether.invoke.InvocationHandlerImpl;
import org.pragmatica.aether.invoke.SliceInvokerImpl;
import org.pragmatica.aether.metrics.invocation.InvocationMetricsCollector;
import org.pragmatica.aether.slice.DefaultSliceBridge;
import org.pragmatica.aether.slice.MethodName;
import org.pragmatica.aether.slice.SliceBridge;
import org.pragmatica.consensus.net.quic.QuicClusterNetwork;
import org.pragmatica.lang.Option;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.Result;

/** Keeps a call between slices on the caller's node. Aether calls all nodes round-robin, even a node that is stopping or dead. */
public final class LocalCalls {
    /** Prefers this node's running instance, then another node's, and then one that has just stopped on this node. */
    public static Option<Endpoint> selectEndpoint(
        EndpointRegistry registry, Artifact slice, MethodName method, SliceInvokerImpl invoker
    ) {
        Option<SliceBridge> own = invoker.invocationHandler.localSlice(slice);
        if (own.isEmpty() || StoppedSlices.contains(own.unwrap())) {
            Option<Endpoint> other = registry.selectEndpoint(slice, method);
            if (own.isEmpty() || !other.isEmpty()) {
                return other;
            }
        }
        return Option.some(new Endpoint(slice, method, 0, invoker.self));
    }

    /** Gives a local call the same timeout and metrics as a remote call. On a standalone worker, the call stays unchanged. */
    public static Promise<Object> invoke(SliceInvokerImpl invoker, SliceBridge target, MethodName method, Object request) {
        if (invoker.network instanceof QuicClusterNetwork network && network.topologyManager.clusterSize() == 1) {
            return invoker.invokeViaBridge(target, method, request);
        }
        var handler = (InvocationHandlerImpl) invoker.invocationHandler;
        SliceBridge sender = invoker.findSenderBridge(request);
        return sender.encode(request)
            .flatMap(input -> invokeAndWatch(handler, (DefaultSliceBridge) target, method, input))
            .flatMap(sender::decode);
    }

    private static Promise<byte[]> invokeAndWatch(
        InvocationHandlerImpl handler, DefaultSliceBridge target, MethodName method, byte[] input
    ) {
        InvocationMetricsCollector metrics = handler.metricsCollector().unwrap();
        Artifact slice = target.artifact();
        long start = System.nanoTime();
        metrics.recordStart(slice, method);
        // Promise.timeout would keep a thread and the response until the timeout, however quick the call is.
        return target.invoke(method.name(), input).async(call -> {
            Result<byte[]> result = call.await(handler.invocationTimeout);
            long nanos = System.nanoTime() - start;
            metrics.recordComplete(slice, method);
            if (result instanceof Result.Failure<byte[]> failure) {
                Object cause = failure.cause();
                metrics.recordFailure(slice, method, nanos, input.length, cause.getClass().getSimpleName());
                call.resolve(failure);
            } else {
                metrics.recordSuccess(slice, method, nanos, input.length, result.unwrap().length);
            }
        });
    }
}
