package aetherinfra.events;

import java.util.List;
import org.pragmatica.aether.invoke.SliceInvoker;
import org.pragmatica.aether.slice.Publisher;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.Unit;
import org.pragmatica.lang.type.TypeToken;
import org.pragmatica.lang.utils.Causes;

/// Delivers an event to one instance of each subscriber, and confirms it only if they have all succeeded.
record Topic(Audience audience, SliceInvoker invoker) implements Publisher {
    private static final TypeToken<Unit> UNIT = TypeToken.typeToken(Unit.class);

    @Override
    public Promise<Unit> publish(Object event) {
        return audience.listSubscriptions().flatMap(subscriptions -> publish(event, subscriptions));
    }

    /// If a subscriber is missing, none gets the event, so that the publisher can safely retry.
    private Promise<Unit> publish(Object event, List<Subscription> subscriptions) {
        var missing = subscriptions.stream().filter(each -> !isRunning(each)).map(each -> each.slice().asString()).toList();
        if (subscriptions.isEmpty() || !missing.isEmpty()) {
            var names = missing.isEmpty() ? "" : ": " + String.join(", ", missing);
            return Promise.failure(Causes.cause("No running subscriber for the topic " + audience.topic() + names));
        }
        var confirmation = Promise.unitPromise();
        for (var subscription : subscriptions) {
            var delivery = deliver(event, subscription);
            // The confirmation waits for all deliveries even after a failure, so that a retry cannot overtake one.
            var earlier = confirmation;
            confirmation = delivery.fold(_ -> earlier.flatMap(_ -> delivery));
        }
        return confirmation;
    }

    private boolean isRunning(Subscription subscription) {
        return invoker.hasLocalSlice(subscription.slice())
                || invoker.verifyEndpointExists(subscription.slice(), subscription.method()).isSuccess();
    }

    /// A subscriber's error is wrapped, because its status must not reach the client: other subscribers may have succeeded.
    private Promise<Unit> deliver(Object event, Subscription subscription) {
        var slice = subscription.slice();
        var call = invoker.hasLocalSlice(slice)
                ? invoker.invokeLocal(slice, subscription.method(), event, UNIT)
                : invoker.invoke(slice, subscription.method(), event, UNIT);
        return call.mapError(cause -> Causes.cause("The subscriber " + slice.asString() + " has failed: " + cause.message()));
    }
}
