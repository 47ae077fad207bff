package aetherinfra.releases;

import aetherinfra.repairs.Linker;
import aetherinfra.supervisor.JarFiles;
import java.io.IOException;
import java.lang.invoke.VarHandle;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import org.pragmatica.aether.artifact.Artifact;
import org.pragmatica.aether.artifact.ArtifactId;
import org.pragmatica.aether.artifact.GroupId;
import org.pragmatica.aether.repository.KvArtifactVersionIndex;
import org.pragmatica.aether.resource.artifact.ArtifactFile;
import org.pragmatica.aether.resource.artifact.ArtifactStore;
import org.pragmatica.aether.resource.artifact.ArtifactVersionIndex;
import org.pragmatica.aether.slice.kvstore.AetherKey.ArtifactContentKey;
import org.pragmatica.aether.slice.kvstore.AetherValue.ArtifactContentValue;
import org.pragmatica.aether.slice.repository.Location;
import org.pragmatica.aether.slice.repository.Repository;
import org.pragmatica.cluster.state.kvstore.KVStore;
import org.pragmatica.lang.Cause;
import org.pragmatica.lang.Option;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.utils.Causes;

/// The cluster's repository. The nodes agree on the digest of each file, which never changes, and [JarFiles] has the bytes.
final class JarStore implements ArtifactStore {
    private static final VarHandle STATE = Linker.privateField(KvArtifactVersionIndex.class, "store", KVStore.class);
    /// Only the record that ends the directory of a ZIP file.
    private static final byte[] EMPTY_JAR = Arrays.copyOf(new byte[] {'P', 'K', 5, 6}, 22);
    private static final JarFiles FILES = JarFiles.ofAether();
    /// The file of each slice, library and blueprint that Aether has asked for, until that slice stops.
    private static final Map<Artifact, Path> USED = new ConcurrentHashMap<>();

    private final ArtifactVersionIndex index;

    /// Lets Aether try its next repository.
    private record Absent(String message) implements Repository.Absent {}

    JarStore(ArtifactVersionIndex index) {
        this.index = index;
    }

    static synchronized void release(Artifact slice) {
        try {
            if (USED.remove(slice) instanceof Path file) {
                FILES.retire(file, USED.values());
            }
        } catch (IOException error) {
            System.err.println("aether-infra: cannot remove the JAR of " + slice.asString() + ": " + error);
        }
    }

    Optional<ArtifactContentValue> findDigest(ArtifactFile file) {
        var artifact = file.artifact();
        var key = new ArtifactContentKey(artifact.base(), artifact.version().withQualifier(), file.fileName());
        return Optional.ofNullable((ArtifactContentValue) ((KVStore) STATE.get(index)).get(key).or(null));
    }

    @Override
    public Promise<DeployResult> deploy(ArtifactFile file, byte[] content) {
        boolean isKnown = findDigest(file).isPresent();
        return Background.run(() -> Promise.success(computeDigest(content)))
                .flatMap(offered -> index.requireCapacity(file.artifact())
                        .flatMap(_ -> index.bindContent(file, offered))
                        .flatMap(bound -> bound.sameDigest(offered) ? write(file, content, bound)
                                : Promise.failure(new ArtifactStoreError.ContentConflict(file, bound, offered))))
                .flatMap(digest -> index.publish(file.artifact())
                        .flatMap(_ -> Promise.success(new DeployResult(file.artifact(), digest.size(), digest.md5(), digest.sha1(), isKnown))));
    }

    private static ArtifactContentValue computeDigest(byte[] content) {
        return new ArtifactContentValue(content.length, JarFiles.hash("MD5", content), JarFiles.hash("SHA-1", content),
                JarFiles.hash("SHA-256", content), System.currentTimeMillis());
    }

    private Promise<ArtifactContentValue> write(ArtifactFile file, byte[] content, ArtifactContentValue digest) {
        return Background.run(() -> {
            FILES.share(pathOf(file), content);
            return Promise.success(digest);
        });
    }

    Promise<Location> locate(Artifact artifact) {
        if (isPartOfAether(artifact)) {
            return Background.run(() -> Promise.success(new Location(artifact, FILES.keep(EMPTY_JAR).toUri().toURL())));
        }
        return read(ArtifactFile.primary(artifact), new Absent("Artifact not found in built-in repository: " + artifact.asString()), (path, _) -> {
            USED.put(artifact, path);
            return new Location(artifact, path.toUri().toURL());
        });
    }

    /// Each slice lists the SDK's libraries. Aether would ask the user's repository for them, and load no slice while that is down.
    private static boolean isPartOfAether(Artifact artifact) {
        var parts = artifact.asString().split(":");
        return parts[0].startsWith("org.pragmatica-lite")
                && ClassLoader.getSystemResource("META-INF/maven/%s/%s/pom.properties".formatted(parts[0], parts[1])) != null;
    }

    @Override
    public Promise<byte[]> resolve(ArtifactFile file) {
        return read(file, notFound(file), (path, _) -> Files.readAllBytes(path));
    }

    @Override
    public Promise<ResolvedArtifact> resolveWithMetadata(ArtifactFile file) {
        return read(file, notFound(file), (path, digest) -> new ResolvedArtifact(Files.readAllBytes(path), describe(digest)));
    }

    @Override
    public Promise<Boolean> exists(ArtifactFile file) {
        return Promise.success(findDigest(file).isPresent());
    }

    @Override
    public Promise<Option<ArtifactMetadata>> metadata(ArtifactFile file) {
        return Promise.success(Option.option(findDigest(file).map(JarStore::describe).orElse(null)));
    }

    @Override
    public Promise<List<?>> versions(GroupId group, ArtifactId artifact) {
        return index.versions(group, artifact);
    }

    @Override
    public Promise<Object> archive(Artifact artifact) {
        return Promise.failure(Causes.cause("This repository has no archive. It removes the JARs of stopped slices by itself"));
    }

    /// They describe the heap, which has no JARs.
    @Override
    public Metrics metrics() {
        return new Metrics(0, 0, 0);
    }

    private <T> Promise<T> read(ArtifactFile file, Cause missing, Reader<T> reader) {
        return Background.run(() -> {
            if (findDigest(file).orElse(null) instanceof ArtifactContentValue digest
                    && FILES.obtain(digest.sha1(), pathOf(file)).orElse(null) instanceof Path path) {
                return Promise.success(reader.read(path, digest));
            }
            return Promise.failure(missing);
        });
    }

    private static Cause notFound(ArtifactFile file) {
        return new ArtifactStoreError.NotFound(file, "", 0);
    }

    private static ArtifactMetadata describe(ArtifactContentValue digest) {
        return new ArtifactMetadata(digest.size(), 0, digest.md5(), digest.sha1(), digest.sha256(), digest.deployedAt(), List.of());
    }

    private static String pathOf(ArtifactFile file) {
        var parts = file.artifact().asString().split(":");
        return String.join("/", parts[0].replace('.', '/'), parts[1], parts[2], file.fileName());
    }

    private interface Reader<T> {
        T read(Path file, ArtifactContentValue digest) throws IOException;
    }
}
