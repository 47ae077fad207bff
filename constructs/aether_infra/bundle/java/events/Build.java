package repairs.events;

import java.util.List;
import java.util.regex.Pattern;
import org.pragmatica.aether.artifact.Artifact;
import org.pragmatica.aether.deployment.node.NodeDeploymentManager$NodeDeploymentState$ActiveNodeDeploymentState.SubscriptionManifestEntry;
import org.pragmatica.aether.slice.MethodName;

/** One version of a slice, with its subscriptions. `name` omits the version, so it is the same for all builds of a slice. */
record Build(Artifact artifact, String name, List<SubscriptionManifestEntry> subscriptions) {
    /** During a release, the CLI of Aether Infra 0.14.0 runs a second build of each slice under this prefix. */
    private static final Pattern COPY_PREFIX = Pattern.compile("^copy-[0-9a-f]{6}\\.");

    Build(Artifact artifact, List<SubscriptionManifestEntry> subscriptions) {
        this(artifact, COPY_PREFIX.matcher(Version.nameOf(artifact.asString())).replaceFirst(""), subscriptions);
    }

    boolean subscribesTo(String topic) {
        return !methodsFor(topic).isEmpty();
    }

    /** Returns each subscribing method once, even if two tables of the settings name the same topic. */
    List<MethodName> methodsFor(String topic) {
        return subscriptions.stream()
            .filter(each -> each.topicName().equals(topic))
            .map(SubscriptionManifestEntry::methodName)
            .distinct()
            .toList();
    }
}
