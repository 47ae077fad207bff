package repairs.events;

import java.io.IOException;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.pragmatica.aether.artifact.Artifact;
import org.pragmatica.aether.deployment.node.NodeDeploymentManager$NodeDeploymentState$ActiveNodeDeploymentState;
import org.pragmatica.aether.endpoint.TopicSubscriptionRegistry.TopicSubscription;
import org.pragmatica.aether.invoke.InvocationHandler;
import org.pragmatica.aether.invoke.SliceInvokerImpl;
import org.pragmatica.aether.invoke.TopicPublisher;
import org.pragmatica.aether.slice.DefaultSliceBridge;
import org.pragmatica.aether.slice.Publisher;
import org.pragmatica.aether.slice.SliceBridge;
import org.pragmatica.aether.slice.kvstore.AetherValue.AppBlueprintValue;
import org.pragmatica.lang.Option;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.Result;
import org.pragmatica.lang.utils.Causes;
import repairs.StoppedSlices;

/**
 * Delivers an event to one build of each subscriber, and confirms it only if all of them have succeeded.
 *
 * <p>Aether delivers an event to every build, so to both versions during a release, and confirms it whatever happens. Its nodes
 * share one entry for a subscription, which the first node that unloads its instance removes.
 */
public final class Topic implements Publisher {
    /** The subscriptions of this node's slices, and those whose entry is gone. */
    private static final Set<TopicSubscription> KEPT = ConcurrentHashMap.newKeySet();
    /** The slices that have started in one blueprint with each slice. A stop deletes the blueprint first. */
    private static final Map<Artifact, Set<Artifact>> APPLICATIONS = new ConcurrentHashMap<>();

    /** Those of them whose blueprint was gone when this node last started a slice. A lost write can keep their endpoints. */
    private static volatile Set<Artifact> retired = new HashSet<>();

    /** The two lowest ranks, for a subscription without an instance: of another application, and of the publisher's own. */
    private static final int IGNORED = 0;
    private static final int MISSING = 1;

    private final TopicPublisher topic;
    private final SliceInvokerImpl invoker;

    private Topic(TopicPublisher topic) {
        this.topic = topic;
        this.invoker = (SliceInvokerImpl) topic.invoker();
    }

    public static Promise<?> provide(Result<TopicPublisher> publisher) {
        return publisher.async().map(Topic::new);
    }

    /** A subscriber that calls its publisher starts in a later stage. `app deploy` checks the whole application. */
    public static Result<?> acceptStage(List<?> slices) {
        return Result.success(slices);
    }

    public static Object remove(Map<Object, TopicSubscription> entries, Object key) {
        TopicSubscription entry = entries.get(key);
        if (entry != null) {
            KEPT.add(entry);
        }
        return entries.remove(key);
    }

    public static synchronized void register(
        InvocationHandler handler, Artifact slice, SliceBridge bridge, NodeDeploymentManager$NodeDeploymentState$ActiveNodeDeploymentState node
    ) {
        RecordedSubscribers.store = node.kvStore();
        var deployed = new HashMap<Artifact, Set<Artifact>>();
        for (Object value : node.kvStore().snapshot().values()) {
            if (value instanceof AppBlueprintValue stored) {
                var application = new HashSet<Artifact>();
                for (var each : stored.blueprint().loadOrder()) {
                    application.add(each.artifact());
                }
                // A slice that a release leaves unchanged belongs to both versions.
                for (Artifact each : application) {
                    deployed.computeIfAbsent(each, _ -> new HashSet<>()).addAll(application);
                }
            }
        }
        // The blueprint grows with each stage, so the slices that have started before get the new set too.
        APPLICATIONS.putAll(deployed);
        var undeployed = new HashSet<>(APPLICATIONS.keySet());
        undeployed.removeAll(deployed.keySet());
        retired = undeployed;
        for (Artifact each : undeployed) {
            if (handler.localSlice(each).isEmpty()) {
                APPLICATIONS.remove(each);
            }
        }
        var declared = new HashSet<TopicSubscription>();
        for (var each : node.readSubscriptionsFromManifest(((DefaultSliceBridge) bridge).slice())) {
            declared.add(new TopicSubscription(each.topicName(), slice, each.methodName(), null));
        }
        KEPT.addAll(declared);
        for (TopicSubscription each : KEPT) {
            // An earlier build with the same coordinates may have had other subscriptions.
            if (each.artifact().equals(slice) ? !declared.contains(each) : !APPLICATIONS.containsKey(each.artifact())) {
                KEPT.remove(each);
            }
        }
        handler.registerSlice(slice, bridge);
    }

    @Override
    public Promise<?> publish(Object event) {
        Artifact sender = ((DefaultSliceBridge) invoker.findSenderBridge(event)).artifact();
        Set<Artifact> application = APPLICATIONS.getOrDefault(sender, new HashSet<>());
        var known = new HashSet<>(topic.registry().allSubscriptions());
        known.addAll(KEPT);
        var ranks = new HashMap<TopicSubscription, Integer>();
        var best = new HashMap<String, TopicSubscription>();
        for (TopicSubscription each : known) {
            int rank = each.topicName().equals(topic.topicName()) ? rank(each, application.contains(each.artifact())) : IGNORED;
            if (rank != IGNORED) {
                ranks.put(each, rank);
                if (rank > ranks.getOrDefault(best.get(nameOf(each)), IGNORED)) {
                    best.put(nameOf(each), each);
                }
            }
        }
        // If a subscriber is missing, none gets the event, so that the publisher can safely try again.
        var missing = new HashSet<String>();
        try {
            missing.addAll(RecordedSubscribers.list(topic.topicName(), nameOf(sender.asString())));
        } catch (IOException error) {
            return Promise.failure(Causes.fromThrowable(error));
        }
        missing.removeAll(best.keySet());
        best.forEach((name, each) -> {
            if (ranks.get(each) == MISSING) {
                missing.add(name);
            }
        });
        if (best.isEmpty() || !missing.isEmpty()) {
            String names = missing.isEmpty() ? "" : ": " + String.join(", ", missing);
            return Promise.failure(Causes.cause("No running subscriber for the topic " + topic.topicName() + names));
        }
        Promise<?> confirmation = Promise.unitPromise();
        var called = new HashSet<List<?>>();
        for (TopicSubscription each : ranks.keySet()) {
            TopicSubscription chosen = best.get(nameOf(each));
            boolean isChosen = chosen.artifact().equals(each.artifact()) && ranks.get(chosen).equals(ranks.get(each));
            if (isChosen && called.add(List.of(each.artifact(), each.methodName()))) {
                Promise<?> delivery = deliver(each, event);
                // It also waits after a failure, so that a retry does not overtake the first attempt.
                Promise<?> earlier = confirmation;
                confirmation = delivery.fold(_ -> earlier.flatMap(_ -> delivery));
            }
        }
        return confirmation;
    }

    /**
     * The publisher's own build of a subscriber has the same event types. So it comes first, even if it has just stopped.
     * Of other builds, one on this node comes first.
     */
    private int rank(TopicSubscription subscription, boolean isOwn) {
        Artifact slice = subscription.artifact();
        int bonus = isOwn ? 10 : 0;
        if (runsHere(slice)) {
            return 6 + bonus;
        }
        if ((isOwn || !retired.contains(slice)) && !invoker.endpointRegistry.findEndpoints(slice, subscription.methodName()).isEmpty()) {
            return 4 + bonus;
        }
        if (!isOwn) {
            return IGNORED;
        }
        return invoker.invocationHandler.localSlice(slice).isEmpty() ? MISSING : 2 + bonus;
    }

    /** The publisher's client must not get a subscriber's error as its own: other subscribers may have succeeded. */
    private Promise<?> deliver(TopicSubscription subscription, Object event) {
        Promise<Object> call = invoker.invoke(subscription.artifact(), subscription.methodName(), event, TopicPublisher.UNIT_TYPE_TOKEN);
        return call.fold(result -> result instanceof Result.Failure<?> failure
            ? Promise.failure(Causes.cause("The subscriber " + nameOf(subscription) + " has failed: " + failure.cause().message()))
            : Promise.unitPromise());
    }

    private boolean runsHere(Artifact slice) {
        Option<SliceBridge> own = invoker.invocationHandler.localSlice(slice);
        return !own.isEmpty() && !StoppedSlices.contains(own.unwrap());
    }

    private static String nameOf(TopicSubscription subscription) {
        return nameOf(subscription.artifact().asString());
    }

    /** What all builds of a slice have in common. */
    static String nameOf(String artifact) {
        return artifact.substring(0, artifact.lastIndexOf(':'));
    }
}
