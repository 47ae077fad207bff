package aetherinfra.releases;

import aetherinfra.repairs.Patcher;
import aetherinfra.repairs.Repair;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.pragmatica.aether.artifact.Artifact;
import org.pragmatica.aether.resource.artifact.ArtifactStore$ResolvedArtifact;
import org.pragmatica.aether.slice.repository.Location;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.utils.Causes;

/// Keeps one temporary file for each JAR, and only while its slice runs.
///
/// **The bug.** Each time that Aether reads a JAR from its repository, it writes a new file, and it never deletes one. A
/// release leaves up to five copies of each JAR on a node.
final class JarFiles implements Repair {
    @Override
    public String name() {
        return "jar-files";
    }

    @Override
    public void prepare(Patcher patcher) {
        patcher.replace("org/pragmatica/aether/repository/BuiltinRepository", "writeToTempFile", Hooks.class);
    }

    public static final class Hooks {
        private static final Map<Artifact, Path> FILES = new ConcurrentHashMap<>();

        private Hooks() {}

        /// The repository never changes the bytes of some coordinates.
        public static Promise<Location> writeToTempFile(Artifact artifact, ArtifactStore$ResolvedArtifact jar) {
            try {
                var file = FILES.computeIfAbsent(artifact, _ -> write(jar.content()));
                return Promise.success(new Location(artifact, file.toUri().toURL()));
            } catch (IOException | UncheckedIOException error) {
                return Promise.failure(Causes.cause("Cannot write the JAR of " + artifact.asString() + ": " + error.getMessage()));
            }
        }

        private static Path write(byte[] content) {
            try {
                var file = Files.createTempFile("aether-", ".jar");
                try {
                    return Files.write(file, content);
                } catch (IOException error) {
                    Files.delete(file);
                    throw error;
                }
            } catch (IOException error) {
                throw new UncheckedIOException(error);
            }
        }

        /// A class loader that has opened the file can still read it.
        static void delete(Artifact slice) {
            if (FILES.remove(slice) instanceof Path file) {
                file.toFile().delete();
            }
        }
    }
}
