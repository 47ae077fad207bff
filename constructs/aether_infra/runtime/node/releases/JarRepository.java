package aetherinfra.releases;

import aetherinfra.repairs.Patcher;
import aetherinfra.repairs.Repair;
import java.nio.charset.StandardCharsets;
import org.pragmatica.aether.repository.BuiltinRepository;
import org.pragmatica.aether.resource.artifact.ArtifactFile;
import org.pragmatica.aether.resource.artifact.ArtifactStore;
import org.pragmatica.aether.resource.artifact.ArtifactStore.ArchivePolicy;
import org.pragmatica.aether.resource.artifact.ArtifactVersionIndex;
import org.pragmatica.aether.resource.artifact.MavenProtocolHandler.MavenResponse;
import org.pragmatica.aether.resource.artifact.MavenProtocolHandler.ParsedPath.ArtifactPath;
import org.pragmatica.aether.resource.artifact.MavenProtocolHandlerImpl;
import org.pragmatica.dht.DHTClient;
import org.pragmatica.lang.Promise;
import org.pragmatica.storage.StorageInstance;

/// Keeps the cluster's repository in files, which the supervisors exchange.
///
/// **The bug.** Aether keeps every upload in the heaps for good, and sends it over the connections that carry the votes,
/// again for each read and for each node that joins. A JAR of 12 MiB fills them for minutes, and the nodes drop their other
/// messages meanwhile. Each read also leaves a copy in `/tmp`, and a `SNAPSHOT` is rejected.
final class JarRepository implements Repair {
    @Override
    public String name() {
        return "repository";
    }

    @Override
    public void prepare(Patcher patcher) {
        patcher.redirect("org/pragmatica/aether/repository/RepositoryFactory", "artifactStore", "ArtifactStore.artifactStore", Hooks.class);
        patcher.replace("org/pragmatica/aether/repository/BuiltinRepository", "builtinRepository", Hooks.class);
        patcher.replace("org/pragmatica/aether/resource/artifact/MavenProtocolHandlerImpl", "handleGetArtifactChecksum", Hooks.class);
        patcher.link(JarStore.class);
    }

    public static final class Hooks {
        private static volatile JarStore store;

        private Hooks() {}

        public static ArtifactStore artifactStore(DHTClient dht, StorageInstance storage, ArchivePolicy policy, ArtifactVersionIndex index) {
            store = new JarStore(index);
            return store;
        }

        public static BuiltinRepository builtinRepository(ArtifactStore same) {
            return store::locate;
        }

        /// The checksum outlives the file, so that a client learns that other bytes cannot have these coordinates.
        public static Promise<MavenResponse> handleGetArtifactChecksum(MavenProtocolHandlerImpl handler, ArtifactPath path, String algorithm) {
            return Promise.success(store.findDigest(new ArtifactFile(path.artifact(), path.fileName()))
                    .map(digest -> algorithm.equals("MD5") ? digest.md5() : digest.sha1())
                    .map(checksum -> MavenResponse.ok(checksum.getBytes(StandardCharsets.UTF_8), "text/plain"))
                    .orElseGet(() -> MavenResponse.notFound("Artifact not found")));
        }
    }
}
