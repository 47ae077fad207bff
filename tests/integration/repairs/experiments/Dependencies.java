import java.io.ByteArrayOutputStream;
import java.io.File;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.zip.ZipEntry;
import java.util.zip.ZipOutputStream;
import org.pragmatica.aether.artifact.Artifact;
import org.pragmatica.aether.repository.BuiltinRepository;
import org.pragmatica.aether.slice.blueprint.RepositoryDependencyLoader;

/** Reads the dependencies of ten versions, as a node does for their blueprints, and counts the JARs that stay open. */
final class Dependencies implements Callable<Map<String, Number>> {
    public Map<String, Number> call() throws Exception {
        var store = StorageNode.connect(1).getFirst().repository;
        var loader = RepositoryDependencyLoader.repositoryDependencyLoader(BuiltinRepository.builtinRepository(store));
        int found = 0;
        for (int version = 0; version < 10; version++) {
            var artifact = Artifact.artifact("com.example:orders:1.0." + version).unwrap();
            store.deploy(artifact, buildJar(artifact)).await().unwrap();
            found += loader.loadDependencies(artifact).await().unwrap().size();
        }
        for (int attempt = 0; attempt < 10 && countOpenJars() > 0; attempt++) {
            System.gc();
            Thread.sleep(500);
        }
        return Map.of("dependencies", found, "open_jars", countOpenJars());
    }

    private static byte[] buildJar(Artifact artifact) throws Exception {
        var bytes = new ByteArrayOutputStream();
        try (var jar = new ZipOutputStream(bytes)) {
            jar.putNextEntry(new ZipEntry("META-INF/MANIFEST.MF"));
            jar.write("Slice-Artifact: %s\nSlice-Class: shop.Orders\n".formatted(artifact.asString()).getBytes());
            jar.putNextEntry(new ZipEntry("META-INF/dependencies/shop.Orders"));
            jar.write("[slices]\ncom.example:store:1.0.0\n".getBytes());
        }
        return bytes.toByteArray();
    }

    private static int countOpenJars() throws Exception {
        int open = 0;
        for (File descriptor : new File("/proc/self/fd").listFiles()) {
            open += descriptor.getCanonicalPath().contains("aether-orders") ? 1 : 0;
        }
        return open;
    }
}
