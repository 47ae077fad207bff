package aetherinfra.releases;

import aetherinfra.repairs.Patcher;
import aetherinfra.repairs.Repair;
import java.util.Map;
import java.util.TreeMap;
import org.pragmatica.aether.slice.SliceStore$sliceStore;
import org.pragmatica.config.DynamicConfigurationProvider;

/// Lets an admin read the node's settings, against which `app deploy` checks a build.
///
/// **The bug.** `/api/v1/config` lists only the settings that were changed at run time. The others are listed only for a
/// slice that already runs.
final class NodeSettings implements Repair {
    @Override
    public String name() {
        return "settings";
    }

    @Override
    public void prepare(Patcher patcher) {
        patcher.redirect("org/pragmatica/aether/api/DynamicConfigManager", "allConfigAsJson", "DynamicConfigurationProvider.asMap", Hooks.class);
    }

    public static final class Hooks {
        private Hooks() {}

        public static Map<String, String> allConfigAsJson(DynamicConfigurationProvider overrides) {
            var settings = new TreeMap<String, String>();
            if (Applications.node() != null) {
                settings.putAll(((SliceStore$sliceStore) Applications.node().sliceStore()).nodeComposite().unwrap().asMap());
            }
            settings.putAll(overrides.asMap());
            return settings;
        }
    }
}
