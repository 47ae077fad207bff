package repairs.events;

import java.io.UncheckedIOException;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.TreeSet;
import org.pragmatica.aether.invoke.SliceInvokerImpl;
import org.pragmatica.aether.invoke.TopicPublisher;
import org.pragmatica.aether.slice.DefaultSliceBridge;
import org.pragmatica.aether.slice.MethodName;
import org.pragmatica.aether.slice.Publisher;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.Result;
import org.pragmatica.lang.utils.Causes;

/**
 * Delivers an event to one build of each subscriber, and confirms the event only if all subscribers have succeeded.
 *
 * <p>Aether delivers an event to every build that happens to be registered, and always confirms it. In this class,
 * {@link Audience} lists the slices that should run, and {@link Build} tells which of them subscribe.
 */
public final class Topic implements Publisher {
    private final String topic;
    private final SliceInvokerImpl invoker;

    private Topic(TopicPublisher original) {
        this.topic = original.topicName();
        this.invoker = (SliceInvokerImpl) original.invoker();
    }

    public static Promise<?> provide(Result<TopicPublisher> publisher) {
        return publisher.async().map(Topic::new);
    }

    /** Skips Aether's check for subscribers, which may start in a later stage. `app deploy` checks the whole application. */
    public static Result<?> acceptStage(List<?> slices) {
        return Result.success(slices);
    }

    @Override
    public Promise<?> publish(Object event) {
        String publisher = ((DefaultSliceBridge) invoker.findSenderBridge(event)).artifact().asString();
        try {
            return publish(event, Audience.of(publisher, Slices.store()));
        } catch (UncheckedIOException error) {
            return Promise.failure(Causes.fromThrowable(error));
        }
    }

    private Promise<?> publish(Object event, Audience audience) {
        var missing = new TreeSet<String>();
        var receivers = new HashMap<String, Build>();
        for (String slice : audience.slices()) {
            Promise<Build> lookup = Slices.find(slice);
            if (!Slices.hasSucceeded(lookup)) {
                return lookup.flatMap(_ -> publish(event));
            }
            Build build = lookup.await().unwrap();
            if (build.subscribesTo(topic)) {
                missing.add(build.name());
                if (isAvailable(build) || audience.stoppingSlices().contains(slice) && Slices.isCallable(build)) {
                    receivers.putIfAbsent(build.name(), build);
                }
            }
        }
        missing.removeAll(receivers.keySet());
        // During a release, the previous build of a subscriber receives the events until the new one has started.
        for (Build build : missing.isEmpty() ? List.<Build>of() : Slices.listRunning()) {
            if (build.subscribesTo(topic) && missing.remove(build.name())) {
                receivers.put(build.name(), build);
            }
        }
        // If a subscriber is missing, no subscriber gets the event, so that the publisher can safely retry.
        if (receivers.isEmpty() || !missing.isEmpty()) {
            String names = missing.isEmpty() ? "" : ": " + String.join(", ", missing);
            return Promise.failure(Causes.cause("No running subscriber for the topic " + topic + names));
        }
        return deliverToAll(receivers.values(), event);
    }

    private boolean isAvailable(Build build) {
        return Slices.isRunning(build) || build.methodsFor(topic).stream()
            .noneMatch(method -> invoker.endpointRegistry.findEndpoints(build.artifact(), method).isEmpty());
    }

    private Promise<?> deliverToAll(Collection<Build> receivers, Object event) {
        Promise<?> confirmation = Promise.unitPromise();
        for (Build build : receivers) {
            for (MethodName method : build.methodsFor(topic)) {
                Promise<?> delivery = deliver(build, method, event);
                // The confirmation waits for all deliveries even after a failure, so that a retry cannot overtake one.
                Promise<?> earlier = confirmation;
                confirmation = delivery.fold(_ -> earlier.flatMap(_ -> delivery));
            }
        }
        return confirmation;
    }

    /** Wraps a subscriber's error, whose status must not reach the publisher's client: other subscribers may have succeeded. */
    private Promise<?> deliver(Build build, MethodName method, Object event) {
        Promise<Object> call = invoker.invoke(build.artifact(), method, event, TopicPublisher.UNIT_TYPE_TOKEN);
        return call.fold(result -> result instanceof Result.Failure<?> failure
            ? Promise.failure(Causes.cause("The subscriber " + build.name() + " has failed: " + failure.cause().message()))
            : Promise.unitPromise());
    }
}
