package aetherinfra.events;

import java.io.IOException;
import java.net.URL;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Properties;
import java.util.jar.JarFile;
import org.pragmatica.aether.artifact.Artifact;
import org.pragmatica.aether.slice.MethodName;
import org.pragmatica.aether.slice.SliceStore;
import org.pragmatica.config.ConfigSource;
import org.pragmatica.config.ConfigurationProvider;

/// A method that subscribes to a topic.
///
/// Aether's own list omits a slice until it has started, so subscriptions are read from the slice's JAR.
record Subscription(Artifact slice, MethodName method, String topic) {
    /// Two tables can name the same topic, and their method must still get each event once.
    boolean hasMethodOf(Subscription other) {
        return slice.equals(other.slice) && method.equals(other.method);
    }

    /// Reads the descriptors that Aether's SDK generates (`ManifestGenerator` at v1.0.0-rc4).
    static List<Subscription> readAll(Artifact slice, URL location, ConfigurationProvider nodeSettings) throws IOException {
        var ownSettings = SliceStore.sliceIntrinsicLayer(slice, SliceStore.readSliceResourcesToml(location));
        ConfigSource settings = ownSettings.isEmpty() ? nodeSettings : SliceStore.layerSliceComposite(ownSettings.unwrap(), nodeSettings);
        var subscriptions = new ArrayList<Subscription>();
        try (var jar = new JarFile(location.getPath())) {
            for (var entry : Collections.list(jar.entries())) {
                if (entry.getName().matches("META-INF/slice/[^/]+\\.manifest")) {
                    var descriptor = new Properties();
                    descriptor.load(jar.getInputStream(entry));
                    subscriptions.addAll(parse(slice, descriptor, settings));
                }
            }
        }
        return subscriptions;
    }

    private static List<Subscription> parse(Artifact slice, Properties descriptor, ConfigSource settings) {
        var subscriptions = new ArrayList<Subscription>();
        for (var number = 0; descriptor.containsKey("reactive." + number + ".category"); number++) {
            var prefix = "reactive." + number + ".";
            if (descriptor.getProperty(prefix + "category").equals("subscription")) {
                var table = descriptor.getProperty(prefix + "config");
                // A typed topic has its name in the code. For a publisher too, a missing table stands for its own name.
                var topic = descriptor.getProperty(prefix + "topicName", settings.getString(table + ".topic_name").or(table));
                var method = MethodName.methodName(descriptor.getProperty(prefix + "method")).unwrap();
                subscriptions.add(new Subscription(slice, method, topic));
            }
        }
        return subscriptions;
    }
}
