package aetherinfra.releases;

import aetherinfra.repairs.Patcher;
import aetherinfra.repairs.Repair;
import org.pragmatica.aether.artifact.Artifact;
import org.pragmatica.aether.slice.SliceStore;
import org.pragmatica.aether.slice.SliceStore$sliceStore;
import org.pragmatica.aether.slice.dependency.DependencyResolver.ResolvedSlice;
import org.pragmatica.lang.Functions.Fn1;
import org.pragmatica.lang.Promise;

/// Creates a slice once on each node, however many slices call it.
///
/// **The bug.** All slices of a blueprint load at the same time, and each loads those that it calls for itself. Their
/// factories thus run several times. Aether keeps one instance, and never stops the others.
final class Callees implements Repair {
    @Override
    public String name() {
        return "callees";
    }

    @Override
    public void prepare(Patcher patcher) {
        patcher.replaceArgument("org/pragmatica/aether/slice/SliceStore$sliceStore", "loadSlice", 0, Hooks.class);
        patcher.redirect("org/pragmatica/aether/slice/dependency/DependencyResolver", "resolveArtifactFromRepositoryWithContext",
                "Promise.flatMap", Hooks.class);
    }

    public static final class Hooks {
        private static volatile SliceStore slices;

        private Hooks() {}

        public static Artifact loadSlice(SliceStore$sliceStore store, Artifact slice) {
            slices = store;
            return slice;
        }

        /// The store joins a load that is under way. It may be in the middle of the caller's, so that needs another thread.
        public static Promise<ResolvedSlice> resolveArtifactFromRepositoryWithContext(Promise<Artifact> callee, Fn1<?, ?> loadAgain) {
            return callee.flatMap(artifact -> Background.run(() -> slices.loadSlice(artifact)))
                    .flatMap(loaded -> Promise.success(new ResolvedSlice(loaded.slice(), null)));
        }
    }
}
